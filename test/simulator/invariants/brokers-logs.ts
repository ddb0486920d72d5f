import {
  baseOffsetOf,
  lastOffsetOf,
  leaderEpochOf,
  maxTimestampOf,
} from '../../../src/shared/protocol/kafka/record-batch.ts'
import type { Gap } from '../../../src/storage-node/records/gaps.ts'
import type { Aborted } from '../../../src/storage-node/records/producers/transactions.ts'
import type { BrokerCounter } from '../brokers/coverage.ts'
import { DELETED, type StoredLog, type StoredRecord, same, show, storedIn } from '../brokers/stored-log.ts'
import { excused } from '../excuses.ts'
import type { OrderInvariants } from './brokers-order.ts'
import type { CommittedRecords } from './brokers-outcomes.ts'
import { outcomeOf } from './brokers-outcomes.ts'
import type { RecordInvariants } from './brokers-records.ts'
import { violated } from './violation.ts'

/** The log of one broker for the partition `key`. */
export type NamedLog = { readonly brokerId: number; readonly key: string; readonly stored: StoredLog }

/** A record as its leader took it, and the one before it there. */
type Written = { readonly record: StoredRecord; readonly before: StoredRecord }

/** Checks each step of each partition log. */
export class LogInvariants {
  readonly #records: RecordInvariants
  readonly #order: OrderInvariants
  /** Every record that any leader has taken, by partition, offset and epoch. */
  readonly #written = new Map<string, Written>()
  /** Offsets that a leader has taken without a record, as it does from `dmq copy`, by partition and offset. */
  readonly #holes = new Set<string>()
  /** Partitions of which some replica has written or given out compacted batches. */
  readonly #compacted = new Set<string>()
  readonly #count: (counter: BrokerCounter) => void

  constructor(records: RecordInvariants, order: OrderInvariants, count: (counter: BrokerCounter) => void) {
    this.#records = records
    this.#order = order
    this.#count = count
  }

  /** Checks a batch that a leader takes. */
  appends(log: NamedLog, batch: Buffer): void {
    const { records } = log.stored
    const base = baseOffsetOf(batch)
    const fresh = storedIn(batch)
    if (base !== records.length) wrong('P6', log, `gives offset ${base} after ${records.length} records`)
    checkEpoch(log, leaderEpochOf(batch))
    checkSequence(log, fresh[0]!, this.#records.committedOf(log.key) ?? [])
    this.#order.appends(log.key, fresh[0]!)

    for (const [i, record] of fresh.entries()) {
      if (record === DELETED) {
        this.#holes.add(`${log.key} ${base + i}`)
        continue
      }
      const id = idOf(log, base + i, record)
      if (this.#written.has(id)) wrong('P6', log, `gives offset ${base + i} twice in epoch ${record.epoch}`)
      this.#written.set(id, { record, before: fresh[i - 1] ?? records.at(-1) ?? DELETED })
    }
  }

  /** Checks a batch that a follower takes. */
  copies(log: NamedLog, batch: Buffer): void {
    const { records, real } = log.stored
    const base = baseOffsetOf(batch)
    const first = storedIn(batch)[0]!
    if (base > records.length) wrong('P6', log, `copies offset ${base} after ${records.length} records`)
    this.#checkWritten('P14', log, batch)
    for (const [i, record] of storedIn(batch).entries())
      if (record === DELETED) this.#checkDeleted(log, base + i)
    if (first === DELETED || base <= real!.start) return

    const { before } = this.#written.get(idOf(log, base, first))!
    if (!same(before, records[base - 1]))
      wrong('P2', log, `has ${show(records[base - 1])} before offset ${base}, its leader had ${show(before)}`)
  }

  /** Checks that a follower misses no tombstone while it has an older record of the key. */
  #checkDeleted(log: NamedLog, offset: number): void {
    const committed = this.#records.lastKnownOf(log.key)
    const key = committed[offset]?.record.key ?? ''
    if (key === '') return
    if (outcomeOf(committed, offset) === 'aborted' || isReplaced(committed, offset)) return

    const { records, real } = log.stored
    const older = records.findLast(
      (record, at) => at >= real!.start && record.key === key && outcomeOf(committed, at) === 'committed',
    )
    if (older !== undefined && older.value !== '' && !this.#records.excusesLog('P13', log.key))
      wrong('P13', log, `keeps ${show(older)} for key ${key}, and never gets its tombstone at ${offset}`)
  }

  /** Checks batches that a log gives to a reader. */
  reads(log: NamedLog, offset: number, batches: readonly Buffer[]): void {
    const [first] = batches
    if (first === undefined || baseOffsetOf(first) > offset || lastOffsetOf(first) < offset)
      wrong(
        'P19',
        log,
        `is asked for offset ${offset}, and gives [${batches.map(each => baseOffsetOf(each))}]`,
      )

    for (const batch of batches) {
      this.#checkWritten('P15', log, batch)
      for (const [i, record] of storedIn(batch).entries())
        if (record === DELETED) this.#checkReplaced(log, baseOffsetOf(batch) + i)
    }
  }

  #checkWritten(invariant: string, log: NamedLog, batch: Buffer): void {
    for (const [i, record] of storedIn(batch).entries()) {
      const offset = baseOffsetOf(batch) + i
      if (record !== DELETED && !same(record, this.#written.get(idOf(log, offset, record))?.record))
        wrong(invariant, log, `has ${show(record)} at offset ${offset}, which no leader of it took there`)
    }
  }

  /** Checks that a record which compaction has removed has a newer one with the same key, had no value, or does not count. */
  #checkReplaced(log: NamedLog, offset: number): void {
    if (this.#holes.has(`${log.key} ${offset}`)) return
    this.#compacted.add(log.key)
    this.#count('compactedRecordsRead')
    const committed = this.#records.lastKnownOf(log.key)
    const { key, value, ends } = committed[offset]?.record ?? {}
    if (ends !== undefined) return this.#count('markersRemoved')
    if (outcomeOf(committed, offset) === 'aborted' || isReplaced(committed, offset)) return
    if (value !== '' && !this.#records.excusesLog('P13', log.key))
      wrong('P13', log, `lacks offset ${offset}, the newest record of key ${key}`)
  }

  /** Checks that a reader of the whole log ends with the same values when these batches have replaced others. So no deleted key comes back. */
  compacts(log: NamedLog, batches: readonly Buffer[]): void {
    // It may only have joined batches. No record is missing then, but a follower has to go back to where one begins.
    this.#compacted.add(log.key)
    const { records, real } = log.stored
    const compacted = [...records]
    for (const batch of batches)
      for (const [i, record] of storedIn(batch).entries()) compacted[baseOffsetOf(batch) + i] = record

    const committed = this.#records.committedOf(log.key) ?? []
    const counts = ({ transactionOf }: StoredRecord, at: number): boolean =>
      at >= real!.start && (transactionOf === undefined || outcomeOf(committed, at) === 'committed')
    const [before, after] = [records, compacted].map(all => valuesIn(all.filter(counts)))
    const changed = [...before!.keys(), ...after!.keys()].find(key => before!.get(key) !== after!.get(key))
    if (changed !== undefined) {
      const [was, is] = [before, after].map(values => JSON.stringify(values!.get(changed) ?? null))
      wrong('P13', log, `has the value ${is} for key ${changed} after a compaction, and had ${was}`)
    }

    const keys = new Set(compacted.slice(real!.start).map(({ key }) => key))
    if (records.slice(real!.start).some(({ key }) => key !== '' && !keys.has(key)))
      this.#count('tombstonesRemoved')
    log.stored.records = compacted
  }

  /** Checks the aborted transactions that were read from files, for a range of stable offsets. */
  tellsAborted(log: NamedLog, { from, to }: Gap, aborted: readonly Aborted[]): void {
    const { records, real } = log.stored
    const committed = this.#records.committedOf(log.key) ?? []
    this.#count('abortedPagesRead')
    for (let at = Math.max(from, real!.start); at < Math.min(to, committed.length); at++) {
      const producerId = records[at]?.transactionOf
      if (producerId === undefined) continue
      const isTold = aborted.some(one => one.producerId === producerId && one.first <= at && at < one.marker)
      if (isTold !== (outcomeOf(committed, at) === 'aborted'))
        wrong('P22', log, `takes record ${at} for ${isTold ? 'aborted' : 'committed'} by its index`)
    }
  }

  /** Checks that a search by time has passed over no record of that time or later. `end`: the end of the log when the search began. */
  searches(log: NamedLog, time: number, end: number, found: Buffer | null): void {
    const { records, real } = log.stored
    this.#count('timesSearched')
    if (found !== null && maxTimestampOf(found) < time)
      wrong('P19', log, `finds a batch from before time ${time}`)

    const passed = records.slice(real!.start, found === null ? end : baseOffsetOf(found))
    const missed = passed.find(record => (record.time ?? -1) >= time)
    if (missed !== undefined) wrong('P19', log, `misses ${show(missed)} in a search for time ${time}`)
  }

  /** A follower that is far behind may begin anew, or go back to where a compacted batch of its leader begins. So may one that has lost records. */
  cuts(log: NamedLog, offset: number): void {
    const { start, committed, compaction, gaps } = log.stored.real!
    if (offset >= committed || offset <= start || offset === gaps.ownFrom) return
    const isCompacted = compaction.end > 0 || this.#compacted.has(log.key)
    if (
      !this.#records.excusesLog('P8', log.key) &&
      !excused('cut-in-compacted-log', isCompacted, `${log.key} at ${offset}`)
    )
      wrong('P8', log, `cuts at ${offset}, and knows that ${committed} records are committed`)
  }

  startsAt(log: NamedLog, offset: number): void {
    const committed = this.#records.lastKnownOf(log.key).length
    if (offset > committed && !this.#records.excusesLog('P12', log.key))
      wrong('P12', log, `deletes ${offset} records, of which ${committed} are committed`)
    this.#records.dropsDiverged(log.key, log.stored, offset)
  }

  deletes(log: Omit<NamedLog, 'stored'>, isRegistered: boolean): void {
    if (!isRegistered) wrong('P16', log, 'is deleted on the word of metadata that is older than the process')
  }

  /** Checks what a process finds on its disk against what was durable when the one before it ended. */
  restarted(log: NamedLog, before: StoredLog): void {
    const { records, real } = log.stored
    const start = Math.min(before.real?.durableStart ?? 0, before.cutAt)
    if ((real?.start ?? 0) < start) wrong('P11', log, `began at ${start}, and now at ${real?.start}`)

    const end = Math.min(before.durableEnd, before.cutAt)
    for (let offset = before.real?.start ?? 0; offset < end; offset++)
      if (!same(before.records[offset]!, records[offset]))
        wrong(
          'P11',
          log,
          `had synced ${show(before.records[offset])} at ${offset}, and finds ${show(records[offset])}`,
        )
  }
}

/** Returns the value of each key that a reader of these records ends with. A record without a value deletes its key. */
function valuesIn(records: readonly StoredRecord[]): Map<string, string> {
  const newest = new Map<string, string>()
  for (const { key, value } of records) {
    if (value === '') newest.delete(key)
    else if (key !== '') newest.set(key, value)
  }
  return newest
}

function checkEpoch(log: NamedLog, epoch: number): void {
  const last = log.stored.records.at(-1)?.epoch ?? -1
  if (epoch < last) wrong('P7', log, `writes in epoch ${epoch} after ${last}`)
}

/** True if a later record with the same key counts. */
function isReplaced(committed: CommittedRecords, offset: number): boolean {
  const key = committed[offset]?.record.key
  const newest = committed.findLastIndex(
    ({ record }, at) => record.key === key && outcomeOf(committed, at) === 'committed',
  )
  return newest > offset
}

/** Records that compaction has removed count, too: their producer does not know of that. */
function checkSequence(log: NamedLog, { numbered }: StoredRecord, committed: CommittedRecords): void {
  if (numbered === undefined) return
  const { producer, sequence } = numbered
  const { records, real } = log.stored
  const written = (at: number) => (records[at] === DELETED ? committed[at]?.record : records[at])?.numbered
  const isOwn = (_: unknown, at: number): boolean => written(at)?.producer === producer
  const last = written(records.findLastIndex(isOwn))
  if (last === undefined || sequence === last.sequence + 1) return
  const isKnown = records.some((record, at) => (record !== DELETED || at >= real!.start) && isOwn(record, at))
  if (!excused('producer-before-log-start', !isKnown, `${producer} in ${log.key}`))
    wrong('P10', log, `takes sequence ${sequence} of producer ${producer} after ${last.sequence}`)
}

function idOf({ key }: NamedLog, offset: number, { epoch }: StoredRecord): string {
  return `${key} ${offset} ${epoch}`
}

function wrong(invariant: string, { brokerId, key }: Omit<NamedLog, 'stored'>, text: string): never {
  return violated(invariant, `the log of ${key} on broker ${brokerId} ${text}`)
}
