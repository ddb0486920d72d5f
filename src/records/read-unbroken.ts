import { baseOffsetOf } from '../protocol/kafka/record-batch.ts'
import { gapText } from './gaps.ts'
import type { PartitionLog } from './partition-log.ts'
import { DamagedRecords } from './segments/segment-file.ts'

/**
 * Reads like {@link PartitionLog.read}, for readers that must miss no record. The batches end before the next gap. In a gap it throws
 * {@link DamagedRecords}, and has the gap repaired.
 */
export async function readUnbroken(log: PartitionLog, offset: number, bytesMax: number): Promise<Buffer[]> {
  const gap = log.gaps.next(offset)
  if (gap === undefined) return log.read(offset, bytesMax)
  if (offset < gap.from) return (await log.read(offset, bytesMax)).filter(one => baseOffsetOf(one) < gap.from)

  if (log.gaps.meet(gap)) log.onDamaged(gapText(gap))
  throw new DamagedRecords(gapText(gap))
}
