import type { Image } from '../../../shared/metadata/image.ts'
import { configList } from '../../../shared/metadata/topic-config.ts'
import { baseOffsetOf, lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { Gap } from '../../records/gaps.ts'
import { DamagedRange } from '../../records/segments/segment-file.ts'
import { UnreadableRecords } from '../../records/unreadable-records.ts'
import type { HostedPartition } from '../hosted-partition.ts'
import { isUnreadable } from '../partition-reads.ts'

const BYTES_AT_ONCE = 1024 * 1024

/** Resolves with at least one batch from the beginning of a range that this disk lacks. `damage`: the reason why it lacks it. */
export type Filler = (range: Gap, damage: UnreadableRecords) => Promise<Buffer[]>

/** Reads a range of a log: sound batches from this disk, and the others from `fill`. */
export async function* repairedBatches(
  hosted: HostedPartition,
  { from, to }: Gap,
  fill: Filler,
): AsyncGenerator<Buffer> {
  for (let offset = Math.max(from, hosted.localStart); offset < to;) {
    const own = await ownAt(hosted, offset)
    const lacking = { from: offset, to: own instanceof DamagedRange ? Math.min(own.to, to) : to }
    for (const batch of own instanceof UnreadableRecords ? await fill(lacking, own) : own) {
      // The range ends here, or there is a gap to fill.
      if (baseOffsetOf(batch) > offset || offset >= to) break
      yield batch
      offset = lastOffsetOf(batch) + 1
    }
  }
}

/** True if the range has a gap whose records are back. An older release left a gap marked if it crashed during the repair. */
export async function hasFilledGap(hosted: HostedPartition, range: Gap): Promise<boolean> {
  const [gap] = hosted.log.gaps.inside(range)
  return gap !== undefined && Array.isArray(await ownAt(hosted, Math.max(gap.from, hosted.localStart)))
}

/** Reads a range from this disk alone. Throws {@link UnreadableRecords} at the first record that it lacks. */
export function ownBatches(hosted: HostedPartition, range: Gap): AsyncGenerator<Buffer> {
  return repairedBatches(hosted, range, (_, damage) => Promise.reject(damage))
}

async function ownAt(hosted: HostedPartition, offset: number): Promise<Buffer[] | UnreadableRecords> {
  const found = await hosted.readLocal({ offset, bytesMax: BYTES_AT_ONCE, upTo: 'logEnd', passesGaps: true })
  if (isUnreadable(found)) return found.error
  const batches = found.kind === 'records' ? found.batches : []
  const base = batches[0] === undefined ? Number.POSITIVE_INFINITY : baseOffsetOf(batches[0])
  return base <= offset ? batches : new DamagedRange(hosted.log.segments.folder, offset, base)
}

/**
 * True if all replicas have the same batches of the partition. A batch with the same offset and the same leader epoch is the same everywhere: each
 * epoch has one leader, which gives each offset once. Compacted topics are different, since each replica compacts by itself.
 */
export function isAlike(image: Image, { topicId, log }: HostedPartition): boolean {
  const topic = image.topicById(topicId)
  const config = topic === undefined ? {} : image.configOf(topic)
  return log.compaction.end === 0 && !configList(config, 'cleanup.policy').includes('compact')
}

/**
 * Returns the ranges that a repair writes again. In a compacted topic, one replica may have deleted a record that says that a key is gone, while another
 * one still has an older record of that key. So a part in the middle cannot be taken from another replica. Instead, everything is taken from the
 * beginning of the log up to the offset after which nothing was compacted, here or before the records came here. A replica on an old disk
 * does not reach that far, and so cannot bring back deleted keys.
 */
export function rangesToRepair(image: Image, hosted: HostedPartition): readonly Gap[] {
  const { damage, closedRanges: ranges, compaction } = hosted.log
  const last = damage.ranges.at(-1)
  if (last === undefined || isAlike(image, hosted)) return damagedRanges(hosted)

  const to = ranges.findLast(
    ({ from }) => from <= last.from || from < Math.max(compaction.end, compaction.deleteHorizon),
  )!.to
  return [{ from: ranges[0]!.from, to }]
}

/**
 * Returns the damaged ranges, those with gaps last and as one. To fill a gap, a repair reads all later transactions
 * again, so it needs the rest of the log to be readable.
 */
export function damagedRanges({ log }: HostedPartition): readonly Gap[] {
  const { gaps } = log
  const damaged = log.damage.ranges
  const withGaps = damaged.filter(range => gaps.inside(range).length > 0)
  if (withGaps.length === 0) return damaged

  const joined = { from: withGaps[0]!.from, to: withGaps.at(-1)!.to }
  return [...damaged.filter(({ from, to }) => to <= joined.from || from >= joined.to), joined]
}
