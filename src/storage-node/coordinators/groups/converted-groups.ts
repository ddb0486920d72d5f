import {
  type Assigned,
  assignedPartitions,
  subscribedTopics,
  writeAssignment,
} from '../../../shared/protocol/kafka/subscription.ts'
import { electProtocol, protocolOf } from '../../groups/classic/member.ts'
import type { StoredGroup } from '../../groups/classic/messages.ts'
import { ConsumerGroup } from '../../groups/consumer/consumer-group.ts'
import type { ConsumerMember } from '../../groups/consumer/consumer-member.ts'
import type { StoredConsumerMember } from '../../groups/consumer/messages.ts'
import {
  joined,
  NO_PARTITIONS,
  type Partitions,
  partitionsOf,
  without,
} from '../../groups/consumer/partitions.ts'
import type { ClusterTopics } from './cluster-topics.ts'
import { wireListOf } from './stored-consumer-groups.ts'

/** Turns a group of the classic protocol into one whose partitions the coordinator assigns. Each member keeps its partitions. */
export function toConsumerGroup(
  { generation: epoch, protocol, members }: StoredGroup,
  topics: ClusterTopics,
  now: number,
): ConsumerGroup {
  let taken = NO_PARTITIONS
  const converted = members.map(({ id, subscription, assignment, sessionTimeoutMs, ...same }) => {
    // The members' own assignor may have given the same partition to several of them.
    const assigned = without(byId(assignedPartitions(assignment), topics), taken)
    taken = joined(taken, assigned)
    const classic = { sessionTimeoutMs, protocols: [{ name: protocol ?? '', metadata: subscription }] }
    const wish = { topicNames: subscribedTopics(subscription), pattern: null, assignor: null, rackId: null }
    const holding = { epoch, previousEpoch: epoch, assigned, revoking: NO_PARTITIONS }
    const member: StoredConsumerMember = { details: { ...same, ...wish, classic }, target: assigned, holding }
    return [id, member] as const
  })

  const group = ConsumerGroup.from({ epoch, members: new Map(converted) }, topics, now)
  group.changeAll()
  return group
}

/** The other way: all members speak the classic protocol, or there are none. `since`: now, in epoch milliseconds. */
export function toClassicGroup(group: ConsumerGroup, topics: ClusterTopics, since: number): StoredGroup {
  const members = [...group.members]
  const protocol = members.length === 0 ? null : electProtocol(members.map(protocolsOf))

  return {
    generation: group.epoch,
    protocolType: 'consumer',
    protocol,
    since,
    // Some partitions may have no member. A group without a leader makes any coordinator begin a rebalance.
    leader: null,
    members: members.map(member => {
      const { instanceId, clientId, clientHost, rebalanceTimeoutMs, classic } = member.details
      return {
        id: member.id,
        instanceId,
        clientId,
        clientHost,
        rebalanceTimeoutMs,
        sessionTimeoutMs: classic!.sessionTimeoutMs,
        subscription: protocolOf(protocolsOf(member), protocol),
        assignment: writeAssignment(byName(member.holding.assigned, topics)),
      }
    }),
  }
}

function protocolsOf({ details }: Readonly<ConsumerMember>) {
  return details.classic!.protocols
}

export function byId(assigned: readonly Assigned[], topics: ClusterTopics): Partitions {
  return partitionsOf(
    assigned.flatMap(({ topic, partitions }) => {
      const known = topics.named(topic)
      return known === undefined ? [] : [[known.id, partitions] as const]
    }),
  )
}

/** Leaves out topics that are gone: they have no name any more. */
export function byName(partitions: Partitions, topics: ClusterTopics): readonly Assigned[] {
  return wireListOf(partitions).flatMap(({ topicId, partitions }) => {
    const topic = topics.nameOf(topicId)
    return topic === undefined ? [] : [{ topic, partitions }]
  })
}
