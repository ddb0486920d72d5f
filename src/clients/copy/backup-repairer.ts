import { batchPart, covers } from '../../shared/protocol/kafka/copied-batches.ts'
import { baseOffsetOf, lastOffsetOf } from '../../shared/protocol/kafka/record-batch.ts'
import { nameOf, type OffsetRange, rangeText, type Source, type Target } from './ends.ts'
import { READ_BYTES } from './lanes.ts'
import type { CopyOptions } from './options.ts'
import type { Outages } from './outages.ts'
import { PartitionCopy } from './partition-copy.ts'
import { Later } from './patience.ts'

/** A copy that follows looks for damage this often. */
const CHECK_MS = 3_600_000

/** Has a backup look for damage, and gives it the damaged records again from the source. */
export class BackupRepairer {
  readonly #source: Source
  readonly #target: Target
  readonly #outages: Outages
  readonly #options: CopyOptions
  #checkedAt = Number.NEGATIVE_INFINITY
  /** What stays damaged in the partitions that were tried since the last check. */
  readonly #unmended = new Map<string, readonly string[]>()

  constructor(source: Source, target: Target, outages: Outages, options: CopyOptions) {
    this.#source = source
    this.#target = target
    this.#outages = outages
    this.#options = options
  }

  get faults(): string[] {
    return [...this.#unmended.values()].flat()
  }

  async findDamage(copies: readonly PartitionCopy[]): Promise<void> {
    const { repair } = this.#target
    const now = this.#options.clock.monotonic()
    if (repair === undefined || now - this.#checkedAt < CHECK_MS) return
    await this.#outages.retry(() => repair.findDamage(copies.map(placeAtTarget)))
    this.#unmended.clear()
    this.#checkedAt = now
  }

  /** Waits with each partition until its last record has been compared, so that no other log's records are mixed in. */
  async repair(copies: readonly PartitionCopy[]): Promise<void> {
    const { repair } = this.#target
    if (repair === undefined) return
    for (const copy of copies.filter(({ isWhole, needsLook }) => isWhole || needsLook)) {
      const place = placeAtTarget(copy)
      if (this.#unmended.has(nameOf(place)) || !repair.isDamaged(place)) continue
      const subject = { key: `${copy.topic} ${copy.partition} mend`, text: `${nameOf(copy)} is not fixed` }
      const left = await this.#outages.attempt(subject, () =>
        repair.repair(place, range => this.#refetch(copy, range)),
      )
      if (left !== undefined && left.length > 0) this.#unmended.set(nameOf(place), left)
    }
  }

  /** Takes out of a backup what the source no longer has, at least before an offset. Returns whether it has; if not, the partition stops or the round ends. */
  async renew(copy: PartitionCopy, before: number): Promise<boolean> {
    const why = await this.#outages.retry(() =>
      this.#target.repair!.renew(placeAtTarget(copy), before, range => this.#refetch(copy, range, true)),
    )
    if (why !== null)
      copy.stop(`the backup may have jobs that are gone, and they cannot be read again: ${why}`)
    return why === null
  }

  async #refetch(copy: PartitionCopy, range: OffsetRange, mayBeGone = false): Promise<Buffer[] | string> {
    const { skipsDamaged, tell } = this.#options
    const [source] = (await this.#source.topics(name => name === copy.topic, [])).topics
    const now = source?.origin === copy.origin ? source.partitions[copy.partition] : undefined
    if (now === undefined || now.away !== undefined)
      throw new Later(now?.away ?? 'the source does not show it')
    const from = Math.min(Math.max(range.from, now.start), range.to)
    if (from > range.from && !mayBeGone) {
      const lost = `the source no longer has the ${rangeText({ from: range.from, to: from })}`
      if (!skipsDamaged) return `${lost}. --skip-damaged gives them up`
      tell(`${nameOf(copy)}: ${lost}, which are damaged in the backup. They are given up`)
    }

    // It reads as a copy does that has got as far as the damage.
    const reader = new PartitionCopy(copy, { tell })
    reader.isCompacted = copy.isCompacted
    reader.renameRecords = copy.renameRecords
    reader.follow({ ...now, start: from })
    reader.reached(from)
    const batches = covers(range.from, from)
    while (reader.end! < range.to) {
      const [read] = reader.wanted === null ? [] : await this.#source.read([reader.wanted], READ_BYTES)
      if (read?.kind === 'failed' || read?.kind === 'damaged') return read.why
      const piece = read?.kind === 'batches' ? await reader.take(read.batches, read.aborted) : null
      if (reader.fault !== null) return reader.fault
      if (piece === null) throw new Later(`the source does not send the ${rangeText(range)}`)
      for (const batch of piece.batches.filter(one => baseOffsetOf(one) < range.to))
        batches.push(await batchPart(batch, from, range.to))
      reader.reached(lastOffsetOf(piece.batches.at(-1)!) + 1)
    }
    if (reader.missedAfter !== null) copy.noteHole(reader.missedAfter)
    return batches
  }
}

function placeAtTarget({ into, partition }: PartitionCopy) {
  return { topic: into, partition }
}
