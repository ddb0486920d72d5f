import { DmqError } from 'dmq-wire/base/errors'
import { Histogram, LATENCY_BOUNDS_MS } from '../../shared/base/histogram.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { ProposalResult } from '../raft/output.ts'

export type Committed = { readonly index: number; readonly result: unknown }

/** Reason why a proposal was refused; `storageFull`: the core was not even asked. */
type RefusalReason = Extract<ProposalResult, { refused: string }>['refused'] | 'storageFull'

/** `term`: term of the entry that the proposal became; 0 before that. */
type Waiting = { readonly done: PromiseWithResolvers<Committed>; readonly proposedAt: number; term: number }

/** Callers that wait for their entries: first for a place in the log, then until the entry is applied here. */
export class Proposals {
  readonly #clock: Clock
  readonly #proposed = new Map<number, Waiting>()
  readonly #pending = new Map<number, Waiting>()
  /** Time that a caller waits: from the proposal until its entry is committed and applied here. */
  readonly latencyMs = new Histogram(LATENCY_BOUNDS_MS)
  readonly refused: Record<RefusalReason, number> = {
    notLeader: 0,
    transferring: 0,
    overloaded: 0,
    membership: 0,
    storageFull: 0,
  }
  timedOut = 0

  constructor(clock: Clock) {
    this.#clock = clock
  }

  get inFlight(): number {
    return this.#proposed.size + this.#pending.size
  }

  /** Rejects with COMMIT_TIMEOUT when nothing is known after `timeoutMs`. */
  add(token: number, timeoutMs: number): Promise<Committed> {
    const done = Promise.withResolvers<Committed>()
    this.#proposed.set(token, { done, proposedAt: this.#clock.monotonic(), term: 0 })
    const timer = this.#clock.timer(timeoutMs, () => {
      this.timedOut += 1
      done.reject(unknownOutcome(`not committed within ${timeoutMs} ms`))
      for (const [index, pending] of this.#pending) if (pending.done === done) this.#pending.delete(index)
    })
    const cancel = (): void => timer.cancel()
    done.promise.then(cancel, cancel)
    return done.promise
  }

  /** Refuses a proposal because the disk lacks space. */
  refuse(reason: string): Promise<never> {
    this.refused.storageFull += 1
    return Promise.reject(new DmqError('STORAGE_FULL', reason))
  }

  /** Handles the core's answer to a proposal: it is in the log now, or was refused. */
  taken(result: ProposalResult): void {
    const waiting = this.#proposed.get(result.token)
    this.#proposed.delete(result.token)
    if (waiting === undefined) return
    if ('refused' in result) {
      this.refused[result.refused] += 1
      waiting.done.reject(refusal(result))
      return
    }
    waiting.term = result.entry.term
    this.#pending.set(result.entry.index, waiting)
  }

  applied(index: number, term: number, result: unknown): void {
    const pending = this.#pending.get(index)
    if (pending === undefined) return
    this.#pending.delete(index)
    if (pending.term !== term)
      return pending.done.reject(notController('another leader wrote over it; it was not committed'))
    this.latencyMs.observe(this.#clock.monotonic() - pending.proposedAt)
    pending.done.resolve({ index, result })
  }

  /** Called when the state jumped to a snapshot: the outcome of the entries that it covers remains unknown here. */
  skippedTo(index: number): void {
    for (const [at, { done }] of this.#pending) {
      if (at > index) continue
      this.#pending.delete(at)
      done.reject(unknownOutcome('this node lost its leadership and took over a snapshot'))
    }
  }

  /** Resolves when the callers that wait now are answered, or after `timeoutMs`. */
  settled(timeoutMs: number): Promise<void> {
    const waiting = [...this.#proposed.values(), ...this.#pending.values()].map(({ done }) => done)
    const timedOut = Promise.withResolvers<void>()
    const timer = this.#clock.timer(timeoutMs, () => timedOut.resolve())
    const answered = Promise.allSettled(waiting.map(({ promise }) => promise)).then(() => timer.cancel())
    return Promise.race([answered, timedOut.promise])
  }

  /** Rejects all callers: the node stops. Proposals outside the log never get into it; entries in it may still be committed by others. */
  stop(): void {
    for (const { done } of this.#proposed.values()) done.reject(notController('the node is stopping'))
    for (const { done } of this.#pending.values()) done.reject(unknownOutcome('the node is stopping'))
  }
}

function refusal(result: Extract<ProposalResult, { refused: string }>): DmqError {
  switch (result.refused) {
    case 'notLeader':
      return notController('this node is not the controller')
    case 'transferring':
      return notController('this controller is handing over to another node; try again')
    case 'overloaded':
      return new DmqError('OVERLOADED', 'too many writes wait for their commit; try again a little later')
    case 'membership':
      return new DmqError('MEMBERSHIP_CHANGE_REFUSED', result.why)
  }
}

export function notController(why: string): DmqError {
  return new DmqError('NOT_CONTROLLER', why)
}

function unknownOutcome(why: string): DmqError {
  return new DmqError('COMMIT_TIMEOUT', `${why}; it may still be: look before you repeat it`)
}
