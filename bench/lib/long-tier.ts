import { sumsInThisThread } from '../../src/shared/io/body-sums.ts'
import { FolderBucket } from '../../src/shared/io/folder-bucket.ts'
import { nodeAsyncDisk } from '../../src/shared/io/node-async-disk.ts'
import type { SegmentRef } from '../../src/shared/metadata/tier.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import type { ListEntry } from '../../src/storage-node/tiers/footer.ts'
import { keyOf } from '../../src/storage-node/tiers/keys.ts'
import { TIER_LIMITS } from '../../src/storage-node/tiers/limits.ts'
import { SegmentUpload } from '../../src/storage-node/tiers/segment-upload.ts'

const { groupSize } = TIER_LIMITS
const SIZES = [3, 2, 1, 0].map(power => groupSize ** power)
const LEADER_EPOCH_AT = 12

/**
 * Writes a tier of so many segments, each with one record, into the folder of a partition. Its list is whole, but only the objects on
 * the way to the first and the last record are there: a million uploads would take a day.
 */
export async function writeLongTier(tierDir: string, folder: string, segments: number): Promise<void> {
  const bucket = new FolderBucket(nodeAsyncDisk, tierDir)
  const [refs, now] = [new Map<number, SegmentRef>(), Date.now()]
  const keyAt = (number: number): string =>
    keyOf(folder, { number, leaderEpoch: 0, attempt: 1 }, '0'.repeat(8))

  function entryOf(firstNumber: number, number: number): ListEntry {
    const records = number - firstNumber + 1
    const ref = refs.get(number) ?? { key: keyAt(number), number, footerAt: 0, footerBytes: 0 }
    const span = { from: firstNumber - 1, to: number, bytes: records * TIER_LIMITS.segmentBytes, records }
    return { ...span, maxTimestamp: now, latest: now, firstNumber, ref }
  }

  function* listBefore(number: number): Generator<ListEntry> {
    let first = 0
    for (const size of SIZES)
      for (; first + size <= number; first += size)
        if (first + size > 1) yield entryOf(Math.max(1, first), first + size - 1)
  }

  for (const number of [
    1,
    ...SIZES.toReversed()
      .map(size => size - 1)
      .filter(last => last > 1 && last < segments),
    segments,
  ]) {
    const batch = batchWith([{ key: null, value: Buffer.from(`${number}`) }], { timestamp: now })
    batch.writeBigInt64BE(BigInt(number - 1))
    batch.writeInt32BE(0, LEADER_EPOCH_AT)
    const upload = new SegmentUpload(
      number - 1,
      async () => ({ batches: [batch], aborted: [] }),
      sumsInThisThread(),
    )
    await upload.fill(number, TIER_LIMITS, now)
    const state = { logStart: 0, epochs: [{ epoch: 0, start: 0 }], earlier: [...listBefore(number)] }
    const { ref, body } = await upload.seal({ key: keyAt(number), number }, state, Buffer.alloc(0))
    await bucket.write(ref.key, body)
    refs.set(number, ref)
  }
}
