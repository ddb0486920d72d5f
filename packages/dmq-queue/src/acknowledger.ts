import { setTimeout as pause } from 'node:timers/promises'
import type { PublishedEvent } from 'dmq-wire/rest/durable-schemas'
import { JOBS_MAX } from 'dmq-wire/rest/job-limits'
import type { AcknowledgeAnswer, AcknowledgeBody } from 'dmq-wire/rest/job-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from 'dmq-wire/rest/routes'
import { unstoredResultReason } from 'dmq-wire/rest/status-limits'
import { QueueError, textOf } from './errors.ts'
import { verdictWithoutResult } from './jobs/reports.ts'
import { mayRetry, type Nodes, queueErrorOf } from './nodes.ts'
import { isTooLarge, RequestSize } from './request-size.ts'
import { type Verdict, withEvents } from './verdicts.ts'

/** With two, a request that waits for a missing leader does not hold up all others. */
const REQUESTS_MAX = 2
const UNDECIDED_PAUSE_MS = 100
/** What an acknowledgement takes in a body, beside its receipt and reason. */
const FRAME_LENGTH = 64

export type Acknowledgement = {
  readonly receipt: string
  readonly verdict: Verdict
  readonly isChild: boolean
  readonly onLost: () => void
  /** Its attempt has failed, since its events cannot be written. */
  readonly onRefused: (reason: string) => void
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
  /** Those that must not travel with a request for jobs, and have had no response yet. */
  readonly #apart = new Set<Acknowledgement>()
  /** Those that found no leader. They are repeated in requests of their own, so that they hold up no others. */
  #undecided: Acknowledgement[] = []
  #repeating = 0
  readonly #size = new RequestSize()

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Of the unconfirmed ones. */
  get undecided(): number {
    return this.#undecided.length + this.#repeating
  }

  /** While this is true, the worker asks for no jobs. */
  get hasApart(): boolean {
    return this.#apart.size > 0
  }

  add(acknowledgement: Acknowledgement): void {
    if (holds(acknowledgement)) this.#apart.add(acknowledgement)
    this.#waiting.push(acknowledgement)
    this.unconfirmed += 1
  }

  /** Hands out a request's worth. The caller ends with {@link confirm} or {@link putBack}. */
  take(): Acknowledgement[] {
    return this.#takeFrom(this.#waiting)
  }

  #takeFrom(list: Acknowledgement[]): Acknowledgement[] {
    let count = 0
    let length = 0
    for (const acknowledgement of list) {
      length += lengthOf(acknowledgement)
      if (count === JOBS_MAX || (count > 0 && length > this.#size.max)) break
      count += 1
    }
    return list.splice(0, count)
  }

  putBack(taken: readonly Acknowledgement[]): void {
    this.#waiting = [...taken, ...this.#waiting]
  }

  confirm(taken: readonly Acknowledgement[], answer: AcknowledgeAnswer): void {
    const lost = new Set(answer.lost)
    const undecided = new Set(answer.undecided)
    const refused = new Map(answer.refused?.map(({ receipt, reason }) => [receipt, reason]))
    for (const acknowledgement of taken) {
      this.#apart.delete(acknowledgement)
      if (undecided.has(acknowledgement.receipt)) this.#undecided.push(acknowledgement)
      else this.unconfirmed -= 1
      if (lost.has(acknowledgement.receipt)) acknowledgement.onLost()
      else if (refused.has(acknowledgement.receipt))
        acknowledgement.onRefused(refused.get(acknowledgement.receipt)!)
    }
    this.#repeatUndecided()
  }

  #repeatUndecided(): void {
    const { signal, changed } = this.#parts
    if (this.#repeating > 0 || this.#undecided.length === 0 || signal.aborted) return
    const taken = this.#takeFrom(this.#undecided)
    this.#repeating = taken.length
    void pause(UNDECIDED_PAUSE_MS, null, { signal })
      .then(
        () => this.#send(taken),
        () => {},
      )
      .then(() => {
        this.#repeating = 0
        this.#repeatUndecided()
        changed()
      })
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
        return this.confirm(taken, (await nodes.askAboutJobs(request, { signal })).body)
      } catch (error) {
        if (mayRetry(error)) await nodes.pauseAfter(failures, error, signal)
        else if (isTooLarge(error) && taken.length > 1) {
          this.#size.refused(taken.reduce((sum, one) => sum + lengthOf(one), 0))
          return this.putBack(taken)
        } else if (isTooLarge(error) && 'result' in taken[0]!.verdict) {
          const [one] = taken as [Acknowledgement]
          report(new QueueError('RESULT_NOT_STORED', unstoredResultReason(textOf(error)), { cause: error }))
          const verdict = withEvents(verdictWithoutResult(one.isChild, error), eventsOf(one))
          return this.putBack([{ ...one, verdict }])
        } else if (isTooLarge(error) && eventsOf(taken[0]!) !== undefined) {
          const reason = `its events cannot be sent: ${textOf(error)}`
          taken[0]!.onRefused(reason)
          return this.putBack([{ ...taken[0]!, verdict: { type: 'release', reason } }])
        } else {
          const { code, message } = queueErrorOf(error)
          report(
            new QueueError(code, `${taken.length} jobs are not acknowledged, and may run again: ${message}`),
          )
          return this.confirm(taken, { lost: [] })
        }
      }
    }
  }
}

/** Such an outcome does not travel with a request for jobs: the next job would slip past a hold that is still on its way. */
function holds({ verdict }: Acknowledgement): boolean {
  return verdict.type === 'release' && (verdict.holdsQueue === true || verdict.holdsKey === true)
}

function eventsOf({ verdict }: Acknowledgement): readonly PublishedEvent[] | undefined {
  return verdict.type === 'complete' ? verdict.events : undefined
}

function lengthOf({ receipt, verdict }: Acknowledgement): number {
  const frame = FRAME_LENGTH + receipt.length
  if (verdict.type !== 'complete')
    return frame + (verdict.type === 'accept' ? 0 : JSON.stringify(verdict).length)
  const { result = '', resultError = '', events } = verdict
  return (
    frame +
    2 * result.length +
    resultError.length +
    (events === undefined ? 0 : JSON.stringify(events).length)
  )
}

export function bodyOf(taken: readonly Acknowledgement[]): Pick<AcknowledgeBody, Verdict['type']> {
  const body: Pick<AcknowledgeBody, Verdict['type']> = {}
  for (const { receipt, verdict } of taken) {
    const { type, ...details } = verdict
    body[type] ??= []
    if (type === 'accept') body.accept!.push(receipt)
    else (body[type] as object[]).push({ receipt, ...details })
  }
  return body
}
