// What the handler of a tracked job tells: its progress, log lines, new data, and at last its result.

import { firstCharacters } from '../../../shared/base/characters.ts'
import type { ReceivedJob } from '../../../shared/protocol/rest/job-schemas.ts'
import type { JobStatus } from '../../../shared/protocol/rest/status-schemas.ts'
import {
  resultFault,
  TRACKED_LIMITS,
  unstoredResultReason,
} from '../../../shared/protocol/rest/tracked-limits.ts'
import type { Change } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { shown } from '../checks.ts'
import { invalid, QueueError, textOf } from '../errors.ts'
import { type Codec, contentOfValue, jsonIfAny, jsonOf } from '../job-value.ts'
import type { Job } from '../types.ts'
import type { Verdict } from '../verdicts.ts'
import type { TrackedCalls } from './tracked-calls.ts'

export type Reporting = Pick<Job<unknown>, 'progress' | 'log' | 'update'>

/** Returns the calls for a job without a status. Each fails, and `report` hears of the first. */
export function refusedReports(report: (error: unknown) => void): Reporting {
  let refusal: Promise<void> | undefined
  const refuse = (): Promise<void> => {
    if (refusal !== undefined) return refusal
    const message = 'this job has no status. Make its queue direct, with: dmq queue create NAME --direct'
    refusal = Promise.reject(new QueueError('NOT_TRACKED', message))
    // A handler need not await the call, and an unhandled rejection would end its process.
    refusal.catch(report)
    return refusal
  }
  return { progress: refuse, log: refuse, update: refuse }
}

export class Reports implements Reporting {
  /** Resolves when all so far are stored or refused. */
  sent: Promise<unknown> | undefined
  readonly #calls: TrackedCalls
  readonly #job: { readonly id: string; readonly lock: number }
  readonly #report: (error: unknown) => void
  readonly #codec: Codec

  constructor(
    { calls, codec }: { readonly calls: TrackedCalls; readonly codec: Codec },
    { id, lock }: JobStatus,
    report: (error: unknown) => void,
  ) {
    this.#calls = calls
    this.#codec = codec
    this.#job = { id, lock: lock! }
    this.#report = report
  }

  readonly progress = (value: unknown): Promise<void> =>
    this.#send(() => ({
      update: {
        ...this.#job,
        progress: within('progress', jsonOf(value, this.#codec.isLossy), TRACKED_LIMITS.progressLength),
      },
    }))

  readonly log = (line: string): Promise<void> =>
    this.#send(() => {
      if (typeof line !== 'string') throw invalid(`the line is ${shown(line)}; expected a text`)
      return { log: { ...this.#job, line: within('line', line, TRACKED_LIMITS.logLength) } }
    })

  readonly update = (value: unknown): Promise<void> =>
    this.#send(() => ({ update: { ...this.#job, value: contentOfValue(value, this.#codec) } }))

  #send(changeOf: () => Change): Promise<void> {
    const sending = (async () => void (await this.#calls.change(changeOf())))()
    // Handlers seldom await their progress, and its failure must not end their process.
    this.sent = Promise.all([this.sent, sending.catch(this.#report)]).then(() => {})
    return sending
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
    return verdictWithoutResult(job.status!.parent !== undefined, cause)
  }
}

/** A child fails without its result, since its parent would miss that. */
export function verdictWithoutResult(isChild: boolean, cause: unknown): Verdict {
  const why = firstCharacters(textOf(cause), TRACKED_LIMITS.reasonLength).toWellFormed()
  return isChild
    ? { type: 'reject', reason: unstoredResultReason(why) }
    : { type: 'complete', resultError: why }
}
