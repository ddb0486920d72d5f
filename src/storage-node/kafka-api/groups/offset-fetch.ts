import { onGroup, onTopic } from 'dmq-wire/security/acl'
import {
  FETCHES_FOR_GROUPS_FROM,
  GROUP_ERRORS_FROM,
  offsetFetch,
  unfetched,
} from '../../../shared/protocol/kafka/apis/offset-fetch.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { Offsets } from '../../groups/offsets.ts'
import { handler, type KafkaContext } from '../handler.ts'
import type { NamedTopic } from '../named-topic.ts'
import { isById, topicIn } from '../named-topic.ts'
import { refuseRepeatedPartitions, refuseRepeats } from '../repeats.ts'
import { type Guard, onNamedTopic, split } from '../rights.ts'
import { subscribedOffsets } from '../subscribed-offsets.ts'
import { groupCodeOf } from './group-refusal.ts'

type WantedTopic = NamedTopic & { readonly partitionIndexes: readonly number[] }
type Wanted = {
  readonly groupId: string
  /** Member id and epoch that the client believes it has; epoch -1: it does not say. */
  readonly memberId?: string | null
  readonly memberEpoch?: number
  readonly topics: readonly WantedTopic[] | null
  /** Offsets that a transaction may still change are not returned. */
  readonly isStable: boolean
}

const NOTHING = { committedOffset: -1, committedLeaderEpoch: -1, metadata: '' }
const UNSTABLE = { ...NOTHING, errorCode: KAFKA_ERRORS.UNSTABLE_OFFSET_COMMIT }

/** A group needs DESCRIBE, and so does each topic. A request for all topics leaves the others out. */
const guard: Guard<typeof offsetFetch> = async (request, { access, image, handle, version }) => {
  const isOne = version < FETCHES_FOR_GROUPS_FROM
  const wanted = isOne
    ? [{ groupId: request.groupId, topics: request.topics, memberId: null, memberEpoch: -1 }]
    : request.groups
  const groups = split(access, wanted, ({ groupId }) => onGroup('DESCRIBE', groupId))
  const topics = groups.allowed.map(
    group => group.topics && split(access, group.topics, topic => onNamedTopic('DESCRIBE', image, topic)),
  )
  const allowed = groups.allowed.map((group, i) => ({ ...group, topics: topics[i]?.allowed ?? null }))
  const answer =
    allowed.length === 0 ? null : await handle({ ...request, topics: allowed[0]!.topics, groups: allowed })

  const found = (answer?.groups ?? []).map((group, i) => {
    const denied = topics[i]?.denied
    if (group.errorCode !== KAFKA_ERRORS.NONE) return group
    if (denied === undefined)
      return { ...group, topics: group.topics.filter(({ name }) => access.sees(onTopic('DESCRIBE', name))) }
    return {
      ...group,
      topics: [
        ...group.topics,
        ...denied.flatMap(({ item, refusal }) => unfetched([item], refusal.errorCode)),
      ],
    }
  })
  const forbidden = groups.denied.map(({ item: { groupId, topics }, refusal }) => ({
    groupId,
    errorCode: refusal.errorCode,
    topics: version < GROUP_ERRORS_FROM ? unfetched(topics ?? [], refusal.errorCode) : [],
  }))
  const all = [...found, ...forbidden]
  if (answer !== null && answer.errorCode !== KAFKA_ERRORS.NONE) return { ...answer, groups: all }
  return {
    throttleTimeMs: 0,
    errorCode: all[0]?.errorCode ?? KAFKA_ERRORS.NONE,
    topics: all[0]?.topics ?? [],
    groups: all,
  }
}

export const handleOffsetFetch = handler(offsetFetch, guard, async (context, request, { version }) => {
  const { groupId, topics, requireStable: isStable } = request
  const isOne = version < FETCHES_FOR_GROUPS_FROM
  const wanted = isOne ? [{ groupId, topics }] : request.groups
  refuseRepeats(wanted.map(each => each.groupId))
  for (const group of wanted) refuseRepeatedPartitions(group.topics ?? [], each => each.partitionIndexes)

  const found = await Promise.all(wanted.map(each => offsetsOf(context, { ...each, isStable })))
  const [first] = found
  // The oldest version has no place for an error of the group.
  const isMute = version < GROUP_ERRORS_FROM && first !== undefined && first.errorCode !== KAFKA_ERRORS.NONE
  const all = isMute ? unfetched(topics ?? [], first.errorCode) : (first?.topics ?? [])
  const errorCode = first?.errorCode ?? KAFKA_ERRORS.NONE
  return { throttleTimeMs: 0, topics: all, errorCode, groups: found }
})

/** `topics` null: all topics with committed offsets. */
async function offsetsOf(
  context: KafkaContext,
  { groupId, topics, isStable, memberId = null, memberEpoch = -1 }: Wanted,
) {
  const { groups, broker } = context
  const shard = await groups.shardOf(groupId)
  const caller = { memberId: memberId ?? '', instanceId: null, generation: memberEpoch }
  const error = typeof shard === 'string' ? shard : shard.fetchFault(groupId, caller)
  if (typeof shard === 'string' || error !== null)
    return { groupId, topics: [], errorCode: groupCodeOf(error) }

  const subscribed = await subscribedOffsets(context, groupId)
  // A scaler would take offsets that are missing for a group that has read nothing, or all.
  if (subscribed?.next === null)
    return { groupId, topics: [], errorCode: KAFKA_ERRORS.COORDINATOR_LOAD_IN_PROGRESS }
  const kept = shard.group(groupId)
  const offsets = new Offsets(
    subscribed?.next.map((offset, partition) => ({
      topic: subscribed.topic.name,
      topicId: subscribed.topic.id,
      partition,
      offset,
      leaderEpoch: -1,
      metadata: '',
      time: 0,
    })) ??
      (kept && groups.committedBy(kept)),
  )
  const { image } = broker.clusterView
  const wanted: readonly WantedTopic[] =
    topics ??
    offsets.topics.map(name => ({
      name,
      topicId: image.topic(name)?.id,
      partitionIndexes: offsets.partitionsOf(name),
    }))

  return {
    groupId,
    errorCode: KAFKA_ERRORS.NONE,
    topics: wanted.map(({ partitionIndexes, ...named }) => ({
      ...named,
      partitions: partitionIndexes.map(partitionIndex => {
        const name = isById(named) ? topicIn(image, named)?.name : named.name
        if (name === undefined)
          return { partitionIndex, ...NOTHING, errorCode: KAFKA_ERRORS.UNKNOWN_TOPIC_ID }
        const where = { topic: name, partition: partitionIndex }
        if (isStable && shard.isPending(groupId, where)) return { partitionIndex, ...UNSTABLE }
        const known = offsets.get(where)
        const { offset = -1, exactOffset = offset, leaderEpoch = -1, metadata = '' } = known ?? {}
        const what = { committedOffset: exactOffset, committedLeaderEpoch: leaderEpoch, metadata }
        return { partitionIndex, ...what, errorCode: KAFKA_ERRORS.NONE }
      }),
    })),
  }
}
