// Only the leader of the statuses stores its count with its changes. Elsewhere the count of a step can be lost with a leader.

import { redriveGroupOf } from '../../../shared/metadata/share-config.ts'
import type { ScheduleFacts } from '../../delivery/operators/schedule-side.ts'
import { type Bulk, IN_TOPIC } from './bulk.ts'

/** Resolves with about how many records, delayed jobs and dead letters a change has to look at. */
export async function countElsewhere(
  { access, topics, phases }: Bulk,
  { schedule }: ScheduleFacts,
): Promise<number> {
  const { queues } = access.jobs
  let count = phases.includes('scheduled') ? (schedule?.count ?? 0) : 0
  if (IN_TOPIC.some(phase => phases.includes(phase)))
    for (const { lag } of (await queues.describeTopics(topics.queue)).partitions) count += lag
  if (phases.includes('dead') && topics.letters !== null)
    count += (await queues.countLetters(topics.queue, topics.letters.name))?.count ?? 0
  return count
}

/** Returns a number that grows with each new leader or coordinator of a queue. */
export function epochsOf({ access: { node, peers }, topics }: Bulk): number {
  const { image } = node
  const ofGroups = [topics.queue, redriveGroupOf(topics.queue)]
    .flatMap(group => peers.partitionOfGroup(group) ?? [])
    .flatMap(({ topicId, partition }) => image.topicById(topicId)?.rows[partition] ?? [])
  const ofTopics = [...topics.topics, topics.letters, topics.schedule].flatMap(topic => [
    ...((topic && image.topicById(topic.id))?.rows ?? []),
  ])
  return [...ofGroups, ...ofTopics].reduce((sum, row) => sum + image.partition(row).leaderEpoch, 0)
}
