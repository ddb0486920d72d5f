import { Leadership } from '../leadership.ts'
import type { PartitionPage } from './partition-page.ts'

/** Fields of a row that may change when a broker goes or comes: its leadership, with the epochs that tell of changes. */
export class RowState extends Leadership {
  leaderEpoch = 0
  partitionEpoch = 0
  // Values at the last read or revision.
  #leader = 0
  #isr = 0
  #elr = 0
  #lastKnownLeader = 0

  read({ ints }: PartitionPage, at: number): void {
    this.leader = ints.leader[at]!
    this.isr = ints.isr[at]!
    this.elr = ints.elr[at]!
    this.lastKnownLeader = ints.lastKnownLeader[at]!
    this.leaderEpoch = ints.leaderEpoch[at]!
    this.partitionEpoch = ints.partitionEpoch[at]!
    this.#remember()
  }

  /** Raises the epochs if the row has changed. */
  revise(): void {
    const sameSets = this.isr === this.#isr && this.elr === this.#elr
    if (sameSets && this.leader === this.#leader && this.lastKnownLeader === this.#lastKnownLeader) return
    if (this.leader !== this.#leader) this.leaderEpoch += 1
    this.partitionEpoch += 1
    this.#remember()
  }

  #remember(): void {
    this.#leader = this.leader
    this.#isr = this.isr
    this.#elr = this.elr
    this.#lastKnownLeader = this.lastKnownLeader
  }
}
