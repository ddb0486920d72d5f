import { DmqError } from 'dmq-wire/base/errors'
import { lowerBound } from '../../../shared/base/lower-bound.ts'
import type { CoordinatedGroups, LedTopics } from '../../../shared/protocol/rest/figure-schemas.ts'
import type { VersionTimes } from '../../../shared/protocol/rest/overview-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { ledHere, storageEndpoint } from '../context.ts'
import { figuresOfShareGroup, shareGroupsIn } from '../share-groups.ts'

/** A page ends after the topic, or the partition of the groups' topic, that passes this: it takes a few milliseconds. */
const PAGE = { topics: 2_000, partitions: 10_000, offsets: 10_000 }

export const handleLedTopics = storageEndpoint(
  routes.ledTopics,
  async (context, { query: { after = '' } }) => {
    const { image } = context.node
    const all = image.topicNames
    const first = lowerBound(all.length, i => all[i]! <= after)
    const isLastPage = first + PAGE.topics >= all.length
    const names = all.slice(first, first + PAGE.topics)
    const topics: LedTopics['topics'] = []
    const bytes = context.recordsBytes()
    let looked = 0
    for (const [i, topic] of names.entries()) {
      const { id = '', rows = [] } = image.topic(topic) ?? {}
      const led = rows.flatMap((_, partition) => ledHere(context, { topic, partition }) ?? [])
      if (led.length > 0 || context.figures.wasFetched(id))
        topics.push({ topic, ...(await context.figures.of(id, led)) })
      looked += rows.length
      if (i === names.length - 1 ? !isLastPage : looked >= PAGE.partitions)
        return { bytes, topics, next: topic }
    }
    context.figures.keep(id => image.topicById(id) !== undefined)
    const jobTimes = Array.from(context.jobs.timesByQueue(), ([queue, { waits, runs }]) => ({
      queue,
      waits: waits.count,
      waitMs: waits.sum,
      runs: runs.count,
      runMs: runs.sum,
    }))
    return { bytes, topics, ...(jobTimes.length > 0 && { jobTimes }) }
  },
)

export const handleCoordinatedGroups = storageEndpoint(
  routes.coordinatedGroups,
  async (context, { query: { after = -1 } }) => {
    const coordinator = context.coordinators.groups
    const shards = await coordinator.shards()
    if (shards === null) throw new DmqError('COORDINATOR_NOT_AVAILABLE', 'groups are being loaded')
    const groups: CoordinatedGroups['groups'] = []
    let size = 0
    for (let next = after + 1; next < shards.length; next++) {
      for (const kept of shards[next]!.groups) {
        const { state, members } = coordinator.view(kept)
        const offsets = coordinator.offsetsOf(kept)
        const read = [...offsets, ...members.flatMap(({ assignment }) => assignment)]
        groups.push({
          groupId: kept.id,
          state,
          members: members.length,
          topics: [...new Set(read.map(({ topic }) => topic))].sort(),
          committedAt: offsets.reduce<number | null>((last, { time }) => Math.max(last ?? time, time), null),
          offsets: offsets.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
        })
        size += 1 + offsets.length
      }
      for (const group of shareGroupsIn(context, shards[next]!)) {
        groups.push(figuresOfShareGroup(context, group))
        size += 1 + group.shares.size
      }
      if (size >= PAGE.offsets) return { groups, next }
    }
    return { groups, ...(shards.some(({ shares }) => shares.size > 0) && { hasQueues: true }) }
  },
)

export const handleVersionTimes = storageEndpoint(
  routes.versionTimes,
  ({ node, recentVersions }): VersionTimes => ({
    brokerId: node.brokerId,
    versions: recentVersions.versions,
  }),
)
