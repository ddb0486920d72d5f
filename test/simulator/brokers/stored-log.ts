import type { EndMarker } from '../../../src/shared/protocol/kafka/end-marker.ts'
import { readMarker } from '../../../src/shared/protocol/kafka/end-marker.ts'
import { headerOf, isControl, isTransactional } from '../../../src/shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../../src/shared/protocol/kafka/records.ts'
import type { PartitionLog } from '../../../src/storage-node/records/partition-log.ts'

/** A record, and the epoch of the leader that took it. */
export type StoredRecord = {
  readonly epoch: number
  readonly key: string
  /** Empty: the record deletes its key. */
  readonly value: string
  /** Epoch milliseconds. */
  readonly time?: number
  /** Id and epoch of its producer, and its number there; left out: the producer does not number its records. */
  readonly numbered?: { readonly producer: string; readonly sequence: number }
  /** Id of its producer, if it was written in a transaction. */
  readonly transactionOf?: number
  /** Set for a marker, which has no key. */
  readonly ends?: EndMarker
}

/** Stands for a record that was deleted or compacted away, and that nobody misses. */
export const DELETED: StoredRecord = { epoch: -1, key: '', value: '' }

/** Stands for a record that was lost with a damaged journal. */
export const LOST: StoredRecord = { epoch: -1, key: '', value: 'lost' }

/** Contents of a storage node's log, record by record: read from its disk when a process starts, and followed from then on. */
export class StoredLog {
  records: StoredRecord[] = []
  /** Records below it are committed, as far as this replica has told as a leader. */
  highWatermark = 0
  /** The log itself. When its process has ended, it stays as it was then. Null: there has been no record yet. */
  real: PartitionLog | null = null
  /** The offset of a cut that is under way, and that a crash may or may not keep. */
  cutAt = Number.POSITIVE_INFINITY
  isDeleted = false

  get durableEnd(): number {
    return this.real?.durableEnd ?? 0
  }

  /** Adds the records of a batch. The first batch of a log may begin with records that are deleted. */
  add(batch: Buffer): void {
    const { baseOffset } = headerOf(batch)
    while (this.records.length < baseOffset) this.records.push(LOST)
    this.records.push(...storedIn(batch).slice(this.records.length - baseOffset))
  }

  /** Takes the batch of a repair. Its replica may have compacted more than this one, or less. */
  fillIn(batch: Buffer): void {
    const { baseOffset } = headerOf(batch)
    for (const [i, record] of storedIn(batch).entries()) this.records[baseOffset + i] = record
  }

  /** Notes that the log begins at this offset: nobody misses a record before it. */
  skipTo(offset: number): void {
    for (let i = 0; i < offset; i++) if (this.records[i] === LOST) this.records[i] = DELETED
    while (this.records.length < offset) this.records.push(DELETED)
  }
}

/** Returns the stored log of a replica. It is empty if the replica has no log yet. */
export function storedLog(logs: Map<string, StoredLog>, key: string): StoredLog {
  const stored = logs.get(key) ?? new StoredLog()
  logs.set(key, stored)
  return stored
}

/** Returns one record for each offset that the batch covers. */
export function storedIn(batch: Buffer): StoredRecord[] {
  const {
    leaderEpoch: epoch,
    baseOffset,
    lastOffset,
    producerId,
    producerEpoch,
    baseSequence,
  } = headerOf(batch)
  const producer = `${producerId}/${producerEpoch}`
  const isNumbered = baseSequence >= 0 && !isControl(batch)

  const stored = new Array<StoredRecord>(lastOffset - baseOffset + 1).fill(DELETED)
  const ends = isControl(batch) ? readMarker(batch) : null
  if (ends !== null) return [{ epoch, key: '', value: ends.isCommitted ? 'commit' : 'abort', ends }]

  for (const { offset, key, value, timestamp: time } of recordsIn(batch))
    stored[offset - baseOffset] = {
      epoch,
      time,
      key: key?.toString('latin1') ?? '',
      value: value?.toString('latin1') ?? '',
      ...(isNumbered ? { numbered: { producer, sequence: baseSequence + offset - baseOffset } } : {}),
      ...(isTransactional(batch) ? { transactionOf: producerId } : {}),
    }
  return stored
}

export function same(a: StoredRecord, b: StoredRecord | undefined): boolean {
  return b !== undefined && (a === DELETED || b === DELETED || (a.epoch === b.epoch && a.value === b.value))
}

export function show(record: StoredRecord | undefined): string {
  return record === undefined ? 'none' : `${JSON.stringify(record.value)} of epoch ${record.epoch}`
}
