import { onGroup, onTopic } from 'dmq-wire/security/acl'
import { clusterNumber } from '../../../shared/metadata/cluster-config.ts'
import { groupTimingOf } from '../../../shared/metadata/own-config.ts'
import type { ApiError, RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { shareGroupHeartbeat } from '../../../shared/protocol/kafka/apis/share-groups.ts'
import { wireListOf } from '../../coordinators/groups/stored-consumer-groups.ts'
import { JOINING, LEAVING } from '../../groups/share/share-group.ts'
import { DONE, refusal } from '../admin/controller-change.ts'
import { TOPICS_MAX } from '../groups/consumer-group-heartbeat.ts'
import { handler } from '../handler.ts'
import { idsFault, queueFault } from './share-faults.ts'
import { shareRefusal } from './share-refusal.ts'

/** ShareGroupHeartbeat, version 1. Unlike in Kafka, a member has its partitions in the first answer, and shares them with all others. */
export const handleShareGroupHeartbeat = handler(
  shareGroupHeartbeat,
  {
    needs: ({ groupId, subscribedTopicNames }) => [
      onGroup('READ', groupId),
      ...(subscribedTopicNames ?? []).map(name => onTopic('DESCRIBE', name)),
    ],
  },
  async ({ broker, groups }, request, { clientId, client, version }) => {
    const { groupId, memberId, memberEpoch, rackId, subscribedTopicNames } = request
    const refused = (error: ApiError) => shareGroupHeartbeat.refuse(request, error, version)
    const fault =
      idsFault(groupId, memberId) ??
      faultOf(request) ??
      (memberEpoch === LEAVING ? null : queueFault(broker.clusterView.image, groupId))
    if (fault !== null) return refused(fault)
    const shard = await groups.shardOf(groupId)
    if (typeof shard === 'string') return refused(shareRefusal(shard))

    const { cluster } = broker.clusterView.image
    const { sessionMs, heartbeatMs } = groupTimingOf(cluster, 'share', groupId)
    const answer = await shard.shareMembers.heartbeat(groupId, {
      memberId,
      epoch: memberEpoch,
      rackId,
      subscribedTopicNames,
      clientId: clientId ?? '',
      clientHost: client.host,
      sessionMs,
      membersMax: clusterNumber(cluster.config, 'group.share.max.size'),
    })
    if (typeof answer === 'string') return refused(shareRefusal(answer))
    return {
      throttleTimeMs: 0,
      ...DONE,
      memberId,
      memberEpoch: answer.epoch,
      heartbeatIntervalMs: answer.epoch === LEAVING ? 0 : heartbeatMs,
      assignment: answer.assigned && { topicPartitions: wireListOf(answer.assigned) },
    }
  },
)

function faultOf(request: RequestOf<typeof shareGroupHeartbeat>): ApiError | null {
  const { groupId, memberId, rackId, memberEpoch, subscribedTopicNames: topics } = request
  const invalid = (message: string): ApiError => refusal('INVALID_REQUEST', message)
  const blank = Object.entries({ groupId, memberId, rackId }).find(([, text]) => text?.trim() === '')
  if (blank !== undefined) return invalid(`${blank[0]} is empty`)
  if (memberEpoch < LEAVING) return invalid(`no member can be in epoch ${memberEpoch}`)
  if (memberEpoch === JOINING && !topics?.length) return invalid('the member joins without a topic')
  return topics !== null && topics.length > TOPICS_MAX
    ? invalid(`the member names ${topics.length} topics; the limit is ${TOPICS_MAX}`)
    : null
}
