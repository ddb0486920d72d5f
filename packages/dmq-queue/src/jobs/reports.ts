// What the handler of a job tells: its progress, log lines, new data, and at last its result.

import { firstCharacters } from 'dmq-wire/base/characters'
import type { Change } from 'dmq-wire/rest/job-change-schemas'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { resultFault, STATUS_LIMITS, unstoredResultReason } from 'dmq-wire/rest/status-limits'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { shown } from '../checks.ts'
import { invalid, QueueError, textOf } from '../errors.ts'
import { type Codec, contentOfValue, jsonIfAny, jsonOf } from '../job-value.ts'
import type { Job } from '../types.ts'
import type { Verdict } from '../verdicts.ts'
import type { JobCalls } from './job-calls.ts'
import { ReportBacklog, unheeded } from './report-backlog.ts'

export type Reporting = Pick<Job<unknown>, 'progress' | 'log' | 'update'>

export class Reports implements Reporting {
  readonly #backlog: ReportBacklog
  readonly #calls: JobCalls
  readonly #job: { readonly id: string; readonly lock: number }
  readonly #report: (error: unknown) => void
  readonly #codec: Codec

  constructor(
    { calls, codec }: { readonly calls: JobCalls; readonly codec: Codec },
    { id, lock }: JobStatus,
    report: (error: unknown) => void,
  ) {
    this.#calls = calls
    this.#codec = codec
    this.#job = { id, lock: lock! }
    this.#report = report
    this.#backlog = new ReportBacklog(report)
  }

  /** {@link ReportBacklog.sent} */
  get sent(): Promise<unknown> | undefined {
    return this.#backlog.sent
  }

  readonly progress = (value: unknown): Promise<void> =>
    this.#send('progress', 1, () => ({
      update: {
        ...this.#job,
        progress: within('progress', jsonOf(value, this.#codec.isLossy), STATUS_LIMITS.progressLength),
      },
    }))

  readonly log = (line: string): Promise<void> =>
    this.#send('log', STATUS_LIMITS.logLines, () => {
      if (typeof line !== 'string') throw invalid(`the line is ${shown(line)}; expected a text`)
      return { log: { ...this.#job, line: within('line', line, STATUS_LIMITS.logLength) } }
    })

  readonly update = (value: unknown): Promise<void> =>
    this.#send('value', 1, () => ({ update: { ...this.#job, value: contentOfValue(value, this.#codec) } }))

  #send(kind: string, kept: number, changeOf: () => Change): Promise<void> {
    try {
      const change = changeOf()
      return this.#backlog.add(kind, kept, skipped =>
        this.#calls.change(change.log && skipped > 0 ? { log: { ...change.log, skipped } } : change),
      )
    } catch (error) {
      this.#report(error)
      return unheeded(Promise.reject(error))
    }
  }
}

function within(what: string, text: string, lengthMax: number): string {
  if (text.length <= lengthMax) return text
  throw new QueueError(
    'MESSAGE_TOO_LARGE',
    `the ${what} has ${text.length} characters; the limit is ${lengthMax}. Store large data elsewhere, and tell its address`,
  )
}

/** `report` hears why a result cannot be stored. */
export function verdictOf(
  returned: unknown,
  { queue, codec }: { readonly queue: string; readonly codec: Codec },
  job: ReceivedJob,
  report: (error: unknown) => void,
): Verdict {
  try {
    const json = jsonIfAny(returned, codec.isLossy)
    if (json === undefined) return { type: 'accept' }
    const fault = resultFault(queue, json, job.resultBytesMax)
    if (fault !== null) throw new QueueError('MESSAGE_TOO_LARGE', fault)
    return { type: 'complete', result: json }
  } catch (cause) {
    report(new QueueError('RESULT_NOT_STORED', unstoredResultReason(textOf(cause)), { cause }))
    return verdictWithoutResult(job.status.parent !== undefined, cause)
  }
}

/** A child fails without its result, since its parent would miss that. */
export function verdictWithoutResult(isChild: boolean, cause: unknown): Verdict {
  const why = firstCharacters(textOf(cause), STATUS_LIMITS.reasonLength).toWellFormed()
  return isChild
    ? { type: 'reject', reason: unstoredResultReason(why) }
    : { type: 'complete', resultError: why }
}
