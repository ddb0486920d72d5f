// Which files a backup has. A round must cost the same after a year, so `copy.json` has only the last file of each partition.
// The files that a round has closed go into one small list of that round. Every 64 of those move into the pages of their partitions.

import { inParallel } from '../../../shared/base/in-parallel.ts'
import { nameOf } from '../ends.ts'
import type { BackupStore } from './backup-store.ts'
import type { FilePages } from './file-pages.ts'
import { type Entry, entryOf, fileOf, readList, writeList } from './list-files.ts'
import {
  type FoundManifest,
  MANIFEST,
  type Manifest,
  manifestBytes,
  type Placed,
  readManifest,
  SPARE_MANIFEST,
} from './manifest.ts'

const ROUNDS_MAX = 64
/** Names are used again, so no list has to be deleted. Those of an earlier manifest stay for a reader that has just opened it. */
const ROUND_NAMES = 2 * ROUNDS_MAX
const ROUND_FILES_MAX = 20_000
const INLINE_FILES_MAX = 1_000
const LISTS_AT_ONCE = 6

export type CatalogLimits = {
  /** `copy.json` lists the closed files itself until there are more. */
  readonly inlineFilesMax?: number | undefined
  readonly roundsMax?: number | undefined
}

/** The closed files that are new or have changed, by the names of their partitions. */
type Round = { readonly number: number; readonly files: readonly (readonly [string, readonly Entry[]])[] }

/** Reads the manifest, with the files of its rounds. Null: the folder has none. Throws `FatalError`. */
export async function readCatalog(store: BackupStore): Promise<FoundManifest | null> {
  const found = await readManifest(store)
  const { from, to } = found?.manifest.rounds ?? { from: 0, to: 0 }
  if (found === null || from === to) return found
  const rounds: Round[] = []
  await inParallel(
    Array.from({ length: to - from }, (_, i) => i),
    LISTS_AT_ONCE,
    async i => {
      rounds[i] = (await readList<Round>(store, listOf(from + i), from + i)).content
    },
  )
  const closed = Map.groupBy(
    rounds.flatMap(({ files }) => files),
    ([name]) => name,
  )
  for (const { place, saved } of partitionsOf(found.manifest)) {
    const entries = closed.get(nameOf(place))?.flatMap(([, some]) => some) ?? []
    const newest = new Map(entries.filter(([base]) => base >= saved.start).map(entry => [entry[0], entry]))
    saved.files = [...Array.from(newest.values(), fileOf).sort((a, b) => a.base - b.base), ...saved.files]
  }
  return found
}

export class CatalogWriter {
  readonly #store: BackupStore
  readonly #pages: FilePages
  readonly #limits: CatalogLimits
  /** Undefined: `copy.json` lists all files itself. */
  #rounds: Manifest['rounds']
  /** The first round of the manifest in the store. While no later one can be written, its lists must keep their names. */
  #storedFrom: number
  /** The entries in those rounds as text, by partition and base. */
  readonly #listed = new Map<string, string>()
  /** Set when files have begun to move into pages. The rounds then list files twice, and no manifest may name them. */
  #isMoving = false

  constructor(store: BackupStore, pages: FilePages, found: Manifest, limits: CatalogLimits) {
    this.#store = store
    this.#pages = pages
    this.#limits = limits
    this.#rounds = found.rounds
    this.#storedFrom = found.rounds?.from ?? 0
    if (found.rounds !== undefined) this.#note(this.#changesIn(partitionsOf(found)))
  }

  /** The closed files of the manifest's partitions may move into their pages. */
  async write(manifest: Manifest): Promise<void> {
    const bytes = manifestBytes(await this.#withoutClosedFiles(manifest))
    await this.#store.replaceFile(MANIFEST, bytes)
    await this.#store.replaceFile(SPARE_MANIFEST, bytes)
    this.#storedFrom = this.#rounds?.from ?? 0
  }

  async #withoutClosedFiles(manifest: Manifest): Promise<Manifest> {
    const { inlineFilesMax = INLINE_FILES_MAX, roundsMax = ROUNDS_MAX } = this.#limits
    const partitions = partitionsOf(manifest)
    const files = this.#changesIn(partitions)
    const count = files.reduce((sum, [, entries]) => sum + entries.length, 0)
    if (this.#rounds === undefined && count <= inlineFilesMax && !this.#isMoving) return manifest

    const { from, to } = this.#rounds ?? { from: 0, to: 0 }
    const isFull = to - from >= roundsMax || to - this.#storedFrom >= ROUND_NAMES
    this.#isMoving ||= count > ROUND_FILES_MAX || (count > 0 && isFull)
    if (this.#isMoving) {
      await inParallel(partitions, LISTS_AT_ONCE, ({ place, saved }) => this.#pages.moveClosed(place, saved))
      this.#listed.clear()
      this.#rounds = { from: to, to }
      this.#isMoving = false
    } else if (count > 0) {
      const round: Round = { number: to, files }
      await writeList(this.#store, listOf(to), round)
      this.#note(files)
      this.#rounds = { from, to: to + 1 }
    }
    const topics = manifest.topics.map(topic => ({
      ...topic,
      partitions: topic.partitions.map(saved => ({ ...saved, files: saved.files.slice(-1) })),
    }))
    return { ...manifest, topics, rounds: this.#rounds! }
  }

  #changesIn(partitions: readonly Placed[]): Round['files'] {
    return partitions.flatMap(({ place, saved }) => {
      const name = nameOf(place)
      const entries = saved.files.slice(0, -1).map(entryOf)
      const changed = entries.filter(entry => this.#listed.get(`${name} ${entry[0]}`) !== `${entry}`)
      return changed.length === 0 ? [] : [[name, changed] as const]
    })
  }

  #note(files: Round['files']): void {
    for (const [name, entries] of files)
      for (const entry of entries) this.#listed.set(`${name} ${entry[0]}`, `${entry}`)
  }
}

export function partitionsOf({
  topics,
}: {
  readonly topics: Iterable<Manifest['topics'][number]>
}): Placed[] {
  return Array.from(topics).flatMap(({ name: topic, partitions }) =>
    partitions.map((saved, partition) => ({ place: { topic, partition }, saved })),
  )
}

function listOf(round: number): string {
  return `round.${round % ROUND_NAMES}`
}
