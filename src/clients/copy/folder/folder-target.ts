import { FatalError, messageOf } from 'dmq-wire/base/errors'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import type { BackupFacts } from '../../../shared/protocol/kafka/backup-facts.ts'
import { type LastRecord, recordDigest, SPAN_MAX } from '../../../shared/protocol/kafka/copied-batches.ts'
import {
  BATCH_LENGTH_END,
  batchBytes,
  headerOf,
  isSound,
} from '../../../shared/protocol/kafka/record-batch.ts'
import type { CopiedGroup, Piece } from '../../../shared/protocol/rest/copy-schemas.ts'
import {
  type Appended,
  AppendsLost,
  type Commit,
  type CopiedShareGroup,
  type GroupsLeft,
  type GroupUpdate,
  type NewTopic,
  nameOf,
  type Repair,
  type Replicas,
  type ShareGroupSet,
  type Target,
  type TargetTopic,
  type WholeTopic,
} from '../ends.ts'
import { withSpan } from '../inexact-times.ts'
import { Later } from '../patience.ts'
import { isCompacted } from '../topic-plan.ts'
import { BackupRepair } from './backup-repair.ts'
import { Archived, type BackupStore, nullIfUnreadable } from './backup-store.ts'
import { type CatalogLimits, CatalogWriter, partitionsOf, readCatalog } from './catalog.ts'
import {
  deletionText,
  type Expired,
  expiredFiles,
  expiryTime,
  type KeepRules,
  oldRecordsText,
} from './expiry.ts'
import { FilePages } from './file-pages.ts'
import { countBatch, emptyFile } from './log-file.ts'
import {
  type LogFile,
  MANIFEST,
  type Manifest,
  type Placed,
  type SavedPartition,
  type SavedTopic,
} from './manifest.ts'
import { assertNotMixedUp, folderOf, logName, PartitionFolders } from './partition-folders.ts'
import { QueueLogCompaction } from './queue-log-compaction.ts'
import { savedDeletions, withoutUndone } from './saved-deletions.ts'

export type FolderOptions = KeepRules &
  CatalogLimits & {
    /** Epoch milliseconds. */
    readonly now: () => number
    /** Called with what is deleted or fixed. */
    readonly tell: (note: string) => void
    readonly fileBytes?: number
    readonly pageFiles?: number
    /** True: the caller has no lock, and nothing may be written. */
    readonly isDryRun?: boolean | undefined
  }

const FILE_BYTES = 128 * 2 ** 20
/** A file is closed after this time too, so that it can be taken away, and deleted in its time. */
const FILE_MS = 24 * 3_600_000
/** Their names are kept until the manifest has let go of them. */
const EXPIRED_AT_ONCE = 50_000
const OWN_NAMES = /^(lock|lost\+found|\.|copy\.json|users\.json)/

/** Writes a backup. The caller keeps other writers out of the folder, and appends nothing while it commits. */
export class FolderTarget implements Target {
  readonly isCluster = false
  readonly repair: Repair
  readonly #store: BackupStore
  readonly #options: FolderOptions
  readonly #topics: Map<string, SavedTopic>
  readonly #groups: Map<string, CopiedGroup>
  readonly #shareGroups: Map<string, CopiedShareGroup>
  #settings: readonly string[]
  #facts: BackupFacts | undefined
  #hasNewGroups = false
  /** The files that were appended to since the last sync. */
  readonly #unsynced = new Set<string>()
  readonly #pages: FilePages
  readonly #catalog: CatalogWriter
  readonly #folders: PartitionFolders
  /** Null: all records are kept. */
  readonly #compaction: QueueLogCompaction | null
  /** The partitions as of the last sync, by their names, to go back to when the store loses appends. */
  #synced = new Map<string, SavedPartition>()
  /** Last files that cannot be read, and so not be continued. */
  readonly #archived = new Set<string>()
  /** Counts those losses. An append that has begun before one does not count. */
  #losses = 0
  /** The cause of a loss that no commit has reported yet. */
  #unreportedLoss: unknown = null
  /** Files that the manifest has let go of. They are removed when that is durable. */
  readonly #expired: string[] = []

  /** Throws {@link FatalError} if the folder has something else. */
  static async open(store: BackupStore, options: FolderOptions): Promise<FolderTarget> {
    const found = await readCatalog(store)
    const other = found === null ? (await store.list('')).find(name => !OWN_NAMES.test(name)) : undefined
    if (other !== undefined)
      throw new FatalError(
        `${store.locate('')} has ${other}, and no ${MANIFEST}. A new backup needs an empty folder`,
      )
    if (found !== null) await assertNotMixedUp(store, partitionsOf(found.manifest))
    if (found?.damage !== undefined) options.tell(found.damage)
    return new FolderTarget(store, options, found?.manifest ?? { topics: [], groups: [], settings: [] })
  }

  private constructor(store: BackupStore, options: FolderOptions, manifest: Manifest) {
    this.#store = store
    this.#options = options
    this.#topics = new Map(manifest.topics.map(topic => [topic.name, topic]))
    this.#groups = new Map(manifest.groups.map(group => [group.groupId, group]))
    this.#shareGroups = new Map(manifest.shareGroups?.map(group => [group.groupId, group]))
    this.#settings = manifest.settings
    this.#facts = manifest.facts
    this.#folders = new PartitionFolders(partitionsOf(manifest))
    this.#noteSynced()
    const { now, tell, pageFiles, keepMs, fileBytes } = options
    const pages = new FilePages(store, { pageFiles, isWriter: options.isDryRun !== true })
    this.#pages = pages
    this.#catalog = new CatalogWriter(store, pages, manifest, options)
    this.#compaction =
      keepMs === undefined ? null : new QueueLogCompaction(store, pages, { ...options, keepMs })
    this.repair = new BackupRepair({
      store,
      pages,
      topics: this.#topics,
      save: () => this.#save(),
      now,
      tell,
      fileBytes,
    })
  }

  async topics(): Promise<Map<string, TargetTopic>> {
    return new Map(
      Array.from(this.#topics, ([name, { origin, partitions, replicationFactor, config, copiedAt }]) => [
        name,
        { origin, partitions: partitions.length, replicationFactor, config, copiedAt: copiedAt ?? undefined },
      ]),
    )
  }

  replicasFor({ replicationFactor, chosenReplicas }: Replicas): number {
    return chosenReplicas ?? replicationFactor
  }

  async ensure({ partitions: count, chosenReplicas, ...topic }: NewTopic): Promise<void> {
    // Before any other file, so that the next run knows the folder for its own.
    if (this.#topics.size === 0) await this.#save()
    const known = this.#topics.get(topic.name)
    const partitions = known?.partitions ?? []
    while (partitions.length < count) {
      const saved = emptyPartition()
      this.#folders.assign({ place: { topic: topic.name, partition: partitions.length }, saved })
      partitions.push(saved)
    }
    const replicationFactor = chosenReplicas ?? topic.replicationFactor
    this.#topics.set(topic.name, {
      ...known,
      ...topic,
      replicationFactor,
      partitions,
      copiedAt: known?.copiedAt ?? null,
    })
  }

  async append(topic: string, _origin: string, pieces: readonly Piece[]): Promise<Appended[]> {
    const answers: Appended[] = []
    for (const piece of pieces) {
      const place = { topic, partition: piece.partition }
      const saved = this.#topics.get(topic)!.partitions[piece.partition]!
      if (piece.batches.length === 0) await this.#prepare(place, saved)
      if (piece.at === saved.end && piece.batches.length > 0) await this.#write(place, saved, piece)
      const last =
        piece.batches.length === 0 ? await this.#lastRecord(place, saved).catch(nullIfUnreadable) : null
      answers.push({ end: saved.end, ...(last && { last }) })
    }
    return answers
  }

  /** Makes a partition fit to be appended to. */
  async #prepare(place: TopicPartition, saved: SavedPartition): Promise<void> {
    const placed = { place, saved }
    const files = [...(saved.compacted?.files ?? []), ...saved.files]
    const counted = files.map(file => ({ name: logName(placed, file), bytes: file.bytes }))
    const paged = saved.paged && {
      from: logName(placed, { base: saved.start }),
      to: logName(placed, saved.files[0]!),
    }
    await this.#store.setStraysAside?.(folderOf(placed), counted, paged)
    await this.#markEnd(place, saved)
    const last = counted.at(-1)
    if (last === undefined || last.bytes === 0 || this.#unsynced.has(last.name)) return
    try {
      if ((await this.#store.read(last.name, last.bytes - 1, Buffer.alloc(1))) !== 1)
        saved.files.at(-1)!.isDamaged = true
    } catch (error) {
      if (!(error instanceof Archived)) throw error
      this.#archived.add(last.name)
    }
  }

  /** Kafka takes the offset of a partition without records from the name of an empty file. */
  async #markEnd(place: TopicPartition, saved: SavedPartition): Promise<void> {
    if (saved.files.length > 0 || saved.end === 0) return
    await this.#store.replaceFile(logName({ place, saved }, { base: saved.end }), Buffer.alloc(0))
    saved.files = [emptyFile(saved.end, this.#options.now())]
  }

  async #write(place: TopicPartition, saved: SavedPartition, { at, start, batches }: Piece): Promise<void> {
    // What the manifest will say changes only when all is written.
    const files = saved.files.map((file, i) => (i === saved.files.length - 1 ? { ...file } : file))
    const runs = new Map<number, { readonly position: number; readonly batches: Buffer[] }>()
    let { lastAt, end } = saved
    for (const batch of batches) {
      const { baseOffset, lastOffset, count } = headerOf(batch)
      end = lastOffset + 1
      if (at === 0 && end <= start) continue
      if (files.at(-1)?.bytes === 0) files.pop()
      const last = files.at(-1)
      const isOpen = last !== undefined && (runs.has(last.base) || this.#isOpen({ place, saved }, last))
      if (!isOpen || this.#isFull(last, lastOffset)) files.push(emptyFile(baseOffset, this.#options.now()))
      const file = files.at(-1)!
      if (!runs.has(file.base)) runs.set(file.base, { position: file.bytes, batches: [] })
      runs.get(file.base)!.batches.push(batch)
      if (count > 0) lastAt = [file.base, file.bytes]
      countBatch(file, batch)
    }

    const written = {
      ...saved,
      files,
      lastAt,
      end,
      start: saved.paged === undefined ? (files[0]?.base ?? end) : saved.start,
    }
    await this.#markEnd(place, written)
    await this.#undoingOnFailure(async () => {
      for (const { base } of files.slice(Math.max(0, saved.files.length - 1))) {
        const name = logName({ place, saved }, { base })
        const run = runs.get(base)
        if (run !== undefined) await this.#store.append(name, run.position, run.batches)
        if (base !== files.at(-1)!.base) await this.#store.closeFile(name)
      }
    })
    for (const base of runs.keys()) this.#unsynced.add(logName({ place, saved }, { base }))
    Object.assign(saved, written)
    delete this.#topics.get(place.topic)!.stillAt
  }

  #isOpen(placed: Placed, { base, bytes, isDamaged }: LogFile): boolean {
    const name = logName(placed, { base })
    return !isDamaged && !this.#archived.has(name) && this.#store.canAppend(name, bytes)
  }

  #isFull({ base, bytes, madeAt }: LogFile, lastOffset: number): boolean {
    const { now, fileBytes = FILE_BYTES } = this.#options
    // Kafka's index has 32 bits for an offset in its file.
    return bytes >= fileBytes || lastOffset - base >= SPAN_MAX || now() - madeAt >= FILE_MS
  }

  /** After a failed append or sync nothing since the last sync can be trusted, in any partition. */
  async #undoingOnFailure(work: () => Promise<void>): Promise<void> {
    const losses = this.#losses
    await work().catch(error => {
      this.#losses += 1
      this.#unreportedLoss = error
      this.#unsynced.clear()
      for (const { place, saved } of partitionsOf({ topics: this.#topics.values() }))
        Object.assign(
          saved,
          { paged: undefined },
          structuredClone(this.#synced.get(nameOf(place))) ?? emptyPartition(),
        )
      throw error
    })
    if (losses !== this.#losses) throw new Later('another write has failed meanwhile')
  }

  async #lastRecord(place: TopicPartition, partition: SavedPartition): Promise<LastRecord | null> {
    const { lastAt } = partition
    const saved = lastAt && (await this.#pages.fileAt(place, partition, lastAt[0]))?.file
    if (!saved || saved.base !== lastAt[0] || saved.isDamaged) return null
    const name = logName({ place, saved: partition }, saved)
    if (this.#unsynced.has(name)) return null
    const head = Buffer.alloc(BATCH_LENGTH_END)
    await this.#store.read(name, lastAt[1], head)
    const batch = Buffer.alloc(Math.max(0, Math.min(batchBytes(head), saved.bytes - lastAt[1])))
    if (batch.length > 0) await this.#store.read(name, lastAt[1], batch)
    return isSound(batch) ? recordDigest(batch) : null
  }

  /** Offsets in other topics stay, and so do groups that the source no longer has. */
  async setGroups({ groups, topics }: GroupUpdate): Promise<GroupsLeft> {
    const replaced = new Set(topics)
    for (const { groupId, offsets } of groups) {
      const kept = this.#groups.get(groupId)?.offsets.filter(({ topic }) => !replaced.has(topic)) ?? []
      const all = [...new Map([...kept, ...offsets].map(one => [nameOf(one), one])).values()]
      if (all.length > 0) this.#groups.set(groupId, { groupId, offsets: all })
      else this.#groups.delete(groupId)
      if (offsets.length > 0) this.#shareGroups.delete(groupId)
      this.#hasNewGroups = true
    }
    return { withMembers: [], ahead: [] }
  }

  /** Its state in other partitions stays. A consumer group that had its id does not: no cluster could take both. */
  async setShareGroup({ groupId, config, topics, partitions }: CopiedShareGroup): Promise<ShareGroupSet> {
    const before = this.#forgetDeletedQueue(groupId) ? undefined : this.#shareGroups.get(groupId)
    const all = new Map([...(before?.partitions ?? []), ...partitions].map(one => [nameOf(one), one]))
    this.#shareGroups.set(groupId, {
      groupId,
      config: config ?? before?.config ?? null,
      topics: [...new Set([...(before?.topics ?? []), ...topics])],
      partitions: [...all.values()],
    })
    this.#hasNewGroups = this.#groups.delete(groupId) || this.#hasNewGroups
    return { outcome: 'set', notes: [] }
  }

  /** True: a queue of this name had been deleted, so its state says nothing of the new one. */
  #forgetDeletedQueue(name: string): boolean {
    const facts = this.#facts
    const deletions = facts?.deletions.filter(one => !('queue' in one && one.queue === name)) ?? []
    if (facts === undefined || deletions.length === facts.deletions.length) return false
    this.#facts = { ...facts, deletions }
    return true
  }

  async groups(): Promise<CopiedGroup[]> {
    return [...this.#groups.values()]
  }

  async commit({ settings, facts, shown = [], whole = [], inexact }: Commit): Promise<void> {
    for (const [name, span] of inexact ?? []) {
      const topic = this.#topics.get(name)!
      topic.inexact = withSpan(topic.inexact ?? [], span)
    }
    await this.#sync().catch(error => {
      if (!(error instanceof Later)) throw error
    })
    const loss = this.#unreportedLoss
    this.#unreportedLoss = null
    if (loss !== null) throw new AppendsLost(messageOf(loss), loss instanceof Later ? loss.lastedMs : 0)

    for (const topic of whole) this.#noteWhole(topic)
    this.#settings = settings ?? this.#settings
    if (facts !== undefined) {
      const content = { topics: [...this.#topics.values()], queues: this.#shareGroups }
      this.#facts = {
        // A source whose settings are not saved may be a new, open cluster.
        isSecured: facts.isSecured || (settings === undefined && this.#facts?.isSecured === true),
        deletions: savedDeletions(
          withoutUndone(this.#facts?.deletions ?? [], facts.deletions, shown),
          facts.deletions,
          content,
        ),
      }
    }
    let hasMore = await this.#expire(whole)
    await this.#writeManifest()
    if (this.#hasNewGroups)
      await this.#store.replaceFile('groups.csv', Buffer.from(csvOf(await this.groups())))
    this.#hasNewGroups = false
    if (settings !== undefined)
      await this.#store.replaceFile('settings.sh', Buffer.from(settings.map(line => `${line}\n`).join('')))
    for (await this.#removeExpired(); hasMore; await this.#removeExpired()) {
      hasMore = await this.#expire(whole)
      await this.#writeManifest()
    }
    for (const { name } of whole) await this.#compact(this.#topics.get(name)!)
  }

  /** It follows the commit, so one that takes long or fails holds back no record. */
  async #compact(topic: SavedTopic): Promise<void> {
    const schedule = this.#scheduleOf(topic)
    const obsolete = schedule && (await this.#compaction?.compact(schedule, topic.config))
    if (!obsolete?.length) return
    for (const name of obsolete) this.#expired.push(name)
    await this.#writeManifest()
    await this.#removeExpired()
  }

  #scheduleOf(topic: Pick<NewTopic, 'name' | 'config'>): Placed | null {
    const saved = this.#topics.get(topic.name)?.partitions[0]
    if (saved === undefined || scheduleTargetOf(topic) === null || !isCompacted(topic.config)) return null
    return { place: { topic: topic.name, partition: 0 }, saved }
  }

  async #removeExpired(): Promise<void> {
    for (; this.#expired.length > 0; this.#expired.pop()) await this.#store.remove(this.#expired.at(-1)!)
  }

  async #save(): Promise<void> {
    await this.#sync()
    await this.#writeManifest()
  }

  async #sync(): Promise<void> {
    await this.#undoingOnFailure(() => this.#store.sync())
    this.#unsynced.clear()
  }

  #writeManifest(): Promise<void> {
    return this.#catalog
      .write({
        topics: [...this.#topics.values()],
        groups: [...this.#groups.values()],
        settings: this.#settings,
        ...(this.#facts && { facts: this.#facts }),
        ...(this.#shareGroups.size > 0 && { shareGroups: [...this.#shareGroups.values()] }),
      })
      .finally(() => this.#noteSynced())
  }

  #noteSynced(): void {
    const all = partitionsOf({ topics: this.#topics.values() })
    this.#synced = structuredClone(new Map(all.map(({ place, saved }) => [nameOf(place), saved])))
  }

  #noteWhole({ name, wholeAt, stillAt }: WholeTopic): void {
    const topic = this.#topics.get(name)!
    topic.copiedAt = wholeAt ?? topic.copiedAt
    if (stillAt === null) delete topic.stillAt
    else topic.stillAt = stillAt
  }

  /** Lets go of files that have expired. Returns whether there may be more. */
  async #expire(whole: readonly WholeTopic[]): Promise<boolean> {
    const space = (): number => EXPIRED_AT_ONCE - this.#expired.length
    for (const { name, starts } of whole)
      for await (const expired of this.#expiredIn(this.#topics.get(name)!, starts, space)) {
        this.#options.tell(deletionText(expired, 'deletes'))
        for (const base of expired.bases) this.#expired.push(logName(expired.next, { base }))
        this.#expired.push(...this.#pages.beginWith(expired.next, expired.bytes))
        // No undoing may bring back a file that is going to be removed.
        this.#synced.set(nameOf(expired.next.place), structuredClone(expired.next.saved))
      }
    return space() <= 0
  }

  async deletionsIn(topic: NewTopic, starts: readonly number[], oldest: number | null): Promise<string[]> {
    const schedule = this.#scheduleOf(topic)
    if (schedule !== null) return (await this.#compaction?.preview(schedule).catch(nullIfUnreadable)) ?? []
    const lines = await Array.fromAsync(
      this.#expiredIn(topic, starts, () => Number.POSITIVE_INFINITY),
      one => deletionText(one, 'would delete'),
    )
    const before = expiryTime(topic.config, this.#options, this.#options.now())
    const hasOld = before !== null && oldest !== null && oldest < before && this.#options.deletesWhileAtSource
    return hasOld ? [...lines, oldRecordsText(topic.name, oldest)] : lines
  }

  async *#expiredIn(
    { name: topic, config }: Pick<NewTopic, 'name' | 'config'>,
    starts: readonly number[],
    most: () => number,
  ): AsyncGenerator<Expired> {
    const before = expiryTime(config, this.#options, this.#options.now())
    if (before === null) return
    for (const [partition, saved] of (this.#topics.get(topic)?.partitions ?? []).entries()) {
      // This spares most rounds the reading of a page.
      if ((saved.paged?.oldest ?? Number.NEGATIVE_INFINITY) >= before) continue
      const rules = { ...this.#options, before, sourceStart: starts[partition] ?? 0 }
      const expired = await expiredFiles(
        this.#pages.filesOf({ topic, partition }, saved),
        rules,
        most(),
      ).catch(nullIfUnreadable)
      if (expired !== null) yield expired
    }
  }

  async promote(): Promise<void> {}

  async assertPromoted(): Promise<void> {}

  async close(): Promise<void> {}
}

function emptyPartition(): SavedPartition {
  return { start: 0, end: 0, files: [], lastAt: null }
}

/** As `kafka-consumer-groups --reset-offsets --from-file` reads it. */
function csvOf(groups: readonly CopiedGroup[]): string {
  const line = (groupId: string, { topic, partition, offset }: CopiedGroup['offsets'][number]): string =>
    `"${groupId.replaceAll('"', '""')}",${topic},${partition},${offset}\n`
  return groups.flatMap(({ groupId, offsets }) => offsets.map(one => line(groupId, one))).join('')
}
