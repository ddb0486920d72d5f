import { JOBS_MAX } from '../../shared/protocol/rest/job-limits.ts'
import type { AcknowledgeBody } from '../../shared/protocol/rest/job-schemas.ts'
import { requestOf } from '../../shared/protocol/rest/request.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import { QueueError } from './errors.ts'
import { mayRetry, type Nodes, queueErrorOf } from './nodes.ts'
import type { Verdict } from './verdicts.ts'

/** With two, a request that waits for a missing leader does not hold up all others. */
const REQUESTS_MAX = 2

export type Acknowledgement = {
  readonly receipt: string
  readonly verdict: Verdict
  readonly onLost: () => void
}

type Parts = {
  readonly nodes: Nodes
  readonly queue: string
  /** Aborts when the worker gives up. */
  readonly signal: AbortSignal
  readonly report: (error: QueueError) => void
  /** Called when a request has ended. */
  readonly changed: () => void
}

/** Keeps the outcomes of a worker's jobs until the cluster has confirmed them. */
export class Acknowledger {
  readonly #parts: Parts
  #waiting: Acknowledgement[] = []
  #requests = 0
  /** Those that wait, and those that are under way. */
  unconfirmed = 0

  constructor(parts: Parts) {
    this.#parts = parts
  }

  add(acknowledgement: Acknowledgement): void {
    this.#waiting.push(acknowledgement)
    this.unconfirmed += 1
  }

  /** Hands out a request's worth. The caller ends with {@link confirm} or {@link putBack}. */
  take(): Acknowledgement[] {
    return this.#waiting.splice(0, JOBS_MAX)
  }

  putBack(taken: readonly Acknowledgement[]): void {
    this.#waiting = [...taken, ...this.#waiting]
  }

  confirm(taken: readonly Acknowledgement[], lost: readonly string[]): void {
    this.unconfirmed -= taken.length
    const receipts = new Set(lost)
    for (const { receipt, onLost } of taken) if (receipts.has(receipt)) onLost()
  }

  /** Sends those that wait in requests of their own. */
  flush(): void {
    while (this.#waiting.length > 0 && this.#requests < REQUESTS_MAX) {
      this.#requests += 1
      void this.#send(this.take()).then(() => {
        this.#requests -= 1
        this.#parts.changed()
      })
    }
  }

  async #send(taken: readonly Acknowledgement[]): Promise<void> {
    const { nodes, queue, signal, report } = this.#parts
    const request = requestOf(routes.acknowledgeJobs, { params: { groupId: queue }, body: bodyOf(taken) })
    for (let failures = 1; !signal.aborted; failures++) {
      try {
        return this.confirm(taken, (await nodes.ask(request, { signal })).body.lost)
      } catch (error) {
        if (mayRetry(error)) await nodes.pauseAfter(failures, error, signal)
        else {
          const { code, message } = queueErrorOf(error)
          report(
            new QueueError(code, `${taken.length} jobs are not acknowledged, and may run again: ${message}`),
          )
          return this.confirm(taken, [])
        }
      }
    }
  }
}

export function bodyOf(taken: readonly Acknowledgement[]): Pick<AcknowledgeBody, Verdict['type']> {
  const body: Pick<AcknowledgeBody, Verdict['type']> = {}
  for (const { receipt, verdict } of taken) {
    const { type, ...details } = verdict
    body[type] ??= []
    if (type === 'accept') body.accept!.push(receipt)
    else body[type]!.push({ receipt, ...details })
  }
  return body
}
