import type { Clock } from '../../../shared/io/clock.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'

/** The value of `acks` that asks for every member of the ISR. With 1 it is enough that the leader has synced a batch. */
export const ALL = -1

/**
 * What has become of an appended batch. It is a timeout until that is known. The batch may still be committed then: the
 * client sends it again, and idempotent producers are recognised.
 */
export type Outcome = { errorCode: number }

/** Waits for the batches of one request. */
export class Outcomes {
  readonly #acks: number
  #open = 0
  #onKnown: (() => void) | null = null

  constructor(acks: number) {
    this.#acks = acks
  }

  /**
   * Must be called in the turn in which the batch is appended. Later this node may follow another leader, and reach
   * `behind`, the offset after the batch, with the records of that one.
   */
  of(hosted: LocalPartition, behind: number): Outcome {
    if (this.#acks === 0) return { errorCode: KAFKA_ERRORS.NONE }
    const outcome: Outcome = { errorCode: KAFKA_ERRORS.REQUEST_TIMED_OUT }
    const done = this.#opened(outcome)
    if (this.#acks === ALL) hosted.whenCommitted(behind, done)
    else hosted.whenSynced(behind, done)
    return outcome
  }

  /** For a batch that counts only together with records that follow it. `committing` resolves with whether all are committed. */
  after(committing: Promise<boolean>): Outcome {
    if (this.#acks === 0) return { errorCode: KAFKA_ERRORS.NONE }
    const outcome: Outcome = { errorCode: KAFKA_ERRORS.REQUEST_TIMED_OUT }
    void committing.then(this.#opened(outcome))
    return outcome
  }

  /** Returns the function that makes an outcome known. */
  #opened(outcome: Outcome): (isReached: boolean) => void {
    this.#open += 1
    return isReached => {
      outcome.errorCode = isReached ? KAFKA_ERRORS.NONE : KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER
      if (--this.#open === 0) this.#onKnown?.()
    }
  }

  /** Resolves when all outcomes are known, or the time is over. No batch may follow. */
  known(timers: Pick<Clock, 'timer'>, timeoutMs: number): Promise<void> {
    if (this.#open === 0) return Promise.resolve()
    const { promise, resolve } = Promise.withResolvers<void>()
    const timer = timers.timer(timeoutMs, resolve)
    this.#onKnown = () => {
      timer.cancel()
      resolve()
    }
    return promise
  }
}
