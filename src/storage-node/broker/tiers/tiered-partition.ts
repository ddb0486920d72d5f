import { adoptionOf, isAdopted, type OffsetRange, type TierRow } from '../../../shared/metadata/tier.ts'
import { isTiered, localRetention, takesUploads } from '../../../shared/metadata/tier-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { Kept } from '../../records/kept.ts'
import type { EpochStart } from '../../records/leader-epochs.ts'
import { UnavailableRecords, UnreadableRecords } from '../../records/unreadable-records.ts'
import { mergedRanges, rangesWithin, rangesWithout } from '../../tiers/offset-ranges.ts'
import { Replacements } from '../../tiers/replacements.ts'
import { DamagedObject } from '../../tiers/tier-store.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { agrees, commonEnd, contradicts } from './adoption.ts'
import { BucketSearch } from './bucket-search.ts'
import { Duties, type TierFault } from './duties.ts'
import { Expiry } from './expiry.ts'
import { LostObjects } from './lost-objects.ts'
import { PartitionSweeps } from './partition-sweeps.ts'
import { RemoteLog } from './remote-log.ts'
import { Reuploads } from './reuploads.ts'
import { TierLeader } from './tier-leader.ts'
import { foldersOf, type ObjectCount, ownerOf, type TierParts } from './tier-parts.ts'
import {
  type EvictionBasis,
  isUploadDue,
  mayEvict,
  nextTierStep,
  type ReplicaView,
  type TierStep,
  type UploadLag,
} from './tier-steps.ts'

/** An upload that hangs holds up no eviction. */
type Duty = 'commit' | 'evict' | 'sweep' | 'repair'

/** Why the row is looked at: for the time that has passed, or for an operator who gives records up. */
type Occasion = {
  readonly isTime?: boolean
  readonly givesUpLast?: boolean
  readonly toGiveUp?: readonly OffsetRange[]
}

/** What one replica does for the tier of its partition. `tier-steps.ts` decides, and this carries it out. */
export class TieredPartition {
  readonly hosted: HostedPartition
  readonly remote: RemoteLog
  readonly reuploads: Reuploads
  readonly search: BucketSearch
  readonly #parts: TierParts
  readonly #expiry: Expiry
  readonly #replacements: Replacements
  readonly #lost: LostObjects
  readonly #sweeps: PartitionSweeps
  readonly #duties: Duties<Duty>
  #config: Topic['config'] = {}
  #leader: TierLeader | null = null
  #needsSeal = false
  #isClosed = false

  constructor(hosted: HostedPartition, parts: TierParts) {
    const { store, clusterView, expiryClock, limits, events } = parts
    const owner = ownerOf(hosted)
    this.hosted = hosted
    this.#parts = parts
    this.#expiry = new Expiry(hosted, store)
    this.#sweeps = new PartitionSweeps(owner, parts)
    this.#duties = new Duties({
      expiryClock,
      retryMs: limits.retryMs,
      failed: reason => events.failed({ ...owner, reason }),
    })
    const replacements = new Replacements({
      store,
      folders: () => foldersOf(clusterView, owner),
      fits: footer => !contradicts(hosted, footer),
    })
    this.#replacements = replacements
    this.reuploads = new Reuploads(hosted, parts)
    this.search = new BucketSearch(hosted, {
      ...parts,
      saveLocalRecords: (row, epochs) => this.#saveLocalRecords(row, epochs),
    })
    this.#lost = new LostObjects(hosted, {
      ...parts,
      replacements,
      probe: offset => this.remote.probe(offset),
    })
    this.remote = new RemoteLog(hosted, {
      ...parts,
      replacements,
      unavailable: reason => events.failed({ ...owner, reason }),
      damaged: (range, reason) => this.#lost.met(range, reason),
      sound: range => this.#lost.sound(range),
    })
  }

  /** False: tiered storage was switched off. */
  get isOn(): boolean {
    return isTiered(this.#config)
  }

  get isClosed(): boolean {
    return this.#isClosed
  }

  get fault(): TierFault | null {
    return this.#duties.fault ?? this.remote.fault
  }

  /** Set while the partition is not served, because this replica is elected and gets no further with the bucket. */
  get whyNotLeading(): string | null {
    return this.#role === 'elected' ? (this.fault?.reason ?? null) : null
  }

  /** True if this replica is to lead, and does not serve yet. */
  get isElected(): boolean {
    return this.#role === 'elected'
  }

  /** True if consumers need the bucket to read this partition from its start, and this node serves them. */
  get servesFromBucket(): boolean {
    return this.hosted.isLeader && this.hosted.start < this.hosted.localStart
  }

  /** The offsets that the bucket has lost, as far as this node knows. */
  get lost(): readonly OffsetRange[] {
    return this.#lost.ranges
  }

  /** In a clone, what its original has uploaded after the snapshot. Only the leader knows. */
  get newer(): ObjectCount | null {
    return this.hosted.isLeader && this.#sweeps.newer.objects > 0 ? this.#sweeps.newer : null
  }

  get lag(): UploadLag {
    const { hosted } = this
    const from = Math.max(this.remote.row?.end ?? 0, hosted.start)
    const to = hosted.lastStableOffset
    if (!hosted.isLeader || !takesUploads(this.#config) || from >= to) return { bytes: 0, ms: 0 }
    return { bytes: Math.max(1, hosted.bytesFrom(from) - hosted.bytesFrom(to)), ms: hosted.heldForMs(from) }
  }

  get #role(): ReplicaView['role'] {
    if (!this.isOn || this.hosted.replica.partition.leader !== this.#parts.clusterView.brokerId)
      return 'follower'
    return this.hosted.isLeader ? 'leader' : 'elected'
  }

  /** Takes new metadata. Returns whether the replica may begin to lead. */
  follow(topic: Topic, row: TierRow): boolean {
    const { image, brokerId } = this.#parts.clusterView
    this.#config = image.configOf(topic, brokerId)
    this.remote.row = isAdopted(image.cluster, topic, row) || !isTiered(topic.config) ? row : null
    this.#raiseStart()
    return !isTiered(topic.config) || (this.remote.row !== null && agrees(this.hosted, row))
  }

  /** Deletes what is in neither tier: it has expired in the bucket, or was deleted there when tiered storage was switched off. */
  #raiseStart(localStart = this.hosted.localStart): void {
    const { row } = this.remote
    if (row === null || !this.#parts.clusterView.serves) return
    const isDropped = row.end < localStart && localStart <= row.droppedEnd
    const from = isDropped ? localStart : Math.min(row.start, localStart)
    if (from > this.hosted.start) void this.hosted.deleteBefore(from)
  }

  close(): void {
    this.#isClosed = true
    this.remote.close()
  }

  get #mayWork(): boolean {
    const { clusterView, isStopped } = this.#parts
    return !this.#isClosed && !isStopped() && clusterView.serves && !this.hosted.isTruncating
  }

  /** Does what is due. Resolves when that is done, or has failed. Without `isTime`, only a full segment is uploaded. */
  async runDueWork(isTime: boolean): Promise<void> {
    const run = (duty: Duty, work: () => Promise<void>): Promise<void> | false =>
      this.#mayWork && this.#duties.run(duty, work)
    const evict = (): Promise<void> => this.#evict()
    await Promise.all([run('evict', evict), run('commit', () => this.#changeRow({ isTime }))])
    await Promise.all([
      run('evict', evict),
      run('sweep', () => this.#sweep()),
      run('repair', () => this.#repair()),
    ])
  }

  // The row.

  /** Called when a follower is told to begin at the row's end. */
  followerResumes(): void {
    this.#needsSeal = true
  }

  /** Takes steps until the row stays as it is. */
  async #changeRow(occasion: Occasion): Promise<void> {
    const { hosted } = this
    const rowNow = (): TierRow =>
      this.remote.row ?? this.#parts.clusterView.image.tierOf(hosted.topicId, hosted.id)
    for (let next = occasion; this.#mayWork; next = { givesUpLast: occasion.givesUpLast ?? false }) {
      const row = rowNow()
      const step = nextTierStep(this.#view(row, next), row)
      if (step.kind === 'idle') return
      if (this.#leader?.epoch !== hosted.leaderEpoch) this.#leader = new TierLeader(hosted, this.#parts)
      await this.#take(step, row, this.#leader, next.givesUpLast ?? false)
      if (rowNow().version === row.version) return
    }
  }

  #view(row: TierRow, { isTime = false, toGiveUp = [] }: Occasion): ReplicaView {
    const { hosted } = this
    const { clusterView, limits, isDiskLow } = this.#parts
    return {
      role: this.#role,
      adoption: this.remote.row === null ? adoptionOf(clusterView.image.cluster) : null,
      agrees: agrees(hosted, row),
      start: hosted.start,
      localStart: hosted.localStart,
      compactedEnd: hosted.hasLog ? hosted.log.compaction.end : 0,
      stableEnd: hosted.lastStableOffset,
      isUploadDue: isUploadDue(this.lag, this.#config, limits, { isTime, isDiskLow: isDiskLow() }),
      needsSeal: this.#needsSeal,
      toGiveUp,
    }
  }

  async #take(step: TierStep, row: TierRow, leader: TierLeader, givesUpLast: boolean): Promise<void> {
    const { hosted } = this
    const { events, uploads } = this.#parts
    switch (step.kind) {
      case 'restore':
        this.#learnCommitted(row, [{ epoch: row.lastEpoch, start: row.end - 1 }])
        return leader.restore(row)
      case 'adopt':
        await leader.adopt(row, step.folder, givesUpLast)
        if (this.remote.row !== null) events.adopted({ ...ownerOf(hosted), end: this.remote.row.end })
        return
      case 'resume':
        return this.resume(row.start, () => hosted.leaderEpoch === leader.epoch && !hosted.isLeader)
      case 'seal':
        await leader.seal(row, givesUpLast)
        this.#needsSeal = false
        return
      case 'giveUp':
        return leader.giveUp(row, step.ranges)
      case 'extend':
        if (!(await leader.extend(row))) await this.#bridge(row, step.unlisted, leader)
        return
      case 'upload':
        return uploads.run(() => leader.upload(row, step.end))
      case 'raiseStart':
        return leader.raiseStart(row, step.start)
      case 'blocked':
        throw new UnavailableRecords(step.reason)
    }
  }

  /** Uploads wait until the records are found, uploaded again or given up: behind a bridge, their objects could not be put back. */
  async #bridge(row: TierRow, unlisted: OffsetRange, leader: TierLeader): Promise<void> {
    const [lacking] = await this.#replacements.lacking(rangesWithout([unlisted], row.givenUp))
    if (lacking === undefined) return leader.bridge(row, unlisted.to)
    this.#lost.met(lacking, 'no object has them')
    throw new UnavailableRecords(
      `offsets ${lacking.from} to ${lacking.to - 1} are neither here nor in the bucket. Put their objects back, or see: dmq topic damage`,
    )
  }

  /** Empties the log, and lets it go on at the end of the tier, unless `isWanted` says otherwise once the footer is here. */
  async resume(logStart: number, isWanted: () => boolean): Promise<void> {
    const { row } = this.remote
    const { store, events, isStopped } = this.#parts
    if (row?.last == null) throw new UnavailableRecords('the metadata does not say yet what the bucket has')
    // If this fails on the elected leader, its next step is a seal.
    this.#needsSeal = true
    const footer = await store.footer(row.last)
    if (footer.span.to !== row.end)
      throw new UnavailableRecords(`the leader has yet to upload the state of the log at offset ${row.end}`)
    const producers = await store.part(row.last.key, footer.producers)
    this.#needsSeal = false
    if (row.inherited !== undefined) await this.#saveLocalRecords(row, footer.epochs)
    if (this.#isClosed || isStopped() || this.hosted.isTruncating || !isWanted()) return
    await this.hosted.resume({
      logStart: Math.min(logStart, row.end),
      end: row.end,
      epochs: footer.epochs,
      producers,
    })
    if (!this.#isClosed) this.#raiseStart()
    events.resumed({ ...ownerOf(this.hosted), end: row.end })
  }

  /** The original of a clone may have deleted objects since the snapshot. The log that is about to be emptied then has the only copy. */
  async #saveLocalRecords(row: TierRow, epochs: readonly EpochStart[]): Promise<void> {
    const end = this.#learnCommitted(row, epochs)
    if (end > this.hosted.localStart) await this.#uploadLacking(row, end)
  }

  /** A snapshot has an old high watermark, and only committed records are uploaded again. Returns the end of those that the tier lists. */
  #learnCommitted(row: TierRow, epochs: readonly EpochStart[]): number {
    const { hosted } = this
    const end = commonEnd(hosted, epochs, row.end)
    if (end > hosted.replica.committed) hosted.learned(end)
    return end
  }

  // Lost objects.

  async #repair(): Promise<void> {
    if (this.#lost.isRepairDue) await this.#parts.sweeps.run(() => this.#lost.repair())
  }

  /** Returns all that the bucket has lost and no replica has. Only the leader looks. Throws {@link UnreadableRecords} if that cannot be told. */
  async findLost(): Promise<OffsetRange[]> {
    if (this.#role === 'follower') return []
    let doubt: string | null = null
    const fault = await this.#duties.runNow('repair', async () => {
      doubt = await this.#lost.repair()
    })
    if ((fault ?? doubt) !== null) throw new UnavailableRecords((fault ?? doubt)!)
    return this.#lost.ranges
  }

  /** Gives up what {@link findLost} returns, and the last object if the partition waits for it. */
  async giveUp(): Promise<OffsetRange[]> {
    const lost = await this.findLost()
    const commit = (occasion: Occasion): Promise<string | null> =>
      this.#duties.runNow('commit', () => this.#changeRow(occasion))
    if (this.#role === 'elected') await commit({ givesUpLast: true })
    if (lost.length === 0) return lost
    const fault = await commit({ givesUpLast: true, toGiveUp: lost })
    if (lost.some(range => rangesWithin(this.lost, range).length > 0))
      throw new UnavailableRecords(fault ?? 'the controller has not confirmed it. Try again')
    return lost
  }

  // The disk, and deletions.

  async #evict(): Promise<void> {
    const { hosted } = this
    const { row } = this.remote
    const { expiryClock, clusterView, isDiskLow } = this.#parts
    if (row === null || !hosted.hasLog || !takesUploads(this.#config) || row.end <= hosted.localStart) return
    const now = expiryClock.epoch() - clusterView.clockAheadMs
    const kept = isDiskLow()
      ? { since: Number.POSITIVE_INFINITY, bytesMax: 0 }
      : { since: now - localRetention(this.#config, 'ms'), bytesMax: localRetention(this.#config, 'bytes') }
    const end = this.#expiry.localStartFor(row, kept, now)
    if (end <= hosted.localStart) return

    const checked = this.#evictionBasis
    await this.#verify(row, end)
    if (this.#isClosed || hosted.isTruncating || !mayEvict(end, checked, this.#evictionBasis)) return
    // Else the log start would lie in neither tier for as long as the disk takes.
    this.#raiseStart(end)
    await hosted.evictBefore(end)
    if (!this.#isClosed) this.#raiseStart()
  }

  get #evictionBasis(): EvictionBasis {
    return {
      row: this.remote.row,
      logNumber: this.hosted.log.number,
      takesUploads: takesUploads(this.#config),
    }
  }

  /** Throws unless this very node finds the records before `end` in the bucket. It uploads again what the bucket has lost. */
  async #verify(row: TierRow, end: number): Promise<void> {
    const [left] = await this.#uploadLacking(row, end)
    if (left !== undefined) throw new DamagedObject(`no object in the bucket has offset ${left.from}`)
  }

  /** Uploads the records of the disk before `end` that the bucket has lost. Returns those that it still lacks. */
  async #uploadLacking(row: TierRow, end: number): Promise<OffsetRange[]> {
    const reasons: string[] = []
    const lacking = await this.#parts.evictions.run(async () => {
      const unlisted = await this.#expiry.unlisted(row, end, reason => reasons.push(reason))
      // What readers have found damaged has a sound footer.
      const damaged = rangesWithin(this.lost, { from: this.hosted.localStart, to: end })
      return [...(await this.#replacements.lacking(unlisted)), ...damaged]
    })
    if (lacking.length === 0) return []
    for (const range of lacking) this.#lost.met(range, reasons[0] ?? 'no object of the list has them')
    await this.reuploads.upload(lacking)
    const left = await this.#replacements.lacking(mergedRanges(lacking))
    for (const range of left.length === 0 ? lacking : []) this.#lost.sound(range)
    return left
  }

  /** Returns where the log should begin by a retention over both tiers. While that cannot be told, it stays. */
  async logStartFor(kept: Kept): Promise<number> {
    const { hosted } = this
    const { row } = this.remote
    if (row === null || (row.end < hosted.localStart && hosted.start < hosted.localStart)) return hosted.start
    return this.#expiry
      .logStartFor(row, kept)
      .catch(error => (error instanceof UnreadableRecords ? hosted.start : Promise.reject(error)))
  }

  async #sweep(): Promise<void> {
    const row = this.sweptRow
    if (row !== null) await this.#sweeps.run(row, () => this.#lost.search())
  }

  /** The row by which this node deletes objects; null: it deletes none now. */
  get sweptRow(): TierRow | null {
    const { hosted } = this
    const { row } = this.remote
    if (row === null || !hosted.isLeader || this.#parts.store.location === null) return null
    if (row.number === 0 && row.inherited === undefined) return null
    // An object that looks like an orphan may be the one that the list lacks.
    return Math.max(row.end, row.droppedEnd, hosted.start) < hosted.localStart ? null : row
  }
}
