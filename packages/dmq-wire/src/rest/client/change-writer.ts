import { type Given, kindOfChange, kindsOfDescendants } from '../change-kind.ts'
import type { ChangeOf, ChangeResult } from '../job-change-schemas.ts'
import { SEPARATOR } from '../raw-values.ts'
import type { RestRequest } from '../request.ts'
import { requestOf } from '../request.ts'
import * as routes from '../routes.ts'
import { CHANGES_BYTES_MAX, STATUS_LIMITS } from '../status-limits.ts'
import type { Failover, WriteOutcome } from './idempotent-writer.ts'
import { RequestFailed } from './request-failed.ts'

/** Sends changes of jobs, one request at a time. Each request has a number, so its repeat at any node is carried out once. */
export class ChangeWriter {
  readonly hasIdempotencyToken = true
  readonly #empty
  readonly #id = crypto.randomUUID()
  #request = 0

  constructor(queue: string) {
    const empty = requestOf(routes.changeTrackedJobs, { params: { groupId: queue }, body: { changes: [] } })
    // Only BullMQ's workers take jobs this way, and their jobs have no headers.
    this.#empty = { ...empty, headers: { prefer: 'no-headers' } }
  }

  /** Each line is a change as JSON, or what {@link addLine} has returned. */
  async write(all: readonly string[], failover: Failover): Promise<WriteOutcome<ChangeResult>> {
    const lines = all.slice(0, STATUS_LIMITS.changes)
    const outcome = await this.#writeOnce(lines, failover)
    const { failure, isDoubtful } = outcome
    if (!(failure instanceof RequestFailed && failure.answer?.status === 403) || isDoubtful) return outcome
    if (lines.length === 0) return outcome
    // A request is refused whole. A user who may send jobs must not lose those for a removal beside them.
    const others = lines.findIndex(line => kindOf(line) !== kindOf(lines[0]!))
    if (others > 0) return this.write(lines.slice(0, others), failover)
    const error = { code: failure.code, message: failure.message }
    return { results: lines.map(() => ({ error })), failure: null, isDoubtful }
  }

  async #writeOnce(lines: readonly string[], failover: Failover): Promise<WriteOutcome<ChangeResult>> {
    const body = bodyOf(`{"client":{"id":"${this.#id}","request":${++this.#request}},"changes":[`, lines)
    for (let isDoubtful = false; ;)
      try {
        failover.mayBeStored?.(true)
        const answer = await failover.ask({
          ...this.#empty,
          ...body,
          changes: lines.length,
          isIdempotent: true,
        })
        const { results } = (answer.body ?? {}) as { results?: ChangeResult[] }
        if (Array.isArray(results) && results.length >= Math.min(1, lines.length))
          return { results, failure: null, isDoubtful: false }
        failover.moveOn()
        const message = 'the response to changes of jobs is not that of a node of DMQ'
        throw new RequestFailed('UNREACHABLE', message, undefined, { mayRetry: true, isOutcomeUnknown: true })
      } catch (failure) {
        const isRequest = failure instanceof RequestFailed
        isDoubtful ||= isRequest && (failure.isOutcomeUnknown || failure.answer?.status === 500)
        failover.mayBeStored?.(isDoubtful)
        if (!isRequest || !failure.mayRetry || !(await failover.backOff(failure)))
          return { results: [], failure, isDoubtful }
      }
  }
}

/** How the JSON of an add ends whose value follows it. */
const NO_VALUE = '""}}'
/** Even if each of its characters has to be escaped, such a value fits a request. */
const RAW_LENGTH_MAX = CHANGES_BYTES_MAX / 8

/** Returns the line for a job whose value is not escaped, but follows its JSON. Null: the value has to stand in the JSON. */
export function addLine({ value, ...job }: ChangeOf<'add'>): string | null {
  if (typeof value !== 'string' || value.length > RAW_LENGTH_MAX || value.includes(SEPARATOR)) return null
  return `${JSON.stringify({ add: Object.assign(job, { value: '' }) })}${SEPARATOR}${value}`
}

/** Returns the change of a line, perhaps without its value. */
export function changeIn(line: string): Record<string, Given> {
  return JSON.parse(line.split(SEPARATOR, 1)[0]!)
}

function bodyOf(head: string, lines: readonly string[]): Pick<RestRequest, 'body' | 'asJson'> {
  const ends = lines.map(line => line.indexOf(SEPARATOR))
  if (ends.every(end => end < 0)) return { body: `${head}${lines.join()}]}` }
  const changes = (jsonOf: (line: string, end: number) => string): string =>
    `${head}${lines.map((line, i) => (ends[i]! < 0 ? line : jsonOf(line, ends[i]!))).join()}]}`
  let body = changes((line, end) => line.slice(0, end))
  for (const [i, line] of lines.entries())
    if (ends[i]! >= 0) body += line.slice(ends[i])
    else if (line.startsWith('{"add"')) body += SEPARATOR
  return {
    body,
    asJson: () =>
      changes(
        (line, end) => `${line.slice(0, end - NO_VALUE.length)}${JSON.stringify(line.slice(end + 1))}}}`,
      ),
  }
}

/** Changes of one kind need the same permissions. */
function kindOf(line: string): string {
  const [name, given] = Object.entries<Given>(changeIn(line))[0]!
  return `${name} ${kindOfChange(name, given)} ${kindsOfDescendants(given).join()}`
}
