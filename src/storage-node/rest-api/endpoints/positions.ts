import { inParallel } from '../../../shared/base/in-parallel.ts'
import { retentionCountsArrival } from '../../../shared/metadata/retention-config.ts'
import type { Place } from '../../../shared/protocol/rest/group-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { ageOf, ageOnArrival, lagFrom, nextRecord, offsetAt, retentionAt } from '../../broker/positions.ts'
import { ledHere, type StorageContext, storageEndpoint } from '../context.ts'

type Wanted = {
  readonly topic: string
  readonly partition: number
  readonly offset?: number
  readonly to?: Place
}

/** Each may read a piece of a log, or wait for the bucket. */
const PARTITIONS_AT_ONCE = 16

export const handlePositions = storageEndpoint(routes.positions, async (context, { body }) => {
  const found: Awaited<ReturnType<typeof positionOf>>[] = []
  await inParallel([...body.partitions.entries()], PARTITIONS_AT_ONCE, async ([i, wanted]) => {
    found[i] = await positionOf(context, wanted)
  })
  return { positions: found.flat() }
})

/** Returns an empty list when this node cannot tell. */
async function positionOf(context: StorageContext, { topic, partition, offset, to }: Wanted) {
  const hosted = ledHere(context, { topic, partition })
  if (hosted === null) return []
  const { highWatermark: end, missedReads } = hosted
  const next = offset === undefined ? null : await nextRecord(hosted, offset, context.clock.epoch())
  // After the read: records that were deleted during it must not pass for offsets that never had any.
  const start = Math.min(hosted.start, end)
  // A consumer that has passed the last stable offset does not read with read_committed.
  const waits = next !== null && offset! <= hosted.lastStableOffset && hosted.lastStableOffset <= next.offset
  const places = { earliest: start, latest: end }
  const at = to === undefined ? null : typeof to === 'number' ? await offsetAt(hosted, to) : places[to]
  const { image, brokerId } = context.node
  // The topic may have been deleted during the reads.
  const known = image.topicById(hosted.topicId)
  if (known === undefined) return []
  const config = image.configOf(known, brokerId)
  const now = context.clock.epoch()
  return [
    {
      topic,
      partition,
      start,
      end,
      ageMs: ageOf(hosted, next, now),
      to: at,
      ...(offset === undefined
        ? {}
        : { offset, next: next?.offset ?? end, lag: await lagFrom(hosted, next) }),
      ...(next === null ? {} : retentionAt(hosted, next.offset, config)),
      ...(next !== null &&
        retentionCountsArrival(image.cluster, config) && { uncountedMs: ageOnArrival(hosted, next, now) }),
      ...(missedReads.length === 0 ? {} : { missedReads }),
      ...(waits ? { waitsForTransaction: true } : {}),
    },
  ]
}
