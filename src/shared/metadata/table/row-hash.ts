import { avalanche, HIGH_FACTOR, LOW_FACTOR, mixed, type RowHash } from '../state-hash.ts'
import type { PartitionPage } from './partition-page.ts'
import type { ListHashes } from './replica-lists.ts'
import type { TopicColumns } from './topic-numbers.ts'

/**
 * Hashes rows where they lie, without objects. Ids and lists are hashed once, not with every row. The fixed fields of a row
 * come first, then those that change: so a row that changes hashes only the latter again.
 */
export class RowHashes {
  readonly #topics: TopicColumns
  readonly #lists: ListHashes
  /** Unfinished hash of the present row, in two lanes: its fixed fields only. */
  #low = 0
  #high = 0
  #move: RowHash | null = null
  readonly #key = new Int32Array(3)
  readonly #before = new Int32Array(STATE_WORDS)
  readonly #after = new Int32Array(STATE_WORDS)
  /** Sum of the hashes that were added so far, minus those that were taken away. */
  low = 0
  high = 0

  constructor(topics: TopicColumns, lists: ListHashes) {
    this.#topics = topics
    this.#lists = lists
  }

  /** Adds a row. `move` is the hash of its move, if it has one. */
  add(page: PartitionPage, at: number, move: RowHash | null): this {
    this.#enter(page, at)
    readState(this.#after, page, at)
    const low = lane(this.#low, this.#after, LOW_FACTOR)
    const high = lane(this.#high, this.#after, HIGH_FACTOR)
    this.low = (this.low + avalanche(move === null ? low : mixed(low, move.low, LOW_FACTOR))) | 0
    this.high = (this.high + avalanche(move === null ? high : mixed(high, move.high, HIGH_FACTOR))) | 0
    return this
  }

  /** Reads a row before it changes. Call {@link putBack} after the change. The row's move, if any, must not change. */
  takeAway(page: PartitionPage, at: number, move: RowHash | null): void {
    this.#enter(page, at)
    this.#move = move
    readState(this.#before, page, at)
  }

  putBack(page: PartitionPage, at: number): void {
    readState(this.#after, page, at)
    const before = this.#before
    const after = this.#after
    let lowBefore = this.#low
    let highBefore = this.#high
    let lowAfter = lowBefore
    let highAfter = highBefore

    // The four lanes do not depend on each other: in one loop the processor works on all of them at once, which is faster.
    for (let i = 0; i < STATE_WORDS; i++) {
      lowBefore = mixed(lowBefore, before[i]!, LOW_FACTOR)
      highBefore = mixed(highBefore, before[i]!, HIGH_FACTOR)
      lowAfter = mixed(lowAfter, after[i]!, LOW_FACTOR)
      highAfter = mixed(highAfter, after[i]!, HIGH_FACTOR)
    }
    if (this.#move !== null) {
      const { low, high } = this.#move
      lowBefore = mixed(lowBefore, low, LOW_FACTOR)
      highBefore = mixed(highBefore, high, HIGH_FACTOR)
      lowAfter = mixed(lowAfter, low, LOW_FACTOR)
      highAfter = mixed(highAfter, high, HIGH_FACTOR)
    }

    this.low = (this.low + avalanche(lowAfter) - avalanche(lowBefore)) | 0
    this.high = (this.high + avalanche(highAfter) - avalanche(highBefore)) | 0
  }

  #enter(page: PartitionPage, at: number): void {
    const { ints, createdWords } = page
    const topic = page.topics[at]!
    const list = ints.replicas[at]!

    const key = this.#key
    key[0] = ints.partition[at]!
    key[1] = createdWords[2 * at]!
    key[2] = createdWords[2 * at + 1]!

    this.#low = lane(mixed(this.#topics.low[topic]!, this.#lists.low[list]!, LOW_FACTOR), key, LOW_FACTOR)
    this.#high = lane(
      mixed(this.#topics.high[topic]!, this.#lists.high[list]!, HIGH_FACTOR),
      key,
      HIGH_FACTOR,
    )
  }
}

/** Leader, leader epoch, partition epoch, ISR, ELR, last known leader, time of the change (two words). */
const STATE_WORDS = 8

function readState(state: Int32Array, { ints, modifiedWords }: PartitionPage, at: number): void {
  state[0] = ints.leader[at]!
  state[1] = ints.leaderEpoch[at]!
  state[2] = ints.partitionEpoch[at]!
  state[3] = ints.isr[at]!
  state[4] = ints.elr[at]!
  state[5] = ints.lastKnownLeader[at]!
  state[6] = modifiedWords[2 * at]!
  state[7] = modifiedWords[2 * at + 1]!
}

/** Returns the lane with these words in it as well. */
function lane(state: number, words: Int32Array, factor: number): number {
  let next = state
  for (let i = 0; i < words.length; i++) next = mixed(next, words[i]!, factor)
  return next
}
