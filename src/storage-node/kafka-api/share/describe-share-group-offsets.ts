import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { onGroup, onTopic } from 'dmq-wire/security/acl'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import type { ApiError, RequestOf, ResponseOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { READ_COMMITTED, READ_UNCOMMITTED } from '../../../shared/protocol/kafka/apis/fetch.ts'
import { LATEST, listOffsets } from '../../../shared/protocol/kafka/apis/list-offsets.ts'
import { describeShareGroupOffsets, shareOffset } from '../../../shared/protocol/kafka/apis/share-groups.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import type { LoadedShare, LoadedShareGroup } from '../../coordinators/groups/share/share-groups.ts'
import { shareName } from '../../coordinators/groups/share/share-groups.ts'
import { joined, partitionsOf } from '../../groups/consumer/partitions.ts'
import { copiedJobsOf } from '../../shares/copied-jobs.ts'
import { DONE } from '../admin/controller-change.ts'
import type { KafkaCall, KafkaContext } from '../handler.ts'
import { handler } from '../handler.ts'
import { refuseRepeatedPartitions, refuseRepeats } from '../repeats.ts'
import { lacking } from '../rights.ts'
import { subscribedOffsets } from '../subscribed-offsets.ts'
import { shareRefusal } from './share-refusal.ts'

type WantedGroup = RequestOf<typeof describeShareGroupOffsets>['groups'][number]
type WantedTopic = NonNullable<WantedGroup['topics']>[number]
type DescribedGroup = ResponseOf<typeof describeShareGroupOffsets>['groups'][number]

const LAG_FROM = 1
/** A leader that takes longer leaves the lag of its partitions unknown. */
const ENDS_MS_MAX = 5_000
const LIST_OFFSETS_VERSION = 7

/** DescribeShareGroupOffsets, versions 0 and 1. A request for all topics leaves out those that the caller may not describe. */
export const handleDescribeShareGroupOffsets = handler(
  describeShareGroupOffsets,
  { each: 'groups', need: ({ groupId }) => onGroup('DESCRIBE', groupId), answeredIn: 'groups' },
  async (context, { groups, wantsJobs = false }, call) => {
    refuseRepeats(groups.map(({ groupId }) => groupId))
    for (const { topics } of groups)
      refuseRepeatedPartitions(
        (topics ?? []).map(({ topicName: name, partitions }) => ({ name, partitions })),
        ({ partitions }) => partitions,
      )
    return {
      throttleTimeMs: 0,
      groups: await Promise.all(
        groups.map(group =>
          described(context, group, call, wantsJobs && groups.length === 1 && group.topics === null),
        ),
      ),
    }
  },
)

async function described(
  context: KafkaContext,
  { groupId, topics }: WantedGroup,
  { access, version }: KafkaCall,
  wantsJobs: boolean,
): Promise<DescribedGroup> {
  const failed = (error: ApiError): DescribedGroup => ({ groupId, topics: [], ...error })
  const shard = await context.groups.shardOf(groupId)
  if (typeof shard === 'string') return failed(shareRefusal(shard))

  const group = shard.shares.group(groupId)
  // A queue that has been a share group may not have taken all its records over, and a backup must have those.
  const subscribed =
    group === undefined || (wantsJobs && group.shares.size > 0)
      ? null
      : await subscribedOffsets(context, groupId)
  const own =
    subscribed === null
      ? topicsOf(context, group)
      : [{ topicName: subscribed.topic.name, partitions: [...subscribed.topic.rows.keys()] }]
  // A copy takes a group along with its topics. A queue may have none, or states only in a deleted one.
  if (wantsJobs && group !== undefined && hasSubscription(context.broker.clusterView.image, groupId))
    own.push({ topicName: queueLogNameOf(groupId), partitions: [] })
  const ends = version < LAG_FROM || group === undefined ? null : await endsOf(context, groupId, own)
  const wanted = topics ?? own.filter(({ topicName }) => access.sees(onTopic('DESCRIBE', topicName)))
  const answers = wanted.map(({ topicName, partitions }) => {
    const refused = lacking(access, [onTopic('DESCRIBE', topicName)])
    const topicId = (refused === null && context.broker.clusterView.image.topic(topicName)?.id) || NO_UUID
    // The reasons of failures may quote records.
    const showsJobs = wantsJobs && access.sees(onTopic('READ', topicName))
    return {
      topicName,
      topicId,
      partitions: partitions.map(partition => {
        const name = shareName({ topicId, partition })
        return {
          ...(subscribed === null
            ? offsetOf(group?.shares.get(name), ends?.get(name), showsJobs)
            : offsetAt(
                subscribed.topic.id === topicId ? subscribed.next?.[partition] : undefined,
                ends?.get(name),
              )),
          partitionIndex: partition,
          ...refused,
        }
      }),
    }
  })
  const workers = wantsJobs && (await context.mayHaveWorkers(groupId)) && { hasWorkers: true }
  const error = await shard.shares.committed()
  return error === null ? { groupId, topics: answers, ...DONE, ...workers } : failed(shareRefusal(error))
}

function offsetOf(
  share: LoadedShare | undefined,
  end: number | undefined,
  showsJobs: boolean,
): typeof shareOffset {
  if (share === undefined) return shareOffset
  const { state } = share
  const lag = end === undefined ? -1 : state.lagAt(end)
  const { nextOffset: next, removed, heldUntil } = state.progress
  const unfinished = showsJobs ? { next, jobs: copiedJobsOf(state), removed, heldUntil } : null
  return { ...shareOffset, startOffset: state.start, leaderEpoch: state.progress.nextEpoch, lag, unfinished }
}

/** For a subscription, whose log has all else. */
function offsetAt(next: number | undefined, end: number | undefined): typeof shareOffset {
  if (next === undefined) return shareOffset
  return { ...shareOffset, startOffset: next, lag: end === undefined ? -1 : Math.max(0, end - next) }
}

/** Returns the partitions in which a group has a state, or is about to get one. */
function topicsOf({ groups: { topics } }: KafkaContext, group: LoadedShareGroup | undefined): WantedTopic[] {
  if (group === undefined) return []
  const begun = partitionsOf(Array.from(group.shares.values(), ({ key }) => [key.topicId, [key.partition]]))
  const all = group.members.keys().reduce((some, id) => joined(some, group.assignmentOf(id, topics)), begun)
  return [...all].flatMap(([topicId, partitions]) => {
    const topicName = topics.nameOf(topicId)
    return topicName === undefined ? [] : { topicName, partitions: [...partitions].sort((a, b) => a - b) }
  })
}

/** Asks the leaders how far the group can read, by {@link shareName}. Partitions without an answer are left out. */
async function endsOf(
  context: KafkaContext,
  groupId: string,
  read: readonly WantedTopic[],
): Promise<Map<string, number>> {
  const { broker, leaders } = context
  const { image } = broker.clusterView
  const isolationLevel = shareRulesOf(image.cluster, groupId).readsCommitted
    ? READ_COMMITTED
    : READ_UNCOMMITTED
  const all = read
    .filter(({ topicName }) => image.topic(topicName) !== undefined)
    .flatMap(({ topicName: name, partitions }) =>
      partitions.map(partitionIndex => ({
        name,
        partitions: [{ partitionIndex, currentLeaderEpoch: -1, timestamp: LATEST }],
      })),
    )
  const ids = new Map(all.map(({ name }) => [name, image.topic(name)!.id]))
  const ends = new Map<string, number>()
  const byLeader = Map.groupBy(all, ({ name, partitions }) =>
    leaders().leaderOf(name, partitions[0]!.partitionIndex),
  )
  const asking = Array.from(byLeader, async ([leader, topics]) => {
    if (leader === null) return
    const request = { replicaId: -1, isolationLevel, timeoutMs: ENDS_MS_MAX, topics }
    const answer = await leaders().ask(leader, listOffsets, LIST_OFFSETS_VERSION, request)
    for (const { name, partitions } of answer?.topics ?? [])
      for (const { partitionIndex: partition, errorCode, offset } of partitions)
        if (errorCode === KAFKA_ERRORS.NONE)
          ends.set(shareName({ topicId: ids.get(name)!, partition }), offset)
  })
  await within<unknown>(Promise.all(asking), timeoutOf(broker.clock, ENDS_MS_MAX), broker.clock, null)
  return ends
}
