import { UNIQUE_JOBS_MAX } from '../job-limits.ts'
import { requestOf } from '../request.ts'
import * as routes from '../routes.ts'
import type { UniqueResult } from '../schedule-schemas.ts'
import { RequestFailed } from './request-failed.ts'
import { type Failover, preferringDirect, type WriteOutcome } from './ticket-writer.ts'

/** Sends unique jobs to a schedule, one request at a time. Each job has a `sendId`, so it needs no ticket to be repeated. */
export class UniqueWriter {
  readonly hasTicket = true
  readonly #schedule: string
  readonly #queue: string | undefined
  readonly #prefersDirect: boolean

  /** `queue`: left out if it has the name of its topic. `prefersDirect`: as for a `TicketWriter`. */
  constructor(schedule: string, queue: string | undefined, prefersDirect = false) {
    this.#prefersDirect = prefersDirect
    this.#schedule = schedule
    this.#queue = queue
  }

  /** `body` has a job in each line. */
  async write(body: string, failover: Failover): Promise<WriteOutcome<UniqueResult>> {
    const lines = body.split('\n', UNIQUE_JOBS_MAX)
    const results: UniqueResult[] = []
    let open = [...lines.keys()]
    let isDoubtful = false
    for (;;) {
      try {
        failover.mayBeStored?.(true)
        const latest = await this.#send(
          open.map(i => lines[i]!),
          failover,
          !isDoubtful && this.#prefersDirect,
        )
        for (const [at, i] of open.entries()) results[i] = latest[at]!
        open = open.filter(i => undecidedIn(results[i]!) !== null)
        if (open.length === 0) return { results, failure: null, isDoubtful }
        failover.moveOn()
        const { code, message } = undecidedIn(results[open[0]!]!)!
        throw new RequestFailed(code, message, undefined, { mayRetry: true, isOutcomeUnknown: true })
      } catch (failure) {
        const isRequest = failure instanceof RequestFailed
        isDoubtful ||= isRequest && (failure.isOutcomeUnknown || failure.answer?.status === 500)
        failover.mayBeStored?.(isDoubtful)
        if (!isRequest || !failure.mayRetry || !(await failover.backOff(failure)))
          return { results, failure, isDoubtful }
      }
    }
  }

  async #send(
    lines: readonly string[],
    failover: Failover,
    prefersDirect: boolean,
  ): Promise<readonly UniqueResult[]> {
    const plain = requestOf(routes.sendUniqueJobs, {
      params: { topic: this.#schedule },
      body: { queue: this.#queue, jobs: [] },
    })
    const request = prefersDirect ? preferringDirect(plain) : plain
    // The lines are JSON already.
    const body = `${String(request.body).slice(0, -']}'.length)}${lines.join()}]}`
    const { results } = ((await failover.ask({ ...request, body })).body ?? {}) as {
      results?: UniqueResult[]
    }
    if (results?.length === lines.length) return results
    failover.moveOn()
    const message = 'the response to unique jobs is not that of a node of DMQ'
    throw new RequestFailed('UNREACHABLE', message, undefined, { mayRetry: true, isOutcomeUnknown: true })
  }
}

function undecidedIn(result: UniqueResult): { readonly code: string; readonly message: string } | null {
  return 'error' in result && result.error.code === 'COMMIT_TIMEOUT' ? result.error : null
}
