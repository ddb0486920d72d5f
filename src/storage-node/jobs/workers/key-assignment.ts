import { capacityFor, type LockedSuspects, together } from '../../attempts/suspects.ts'
import { Choice } from '../rules/keys/choice.ts'
import type { KeyLanes } from '../rules/keys/key-lanes.ts'
import { suspectLimitOf } from '../rules/lock-steps.ts'
import type { Status } from '../rules/status.ts'
import { putRate } from '../store/keys/key-rows.ts'
import type { OpenTransaction } from '../store/transaction.ts'

/** The jobs that one transaction hands out by their keys. The lanes follow the table, so it must not have changed a job before. */
export class KeyAssignment {
  /** True: a lane has changed during a read, and the next transaction has to go on. */
  isOutdated = false
  readonly #transaction: OpenTransaction
  readonly #lanes: KeyLanes
  readonly #version: number
  readonly #choice: Choice
  /** The state of its key's rate with each chosen job. */
  readonly #rates = new Map<string, number>()
  readonly #begun: number[] = []

  constructor(transaction: OpenTransaction, lanes: KeyLanes) {
    this.#transaction = transaction
    this.#lanes = lanes
    this.#version = lanes.version
    this.#choice = new Choice(lanes, transaction.now)
    transaction.whenEnded(isStored => {
      for (const keyHash of isStored ? this.#begun : []) lanes.began(keyHash)
    })
  }

  /** Resolves with the next jobs for a worker that holds these suspects. */
  async jobsFor(count: number, held: LockedSuspects): Promise<Set<Status>> {
    const { store } = this.#transaction
    const choice = this.#choice
    const jobs = new Set<Status>()
    let suspects = held
    choice.nextWorker()
    while (jobs.size < count && choice.next !== undefined) {
      const reading = store.statusAt(choice.next)
      const status = reading instanceof Promise ? await reading : reading
      this.isOutdated = this.#lanes.version !== this.#version || store.table.watcher !== this.#lanes
      if (status === undefined || this.isOutdated) break
      const limit = suspectLimitOf(status, store.rules)
      if (limit !== null && capacityFor(limit, suspects) === 0) {
        choice.pass()
        continue
      }
      if (limit !== null) suspects = together(suspects, { count: 1, limit })
      const { allowedAtUs } = choice.take()
      if (allowedAtUs > 0) this.#rates.set(status.id, allowedAtUs)
      jobs.add(status)
    }
    return jobs
  }

  /** To be called for each of those that is locked. */
  began({ id, keyHash = 0 }: Status): void {
    const allowedAtUs = this.#rates.get(id)
    if (allowedAtUs !== undefined) putRate(this.#transaction, keyHash, allowedAtUs)
    this.#begun.push(keyHash)
  }
}
