import type { OffsetRange, TierRow } from '../../../shared/metadata/tier.ts'
import { TIERED } from '../../../shared/metadata/topic-config.ts'
import { lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { rewrittenBatch } from '../../../shared/protocol/kafka/rewritten-batch.ts'
import { bytesOf, fitting, LargeBatch } from '../../records/segments/segment-file.ts'
import { UnavailableRecords } from '../../records/unreadable-records.ts'
import { batchesIn, type LoadedChunk, RemoteChunks, type RemoteParts } from '../../tiers/remote-chunks.ts'
import { firstSince, largestTimestamp, type Searched } from '../../tiers/remote-search.ts'
import { SegmentTimes, type Times } from '../../tiers/segment-times.ts'
import { nullIfDamaged } from '../../tiers/segment-tree.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import {
  asUnreadable,
  isUnreadable,
  type Later,
  type ReadRequest,
  type ReadResult,
  type Searcher,
  type TimeResult,
} from '../partition-reads.ts'
import type { TierFault } from './duties.ts'

/** A reader that was woken finds the error of its load for this long. */
const FAILURE_MS = 2_000
/** {@link Later.waitMs} */
const SOON_MS = 1_000
const COVERED_MAX = 2 ** 31 - 1

type Search = {
  readonly time: number | 'latest'
  readonly end: number
  /** Searches the disk. */
  readonly local: () => Promise<TimeResult>
  readonly searcher: Searcher
}

export type RemoteLogParts = RemoteParts & {
  /** Called when readers begin to find the bucket unavailable. */
  readonly unavailable: (reason: string) => void
}

type Load = {
  readonly since: number
  readonly done: Promise<void>
  failure: { readonly result: ReadResult; readonly at: number } | null
}

/** The records of a replica that lie before its local start. */
export class RemoteLog {
  readonly #hosted: HostedPartition
  readonly #parts: RemoteLogParts
  #chunks: RemoteChunks
  /** Null: no group has stood in the bucket. */
  #times: SegmentTimes | null = null
  #row: TierRow | null = null
  /** By the offsets that were asked for. */
  readonly #loads = new Map<number, Load>()
  /** The chunk that was last read from its beginning. Only such a reader goes on to the next ones. */
  #begun = -1
  #outage: (TierFault & { readonly at: number }) | null = null

  constructor(hosted: HostedPartition, parts: RemoteLogParts) {
    this.#hosted = hosted
    this.#parts = parts
    this.#chunks = new RemoteChunks(parts)
  }

  /** Null: the metadata does not say now what the bucket has. */
  get row(): TierRow | null {
    return this.#row
  }

  set row(row: TierRow | null) {
    const before = this.#row
    this.#row = row
    if (before === null || (row?.recoveredAt === before.recoveredAt && row.droppedEnd === before.droppedEnd))
      return
    this.#chunks.close()
    this.#chunks = new RemoteChunks(this.#parts)
    this.#times = null
  }

  /** {@link SegmentTimes.at} */
  timesAt(offset: number): Times | null {
    if (this.#row === null) return null
    this.#times ??= new SegmentTimes(this.#parts.store, this.#parts.clock)
    return this.#times.at(this.#row, offset)
  }

  /** Why readers cannot get evicted records; null: they can, or none has tried of late. */
  get fault(): TierFault | null {
    const { clock, limits } = this.#parts
    return clock.monotonic() - (this.#outage?.at ?? 0) < 2 * limits.readMs ? this.#outage : null
  }

  /** True if the log has evicted records that the row does not list. */
  get hasUnlisted(): boolean {
    const { start, localStart } = this.#hosted
    return Math.max(start, this.#row?.end ?? 0, this.#row?.droppedEnd ?? 0) < localStart
  }

  get isLoading(): boolean {
    return this.#oldestLoad !== undefined
  }

  get #oldestLoad(): Load | undefined {
    return this.#loads.values().find(({ failure }) => failure === null)
  }

  /** {@link RemoteChunks.patiently}, which also notes an outage. */
  #patiently<T>(work: () => Promise<T>, isWanted?: () => boolean): Promise<T> {
    const { clock, unavailable } = this.#parts
    const attempt = async (): Promise<T> => {
      try {
        const result = await work()
        this.#outage = null
        return result
      } catch (error) {
        if (!(error instanceof UnavailableRecords)) throw error
        const { fault } = this
        if (fault === null) unavailable(error.message)
        this.#outage = { reason: error.message, since: fault?.since ?? clock.epoch(), at: clock.monotonic() }
        throw error
      }
    }
    return this.#chunks.patiently(attempt, isWanted)
  }

  close(): void {
    this.#chunks.close()
  }

  /** Asks the bucket for an offset once more, and returns whether it has given it. Throws if it is unavailable. */
  async probe(offset: number): Promise<boolean> {
    const row = this.#row
    if (row === null || offset < row.start || offset >= row.end) return false
    const chunk = await this.#chunks.load(row, offset).catch(nullIfDamaged)
    this.#chunks.known(offset)
    return chunk !== null
  }

  /** Never waits for the bucket. A miss begins the load. */
  async readNow(request: ReadRequest): Promise<ReadResult | Later> {
    const { offset } = request
    const known = this.#known(request)
    if (known !== null) return known
    const now = this.#parts.clock.monotonic()
    for (const [one, { failure }] of this.#loads)
      if (failure !== null && now - failure.at > FAILURE_MS) this.#loads.delete(one)
    const load = this.#loads.get(offset) ?? this.#beginLoad(offset)
    if (load.failure !== null) return load.failure.result
    return { kind: 'later', loaded: load.done, waitMs: Math.max(0, this.#oldestLoad!.since + SOON_MS - now) }
  }

  async read(request: ReadRequest): Promise<ReadResult> {
    for (;;) {
      const found = await this.readNow(request)
      if (found.kind !== 'later') return found
      await found.loaded
    }
  }

  #known(request: ReadRequest): ReadResult | Promise<ReadResult> | null {
    const { offset } = request
    const row = this.#row
    if (offset < Math.max(this.#hosted.start, row?.start ?? 0)) return { kind: 'outOfRange' }
    if (row === null || offset >= row.end) return asUnreadable(unlisted())
    const lost = row.givenUp.find(({ from, to }) => from <= offset && offset < to)
    if (lost !== undefined)
      return this.#standIn({ from: offset, to: Math.min(lost.to, this.#hosted.localStart) })
    const chunk = this.#chunks.known(offset)
    return chunk === undefined ? null : this.#recordsIn(chunk, request, row)
  }

  #beginLoad(offset: number): Load {
    const attempt = async (): Promise<unknown> => {
      const row = this.#row
      return row !== null && offset >= row.start && offset < row.end && this.#chunks.load(row, offset)
    }
    const done = this.#patiently(attempt).then(
      () => void this.#loads.delete(offset),
      error => {
        load.failure = { result: asUnreadable(error), at: this.#parts.clock.monotonic() }
      },
    )
    const load: Load = { since: this.#parts.clock.monotonic(), done, failure: null }
    this.#loads.set(offset, load)
    return load
  }

  #recordsIn(chunk: LoadedChunk, { offset, bytesMax, upTo, lending }: ReadRequest, row: TierRow): ReadResult {
    const end = Math.min(this.#hosted.offsetOf(upTo), chunk.to)
    const wanted = batchesIn(chunk).filter(
      batch => lastOffsetOf(batch) >= offset && lastOffsetOf(batch) < end,
    )
    const found = fitting(wanted, bytesMax)
    const first = found[0]?.length ?? 0
    const bytes = bytesOf(found)
    if (first > (lending?.batchBytesMax ?? first)) throw new LargeBatch(first)
    const to = found.length === 0 ? offset : lastOffsetOf(found.at(-1)!) + 1
    if (offset === chunk.from) this.#begun = offset
    if (to === chunk.to && this.#begun === chunk.from)
      this.#chunks.readAhead(row, to, this.#hosted.localStart)

    // A copy, since a slow reader would keep the whole chunk in memory, past the cache.
    const copy = lending?.loan.take(bytes) ?? Buffer.allocUnsafe(bytes)
    let at = 0
    const batches = found.map(batch => {
      at += batch.copy(copy, at)
      return copy.subarray(at - batch.length, at)
    })
    const aborted =
      upTo === 'lastStableOffset' ? chunk.aborted.filter(one => one.first < to && one.marker >= offset) : []
    return { kind: 'records', batches, aborted }
  }

  async #standIn({ from: base, to }: OffsetRange): Promise<ReadResult> {
    const covered = {
      base,
      last: Math.min(to, base + COVERED_MAX) - 1,
      leaderEpoch: this.#hosted.epochAt(base) ?? -1,
    }
    const batch = await rewrittenBatch({ ...covered, latest: -1, codec: 0, mayHideMarker: true }, [])
    return { kind: 'records', batches: [batch], aborted: [] }
  }

  /** Searches the bucket, and then the disk. It begins again if the local start has moved meanwhile. */
  async search(search: Search): Promise<TimeResult> {
    for (;;) {
      const { start, localStart } = this.#hosted
      const found = await this.#search(search).catch(asUnreadable)
      if (this.#hosted.localStart === localStart && (!isUnreadable(found) || this.#hosted.start === start))
        return found
    }
  }

  async #search({ time, end, local, searcher }: Search): Promise<TimeResult> {
    const { start, localStart } = this.#hosted
    if (start >= localStart) return local()
    const remote = <T>(search: (searched: Searched) => Promise<T>): Promise<T> => {
      if (!searcher.isWaiting()) throw new UnavailableRecords('the search was given up')
      const attempt = (): Promise<T> => {
        const row = this.#row
        if (row === null || row.end < localStart) throw unlisted()
        const { store } = this.#parts
        const { withMemory } = searcher
        return search({ store, chunks: this.#chunks, row, start: Math.max(start, row.start), withMemory })
      }
      return this.#patiently(attempt, searcher.isWaiting)
    }

    const newest = time === 'latest' ? await local() : null
    const since = time === 'latest' ? await remote(largestTimestamp) : time
    if (newest !== null && newest.kind !== 'none' && (isUnreadable(newest) || newest.timestamp > since))
      return newest
    const found = await remote(searched => firstSince(searched, since, localStart))
    return found !== null && found.offset < end ? { kind: 'found', ...found } : (newest ?? local())
  }
}

export const UNLISTED = `these records were evicted, and the metadata does not list them in the bucket yet. After dmq recover or dmq clone, the topic needs ${TIERED}=true and a leader`

function unlisted(): UnavailableRecords {
  return new UnavailableRecords(UNLISTED)
}
