import { requestOf } from '../request.ts'
import * as routes from '../routes.ts'
import { type Given, kindOfChange, kindsOfDescendants } from '../tracked-change-kind.ts'
import { TRACKED_LIMITS } from '../tracked-limits.ts'
import type { ChangeResult } from '../tracked-schemas.ts'
import { RequestFailed } from './request-failed.ts'
import type { Failover, WriteOutcome } from './ticket-writer.ts'

/** Sends changes of tracked jobs, one request at a time. Each request has a number, so its repeat at any node is carried out once. */
export class ChangeWriter {
  readonly hasTicket = true
  readonly #empty
  readonly #id = crypto.randomUUID()
  readonly #hearKind: (isDirect: boolean) => void
  #request = 0

  /** `hearKind` is told whether the queue is direct, by each response that says so. */
  constructor(queue: string, hearKind = (_isDirect: boolean): void => {}) {
    this.#hearKind = hearKind
    this.#empty = requestOf(routes.changeTrackedJobs, { params: { groupId: queue }, body: { changes: [] } })
  }

  /** `body` has a change in each line. */
  async write(body: string, failover: Failover): Promise<WriteOutcome<ChangeResult>> {
    const lines = body.split('\n', TRACKED_LIMITS.changes)
    const outcome = await this.#writeOnce(lines, failover)
    const { failure, isDoubtful } = outcome
    if (!(failure instanceof RequestFailed && failure.answer?.status === 403) || isDoubtful) return outcome
    // A request is refused whole. A user who may send jobs must not lose those for a removal beside them.
    const others = lines.findIndex(line => kindOf(line) !== kindOf(lines[0]!))
    if (others > 0) return this.write(lines.slice(0, others).join('\n'), failover)
    const error = { code: failure.code, message: failure.message }
    return { results: lines.map(() => ({ error })), failure: null, isDoubtful }
  }

  async #writeOnce(lines: readonly string[], failover: Failover): Promise<WriteOutcome<ChangeResult>> {
    // The lines are JSON already.
    const body = `{"client":{"id":"${this.#id}","request":${++this.#request}},"changes":[${lines.join()}]}`
    for (let isDoubtful = false; ; )
      try {
        failover.mayBeStored?.(true)
        const answer = await failover.ask({ ...this.#empty, body, isIdempotent: true })
        const { results, isDirect } = (answer.body ?? {}) as { results?: ChangeResult[]; isDirect?: boolean }
        if (isDirect !== undefined) this.#hearKind(isDirect)
        if (Array.isArray(results) && results.length > 0) return { results, failure: null, isDoubtful: false }
        failover.moveOn()
        const message = 'the response to tracked jobs is not that of a node of DMQ'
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

/** Changes of one kind need the same permissions. */
function kindOf(line: string): string {
  const [name, given] = Object.entries<Given>(JSON.parse(line))[0]!
  return `${name} ${kindOfChange(name, given)} ${kindsOfDescendants(given).join()}`
}
