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
  const held = ledHere(context, { topic, partition })
  if (held === null) return []
  const { highWatermark: end, missedReads } = held
  const next = offset === undefined ? null : await nextRecord(held, offset, context.clock.epoch())
  // After the read: records that were deleted during it must not pass for offsets that never had any.
  const start = Math.min(held.start, end)
  // A consumer that has passed the last stable offset does not read with read_committed.
  const waits = next !== null && offset! <= held.lastStableOffset && held.lastStableOffset <= next.offset
  const places = { earliest: start, latest: end }
  const at = to === undefined ? null : typeof to === 'number' ? await offsetAt(held, to) : places[to]
  const { image, brokerId } = context.node
  // The topic may have been deleted during the reads.
  const known = image.topicById(held.topicId)
  if (known === undefined) return []
  const config = image.configOf(known, brokerId)
  const now = context.clock.epoch()
  return [
    {
      topic,
      partition,
      start,
      end,
      ageMs: ageOf(held, next, now),
      to: at,
      ...(offset === undefined ? {} : { offset, next: next?.offset ?? end, lag: await lagFrom(held, next) }),
      ...(next === null ? {} : retentionAt(held, next.offset, config)),
      ...(next !== null &&
        retentionCountsArrival(image.cluster, config) && { uncountedMs: ageOnArrival(held, next, now) }),
      ...(missedReads.length === 0 ? {} : { missedReads }),
      ...(waits ? { waitsForTransaction: true } : {}),
    },
  ]
}
