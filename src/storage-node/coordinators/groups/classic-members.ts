import {
  ownedPartitions,
  subscribedTopics,
  writeAssignment,
} from '../../../shared/protocol/kafka/subscription.ts'
import { refusedJoin, refusedSync } from '../../groups/classic/answers.ts'
import { protocolOf } from '../../groups/classic/member.ts'
import type { JoinAnswer, JoinRequest, SyncAnswer, SyncRequest } from '../../groups/classic/messages.ts'
import type { ConsumerGroup } from '../../groups/consumer/consumer-group.ts'
import type { ClassicJoin } from '../../groups/consumer/messages.ts'
import type { ClusterTopics } from './cluster-topics.ts'
import { byId, byName } from './converted-groups.ts'

/**
 * Members of the classic protocol in a group whose partitions the coordinator assigns. None of them leads: each is told its partitions, as if another
 * member had assigned them.
 */
export function joinAnswer(
  group: ConsumerGroup,
  request: JoinRequest,
  topics: ClusterTopics,
  now: number,
): JoinAnswer {
  const { memberId, newMemberId, instanceId, asksForId, protocolType, protocols } = request
  if (memberId === '' && instanceId === null && asksForId)
    return refusedJoin(newMemberId, 'MEMBER_ID_REQUIRED')
  if (protocolType !== 'consumer' || protocols.length === 0)
    return refusedJoin(memberId, 'INCONSISTENT_GROUP_PROTOCOL')

  const joining = joiningOf(request, topics)
  const generation = group.join(joining, now)
  if (typeof generation === 'string') return refusedJoin(memberId, generation)
  const protocol = protocols[0]!.name
  const answer = { error: null, memberId: joining.memberId, generation, protocolType, protocol }
  return { ...answer, leader: '', members: [], skipsAssignment: false }
}

function joiningOf(request: JoinRequest, topics: ClusterTopics): ClassicJoin {
  const { instanceId, clientId, clientHost, rebalanceTimeoutMs, sessionTimeoutMs, protocols } = request
  const subscription = protocolOf(protocols, protocols[0]!.name)
  return {
    memberId: request.memberId || request.newMemberId,
    isNew: request.memberId === '',
    details: {
      instanceId,
      clientId,
      clientHost,
      rebalanceTimeoutMs,
      rackId: null,
      pattern: null,
      assignor: null,
      topicNames: subscribedTopics(subscription),
      classic: { sessionTimeoutMs, protocols },
    },
    owned: byId(ownedPartitions(subscription), topics),
  }
}

export function syncAnswer(
  group: ConsumerGroup,
  request: SyncRequest,
  topics: ClusterTopics,
  now: number,
): SyncAnswer {
  const { protocolType, protocol } = request
  const assigned = group.sync(request, now)
  if (typeof assigned === 'string') return refusedSync(assigned)
  return { error: null, protocolType, protocol, assignment: writeAssignment(byName(assigned, topics)) }
}
