import { FatalError, messageOf } from '../../../shared/base/errors.ts'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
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
  type ShareGroupSet,
  type Target,
  type TargetTopic,
  type WholeTopic,
} from '../ends.ts'
import { Later } from '../patience.ts'
import { BackupRepair } from './backup-repair.ts'
import type { BackupStore } from './backup-store.ts'
import { deletionText, expiredFiles, expiryTime, type KeepRules, oldRecordsText } from './expiry.ts'
import { countBatch, emptyFile } from './log-file.ts'
import {
  type LogFile,
  logName,
  MANIFEST,
  type Manifest,
  manifestBytes,
  manifestIn,
  readManifest,
  type SavedPartition,
  type SavedTopic,
  SPARE_MANIFEST,
} from './manifest.ts'

export type FolderOptions = KeepRules & {
  /** Epoch milliseconds. */
  readonly now: () => number
  /** Called with what is deleted or mended. */
  readonly tell: (note: string) => void
  readonly fileBytes?: number
}

const FILE_BYTES = 128 * 2 ** 20
/** A file is closed after this time too, so that it can be taken away, and deleted in its time. */
const FILE_MS = 24 * 3_600_000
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
  #hasNewGroups = false
  /** The files that were appended to since the last sync. */
  readonly #unsynced = new Set<string>()
  /** The manifest as of the last sync, to go back to when the store loses appends. */
  #synced: Buffer
  /** Counts those losses. An append that has begun before one does not count. */
  #losses = 0
  /** The cause of a loss that no commit has reported yet. */
  #unreportedLoss: string | null = null
  /** Files that the manifest has let go of. They are removed when that is durable. */
  readonly #expired: string[] = []

  /** Throws {@link FatalError} if the folder has something else. */
  static async open(store: BackupStore, options: FolderOptions): Promise<FolderTarget> {
    const found = await readManifest(store)
    const other = found === null ? (await store.list('')).find(name => !OWN_NAMES.test(name)) : undefined
    if (other !== undefined)
      throw new FatalError(
        `${store.locate('')} has ${other}, and no ${MANIFEST}. A new backup needs an empty folder`,
      )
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
    this.#synced = manifestBytes(manifest)
    const { now, tell } = options
    this.repair = new BackupRepair({ store, topics: this.#topics, save: () => this.#save(), now, tell })
  }

  async topics(): Promise<Map<string, TargetTopic>> {
    return new Map(
      Array.from(this.#topics, ([name, { origin, partitions, replicationFactor, config, copiedAt }]) => [
        name,
        { origin, partitions: partitions.length, replicationFactor, config, copiedAt: copiedAt ?? undefined },
      ]),
    )
  }

  replicasFor(wanted: number): number {
    return wanted
  }

  async ensure({ partitions: count, ...topic }: NewTopic): Promise<void> {
    // Before any other file, so that the next run knows the folder for its own.
    if (this.#topics.size === 0) await this.#save()
    const known = this.#topics.get(topic.name)
    const partitions = known?.partitions ?? []
    while (partitions.length < count) partitions.push(emptyPartition())
    this.#topics.set(topic.name, { ...known, ...topic, partitions, copiedAt: known?.copiedAt ?? null })
  }

  async append(topic: string, _origin: string, pieces: readonly Piece[]): Promise<Appended[]> {
    const answers: Appended[] = []
    for (const piece of pieces) {
      const place = { topic, partition: piece.partition }
      const saved = this.#topics.get(topic)!.partitions[piece.partition]!
      if (piece.batches.length === 0) await this.#prepare(place, saved)
      if (piece.at === saved.end && piece.batches.length > 0) await this.#write(place, saved, piece)
      const last = piece.batches.length === 0 ? await this.#lastRecord(place, saved) : null
      answers.push({ end: saved.end, ...(last && { last }) })
    }
    return answers
  }

  /** Makes a partition fit to be appended to. */
  async #prepare(place: TopicPartition, saved: SavedPartition): Promise<void> {
    const counted = saved.files.map(({ base, bytes }) => ({ name: logName(place, base), bytes }))
    await this.#store.setStraysAside?.(nameOf(place), counted)
    await this.#markEnd(place, saved)
    const last = counted.at(-1)
    if (last === undefined || last.bytes === 0 || this.#unsynced.has(last.name)) return
    if ((await this.#store.read(last.name, last.bytes - 1, Buffer.alloc(1))) !== 1)
      saved.files.at(-1)!.isDamaged = true
  }

  /** Kafka takes the offset of a partition without records from the name of an empty file. */
  async #markEnd(place: TopicPartition, saved: SavedPartition): Promise<void> {
    if (saved.files.length > 0 || saved.end === 0) return
    await this.#store.replaceFile(logName(place, saved.end), Buffer.alloc(0))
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
      const isOpen = last !== undefined && (runs.has(last.base) || this.#isOpen(place, last))
      if (!isOpen || this.#isFull(last, lastOffset)) files.push(emptyFile(baseOffset, this.#options.now()))
      const file = files.at(-1)!
      if (!runs.has(file.base)) runs.set(file.base, { position: file.bytes, batches: [] })
      runs.get(file.base)!.batches.push(batch)
      if (count > 0) lastAt = [file.base, file.bytes]
      countBatch(file, batch)
    }

    const written = { files, lastAt, end, start: files[0]?.base ?? end }
    await this.#markEnd(place, written)
    await this.#undoingOnFailure(async () => {
      for (const { base } of files.slice(Math.max(0, saved.files.length - 1))) {
        const [name, run] = [logName(place, base), runs.get(base)]
        if (run !== undefined) await this.#store.append(name, run.position, run.batches)
        if (base !== files.at(-1)!.base) await this.#store.closeFile(name)
      }
    })
    for (const base of runs.keys()) this.#unsynced.add(logName(place, base))
    Object.assign(saved, written)
    delete this.#topics.get(place.topic)!.stillAt
  }

  #isOpen(place: TopicPartition, { base, bytes, isDamaged }: LogFile): boolean {
    return !isDamaged && this.#store.canAppend(logName(place, base), bytes)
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
      this.#unreportedLoss = messageOf(error)
      this.#unsynced.clear()
      const synced = new Map(manifestIn(this.#synced, MANIFEST)!.topics.map(topic => [topic.name, topic]))
      for (const { name, partitions } of this.#topics.values())
        for (const [i, saved] of partitions.entries())
          Object.assign(saved, synced.get(name)?.partitions[i] ?? emptyPartition())
      throw error
    })
    if (losses !== this.#losses) throw new Later('another write has failed meanwhile')
  }

  async #lastRecord(place: TopicPartition, { lastAt, files }: SavedPartition): Promise<LastRecord | null> {
    const saved = files.find(({ base }) => base === lastAt?.[0])
    if (saved === undefined || saved.isDamaged) return null
    const name = logName(place, saved.base)
    if (this.#unsynced.has(name)) return null
    const head = Buffer.alloc(BATCH_LENGTH_END)
    await this.#store.read(name, lastAt![1], head)
    const batch = Buffer.alloc(Math.max(0, Math.min(batchBytes(head), saved.bytes - lastAt![1])))
    if (batch.length > 0) await this.#store.read(name, lastAt![1], batch)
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
    const before = this.#shareGroups.get(groupId)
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

  async groups(): Promise<CopiedGroup[]> {
    return [...this.#groups.values()]
  }

  async commit({ settings, whole = [] }: Commit): Promise<void> {
    await this.#sync().catch(error => {
      if (!(error instanceof Later)) throw error
    })
    const loss = this.#unreportedLoss
    this.#unreportedLoss = null
    if (loss !== null) throw new AppendsLost(loss)

    for (const topic of whole) this.#noteWhole(topic)
    this.#settings = settings ?? this.#settings
    await this.#writeManifest()
    if (this.#hasNewGroups)
      await this.#store.replaceFile('groups.csv', Buffer.from(csvOf(await this.groups())))
    this.#hasNewGroups = false
    if (settings !== undefined)
      await this.#store.replaceFile('settings.sh', Buffer.from(settings.map(line => `${line}\n`).join('')))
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

  async #writeManifest(): Promise<void> {
    const bytes = manifestBytes({
      topics: [...this.#topics.values()],
      groups: [...this.#groups.values()],
      settings: this.#settings,
      ...(this.#shareGroups.size > 0 && { shareGroups: [...this.#shareGroups.values()] }),
    })
    this.#synced = bytes
    await this.#store.replaceFile(MANIFEST, bytes)
    await this.#store.replaceFile(SPARE_MANIFEST, bytes)
  }

  #noteWhole({ name, wholeAt, stillAt, starts }: WholeTopic): void {
    const topic = this.#topics.get(name)!
    topic.copiedAt = wholeAt ?? topic.copiedAt
    if (stillAt === null) delete topic.stillAt
    else topic.stillAt = stillAt
    for (const { place, saved, expired, sourceStart } of this.#expiredIn(topic, starts)) {
      this.#options.tell(deletionText(place, saved, expired, { sourceStart, verb: 'deletes' }))
      saved.files.splice(0, expired.length)
      saved.start = saved.files[0]!.base
      for (const { base } of expired) this.#expired.push(logName(place, base))
    }
  }

  deletionsIn(topic: NewTopic, starts: readonly number[], oldest: number | null): string[] {
    const lines = this.#expiredIn(topic, starts).map(({ place, saved, expired, sourceStart }) =>
      deletionText(place, saved, expired, { sourceStart, verb: 'would delete' }),
    )
    const before = expiryTime(topic.config, this.#options, this.#options.now())
    const hasOld = before !== null && oldest !== null && oldest < before && !this.#options.keepsWhileAtSource
    return hasOld ? [...lines, oldRecordsText(topic.name, oldest)] : lines
  }

  #expiredIn({ name, config }: Pick<NewTopic, 'name' | 'config'>, starts: readonly number[]) {
    const before = expiryTime(config, this.#options, this.#options.now())
    if (before === null) return []
    return (this.#topics.get(name)?.partitions ?? []).flatMap((saved, partition) => {
      const sourceStart = starts[partition] ?? 0
      const expired = expiredFiles(saved, before, sourceStart, this.#options)
      return expired.length === 0 ? [] : { place: { topic: name, partition }, saved, expired, sourceStart }
    })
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
