import { assert } from '../../../shared/base/assert.ts'
import { type Clock, sleep, type Timer } from '../../../shared/io/clock.ts'
import type { TransactionRecord } from '../../../shared/protocol/kafka/transaction-records.ts'
import {
  abortedByUs,
  addPartitionsToTxn,
  type Beginning,
  completed,
  type Decision,
  endTxn,
  endTxnWithEpoch,
  initProducerId,
  isEnding,
  needsNewId,
  type Owner,
  ownerOf,
  type Partitions,
  type Transaction,
  type TransactionError,
  writeFault,
} from '../../transactions/transaction.ts'
import type { ProducerIds } from '../producer-ids.ts'
import type { CoordinatorLog, Entry, Written } from '../runtime/coordinator-log.ts'
import type { Shard } from '../runtime/shards.ts'
import type { MarkerSender } from './marker-sender.ts'
import { transactionOf, transactionRecord } from './stored-transactions.ts'

/** Kafka's `transactional.id.expiration.ms`. */
const RETENTION_MS = 7 * 24 * 3_600_000
/** Time that a request waits for a transaction that is still being ended: clients would ask again much later. */
const PATIENCE_MS = 1_000
/** Time until something that could not be written is tried again. */
const RETRY_MS = 500

export type TransactionShardParts = {
  readonly log: CoordinatorLog<TransactionRecord>
  readonly clock: Clock
  readonly producerIds: ProducerIds
  readonly markers: MarkerSender
  /** False: this node takes no further transactional id. */
  readonly mayAdd: (id: string) => boolean
  /** {@link Beginning.clonedAt} */
  readonly clonedAt: () => number | undefined
}

/** Reason why a request for a transaction fails: the rules forbid it, or its result cannot be written here and now. */
export type TransactionFault =
  TransactionError | 'POLICY_VIOLATION' | 'NOT_COORDINATOR' | 'COORDINATOR_NOT_AVAILABLE'

type OwnerOrFault = Owner | TransactionFault | 'COORDINATOR_LOAD_IN_PROGRESS'

/** Decides how a transaction goes on. Null: there was none, and there will be none. */
type Decide = (known: Transaction | null, now: number) => Decision | null

type LoadedTransaction = {
  readonly id: string
  /** The committed state, which every later coordinator will know; null: the transaction is new. */
  transaction: Transaction | null
  /** The written state, including changes that are not committed yet. */
  written: Transaction | null
  timer: Timer | null
  /** Called when the transaction has changed. */
  readonly waiting: Set<() => void>
}

/**
 * The transactions that one partition of `__transaction_state` keeps, at the node that leads it. A decision is committed there first. Only then is the
 * producer answered, and the decision carried out. So the next coordinator can finish everything that this one has begun.
 */
export class TransactionShard implements Shard {
  readonly log: CoordinatorLog<TransactionRecord>
  readonly #parts: TransactionShardParts
  readonly #all = new Map<string, LoadedTransaction>()
  readonly loading: Promise<void>

  constructor(parts: TransactionShardParts) {
    this.#parts = parts
    this.log = parts.log
    this.loading = this.log.load({
      load: entries => this.#load(entries),
      snapshot: () => this.#snapshot(),
      resigned: () => this.#resigned(),
    })
  }

  get size(): number {
    return this.#all.size
  }

  /** Yields all transactions, with their ids. */
  *transactions(): Generator<readonly [id: string, transaction: Transaction]> {
    for (const { id, transaction } of this.#all.values()) if (transaction !== null) yield [id, transaction]
  }

  /** Null: nobody uses the id. */
  transaction(id: string): Transaction | null {
    return this.#all.get(id)?.transaction ?? null
  }

  async #load(entries: AsyncIterable<Entry<TransactionRecord>>): Promise<void> {
    for await (const one of entries)
      for (const { transactionalId: id, value } of 'records' in one ? one.records : []) {
        const transaction = value && transactionOf(value)
        if (transaction === null) this.#all.delete(id)
        else this.#all.set(id, newLoaded(id, transaction))
      }
    for (const loaded of this.#all.values()) this.#goOn(loaded)
  }

  #resigned(): void {
    for (const loaded of this.#all.values()) {
      loaded.timer?.cancel()
      wake(loaded)
    }
  }

  // Requests.

  /** Gives the id to a producer. Earlier producers with this id are fenced. */
  async own(id: string, beginning: Omit<Beginning, 'newId'>): Promise<OwnerOrFault> {
    if (!this.#all.has(id) && !this.#parts.mayAdd(id)) return 'POLICY_VIOLATION'
    const clonedAt = this.#parts.clonedAt()
    const owner = await this.#decideWithId(
      id,
      (known, now, newId) => initProducerId(known, { ...beginning, newId, clonedAt }, now),
      clonedAt,
    )
    // A transaction that another producer has left open is aborted first.
    return typeof owner !== 'string' && isEnding(owner) ? this.own(id, beginning) : owner
  }

  /** Adds partitions that the producer is going to write to. Null: it may. */
  async extend(id: string, owner: Owner, added: Partitions): Promise<TransactionFault | null> {
    return faultIn(await this.#decide(id, (known, now) => addPartitionsToTxn(known, owner, added, now)))
  }

  /** Commits or aborts a transaction. Null: the decision is committed, and will come to every partition. */
  async end(id: string, owner: Owner, isCommitted: boolean): Promise<TransactionFault | null> {
    return faultIn(await this.#decide(id, (known, now) => endTxn(known, owner, isCommitted, now)))
  }

  /** The same for a producer that has an epoch for each transaction. Returns its id and epoch for the next one. */
  async endWithEpoch(id: string, owner: Owner, isCommitted: boolean): Promise<OwnerOrFault> {
    const ended = await this.#decideWithId(id, (known, now, newId) =>
      endTxnWithEpoch(known, owner, { isCommitted, newId }, now),
    )
    return typeof ended === 'string' ? ended : ownerOf(ended)
  }

  /** Aborts an open transaction for an operator. Null: none is open any more. */
  async abort(id: string): Promise<TransactionFault | null> {
    return faultIn(await this.#decide(id, (known, now) => known && abortedByUs(known, now)))
  }

  writeFault(id: string, owner: Owner, partitions: Partitions): TransactionError | null {
    return writeFault(this.#all.get(id)?.transaction ?? null, owner, partitions)
  }

  /** Makes a decision that may give the producer a new id. If a new id is needed, it is fetched first. */
  async #decideWithId(
    id: string,
    decide: (known: Transaction | null, now: number, newId: number) => Decision,
    clonedAt?: number,
  ): Promise<Transaction | TransactionFault | 'COORDINATOR_LOAD_IN_PROGRESS'> {
    const isNew = needsNewId(this.#all.get(id)?.transaction ?? null, clonedAt)
    const newId = isNew ? await this.#parts.producerIds.next() : -1
    if (newId === null) return 'COORDINATOR_LOAD_IN_PROGRESS'
    // Meanwhile another producer may have used up the epochs of the old id. Then this producer has to ask again, and gets a new id.
    return this.#decide(id, (known, now) =>
      newId < 0 && needsNewId(known, clonedAt) ? 'CONCURRENT_TRANSACTIONS' : decide(known, now, newId),
    )
  }

  /** Makes a decision, and writes it. Returns the state after it, or why it failed. Waits a moment for a transaction that is still being ended. */
  async #decide(id: string, decide: Decide): Promise<Transaction | TransactionFault> {
    const { clock } = this.#parts
    for (const end = clock.monotonic() + PATIENCE_MS; ;) {
      const outcome = await this.#decideNow(id, decide)
      const loaded = this.#all.get(id)
      const leftMs = end - clock.monotonic()
      if (outcome !== 'CONCURRENT_TRANSACTIONS' || loaded === undefined || leftMs <= 0) return outcome
      await this.#change(loaded, leftMs)
    }
  }

  #change(loaded: LoadedTransaction, ms: number): Promise<void> {
    return new Promise(resolve => {
      const wake = (): void => {
        timer.cancel()
        loaded.waiting.delete(wake)
        resolve()
      }
      const timer = this.#parts.clock.timer(ms, wake)
      loaded.waiting.add(wake)
    })
  }

  async #decideNow(id: string, decide: Decide): Promise<Transaction | TransactionFault> {
    if (this.log.isOver) return 'NOT_COORDINATOR'
    const loaded = this.#all.get(id) ?? newLoaded(id, null)
    const { transaction, written } = loaded
    if (written !== transaction) return 'CONCURRENT_TRANSACTIONS'
    const next = decide(transaction, this.#parts.clock.epoch())
    if (next === null) return 'INVALID_PRODUCER_ID_MAPPING'
    if (typeof next === 'string' || next === transaction) return next
    const keeping = this.#keep(loaded, next)
    if (keeping !== null && (await keeping)) return next
    return this.log.whyNot
  }

  /**
   * Writes a new state. Resolves with whether it is committed. After false, it may still be committed later. Returns null
   * if nothing was written.
   */
  #keep(loaded: LoadedTransaction, next: Transaction): Promise<boolean> | null {
    return this.log.write(
      { records: [transactionRecord(loaded.id, next)], transaction: null },
      {
        written: () => {
          this.#all.set(loaded.id, loaded)
          loaded.written = next
        },
        committed: () => {
          loaded.transaction = next
          this.#goOn(loaded)
          wake(loaded)
        },
      },
    )
  }

  #snapshot(): Written<TransactionRecord>[] {
    const records = Array.from(this.#all.values(), ({ id, written }) => transactionRecord(id, written))
    return [{ records, transaction: null }]
  }

  // Work without a request.

  #goOn(loaded: LoadedTransaction): void {
    const { clock } = this.#parts
    const { state, startedAt, timeoutMs } = loaded.transaction!
    loaded.timer?.cancel()
    loaded.timer = null
    if (this.log.isOver) return
    if (isEnding(loaded.transaction!)) void this.#finish(loaded)
    // The time left is never longer than the producer has asked for, even if the clock was changed.
    const leftMs = Math.min(startedAt + timeoutMs - clock.epoch(), timeoutMs)
    if (state === 'Ongoing') this.#abortLater(loaded, Math.max(0, leftMs))
  }

  #abortLater(loaded: LoadedTransaction, ms: number): void {
    loaded.timer = this.#parts.clock.timer(ms, () => {
      void this.#decide(loaded.id, (known, now) => known && abortedByUs(known, now)).then(outcome => {
        if (outcome === 'COORDINATOR_NOT_AVAILABLE' && !this.log.isOver) this.#abortLater(loaded, RETRY_MS)
      })
    })
  }

  /** Tells every partition how the transaction has ended. When all know, the next one may begin. */
  async #finish(loaded: LoadedTransaction): Promise<void> {
    assert(isEnding(loaded.transaction!), 'markers are written only after their decision is committed')
    const { markers, clock } = this.#parts
    const { producerId, producerEpoch, state, partitions } = loaded.transaction!
    const marker = {
      producerId,
      producerEpoch,
      coordinatorEpoch: this.log.epoch,
      isCommitted: state === 'PrepareCommit',
    }
    await markers.send(marker, partitions, () => this.log.isOver)
    while (!this.log.isOver && this.#keep(loaded, completed(loaded.transaction!, clock.epoch())) === null)
      await sleep(clock, RETRY_MS)
  }

  /** Forgets ids that no producer has used for long. */
  sweep(now: number): void {
    const before = now - RETENTION_MS
    for (const { id, transaction, written } of this.#all.values()) {
      const isIdle = transaction === written && transaction!.changedAt < before
      if (!isIdle || transaction!.state === 'Ongoing' || isEnding(transaction!)) continue
      const tombstone = { records: [transactionRecord(id, null)], transaction: null }
      if (this.log.write(tombstone, { written: () => this.#all.delete(id) }) === null) return
    }
  }
}

function newLoaded(id: string, transaction: Transaction | null): LoadedTransaction {
  return { id, transaction, written: transaction, timer: null, waiting: new Set() }
}

function wake({ waiting }: LoadedTransaction): void {
  for (const wake of [...waiting]) wake()
}

function faultIn(outcome: Transaction | TransactionFault): TransactionFault | null {
  return typeof outcome === 'string' ? outcome : null
}
