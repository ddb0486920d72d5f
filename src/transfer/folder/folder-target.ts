import { basename, dirname, join } from 'node:path'
import { FatalError } from '../../base/errors.ts'
import { inParallel } from '../../base/in-parallel.ts'
import type { AsyncDisk, AsyncFile } from '../../io/async-disk.ts'
import { isAbsent } from '../../io/descriptors.ts'
import { configList } from '../../metadata/topic-config.ts'
import { type LastRecord, recordDigest, SPAN_MAX } from '../../protocol/kafka/copied-batches.ts'
import { BATCH_LENGTH_END, batchBytes, headerOf, isSound, timeOf } from '../../protocol/kafka/record-batch.ts'
import type { CopiedGroup, Piece } from '../../protocol/rest/copy-schemas.ts'
import { type Appended, type NewTopic, nameOf, type Place, type Target, type TargetTopic } from '../ends.ts'
import {
  logPath,
  MANIFEST,
  type Manifest,
  manifestBytes,
  readManifest,
  type SavedPartition,
  type SavedTopic,
} from './manifest.ts'

export type FolderOptions = {
  /** Epoch milliseconds. */
  readonly now: () => number
  /** Files whose records are all older are deleted. Left out: none ever is. */
  readonly keepMs?: number | undefined
  readonly fileBytes?: number
}

const FILE_BYTES = 128 * 2 ** 20
/** A file is closed after this time too, so that it can be taken away, and deleted in its time. */
const FILE_MS = 24 * 3_600_000
const SYNCS_AT_ONCE = 4
const OWN_NAMES = /^(lock|lost\+found|\.|copy\.json)/

/** Writes a backup. The caller keeps other writers out of the folder, and appends nothing while it commits. */
export class FolderTarget implements Target {
  readonly isCluster = false
  readonly #disk: AsyncDisk
  readonly #folder: string
  readonly #options: FolderOptions
  readonly #topics: Map<string, SavedTopic>
  readonly #groups: Map<string, CopiedGroup>
  #settings: readonly string[]
  readonly #unsynced = new Set<string>()
  readonly #newFolders = new Set<string>()

  /** Throws {@link FatalError} if the folder has something else. */
  static async open(disk: AsyncDisk, folder: string, options: FolderOptions): Promise<FolderTarget> {
    const manifest = await readManifest(disk, folder)
    const other =
      manifest === null ? (await disk.list(folder)).find(name => !OWN_NAMES.test(name)) : undefined
    if (other !== undefined)
      throw new FatalError(`${folder} has ${other}, and no ${MANIFEST}. A new backup needs an empty folder`)
    return new FolderTarget(disk, folder, options, manifest ?? { topics: [], groups: [], settings: [] })
  }

  private constructor(
    disk: AsyncDisk,
    folder: string,
    options: FolderOptions,
    { topics, groups, settings }: Manifest,
  ) {
    this.#disk = disk
    this.#folder = folder
    this.#options = options
    this.#topics = new Map(topics.map(topic => [topic.name, topic]))
    this.#groups = new Map(groups.map(group => [group.groupId, group]))
    this.#settings = settings
  }

  async topics(): Promise<Map<string, TargetTopic>> {
    return new Map(
      Array.from(this.#topics, ([name, { origin, partitions, copiedAt }]) => [
        name,
        { origin, partitions: partitions.length, copiedAt: copiedAt ?? undefined },
      ]),
    )
  }

  async ensure({ partitions: count, ...topic }: NewTopic): Promise<void> {
    // Before any other file, so that the next run knows the folder for its own.
    if (this.#topics.size === 0) await this.commit({})
    const { partitions = [], copiedAt = null } = this.#topics.get(topic.name) ?? {}
    while (partitions.length < count) partitions.push({ start: 0, end: 0, files: [], lastAt: null })
    this.#topics.set(topic.name, { ...topic, partitions, copiedAt })
  }

  async append(topic: string, _origin: string, pieces: readonly Piece[]): Promise<Appended[]> {
    const answers: Appended[] = []
    for (const piece of pieces) {
      const place = { topic, partition: piece.partition }
      const saved = this.#topics.get(topic)!.partitions[piece.partition]!
      if (piece.batches.length === 0) await this.#tidy(place, saved)
      if (piece.at === saved.end && piece.batches.length > 0) await this.#write(place, saved, piece)
      const last = piece.batches.length === 0 ? await this.#lastRecord(place, saved) : null
      answers.push({ end: saved.end, ...(last && { last }) })
    }
    return answers
  }

  /**
   * Moves what does not count out of the way: Kafka would read it. Mostly a killed run has left it. But with an older manifest it is the only copy of
   * its records, so it is kept.
   */
  async #tidy(place: Place, { files }: SavedPartition): Promise<void> {
    const folder = join(this.#folder, nameOf(place))
    const own = new Set(files.map(({ base }) => logPath(this.#folder, place, base)))
    for (const name of await this.#disk.list(folder))
      if (/^\d{20}\.log$/.test(name) && !own.has(join(folder, name)))
        await this.#disk.rename(join(folder, name), await this.#asidePath(place, name))
    const last = files.at(-1)
    if (last === undefined) return
    const path = logPath(this.#folder, place, last.base)
    await this.#using(path, 'existing', async file => {
      const size = await file.size()
      if (size < last.bytes)
        throw new FatalError(`${path} is shorter than ${MANIFEST} says. Bring it back, or begin a new backup`)
      if (size === last.bytes) return
      const tail = Buffer.allocUnsafe(size - last.bytes)
      await file.read(tail, last.bytes)
      await this.#disk.replaceFile(await this.#asidePath(place, `tail-of-${basename(path)}`), tail)
      await file.truncate?.(last.bytes)
    })
  }

  async #asidePath(place: Place, name: string): Promise<string> {
    const folder = join(this.#folder, 'aside', String(Math.round(this.#options.now())), nameOf(place))
    await this.#disk.makeFolder(folder)
    return join(folder, name)
  }

  async #write(place: Place, saved: SavedPartition, { at, start, batches }: Piece): Promise<void> {
    const { now, fileBytes = FILE_BYTES } = this.#options
    // What the manifest will say changes only when all is written.
    const files = saved.files.map((file, i) => (i === saved.files.length - 1 ? { ...file } : file))
    const runs = new Map<number, { readonly position: number; readonly batches: Buffer[] }>()
    let { lastAt, end } = saved
    for (const batch of batches) {
      const { baseOffset, lastOffset, count, baseTimestamp } = headerOf(batch)
      end = lastOffset + 1
      if (at === 0 && end <= start) continue
      let file = files.at(-1)
      // Kafka's index has 32 bits for an offset in its file.
      if (
        file === undefined ||
        file.bytes >= fileBytes ||
        lastOffset - file.base >= SPAN_MAX ||
        now() - file.madeAt >= FILE_MS
      ) {
        file = { base: baseOffset, madeAt: now(), bytes: 0, oldest: null, newest: null }
        files.push(file)
      }
      if (!runs.has(file.base)) runs.set(file.base, { position: file.bytes, batches: [] })
      runs.get(file.base)!.batches.push(batch)
      if (count > 0) lastAt = [file.base, file.bytes]
      if (count > 0 && timeOf(batch) >= 0) {
        file.oldest = Math.min(
          file.oldest ?? timeOf(batch),
          baseTimestamp < 0 ? timeOf(batch) : baseTimestamp,
        )
        file.newest = Math.max(file.newest ?? 0, timeOf(batch))
      }
      file.bytes += batch.length
    }
    for (const [base, run] of runs)
      await this.#writeRun(logPath(this.#folder, place, base), run.position, run.batches)
    Object.assign(saved, { files, lastAt, end, start: files[0]?.base ?? end })
  }

  async #writeRun(path: string, position: number, batches: readonly Buffer[]): Promise<void> {
    if (position === 0) {
      await this.#disk.makeFolder(dirname(path))
      this.#newFolders.add(dirname(path))
    }
    await this.#using(path, position === 0 ? 'create' : 'existing', file => file.write(batches, position))
    this.#unsynced.add(path)
  }

  async #using<T>(
    path: string,
    mode: 'create' | 'existing',
    work: (file: AsyncFile) => Promise<T>,
  ): Promise<T> {
    const file = await this.#disk.open(path, mode).catch(error => {
      throw isAbsent(error)
        ? new FatalError(`${path} is missing. Bring it back, or begin a new backup`)
        : error
    })
    return work(file).finally(() => file.close())
  }

  async #lastRecord(place: Place, { lastAt, files }: SavedPartition): Promise<LastRecord | null> {
    const saved = files.find(({ base }) => base === lastAt?.[0])
    if (saved === undefined) return null
    return this.#using(logPath(this.#folder, place, saved.base), 'existing', async file => {
      const head = Buffer.alloc(BATCH_LENGTH_END)
      await file.read(head, lastAt![1])
      const batch = Buffer.alloc(Math.max(0, Math.min(batchBytes(head), saved.bytes - lastAt![1])))
      await file.read(batch, lastAt![1])
      return isSound(batch) ? recordDigest(batch) : null
    })
  }

  async commit({ groups = [], settings, whole = [] }: Parameters<Target['commit']>[0]): Promise<string[]> {
    await inParallel([...this.#unsynced], SYNCS_AT_ONCE, path =>
      this.#using(path, 'existing', file => file.sync()),
    )
    await inParallel([...this.#newFolders], SYNCS_AT_ONCE, path => this.#disk.syncFolder(path))
    this.#unsynced.clear()
    this.#newFolders.clear()
    for (const group of groups) this.#note(group)
    for (const name of whole) this.#topics.get(name)!.copiedAt = this.#options.now()
    this.#settings = settings ?? this.#settings
    const expired = whole.flatMap(name => this.#expire(this.#topics.get(name)!))

    const manifest = {
      topics: [...this.#topics.values()],
      groups: [...this.#groups.values()],
      settings: this.#settings,
    }
    await this.#disk.makeFolder(this.#folder)
    await this.#disk.replaceFile(join(this.#folder, MANIFEST), manifestBytes(manifest))
    if (groups.length > 0)
      await this.#disk.replaceFile(join(this.#folder, 'groups.csv'), Buffer.from(csvOf(manifest.groups)))
    if (settings !== undefined)
      await this.#disk.replaceFile(
        join(this.#folder, 'settings.sh'),
        Buffer.from(settings.map(line => `${line}\n`).join('')),
      )
    for (const path of expired) await this.#disk.remove(path)
    return []
  }

  /** Offsets of topics that this run has not copied stay. */
  #note({ groupId, offsets }: CopiedGroup): void {
    const all = [...(this.#groups.get(groupId)?.offsets ?? []), ...offsets]
    this.#groups.set(groupId, { groupId, offsets: [...new Map(all.map(one => [nameOf(one), one])).values()] })
  }

  /** Returns the files that are taken out. An old file of a compacted topic may have the only value of a key. */
  #expire({ name, config, partitions }: SavedTopic): string[] {
    const { keepMs, now } = this.#options
    if (keepMs === undefined || configList(config, 'cleanup.policy').includes('compact')) return []
    return partitions.flatMap((saved, partition) => {
      const kept = saved.files.findIndex(
        ({ newest, madeAt }, i) => i === saved.files.length - 1 || (newest ?? madeAt) >= now() - keepMs,
      )
      const gone = saved.files.splice(0, Math.max(0, kept))
      saved.start = saved.files[0]?.base ?? saved.end
      return gone.map(({ base }) => logPath(this.#folder, { topic: name, partition }, base))
    })
  }

  async promote(): Promise<void> {}

  async assertPromoted(): Promise<void> {}

  async close(): Promise<void> {}
}

/** As `kafka-consumer-groups --reset-offsets --from-file` reads it. */
function csvOf(groups: readonly CopiedGroup[]): string {
  const line = (groupId: string, { topic, partition, offset }: CopiedGroup['offsets'][number]): string =>
    `"${groupId.replaceAll('"', '""')}",${topic},${partition},${offset}\n`
  return groups.flatMap(({ groupId, offsets }) => offsets.map(one => line(groupId, one))).join('')
}
