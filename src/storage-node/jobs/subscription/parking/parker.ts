import type { KeyLanes } from '../../rules/keys/key-lanes.ts'
import { NO_KEY } from '../../rules/keys/lane.ts'
import { isOverQuota, needsKeptTurns, type Parking } from '../../rules/keys/parking.ts'
import { hasMark, MARKS, sequenceOf } from '../../rules/table/turn.ts'
import type { OpenTransaction } from '../../store/transaction.ts'
import type { Cursor } from '../cursor.ts'
import { type ParkedKeys, SpanChanges } from './parked-keys.ts'
import { type Arrival, type Origin, spanWith } from './spans.ts'

/** `isMerged`: the partitions are read in another order than a barrier numbers them. */
type Reading = { readonly selected: Pick<Origin, 'where' | 'keyBy'>; readonly isMerged: boolean }

/** Decides, for one round of the cursor or of a replay, which events are parked. */
export class Parker {
  readonly changes: SpanChanges
  readonly #parked: ParkedKeys
  readonly #transaction: OpenTransaction
  /** Null: no key is parked in this round. */
  readonly #lanes: KeyLanes | null
  /** A barrier's sequence numbers below this may be lower than those of earlier events with the same key. */
  readonly #trustedFrom: number
  readonly #keepsPartitionOrder: boolean
  /** By key, the jobs of this round. */
  readonly #added = new Map<number, number>()
  readonly #sends = new Map<string, number>()
  #parking: Parking | undefined

  constructor(
    parked: ParkedKeys,
    transaction: OpenTransaction,
    cursor: Cursor,
    { selected, isMerged }: Reading,
  ) {
    this.changes = new SpanChanges(parked, transaction)
    this.#parked = parked
    this.#transaction = transaction
    // The records of a share group bring attempts and ids, which only the cursor can ask for.
    this.#lanes = cursor.takeOver === undefined ? transaction.store.keys.lanes : null
    this.#trustedFrom = isMerged ? Number.POSITIVE_INFINITY : (cursor.unparkedTurn ?? 0)
    this.#keepsPartitionOrder = isMerged && selected.keyBy === ''
    // Other settings, or those of another leader, have made jobs of events that these would find in a span.
    const settings = JSON.stringify([selected.where, selected.keyBy])
    if (parked.selected !== settings) this.closeSpans()
    parked.selected = settings
  }

  get isActive(): boolean {
    return this.#lanes !== null
  }

  /** To be called for an event that is made a job, although a later read may find that it has a parked key. */
  closeSpans(): void {
    this.#parked.closedUpTo = this.#transaction.counters.lastTurn
  }

  /** Returns false if the event is to be a job at once. */
  parks(arrival: Arrival): boolean {
    const { keyHash } = arrival
    const spans = this.changes.of(keyHash)
    const added = this.#added.get(keyHash) ?? 0
    if (spans.length === 0 && !this.#mustWait(arrival, added)) {
      this.#added.set(keyHash, added + 1)
      return false
    }
    const transaction = this.#transaction
    const span = spanWith(spans, arrival, {
      sendAfter: turn => this.#sendAfter(keyHash, turn),
      closedUpTo: this.#parked.closedUpTo,
      isMerged: this.#keepsPartitionOrder && keyHash !== NO_KEY,
      turns: transaction.store.steps.parking.turns,
      reserve(count) {
        const { counters } = transaction
        transaction.counters = { ...counters, lastTurn: counters.lastTurn + count }
        return counters.lastTurn + 1
      },
    })
    this.changes.put(span)
    return true
  }

  #mustWait({ keyHash, turn }: Arrival, added: number): boolean {
    const lane = this.#parked.laneOf(keyHash)
    const hasJobs = keyHash !== NO_KEY && lane.unfinished + lane.holders + added > 0
    if (hasJobs && turn !== undefined && turn < this.#trustedFrom) return true
    this.#parking ??= this.#parked.parking
    return isOverQuota(this.#parking, lane, added)
  }

  #sendAfter(keyHash: number, turn: number): number {
    const { table, rules } = this.#lanes!
    if (!needsKeptTurns(rules, this.#parked.laneOf(keyHash))) return Number.POSITIVE_INFINITY
    return this.#sends.getOrInsertComputed(`${keyHash} ${turn}`, () => {
      for (let rank = 0; ; rank++) {
        const row = table.ofKeyAfter(keyHash, turn, rank)
        if (row === undefined) return Number.POSITIVE_INFINITY
        if (!hasMark(row.turn, MARKS.takenIn)) return sequenceOf(row.turn)
      }
    })
  }
}
