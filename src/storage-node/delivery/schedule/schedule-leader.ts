import { sleep, within } from '../../../shared/io/clock.ts'
import { digestOf } from '../../../shared/io/fingerprint.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import { APPEND_TIME } from '../../../shared/protocol/kafka/record-batch.ts'
import { batchWith, type KeyAndValue, type ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { dueOf, RESERVED_ID } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { COMMIT_TIMEOUT_MS } from '../../broker/peer-client.ts'
import { DueTable, type IdHash } from '../../queues/due-table.ts'
import { type BatchCache, JobSource } from '../job-source.ts'

const LOAD_BYTES = 256 * 1024
const RECORD_BYTES = 32 * 1024
const RECORDS_PER_TURN = 2_000
const REPAIR_MS = 1_000

/** What a record of a schedule does to its id. `due` null: it cancels the job. */
export type Entry = { readonly id: IdHash; readonly due: number | null }

export function idHash(key: Uint8Array): IdHash {
  const digest = digestOf(key)
  const bits = (from: number): number => {
    let value = digest.charCodeAt(from + 6) & 0xf
    for (let i = 0; i < 6; i++) value = 256 * value + digest.charCodeAt(from + i)
    return value
  }
  return [bits(0), bits(7)]
}

/**
 * A schedule at its leader, in one leader epoch. Its table follows the log to its very end: each append here changes it in
 * the same turn. So the leader knows at any moment whether an id has a newer record.
 */
export class ScheduleLeader {
  readonly held: LocalPartition
  readonly jobs = new DueTable()
  readonly loading: Promise<void>
  isLoaded = false
  /** Called when a job may be due earlier than before. */
  onJobs: () => void = () => {}
  readonly #broker: Broker
  readonly #source: JobSource
  readonly #leaderEpoch: number
  /** The table has the records from `#start` up to `#end`. */
  #start: number
  #end: number
  #isOver = false

  constructor(broker: Broker, held: LocalPartition, cache: BatchCache) {
    this.held = held
    this.#broker = broker
    this.#source = new JobSource(held, cache, false)
    this.#leaderEpoch = held.leaderEpoch
    this.#start = held.start
    this.#end = held.end
    this.loading = this.#load()
  }

  /** False too if a record has got into the log on another way, as one that was judged before the topic became a schedule. */
  get isOurs(): boolean {
    const { held } = this
    return !this.#isOver && held.isLeader && held.leaderEpoch === this.#leaderEpoch && held.end === this.#end
  }

  close(): void {
    this.#isOver = true
    this.#source.close()
  }

  async #load(): Promise<void> {
    const { clock } = this.#broker
    if (!(await this.#whenCommitted(this.#end))) return
    for (let offset = this.#start; offset < this.#end && this.isOurs; ) {
      const piece = this.#source.known(offset) ?? (await this.#source.read(offset, LOAD_BYTES))
      // Without the damaged records, jobs that were cancelled might run.
      if (piece === null) await sleep(clock, REPAIR_MS)
      else {
        const opened = piece.batch === null ? null : await this.#source.open(piece)
        for (; opened !== null && offset < piece.end; offset++) {
          const record = opened.recordAt(offset)
          if (record?.key) this.#note(offset, entryOf(record, record.timestamp))
          if (offset % RECORDS_PER_TURN === 0) await nextTurn(clock)
        }
        offset = piece.end
      }
    }
    this.isLoaded = this.isOurs
    this.onJobs()
  }

  #note(offset: number, { id, due }: Entry): void {
    if (due === null) this.jobs.delete(id)
    else this.jobs.set({ id, offset, due })
  }

  /** Takes the records of a batch that was appended in this turn. One that was sent again has old offsets, and changes nothing. */
  appended(baseOffset: number, entries: readonly Entry[]): void {
    if (baseOffset !== this.#end) return
    for (const entry of entries) this.#note(this.#end++, entry)
    this.onJobs()
  }

  /** Forgets the jobs whose records were deleted. */
  followStart(): void {
    if (this.held.start <= this.#start) return
    this.#start = this.held.start
    this.jobs.deleteBefore(this.#start)
  }

  /** Appends records of the leader's own. Returns false if this node leads no more. */
  append(records: readonly KeyAndValue[]): boolean {
    if (!this.isOurs) return false
    const timestamp = Math.floor(this.#broker.ages.epoch())
    const batch = batchWith(records, { timestamp, attributes: APPEND_TIME })
    const result = this.held.appendAsLeader(batch, { needsMinIsr: false })
    if (result.kind !== 'appended') return false
    for (const record of records) this.#note(this.#end++, entryOf(record, timestamp))
    return true
  }

  /** Resolves with whether all that was appended so far is committed in time. */
  committed(): Promise<boolean> {
    return within(this.#whenCommitted(this.#end), COMMIT_TIMEOUT_MS, this.#broker.clock, false)
  }

  #whenCommitted(offset: number): Promise<boolean> {
    return new Promise(resolve => this.held.whenCommitted(offset, resolve))
  }

  /** Proves that no other leader has taken a record that this one lacks. Resolves with the offset before which that holds; null: not now. */
  async prove(): Promise<number | null> {
    const end = this.#end
    if (!this.held.isCommitting || this.#broker.writeFault !== null) return null
    return this.append([{ key: RESERVED_ID, value: null }]) && (await this.committed()) ? end : null
  }

  /** Reads a committed record. `gone`: it was deleted. Null: it cannot be read now. */
  async recordAt(offset: number): Promise<ReadRecord | 'gone' | null> {
    const source = this.#source
    const piece = source.known(offset) ?? (await source.read(offset, RECORD_BYTES))
    if (piece === null) return null
    const opened = piece.batch === null ? null : (piece.opened ?? (await source.open(piece)))
    return opened?.recordAt(offset) ?? 'gone'
  }
}

/** A record without a time was written before the topic was a schedule, and is no job. */
function entryOf(record: KeyAndValue, appendedAt: number): Entry {
  const due = record.value === null ? null : dueOf(record, appendedAt)
  return { id: idHash(record.key!), due: typeof due === 'number' ? due : null }
}
