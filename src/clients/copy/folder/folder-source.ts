import { FatalError } from 'dmq-wire/base/errors'
import type { BackupFacts } from '../../../shared/protocol/kafka/backup-facts.ts'
import { baseOffsetOf, lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import {
  nameOf,
  type Read,
  type Source,
  type SourceGroup,
  type SourceTopic,
  type TopicFacts,
  type Wanted,
} from '../ends.ts'
import { type BackupStore, Unreadable } from './backup-store.ts'
import { partitionsOf, readCatalog } from './catalog.ts'
import { FilePages, type Located } from './file-pages.ts'
import { type Cursor, LogFileReader, SCAN_BYTES } from './log-file-reader.ts'
import { type FoundManifest, MANIFEST, type Manifest, type SavedTopic, startOf } from './manifest.ts'
import { mixedUpTopics } from './partition-folders.ts'
import { PARTIAL, type Verdict, verifyBackup } from './verify.ts'

/** A backup, as it was when it was opened. Every batch that is read is checked. */
export class FolderSource implements Source {
  readonly isCluster = false
  readonly damage: string | undefined
  readonly #store: BackupStore
  readonly #manifest: Manifest
  readonly #topics: ReadonlyMap<string, SavedTopic>
  /** Where the last read of each partition has ended, and where its last batch began: that one is read again to compare the ends. */
  readonly #known = new Map<string, { readonly located: Located; readonly cursors: readonly Cursor[] }>()
  readonly #pages: FilePages
  /** Why each of these topics cannot be restored. */
  readonly #mixedUp: ReadonlyMap<string, string>

  static async open(store: BackupStore): Promise<FolderSource> {
    const found = await readCatalog(store)
    if (found === null)
      throw new FatalError(
        `${store.locate('')} is not a backup: it has no ${MANIFEST}. A cluster is named as kafka://host:9092`,
      )
    return new FolderSource(store, found, await mixedUpTopics(store, partitionsOf(found.manifest)))
  }

  private constructor(
    store: BackupStore,
    { manifest, damage }: FoundManifest,
    mixedUp: ReadonlyMap<string, string>,
  ) {
    this.#mixedUp = mixedUp
    this.damage = damage
    this.#store = store
    this.#manifest = manifest
    this.#pages = new FilePages(store)
    this.#topics = new Map(manifest.topics.map(topic => [topic.name, topic]))
  }

  async topics(isWanted: (name: string) => boolean, names: readonly string[]): ReturnType<Source['topics']> {
    return {
      topics: this.#manifest.topics
        .filter(({ name }) => isWanted(name) && !this.#mixedUp.has(name))
        .map(({ name, origin, replicationFactor, partitions, copiedAt, stillAt, exactFrom, inexact }) => ({
          name,
          origin,
          replicationFactor,
          partitions: partitions.map(saved => ({
            start: startOf(saved),
            end: saved.end,
            written: saved.end,
            lane: 0,
          })),
          exactFrom: laterOf(exactFrom, partitions[0]?.compacted?.exactFrom),
          ...(inexact && { inexact }),
          moments: { wholeAt: copiedAt, stillAt: stillAt ?? null },
        })),
      refused: [
        ...names.filter(name => !this.#topics.has(name)).map(name => `${name}: the backup has no such topic`),
        ...Array.from(this.#mixedUp).flatMap(([name, why]) => (isWanted(name) ? why : [])),
      ],
    }
  }

  async facts({ name }: SourceTopic): Promise<TopicFacts> {
    const { config, partitions, copiedAt } = this.#topics.get(name)!
    const parts = partitions.map(({ compacted, paged, files }) => [
      ...(compacted?.files ?? []),
      ...(paged ? [paged] : []),
      ...files,
    ])
    const times = parts.flat().flatMap(({ oldest }) => oldest ?? [])
    const sizes = parts.map(some => some.reduce((sum, { bytes }) => sum + bytes, 0))
    return {
      ...(copiedAt === null ? { warning: PARTIAL } : {}),
      config,
      oldest: times.length === 0 ? null : times.reduce((a, b) => Math.min(a, b)),
      bytes: sizes.reduce((a, b) => Math.max(a, b), 0),
    }
  }

  async groups(): Promise<SourceGroup[]> {
    const { groups, shareGroups = [] } = this.#manifest
    const shared = shareGroups.map(({ groupId, ...shares }) => ({
      groupId,
      offsets: [],
      shares: { ...shares, notes: [] },
    }))
    return [...groups, ...shared].map(group => ({ ...group, hasMembers: false }))
  }

  async settings(): Promise<readonly string[]> {
    return this.#manifest.settings
  }

  async backupFacts(): Promise<BackupFacts | null> {
    return this.#manifest.facts ?? null
  }

  async read(wanted: readonly Wanted[], bytesMax: number): Promise<Read[]> {
    const reads: Read[] = []
    let left = bytesMax
    for (const place of wanted) {
      const read =
        left > 0
          ? await this.#read(place, left).catch(failedIfUnreadable)
          : { kind: 'batches' as const, batches: [], aborted: [] }
      if (read.kind === 'batches') left -= read.batches.reduce((sum, { length }) => sum + length, 0)
      reads.push(read)
    }
    return reads
  }

  async #read(place: Wanted, bytesMax: number): Promise<Read> {
    const saved = this.#topics.get(place.topic)!.partitions[place.partition]!
    if (place.offset >= saved.end) return { kind: 'outOfRange' }
    const known = this.#known.get(nameOf(place))
    const isSame =
      known !== undefined && known.located.file.base <= place.offset && place.offset < known.located.end
    const located = isSame ? known.located : await this.#pages.fileAt(place, saved, place.offset)
    if (located === null) return { kind: 'outOfRange' }
    const reader = new LogFileReader(this.#store, located)
    const cursors = isSame ? known.cursors : []
    let cursor = cursors.findLast(({ offset }) => offset <= place.offset) ?? reader.start
    for (;;) {
      const isThere = cursor.offset === place.offset
      const { batches, damage, next } = await reader.read(cursor, isThere ? bytesMax : SCAN_BYTES)
      const ofLast = batches
        .slice(-1)
        .map(last => ({ position: next.position - last.length, offset: baseOffsetOf(last) }))
      this.#known.set(nameOf(place), { located, cursors: [...ofLast, next] })
      cursor = next
      if (next.offset <= place.offset) continue
      if (damage !== undefined) return { kind: 'damaged', to: next.offset, why: damage }
      const wanted = batches.filter(batch => lastOffsetOf(batch) >= place.offset)
      // A part would keep all that was scanned in memory, for each partition of a read.
      return { kind: 'batches', batches: isThere ? wanted : wanted.map(one => Buffer.from(one)), aborted: [] }
    }
  }

  /** Reads every file through. */
  verify(tell: (note: string) => void): Promise<Verdict> {
    return verifyBackup(
      this.#store,
      { manifest: this.#manifest, ...(this.damage && { damage: this.damage }) },
      tell,
    )
  }

  close(): void {}
}

function laterOf(a: number | undefined, b: number | undefined): number | undefined {
  return a === undefined || b === undefined ? (a ?? b) : Math.max(a, b)
}

function failedIfUnreadable(error: unknown): Read {
  if (error instanceof Unreadable) return { kind: 'failed', why: error.message }
  throw error
}
