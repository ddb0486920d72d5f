import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { recordCountOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { nameOf, type Refetch, type Repair, rangeText } from '../ends.ts'
import type { BackupStore } from './backup-store.ts'
import { removeDamageReport, reportedDamage } from './damage-report.ts'
import { countBatch, emptyFile } from './log-file.ts'
import { LogFileReader } from './log-file-reader.ts'
import { type LogFile, logName, type SavedPartition, type SavedTopic } from './manifest.ts'

/** What one run reads back, beginning with the files that have waited longest. To read all would cost as much as a restore. */
const CHECKED_BYTES = 256 * 2 ** 20
const CHECKED_FILES_MAX = 1_000

export type RepairParts = {
  readonly store: BackupStore
  readonly topics: ReadonlyMap<string, SavedTopic>
  /** Syncs, and writes the manifest. */
  readonly save: () => Promise<void>
  readonly now: () => number
  readonly tell: (note: string) => void
}

type Located = { readonly place: TopicPartition; readonly saved: SavedPartition; readonly file: LogFile }

export class BackupRepair implements Repair {
  readonly #parts: RepairParts

  constructor(parts: RepairParts) {
    this.#parts = parts
  }

  async findDamage(places: readonly TopicPartition[]): Promise<void> {
    const { store, topics, save } = this.#parts
    const reported = await reportedDamage(store)
    if (reported.size > 0) {
      const everywhere = [...topics.values()].flatMap(({ name, partitions }) =>
        partitions.map((_, partition) => ({ topic: name, partition })),
      )
      for (const { place, file } of this.#filesOf(everywhere))
        if (reported.has(logName(place, file.base))) file.isDamaged = true
      await save()
      await removeDamageReport(store)
    }

    const all = this.#filesOf(places)
    const waitedSince = ({ file }: Located): number => file.checkedAt ?? file.madeAt
    let left = CHECKED_BYTES
    for (const one of all.toSorted((a, b) => waitedSince(a) - waitedSince(b)).slice(0, CHECKED_FILES_MAX)) {
      if (left > 0 && !one.file.isDamaged) await this.#check(one)
      left -= one.file.bytes
    }
  }

  isDamaged(place: TopicPartition): boolean {
    return this.#filesOf([place]).some(({ file }) => file.isDamaged)
  }

  #filesOf(places: readonly TopicPartition[]): Located[] {
    return places.flatMap(place => {
      const saved = this.#parts.topics.get(place.topic)?.partitions[place.partition]
      return saved?.files.map(file => ({ place, saved, file })) ?? []
    })
  }

  async #check({ place, saved, file }: Located): Promise<void> {
    for await (const { damage } of new LogFileReader(this.#parts.store, place, file, saved).stretches())
      if (damage !== undefined) file.isDamaged = true
    file.checkedAt = this.#parts.now()
  }

  async mend(place: TopicPartition, refetch: Refetch): Promise<string[]> {
    await this.#parts.save()
    const left: string[] = []
    for (const one of this.#filesOf([place]).filter(({ file }) => file.isDamaged))
      left.push(...(await this.#mendFile(one, refetch)))
    return left
  }

  async renew(place: TopicPartition, before: number, refetch: Refetch): Promise<string | null> {
    await this.#parts.save()
    const all = this.#filesOf([place])
    for (const [i, one] of all.entries()) {
      const { saved, file } = one
      if (file.base >= before || file.newest === null) continue
      const found = await refetch({ from: file.base, to: all[i + 1]?.file.base ?? saved.end })
      if (typeof found === 'string') return found
      // So the next run mends it, if this one is killed while the manifest does not fit it.
      file.isDamaged = true
      await this.#replace(one, found)
    }
    return null
  }

  /** The file keeps its name, by which Kafka finds its offsets, so it is replaced as a whole. */
  async #mendFile({ place, saved, file }: Located, refetch: Refetch): Promise<string[]> {
    const { store, tell } = this.#parts
    const [batches, mended, left]: [Buffer[], string[], string[]] = [[], [], []]
    for await (const stretch of new LogFileReader(store, place, file, saved).stretches()) {
      const range = { from: stretch.from.offset, to: stretch.next.offset }
      const found = stretch.damage === undefined ? stretch.batches : await refetch(range)
      if (typeof found === 'string')
        left.push(`${nameOf(place)}: ${stretch.damage}, and is not fixed: ${found}`)
      else for (const batch of found) batches.push(batch)
      if (stretch.damage !== undefined && typeof found !== 'string')
        mended.push(`${nameOf(place)}: ${stretch.damage}. The ${rangeText(range)} are written again`)
    }
    if (left.length > 0) return left
    await this.#replace({ place, saved, file }, batches)
    for (const note of mended) tell(note)
    return []
  }

  async #replace({ place, saved, file }: Located, batches: readonly Buffer[]): Promise<void> {
    const { store, save, now } = this.#parts
    const counted = emptyFile(file.base, file.madeAt)
    let lastAt: number | null = null
    for (const batch of batches) {
      if (recordCountOf(batch) > 0) lastAt = counted.bytes
      countBatch(counted, batch)
    }
    // Whichever of the two files a crash leaves, all of it counts, and the next run takes it up again.
    file.bytes = Math.max(file.bytes, counted.bytes)
    await save()
    await store.replaceFile(logName(place, file.base), Buffer.concat(batches))
    Object.assign(file, counted, { checkedAt: now() })
    delete file.isDamaged
    if (saved.lastAt?.[0] === file.base) saved.lastAt = lastAt === null ? null : [file.base, lastAt]
    await save()
  }
}
