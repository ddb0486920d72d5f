import { assert } from '../../shared/base/assert.ts'

/** States of a transaction, named as in Kafka. The index of a state is its number in Kafka's records. */
export const TRANSACTION_STATES = [
  'Empty',
  'Ongoing',
  'PrepareCommit',
  'PrepareAbort',
  'CompleteCommit',
  'CompleteAbort',
] as const
export type TransactionState = (typeof TRANSACTION_STATES)[number]

/** Numbers of partitions, by topic. */
export type Partitions = ReadonlyMap<string, ReadonlySet<number>>

/** The newest producer with a transactional id; earlier ones are fenced. */
export type Owner = { readonly producerId: number; readonly producerEpoch: number }

/** State of a transactional id. Times are epoch milliseconds. */
export type Transaction = Owner & {
  readonly state: TransactionState
  readonly timeoutMs: number
  readonly partitions: Partitions
  /** Start of the transaction that is under way, or of the last one. */
  readonly startedAt: number
  readonly changedAt: number
  /** The id and epoch that the same producer had before these. It may repeat a request with them. Null: no such request is accepted. */
  readonly previous: Owner | null
  /** The next producer id, while the transaction that has used the last epoch of this id is being ended. Null: the id stays. */
  readonly nextId: number | null
}

export type TransactionError =
  /** The last transaction is still being ended: ask again. */
  | 'CONCURRENT_TRANSACTIONS'
  | 'INVALID_TXN_STATE'
  /** Another producer has taken the same id. */
  | 'PRODUCER_FENCED'
  | 'INVALID_PRODUCER_ID_MAPPING'

/** Result of a request: the state that must be written before the answer, or an error. The same state as before: there is nothing to write. */
export type Decision = Transaction | TransactionError

const NO_PARTITIONS: Partitions = new Map()
/** The last epoch that a producer gets. There is one more, which is left for fencing. */
export const EPOCH_MAX = 32_766

/**
 * The two states of a decided transaction: `Prepare` while its markers are written, `Complete` when all partitions have
 * them.
 */
const COMMITTED = ['PrepareCommit', 'CompleteCommit'] as const
const ABORTED = ['PrepareAbort', 'CompleteAbort'] as const

export type Beginning = {
  /** Id and epoch that the producer was given before; null: it is new. */
  readonly claim: Owner | null
  readonly timeoutMs: number
  /** Producer id for a new owner, if {@link needsNewId}. */
  readonly newId: number
  /** Set in a clone: when it was made. */
  readonly clonedAt?: number | undefined
}

/**
 * In a clone, a partition may be from a later snapshot than the coordinator, and know later epochs of the old producer id. It would
 * fence the next producer, or drop its records as duplicates. So a transactional id from before `clonedAt` gets a new one.
 */
export function needsNewId(known: Transaction | null, clonedAt?: number): boolean {
  return (
    known === null ||
    known.producerEpoch >= EPOCH_MAX ||
    (clonedAt !== undefined && known.startedAt < clonedAt)
  )
}

/**
 * Makes a producer the owner of the id. The owner before it is fenced, and its open transaction is aborted. The rules are those of Kafka's
 * `TransactionCoordinator` (KIP-98), and of KIP-360 for producers that go on after an error.
 */
export function initProducerId(
  known: Transaction | null,
  { claim, timeoutMs, newId, clonedAt }: Beginning,
  now: number,
): Decision {
  const fresh = {
    state: 'Empty',
    timeoutMs,
    partitions: NO_PARTITIONS,
    changedAt: now,
    nextId: null,
  } as const

  assert(
    newId >= 0 || !needsNewId(known, clonedAt),
    'the caller has fetched a producer id where one is needed',
  )
  if (known === null) return { ...fresh, producerId: newId, producerEpoch: 0, startedAt: now, previous: null }
  if (isEnding(known)) return 'CONCURRENT_TRANSACTIONS'
  if (claim !== null && known.previous !== null && isSame(claim, known.previous)) return known
  if (claim !== null && !isSame(claim, known)) return 'PRODUCER_FENCED'
  if (known.state === 'Ongoing') return abortedByUs(known, now)

  const owner = needsNewId(known, clonedAt)
    ? { producerId: newId, producerEpoch: 0, startedAt: Math.max(known.startedAt, clonedAt ?? 0) }
    : { producerId: known.producerId, producerEpoch: known.producerEpoch + 1 }
  return { ...known, ...fresh, ...owner, previous: claim }
}

/** Aborts an open transaction and fences its producer, for example after a timeout, or when another producer takes the id. */
export function abortedByUs(known: Transaction, now: number): Transaction {
  if (known.state !== 'Ongoing') return known
  const producerEpoch = known.producerEpoch + 1
  return { ...known, producerEpoch, state: 'PrepareAbort', changedAt: now, previous: null }
}

/** Adds partitions that the producer is going to write to. The first ones begin the transaction. */
export function addPartitionsToTxn(
  known: Transaction | null,
  owner: Owner,
  added: Partitions,
  now: number,
): Decision {
  const fault = faultOf(known, owner)
  if (fault !== null) return fault

  const { state, partitions, startedAt } = known!
  const isOngoing = state === 'Ongoing'
  if (isOngoing && hasAll(partitions, added)) return known!

  return {
    ...known!,
    state: 'Ongoing',
    partitions: union(isOngoing ? partitions : NO_PARTITIONS, added),
    startedAt: isOngoing ? startedAt : now,
    changedAt: now,
    previous: null,
  }
}

/** Commits or aborts a transaction for its producer. Once that is written, nothing can change it any more. */
export function endTxn(known: Transaction | null, owner: Owner, isCommitted: boolean, now: number): Decision {
  const fault = ownerFault(known, owner)
  if (fault !== null) return fault

  const [prepared, complete] = isCommitted ? COMMITTED : ABORTED
  switch (known!.state) {
    case 'Ongoing':
      return { ...known!, state: prepared, changedAt: now }
    case prepared:
      return 'CONCURRENT_TRANSACTIONS'
    case complete:
      return known!
    default:
      return 'INVALID_TXN_STATE'
  }
}

export type Ending = {
  readonly isCommitted: boolean
  /** Producer id for the next owner, if {@link needsNewId}. */
  readonly newId: number
}

/**
 * Does the same as {@link endTxn} for producers that get a new epoch for each transaction (`transaction.version` 2, KIP-890). The new epoch fences
 * late records, so they cannot get into the next transaction. For this reason a transaction can be aborted before any of its records has arrived:
 * they may still be on their way.
 */
export function endTxnWithEpoch(
  known: Transaction | null,
  owner: Owner,
  { isCommitted, newId }: Ending,
  now: number,
): Decision {
  const [prepared, complete] = isCommitted ? COMMITTED : ABORTED
  if (known?.previous && known.state !== 'Empty' && isSame(owner, known.previous)) {
    if (known.state === prepared) return 'CONCURRENT_TRANSACTIONS'
    return known.state === complete ? known : 'INVALID_TXN_STATE'
  }

  const fault = faultOf(known, owner)
  if (fault !== null) return fault
  if (isCommitted && known!.state !== 'Ongoing') return 'INVALID_TXN_STATE'
  assert(newId >= 0 || !needsNewId(known), 'the caller has fetched a producer id where one is needed')

  return {
    ...known!,
    state: prepared,
    producerEpoch: owner.producerEpoch + 1,
    nextId: needsNewId(known) ? newId : null,
    previous: { producerId: owner.producerId, producerEpoch: owner.producerEpoch },
    changedAt: now,
  }
}

/** Completes a transaction: every partition knows how it has ended. */
export function completed(known: Transaction, now: number): Transaction {
  assert(isEnding(known), 'only a transaction that is decided can be completed')
  const state = known.state === 'PrepareCommit' ? 'CompleteCommit' : 'CompleteAbort'
  return { ...known, ...ownerOf(known), state, partitions: NO_PARTITIONS, changedAt: now, nextId: null }
}

/** Returns the producer that may write with the id, now or as soon as the last transaction has ended everywhere. */
export function ownerOf({ producerId, producerEpoch, nextId }: Transaction): Owner {
  return nextId === null ? { producerId, producerEpoch } : { producerId: nextId, producerEpoch: 0 }
}

/** Returns why the producer may not write there; null: it may. A late request must not begin a transaction that nobody ends (KIP-890). */
export function writeFault(
  known: Transaction | null,
  owner: Owner,
  partitions: Partitions,
): TransactionError | null {
  const fault = faultOf(known, owner)
  if (fault !== null) return fault
  return known!.state === 'Ongoing' && hasAll(known!.partitions, partitions) ? null : 'INVALID_TXN_STATE'
}

/** True if it is decided how the transaction ends, but not all partitions know yet. */
export function isEnding({ state }: Transaction): boolean {
  return state === 'PrepareCommit' || state === 'PrepareAbort'
}

function faultOf(known: Transaction | null, owner: Owner): TransactionError | null {
  return ownerFault(known, owner) ?? (isEnding(known!) ? 'CONCURRENT_TRANSACTIONS' : null)
}

function ownerFault(known: Transaction | null, owner: Owner): TransactionError | null {
  const current = known && ownerOf(known)
  if (current?.producerId !== owner.producerId) return 'INVALID_PRODUCER_ID_MAPPING'
  return current.producerEpoch === owner.producerEpoch ? null : 'PRODUCER_FENCED'
}

function isSame(one: Owner, other: Owner): boolean {
  return one.producerId === other.producerId && one.producerEpoch === other.producerEpoch
}

function hasAll(partitions: Partitions, wanted: Partitions): boolean {
  return [...wanted].every(([topic, some]) => some.isSubsetOf(partitions.get(topic) ?? new Set()))
}

function union(partitions: Partitions, added: Partitions): Partitions {
  const all = new Map(partitions)
  for (const [topic, some] of added) all.set(topic, some.union(all.get(topic) ?? new Set()))
  return all
}

/**
 * Returns how the transaction of this producer epoch has ended; null: it is not known here. It is known only for
 * the last transaction of a producer that has an epoch for each. Others use one epoch for many.
 */
export function outcomeOf({ state, previous }: Transaction, owner: Owner): 'commit' | 'abort' | null {
  if (previous === null || !isSame(previous, owner)) return null
  if (state === 'PrepareCommit' || state === 'CompleteCommit') return 'commit'
  return state === 'PrepareAbort' || state === 'CompleteAbort' ? 'abort' : null
}
