import { sleep, timeoutOf } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import { APPEND_TIME, BATCH_HEADER_BYTES } from '../../../shared/protocol/kafka/record-batch.ts'
import {
  batchWith,
  detached,
  type KeyAndValue,
  type ReadRecord,
} from '../../../shared/protocol/kafka/records.ts'
import { INDEX_ID, isJobKey, RESERVED_ID } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { COMMIT_TIMEOUT_MS } from '../../broker/peer-client.ts'
import type { OpenedBatch } from '../../delivery/opened-batch.ts'
import type { Access, Piece } from '../../delivery/record-reader.ts'
import { RecordReader } from '../../delivery/record-reader.ts'
import type { DueJob } from '../rules/due-table.ts'
import { DueTable, type IdHash } from '../rules/due-table.ts'
import { batchesOf, RECORD_OVERHEAD } from './batch-rules.ts'
import { idHash } from './id-hash.ts'
import { JobIndex } from './job-index.ts'
import type { OwnRecord } from './job-keys.ts'
import { logOfQueue } from './log-of-queue.ts'
import { meaningOf, type TableName } from './own-records.ts'
import {
  batchKeyOf,
  batchRecordOf,
  isBatchKey,
  loadBatch,
  type NamedBatch,
  type PendingBatch,
  PendingBatches,
} from './pending-batches.ts'
import { INDEXED_JOBS_MAX, indexIn, indexValue, offsetsIn, RECORDS_PER_INDEX } from './schedule-index.ts'
import { type ReadCaches, SingleRecords } from './single-records.ts'

const RECORDS_PER_TURN = 2_000
const REPAIR_MS = 1_000
const PROOF: KeyAndValue = { key: RESERVED_ID, value: null }
const TABLE_NAMES: readonly TableName[] = ['jobs', 'markers', 'repeats']

/** What a record of a queue log does to its id. `due` null: it cancels the job. `table` left out: a job. */
export type Entry = {
  readonly id: IdHash
  readonly due: number | null
  readonly table?: TableName | undefined
}
export type TableEntry = DueJob & { readonly table: TableName }

/**
 * A queue log at its leader, in one leader epoch. Its table follows the log to its very end: each append here changes it in
 * the same turn. So the leader knows at any moment whether an id has a newer record.
 */
export class QueueLogLeader {
  readonly hosted: LocalPartition
  /** An id is in one of the three at most. `own-records.ts` explains the markers. */
  readonly jobs = new DueTable()
  readonly markers = new DueTable()
  readonly repeats = new DueTable()
  readonly #tables = TABLE_NAMES.map(name => this[name])
  readonly pending = new PendingBatches<NamedBatch>(({ jobOffsets }) => jobOffsets)
  readonly statuses = new JobIndex()
  readonly loading: Promise<void>
  isLoaded = false
  #hasTracked = false
  /** Called when a job may be due earlier than before. */
  onJobs: () => void = () => {}
  readonly #broker: Broker
  readonly #source: RecordReader
  readonly #single: SingleRecords
  readonly #leaderEpoch: number
  /** The table has the records from `#start` up to `#end`. */
  #start: number
  #end: number
  /** The offset of the last index, or of the last attempt to write one. */
  #indexedAt: number
  readonly recordsPerIndex: number
  #isOver = false
  /** The wait that the requests of one batch share. */
  #commit: { readonly end: number; readonly promise: Promise<boolean> } | null = null

  constructor(
    broker: Broker,
    hosted: LocalPartition,
    caches: ReadCaches,
    recordsPerIndex = RECORDS_PER_INDEX,
  ) {
    this.recordsPerIndex = recordsPerIndex
    this.#indexedAt = hosted.start
    this.hosted = hosted
    this.#broker = broker
    this.#source = new RecordReader(hosted, caches.bytes, false)
    this.#single = new SingleRecords(hosted, caches)
    this.#leaderEpoch = hosted.leaderEpoch
    this.#start = hosted.start
    this.#end = hosted.end
    this.loading = this.#load()
  }

  /** False too if a record has got into the log on another way, as one that was judged before the topic became a queue log. */
  get isOurs(): boolean {
    const { hosted } = this
    return (
      !this.#isOver && hosted.isLeader && hosted.leaderEpoch === this.#leaderEpoch && hosted.end === this.#end
    )
  }

  /** The number of all ids. */
  get size(): number {
    const { table } = this.statuses
    return this.#indexedSize + table.size + (table.watcher?.rows ?? 0)
  }

  get #indexedSize(): number {
    return this.jobs.size + this.markers.size + this.repeats.size
  }

  get targetName(): string {
    const topic = this.#broker.clusterView.image.topicById(this.hosted.topicId)
    return scheduleTargetOf(topic ?? { config: {} }) ?? ''
  }

  /** True: it has the jobs of a queue. Else it has only delayed records, and whatever a queue has left. */
  /** False also if its target is mistyped, or it is an ordinary topic with forged jobs that has been given a target. */
  get isOfQueue(): boolean {
    const { image } = this.#broker.clusterView
    return logOfQueue(image, this.targetName)?.id === this.hosted.topicId
  }

  /** True if a record that is appended now can be committed. */
  get isWritable(): boolean {
    return this.isOurs && this.hosted.isCommitting && this.#broker.writeFault === null
  }

  /** The earlier of this node's time and the controller's: one wrong clock must not deliver everything, or free every id. */
  get now(): number {
    return Math.floor(this.#broker.expiryClock.epoch() - this.#broker.clusterView.clockAheadMs)
  }

  /** Returns the last record of an id, with its table. */
  find(id: IdHash): TableEntry | undefined {
    for (const table of TABLE_NAMES) {
      const found = this[table].get(id)
      if (found !== undefined) return { ...found, table }
    }
    return undefined
  }

  /** True if no later record has its id. */
  isCurrent({ id, offset, table }: Omit<TableEntry, 'due'>): boolean {
    return this[table].get(id)?.offset === offset
  }

  close(): void {
    this.#isOver = true
    this.#source.close()
    this.#single.close()
  }

  async #load(): Promise<void> {
    if (!(await new Promise<boolean>(resolve => this.hosted.whenCommitted(this.#end, resolve)))) return
    const index = await this.#lastIndex()
    if (index !== null) this.#indexedAt = index.offset
    let count = 0
    for (const offset of index === null ? [] : offsetsIn(index.value)) {
      const piece = this.#source.known(offset) ?? (await this.#pieceAt(offset, 'scattered'))
      if (piece === null) return
      if (piece.batch !== null) this.#noteStored(piece.opened ?? (await this.#source.open(piece)), offset)
      if (++count % RECORDS_PER_TURN === 0) await nextTurn(this.#broker.clock)
    }

    await this.#eachFrom(this.#indexedAt, (opened, offset) => this.#noteStored(opened, offset))
    // Only now is their last snapshot known. Compaction may have removed the one that the index names.
    if (this.#hasTracked)
      await this.#eachFrom(await this.#restoreTracked(), (opened, offset) => {
        const record = opened.recordAt(offset)
        if (record?.key && isJobKey(record.key)) this.statuses.note(offset, record)
      })
    this.isLoaded = this.isOurs
    this.onJobs()
  }

  /** Resolves with the offset from which on the records of jobs are still to be read. */
  async #restoreTracked(): Promise<number> {
    const { snapshot } = this.statuses
    if (snapshot === null) return this.#indexedAt
    // Compaction may have dropped the tombstone of a job that the snapshot still has.
    if (snapshot.from < this.#start || this.hosted.deleteHorizon > snapshot.from) return this.#start
    const isWhole = await this.statuses.restore(async offset => {
      const piece = await this.#pieceAt(offset, 'sequential')
      return piece?.batch == null ? null : (await this.#source.open(piece)).recordAt(offset)
    })
    if (isWhole && this.#start > 0) this.statuses.table.deleteBefore(this.#start)
    return isWhole ? snapshot.from : this.#start
  }

  async #eachFrom(from: number, note: (opened: OpenedBatch, offset: number) => void): Promise<void> {
    for await (const piece of this.#piecesBetween(from, this.#end)) {
      const opened = await this.#source.open(piece)
      for (let offset = Math.max(piece.first, from); offset < piece.end; offset++) {
        note(opened, offset)
        if (offset % RECORDS_PER_TURN === 0) await nextTurn(this.#broker.clock)
      }
    }
  }

  #noteStored(opened: OpenedBatch, offset: number): void {
    const record = opened.recordAt(offset)
    if (!record?.key) return
    if (isJobKey(record.key)) {
      this.#hasTracked = true
      return this.statuses.noteSnapshot(offset, record)
    }
    this.#note(offset, entryOf(record, record.timestamp))
    if (isBatchKey(record.key)) loadBatch(this.pending, offset, record)
  }

  /** Searches backwards, as far as an index can lie. */
  async #lastIndex(): Promise<{ readonly offset: number; readonly value: Buffer } | null> {
    const floor = Math.max(this.#start, this.#end - 2 * INDEXED_JOBS_MAX)
    for (let end = this.#end; end > floor; end -= this.recordsPerIndex) {
      let last = null
      for await (const { first, batch } of this.#piecesBetween(
        Math.max(floor, end - this.recordsPerIndex),
        end,
      )) {
        const value = indexIn(batch!)
        if (value !== null) last = { offset: first, value }
      }
      if (last !== null) return last
    }
    return null
  }

  /** Yields the pieces that have batches. It ends early if this node leads no more. */
  async *#piecesBetween(from: number, end: number): AsyncGenerator<Piece> {
    for (let offset = from; offset < end;) {
      const piece = await this.#pieceAt(offset, 'sequential')
      if (piece === null) return
      if (piece.batch !== null) yield piece
      offset = piece.end
    }
  }

  /** Waits for the repair of damaged records: without them, jobs that were cancelled might run. Null: this node leads no more. */
  async #pieceAt(offset: number, access: Access): Promise<Piece | null> {
    for (; this.isOurs; await sleep(this.#broker.clock, REPAIR_MS)) {
      const piece = this.#source.known(offset, true) ?? (await this.#source.read(offset, access, true))
      if (piece !== null) return piece
    }
    return null
  }

  #indexIfDue(): void {
    const size = this.#indexedSize
    if (size > INDEXED_JOBS_MAX || this.#end - this.#indexedAt < Math.max(this.recordsPerIndex, size)) return
    this.#indexedAt = this.#end
    // Not within the append that has made it due.
    this.#broker.clock.afterPending(() => {
      const { table, snapshot } = this.statuses
      // An index without a snapshot says that there are no jobs before it.
      if (!this.isWritable || (table.size > 0 && snapshot === null)) return
      const offsets = this.#tables.values().flatMap(table => table.offsets())
      const value = indexValue(
        Float64Array.from([
          ...offsets,
          ...this.pending.all.map(({ offset }) => offset),
          ...(snapshot === null ? [] : [snapshot.offset]),
        ]),
      )
      if (BATCH_HEADER_BYTES + RECORD_OVERHEAD + INDEX_ID.length + value.length <= this.batchBytesMax)
        this.append([{ key: INDEX_ID, value }])
    })
  }

  /** A copy of the queue log must take its batches. */
  get batchBytesMax(): number {
    const { image, brokerId } = this.#broker.clusterView
    const topic = image.topicById(this.hosted.topicId)
    return configNumber(topic === undefined ? {} : image.configOf(topic, brokerId), 'max.message.bytes')
  }

  #note(offset: number, { id, due, table: name = 'jobs' }: Entry): void {
    for (const table of this.#tables)
      if (due !== null && table === this[name]) table.set({ id, offset, due })
      else if (table.size > 0) table.delete(id)
  }

  /** Takes the records of a batch that was appended in this turn. One that was sent again has old offsets, and changes nothing. */
  appended(baseOffset: number, entries: readonly Entry[]): void {
    if (baseOffset !== this.#end) return
    for (const entry of entries) this.#note(this.#end++, entry)
    this.#indexIfDue()
    this.onJobs()
  }

  /** Forgets the jobs whose records were deleted. */
  followStart(): void {
    if (this.hosted.start <= this.#start) return
    this.#start = this.hosted.start
    for (const table of this.#tables) table.deleteBefore(this.#start)
    this.statuses.table.deleteBefore(this.#start)
  }

  /** Appends records of the leader's own. Returns false if this node leads no more. */
  append(records: readonly (KeyAndValue | OwnRecord)[]): boolean {
    if (!this.isOurs) return false
    const timestamp = Math.floor(this.#broker.expiryClock.epoch())
    const batch = batchWith(records, { timestamp, attributes: APPEND_TIME })
    const result = this.hosted.appendAsLeader(batch, { needsMinIsr: false })
    if (result.kind !== 'appended') return false
    for (const record of records)
      if ('row' in record) this.statuses.noteRow(this.#end++, record.row)
      else if (isJobKey(record.key!)) this.statuses.note(this.#end++, record)
      else this.#note(this.#end++, entryOf(record, timestamp))
    this.#indexIfDue()
    return true
  }

  /** Does the same with any number of records. */
  appendAll(records: readonly KeyAndValue[]): boolean {
    const isDone = batchesOf(records, this.batchBytesMax, record => record).every(batch => this.append(batch))
    if (records.length > 0) this.onJobs()
    return isDone
  }

  /**
   * Stores that a batch is about to be sent, and resolves with whether it may be. That commit also proves that no other leader has
   * taken a cancel of one of its jobs.
   */
  async beginBatch(batch: PendingBatch): Promise<boolean> {
    const offset = this.#end
    const record = batch.state === null ? PROOF : batchRecordOf(batch, batch.state)
    if (!this.isWritable || !this.append([record])) return false
    this.pending.add({ ...batch, offset })
    if ((await this.committed()) && this.isOurs) return true
    this.endBatch(batch, [])
    return false
  }

  /** `successors`: the records that follow its jobs. They come first, so a leader that lacks some of them still knows the batch. */
  endBatch({ partition, state }: PendingBatch, successors: readonly KeyAndValue[]): void {
    this.pending.delete(partition)
    this.appendAll(state === null ? successors : [...successors, { key: batchKeyOf(partition), value: null }])
  }

  /** Resolves with whether a decision holds for ever: what it has appended is committed, or else this node still leads. */
  async confirm(hasAppended: boolean): Promise<boolean> {
    return hasAppended ? this.committed() : (await this.prove()) !== null
  }

  /** Reads the records of these entries, in the order of the log, and waits for their commit if need be. Those that cannot be read now are left out. */
  async recordsOf(entries: readonly DueJob[]): Promise<Map<number, ReadRecord>> {
    const records = new Map<number, ReadRecord>()
    if (entries.some(({ offset }) => offset >= this.hosted.highWatermark) && !(await this.committed()))
      return records
    for (const offset of Float64Array.from(entries, ({ offset }) => offset).sort()) {
      const record = await this.recordAt(offset)
      if (record === 'gone') this.followStart()
      else if (record !== null) records.set(offset, detached(record))
    }
    return records
  }

  /** Resolves with whether all that was appended so far is committed in time. */
  committed(): Promise<boolean> {
    if (this.#commit?.end === this.#end) return this.#commit.promise
    const { clock, timeouts } = this.#broker
    const { promise, resolve } = Promise.withResolvers<boolean>()
    const commit = { end: this.#end, promise }
    const finish = (isCommitted: boolean): void => {
      timer.cancel()
      if (this.#commit === commit) this.#commit = null
      resolve(isCommitted)
    }
    const timer = timeouts.timer(timeoutOf(clock, COMMIT_TIMEOUT_MS), () => finish(false))
    this.#commit = commit
    this.hosted.whenCommitted(commit.end, finish)
    return promise
  }

  /** Proves that no other leader has taken a record that this one lacks. Resolves with the offset before which that holds; null: not now. */
  async prove(): Promise<number | null> {
    const end = this.#end
    if (!this.isWritable) return null
    return this.appendProof() && (await this.committed()) ? end : null
  }

  /** Reads a record if that needs no wait, be it committed or not. */
  recordAtOnce(offset: number): ReadRecord | null {
    return this.#single.atOnce(offset) ?? this.#source.known(offset)?.opened?.recordAt(offset) ?? null
  }

  /** {@link SingleRecords.prefetch} */
  prefetch(offsets: Iterable<number>): Promise<unknown> | null {
    return this.#single.prefetch(offsets)
  }

  /** Commits nothing but the proof that this node still leads. It works on a full disk too, where jobs must still finish. */
  appendProof(): boolean {
    return this.append([PROOF])
  }

  /** Reads a committed record. `gone`: it was deleted. Null: it cannot be read now. */
  async recordAt(offset: number): Promise<ReadRecord | 'gone' | null> {
    const source = this.#source
    const isUnknown = offset < this.hosted.highWatermark && source.known(offset) === undefined
    const single = isUnknown ? await this.#single.read(offset) : null
    // The log of a node that leads no more may have other records at these offsets.
    if (single !== null)
      return this.hosted.isLeader && this.hosted.leaderEpoch === this.#leaderEpoch ? single : null
    const piece = source.known(offset) ?? (await source.read(offset, 'scattered'))
    if (piece === null) return null
    const opened = piece.batch === null ? null : (piece.opened ?? (await source.open(piece)))
    return opened?.recordAt(offset) ?? 'gone'
  }
}

function entryOf(record: KeyAndValue, appendedAt: number): Entry {
  const meaning = meaningOf(record, appendedAt)
  return { id: idHash(record.key!), due: meaning?.due ?? null, table: meaning?.table }
}
