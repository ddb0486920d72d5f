import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { recordCountOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { nameOf, type Refetch, type Repair, rangeText } from '../ends.ts'
import { Archived, type BackupStore, Unreadable } from './backup-store.ts'
import { partitionsOf } from './catalog.ts'
import { type CompactedLimits, CompactedWriter } from './compacted-writer.ts'
import { removeDamageReport, reportedDamage } from './damage-report.ts'
import type { FilePages, Located } from './file-pages.ts'
import { countBatch, emptyFile } from './log-file.ts'
import { LogFileReader } from './log-file-reader.ts'
import { type Placed, type SavedPartition, type SavedTopic, startOf } from './manifest.ts'
import { baseIn, folderOf, logName } from './partition-folders.ts'

/** What one run reads back, beginning with the partitions that have waited longest. To read all would cost as much as a restore. */
const CHECKED_BYTES = 256 * 2 ** 20
const CHECKED_FILES_MAX = 1_000

export type RepairParts = CompactedLimits & {
  readonly store: BackupStore
  readonly pages: FilePages
  readonly topics: ReadonlyMap<string, SavedTopic>
  /** Syncs, and writes the manifest. */
  readonly save: () => Promise<void>
  readonly tell: (note: string) => void
}

export class BackupRepair implements Repair {
  readonly #parts: RepairParts
  #hasMetArchive = false

  constructor(parts: RepairParts) {
    this.#parts = parts
  }

  async findDamage(places: readonly TopicPartition[]): Promise<void> {
    const { save, tell } = this.#parts
    await this.#takeReport()
    const all = places.flatMap(place => {
      const saved = this.#savedAt(place)
      return saved === undefined ? [] : { place, saved }
    })
    const left = { bytes: CHECKED_BYTES, files: CHECKED_FILES_MAX }
    for (const { place, saved } of all.sort(
      (a, b) => (a.saved.checked?.at ?? 0) - (b.saved.checked?.at ?? 0),
    ))
      await this.#checkInTurn(place, saved, left).catch(error => {
        if (!(error instanceof Unreadable)) throw error
        tell(`${nameOf(place)}: its older files are not checked: ${error.message}`)
      })
    // A failed append would undo the marks.
    if (places.some(place => this.isDamaged(place))) await save()
  }

  async #checkInTurn(
    place: TopicPartition,
    saved: SavedPartition,
    left: { bytes: number; files: number },
  ): Promise<void> {
    const { pages, now } = this.#parts
    const isSpent = (): boolean => left.bytes <= 0 || left.files <= 0
    const start = startOf(saved)
    const begin = Math.max(start, saved.checked?.offset ?? 0)
    for (const [from, to] of [
      [begin, saved.end],
      [start, begin],
    ] as const) {
      if (isSpent() || from >= to) continue
      for await (const one of pages.filesOf(place, saved, from)) {
        if (isSpent() || one.file.base >= to) break
        if (!one.file.isDamaged) await this.#check(one)
        saved.checked = { offset: one.end === saved.end ? start : one.end, at: now() }
        left.bytes -= one.file.bytes
        left.files -= 1
      }
    }
  }

  async #takeReport(): Promise<void> {
    const { store, pages, topics, save } = this.#parts
    const reported = Map.groupBy(await reportedDamage(store), name => name.split('/')[0])
    if (reported.size === 0) return
    for (const { place, saved } of partitionsOf({ topics: topics.values() }))
      for (const name of reported.get(folderOf({ place, saved })) ?? []) {
        const one = await pages.fileAt(place, saved, baseIn(name))
        if (one !== null && logName(one, one.file) === name) await this.#markDamaged(one)
      }
    await save()
    await removeDamageReport(store)
  }

  isDamaged(place: TopicPartition): boolean {
    return this.#damagedIn(place).length > 0
  }

  #savedAt({ topic, partition }: TopicPartition): SavedPartition | undefined {
    return this.#parts.topics.get(topic)?.partitions[partition]
  }

  /** Returns the bases of the damaged files. */
  #damagedIn(place: TopicPartition): number[] {
    const { compacted, paged, files = [] } = this.#savedAt(place) ?? {}
    const listed = [...(compacted?.files ?? []), ...files]
    return [...(paged?.damaged ?? []), ...listed.flatMap(({ base, isDamaged }) => (isDamaged ? base : []))]
  }

  async #check(one: Located): Promise<void> {
    try {
      for await (const { damage } of new LogFileReader(this.#parts.store, one).stretches())
        if (damage !== undefined) return await this.#markDamaged(one)
    } catch (error) {
      if (!(error instanceof Archived)) throw error
      if (!this.#hasMetArchive) this.#parts.tell(`archived objects are not checked: ${error.message}`)
      this.#hasMetArchive = true
    }
  }

  #markDamaged(one: Located): Promise<void> {
    one.file.isDamaged = true
    return this.#parts.pages.update(one)
  }

  async repair(place: TopicPartition, refetch: Refetch): Promise<string[]> {
    await this.#parts.save()
    const saved = this.#savedAt(place)!
    const left = await this.#repairCompacted({ place, saved }, refetch)
    for (const base of this.#damagedIn(place).filter(one => one >= saved.start))
      try {
        left.push(...(await this.#repairFile((await this.#parts.pages.fileAt(place, saved, base))!, refetch)))
      } catch (error) {
        if (!(error instanceof Unreadable)) throw error
        left.push(`${nameOf(place)}: a damaged file is not fixed: ${error.message}`)
      }
    return left
  }

  async renew(place: TopicPartition, before: number, refetch: Refetch): Promise<string | null> {
    await this.#parts.save()
    const saved = this.#savedAt(place)!
    if ((saved.compacted?.firstRecord ?? before) < before) {
      const why = await this.#refetchCompacted({ place, saved }, refetch)
      if (why !== null) return why
    }
    for await (const one of this.#parts.pages.filesOf(place, saved, saved.start)) {
      const { file, end } = one
      if (file.base >= before) break
      if (file.newest === null) continue
      const found = await refetch({ from: file.base, to: end })
      if (typeof found === 'string') return found
      // So the next run fixes it, if this one is killed while the manifest does not fit it.
      file.isDamaged = true
      file.checksums = undefined
      await this.#replace(one, found)
    }
    return null
  }

  async #repairCompacted(placed: Placed, refetch: Refetch): Promise<string[]> {
    const { place, saved } = placed
    const damaged = saved.compacted?.files.find(({ isDamaged }) => isDamaged)
    if (damaged === undefined) return []
    const damage = `${nameOf(place)}: ${this.#parts.store.locate(logName(placed, damaged))} is damaged`
    const why = await this.#refetchCompacted(placed, refetch)
    if (why !== null) return [`${damage}, and is not fixed: ${why}`]
    this.#parts.tell(
      `${damage}. The ${rangeText({ from: startOf(saved), to: saved.start })} are written again`,
    )
    return []
  }

  /** Replaces all compacted files at once. A part alone could bring back a job whose tombstone the rest has dropped. */
  async #refetchCompacted(placed: Placed, refetch: Refetch): Promise<string | null> {
    const { store, save } = this.#parts
    const { saved } = placed
    const old = saved.compacted!
    const writer = new CompactedWriter(store, placed, this.#parts)
    for (const [i, { base }] of old.files.entries()) {
      const found = await refetch({ from: base, to: old.files[i + 1]?.base ?? saved.start })
      if (typeof found === 'string') return found
      for (const batch of found) await writer.add(batch)
    }
    saved.compacted = { ...old, ...(await writer.finish(saved.start)), readTo: 0 }
    await save()
    for (const file of old.files) await store.remove(logName(placed, file))
    return null
  }

  /** The file keeps its name, by which Kafka finds its offsets, so it is replaced as a whole. */
  async #repairFile(one: Located, refetch: Refetch): Promise<string[]> {
    const { place } = one
    const { store, tell } = this.#parts
    const batches: Buffer[] = []
    const repaired: string[] = []
    const left: string[] = []
    let isForeign = false
    for await (const stretch of new LogFileReader(store, one).stretches()) {
      isForeign ||= stretch.isForeign === true
      if (stretch.isForeign) batches.length = 0
      const range = { from: stretch.from.offset, to: stretch.next.offset }
      const found = stretch.damage === undefined ? stretch.batches : await refetch(range)
      if (typeof found === 'string')
        left.push(`${nameOf(place)}: ${stretch.damage}, and is not fixed: ${found}`)
      else for (const batch of found) batches.push(batch)
      if (stretch.damage !== undefined && typeof found !== 'string')
        repaired.push(`${nameOf(place)}: ${stretch.damage}. The ${rangeText(range)} are written again`)
    }
    if (left.length > 0) return left
    // After a crash, the old file and the new one must both pass for this topic's.
    if (!isForeign) one.file.checksums = undefined
    await this.#replace(one, batches)
    for (const note of repaired) tell(note)
    return []
  }

  async #replace(one: Located, batches: readonly Buffer[]): Promise<void> {
    const { saved, file } = one
    const { store, pages } = this.#parts
    const save = (): Promise<void> => pages.update(one).then(this.#parts.save)
    const counted = emptyFile(file.base, file.madeAt)
    let lastAt: number | null = null
    for (const batch of batches) {
      if (recordCountOf(batch) > 0) lastAt = counted.bytes
      countBatch(counted, batch)
    }
    // Whichever of the two files a crash leaves, all of it counts, and the next run takes it up again.
    file.bytes = Math.max(file.bytes, counted.bytes)
    await save()
    await store.replaceFile(logName(one, file), Buffer.concat(batches))
    Object.assign(file, counted)
    delete file.isDamaged
    if (saved.lastAt?.[0] === file.base) saved.lastAt = lastAt === null ? null : [file.base, lastAt]
    await save()
  }
}
