import {
  isAdopted,
  isGivenUp,
  type OffsetRange,
  ownsBucket,
  type TierRow,
} from '../../../shared/metadata/tier.ts'
import { isTiered, localRetention, takesUploads } from '../../../shared/metadata/tier-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import type { LogOwner } from '../../records/records-parts.ts'
import { UnavailableRecords, UnreadableRecords } from '../../records/unreadable-records.ts'
import type { HeldPartition } from '../held-partition.ts'
import { agrees } from './adoption.ts'
import { Expiry, type Kept } from './expiry.ts'
import { RemoteLog } from './remote-log.ts'
import { deleteExpired, sweepOrphans } from './sweeps.ts'
import { TierLeader } from './tier-leader.ts'
import type { TierParts } from './tier-parts.ts'

/** Each runs beside the others: an upload that hangs holds up no eviction. */
type Duty = 'commit' | 'evict' | 'sweep'

/** `since`: epoch milliseconds. */
export type TierFault = { readonly reason: string; readonly since: number }

/** What one replica does for the tier of its partition. */
export class TieredPartition {
  readonly held: HeldPartition
  readonly remote: RemoteLog
  readonly #parts: TierParts
  readonly #owner: LogOwner
  readonly #expiry: Expiry
  readonly #running = new Map<Duty, Promise<void>>()
  readonly #faults = new Map<Duty, TierFault & { readonly againAt: number }>()
  #config: Topic['config'] = {}
  #leader: TierLeader | null = null
  /** The row whose expired objects are gone, and the time of the last search for orphans. */
  #swept: { readonly start: number; readonly hadLast: boolean; readonly at: number }
  #lost: OffsetRange[] = []
  #isGivingUp = false
  #isClosed = false

  constructor(held: HeldPartition, parts: TierParts) {
    this.held = held
    this.#parts = parts
    this.#owner = { topicId: held.topicId, partition: held.id }
    // The first search is at a random time of the day, so that a start does not list all partitions.
    const share = Number.parseInt(parts.uuid().slice(0, 4) || '0', 16) / 0x10000
    this.#swept = { start: -1, hadLast: false, at: parts.ages.monotonic() - share * parts.limits.sweepMs }
    this.#expiry = new Expiry(held, parts.store)
    this.remote = new RemoteLog(held, {
      ...parts,
      damaged: (range, reason) => this.#noteLost(range, reason),
      sound: range => this.#noteSound(range),
    })
  }

  /** False: tiered storage was switched off. */
  get isOn(): boolean {
    return isTiered(this.#config)
  }

  get fault(): TierFault | null {
    return this.#faults.values().next().value ?? null
  }

  /** The offsets that the bucket has lost, as far as this node has met them. */
  get lost(): readonly OffsetRange[] {
    const { row } = this.remote
    return this.#lost.filter(range => range.to > this.held.start && !(row !== null && isGivenUp(row, range)))
  }

  /** Returns those that are still lost. Throws if the bucket is unavailable. */
  async confirmLost(): Promise<readonly OffsetRange[]> {
    for (const { from } of this.lost) await this.remote.probe(Math.max(from, this.held.start))
    return this.lost
  }

  #noteSound({ from, to }: OffsetRange): void {
    if (this.#lost.length > 0) this.#lost = this.#lost.filter(one => one.to <= from || to <= one.from)
  }

  #noteLost({ from, to }: OffsetRange, reason: string): void {
    if (to <= this.held.start || this.#lost.some(one => one.from <= from && to <= one.to)) return
    this.#lost = [...this.lost, { from, to }]
    this.#parts.events.lost({ ...this.#owner, from, to, reason })
  }

  /** The committed records that a leader has not uploaded: their bytes, and how long the first has waited. */
  get lag(): { readonly bytes: number; readonly ms: number } {
    const { held } = this
    const [from, to] = [Math.max(this.remote.row?.end ?? 0, held.start), held.lastStableOffset]
    if (!held.isLeader || !takesUploads(this.#config) || from >= to) return { bytes: 0, ms: 0 }
    return { bytes: Math.max(1, held.bytesFrom(from) - held.bytesFrom(to)), ms: held.heldForMs(from) }
  }

  /** Takes new metadata. Returns whether the replica may begin to lead. */
  follow(topic: Topic, row: TierRow): boolean {
    const { image, brokerId } = this.#parts.place
    this.#config = image.configOf(topic, brokerId)
    this.remote.row = isAdopted(image.cluster, topic, row) || !isTiered(topic.config) ? row : null
    this.#raiseStart()
    return !isTiered(topic.config) || (this.remote.row !== null && agrees(this.held, row))
  }

  /** Deletes what is in neither tier: it has expired in the bucket, or was deleted there when tiered storage was switched off. */
  #raiseStart(localStart = this.held.localStart): void {
    const [{ row }, { start }] = [this.remote, this.held]
    if (row === null || !this.#parts.place.serves) return
    const isDropped = row.end < localStart && localStart <= row.droppedEnd
    const from = isDropped ? localStart : Math.min(row.start, localStart)
    if (from > start) void this.held.deleteBefore(from)
  }

  close(): void {
    this.#isClosed = true
    this.remote.close()
  }

  /** Does what is due. Resolves when that is done, or has failed. Without `isTime`, only a full segment is uploaded. */
  async look(isTime: boolean): Promise<void> {
    await Promise.all([
      this.#run('evict', () => this.#evict()),
      this.#run('commit', () => this.#commit(isTime)),
    ])
    await Promise.all([this.#run('evict', () => this.#evict()), this.#run('sweep', () => this.#sweep())])
  }

  #run(duty: Duty, work: () => Promise<void>): Promise<void> {
    const { ages, limits, place, events, isStopped } = this.#parts
    const before = this.#faults.get(duty)
    if (
      this.#isClosed ||
      isStopped() ||
      !place.serves ||
      this.held.isTruncating ||
      ages.monotonic() < (before?.againAt ?? 0)
    )
      return Promise.resolve()
    const failed = (error: unknown): void => {
      if (!(error instanceof UnreadableRecords)) throw error
      const { message: reason } = error
      if (before === undefined) events.failed({ ...this.#owner, reason })
      this.#faults.set(duty, {
        reason,
        since: before?.since ?? ages.epoch(),
        againAt: ages.monotonic() + limits.retryMs,
      })
    }
    const running =
      this.#running.get(duty) ??
      work()
        .then(() => void this.#faults.delete(duty), failed)
        .finally(() => this.#running.delete(duty))
    this.#running.set(duty, running)
    return running
  }

  async #commit(isTime: boolean): Promise<void> {
    const { held } = this
    const { place, events, uploads } = this.#parts
    if (!isTiered(this.#config) || held.replica.partition.leader !== place.brokerId) return
    if (this.#leader?.epoch !== held.leaderEpoch) this.#leader = new TierLeader(held, this.#parts)
    const [leader, { row }] = [this.#leader, this.remote]
    if (row === null) {
      await leader.adopt(place.image.tierOf(held.topicId, held.id))
      if (this.remote.row === null) return
      events.adopted({ ...this.#owner, end: (this.remote.row as TierRow).end })
    } else if (!held.isLeader) {
      if (agrees(held, row)) return
      await this.resume(row.start, () => held.leaderEpoch === leader.epoch && !held.isLeader)
      return
    } else if (this.#isGivingUp) {
      this.#isGivingUp = false
      await leader.giveUp(row, this.lost)
    } else if (this.#isUploadDue(row, isTime))
      await uploads.run(() => leader.upload(row, held.lastStableOffset))
    else if (held.start <= row.start || row.start === row.end) return
    else if (held.start < row.end) await leader.raiseStart(row, held.start)
    else await leader.upload(row, held.start)
    if (this.remote.row !== row && !this.#isClosed) return this.#commit(false)
  }

  #isUploadDue(row: TierRow, isTime: boolean): boolean {
    const [{ bytes, ms }, config, { limits, isDiskLow }] = [this.lag, this.#config, this.#parts]
    if (bytes === 0) return false
    const [from, { localStart, log }] = [Math.max(row.end, this.held.start), this.held]
    if (from < localStart)
      throw new UnavailableRecords(
        `offsets ${from} to ${localStart - 1} are neither here nor in the bucket. Uploads go on after: dmq topic delete-records`,
      )
    // Each replica has compacted by itself, so their batches differ.
    if (from < log.compaction.end)
      throw new UnavailableRecords(
        `it was compacted up to offset ${log.compaction.end}. Uploads begin when those records are deleted`,
      )
    if (bytes >= limits.segmentBytes || !isTime) return bytes >= limits.segmentBytes
    const bytesMax = Math.min(configNumber(config, 'segment.bytes'), localRetention(config, 'bytes'))
    const msMax = Math.min(
      limits.uploadWaitMs,
      configNumber(config, 'segment.ms'),
      localRetention(config, 'ms'),
    )
    return bytes >= bytesMax || ms >= msMax || isDiskLow()
  }

  /** Asks for the commit of {@link lost} as given up. Resolves when that is done, or has failed. */
  async giveUp(): Promise<void> {
    await this.#running.get('commit')
    this.#isGivingUp = true
    this.#faults.delete('commit')
    await this.look(false)
    this.#isGivingUp = false
  }

  /** Empties the log, and lets it go on at the end of the tier, unless `isWanted` says otherwise once the footer is here. */
  async resume(logStart: number, isWanted: () => boolean): Promise<void> {
    const [{ row }, { store, events }] = [this.remote, this.#parts]
    if (row?.last == null) throw new UnavailableRecords('the metadata does not say yet what the bucket has')
    const { key } = row.last
    const footer = await store.footer(row.last)
    const producers = await store.part(key, footer.producers)
    if (this.#isClosed || this.#parts.isStopped() || this.held.isTruncating || !isWanted()) return
    await this.held.resume({
      logStart: Math.min(logStart, row.end),
      end: row.end,
      epochs: footer.epochs,
      producers,
    })
    if (!this.#isClosed) this.#raiseStart()
    events.resumed({ ...this.#owner, end: row.end })
  }

  async #evict(): Promise<void> {
    const [{ held }, { row }, { ages, place, isDiskLow }] = [this, this.remote, this.#parts]
    if (row === null || !held.hasLog || !takesUploads(this.#config) || row.end <= held.localStart) return
    const now = ages.epoch() - place.clockAheadMs
    const kept = isDiskLow()
      ? { since: Number.POSITIVE_INFINITY, bytesMax: 0 }
      : { since: now - localRetention(this.#config, 'ms'), bytesMax: localRetention(this.#config, 'bytes') }
    const [end, { number }] = [this.#expiry.localStartFor(row, kept, now), held.log]
    if (end <= held.localStart) return
    await this.#parts.evictions.run(() =>
      this.#expiry.verify(row, end, (range, reason) => this.#noteLost(range, reason)),
    )
    const isSame =
      held.log.number === number &&
      this.remote.row?.droppedEnd === row.droppedEnd &&
      takesUploads(this.#config)
    if (this.#isClosed || held.isTruncating || !isSame) return
    // Else the log start would lie in neither tier for as long as the disk takes.
    this.#raiseStart(end)
    await held.evictBefore(end)
    if (!this.#isClosed) this.#raiseStart()
  }

  /** Returns where the log should begin by a retention over both tiers. While that cannot be told, it stays. */
  async logStartFor(kept: Kept): Promise<number> {
    const [{ held }, { row }] = [this, this.remote]
    if (row === null || (row.end < held.localStart && held.start < held.localStart)) return held.start
    return this.#expiry
      .logStartFor(row, kept)
      .catch(error => (error instanceof UnreadableRecords ? held.start : Promise.reject(error)))
  }

  async #sweep(): Promise<void> {
    const [{ row }, { ages, limits, place, store }] = [this.remote, this.#parts]
    if (
      row === null ||
      row.number === 0 ||
      !this.held.isLeader ||
      store.location === null ||
      !ownsBucket(place.image.cluster)
    )
      return
    const [at, hadLast] = [ages.monotonic(), row.last !== null]
    const isDue = at - this.#swept.at >= limits.sweepMs
    if (!isDue && this.#swept.start === row.start && this.#swept.hadLast === hadLast) return
    const missing = (range: OffsetRange, key: string): void => this.#noteLost(range, `${key} is missing`)
    await this.#parts.sweeps.run(async () => {
      await deleteExpired(this.#owner, row, this.#parts)
      if (isDue) await sweepOrphans(this.#owner, row, this.#parts, missing)
    })
    this.#swept = { start: row.start, hadLast, at: isDue ? at : this.#swept.at }
  }
}
