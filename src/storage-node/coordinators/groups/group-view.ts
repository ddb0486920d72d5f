import {
  type Assigned,
  assignedPartitions,
  subscribedTopics,
} from '../../../shared/protocol/kafka/subscription.ts'
import type { Group } from '../../groups/classic/group.ts'
import { protocolOf } from '../../groups/classic/member.ts'
import { ConsumerGroup } from '../../groups/consumer/consumer-group.ts'
import type { ClusterTopics } from './cluster-topics.ts'
import { byName } from './converted-groups.ts'
import type { GroupAndOffsets } from './loaded-group.ts'

/** A group as people see it, whichever protocol its members speak. */
export type GroupView = {
  /** Kafka's names. In a group of type `consumer`, the coordinator assigns the partitions. */
  readonly type: 'classic' | 'consumer'
  readonly state: string
  readonly protocolType: string
  /** Name of the assignor. */
  readonly protocol: string
  readonly generation: number
  readonly members: readonly MemberView[]
}

export type MemberView = {
  readonly id: string
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** The generation that the member names; its own epoch if the coordinator assigns the partitions. */
  readonly generation: number
  /** True: a rebalance is under way, and waits for this member. */
  readonly isAwaited: boolean
  readonly topics: readonly string[]
  readonly assignment: readonly Assigned[]
}

export function viewOf({ group }: Pick<GroupAndOffsets, 'group'>, topics: ClusterTopics): GroupView {
  return group instanceof ConsumerGroup ? consumerView(group, topics) : classicView(group)
}

function classicView(group: Group): GroupView {
  const { state, protocolType, protocol, generation } = group
  const isConsumer = protocolType === 'consumer'
  const members = Array.from(group.members, member => {
    const { instanceId, clientId, clientHost, protocols } = member.details
    return {
      id: member.id,
      instanceId,
      clientId,
      clientHost,
      generation,
      isAwaited: group.awaits(member),
      topics: isConsumer ? subscribedTopics(protocolOf(protocols, protocol)) : [],
      assignment: isConsumer ? assignedPartitions(member.assignment) : [],
    }
  })
  return { type: 'classic', state, protocolType, protocol, generation, members }
}

function consumerView(group: ConsumerGroup, topics: ClusterTopics): GroupView {
  const { state, assignor: protocol, epoch: generation } = group
  const members = Array.from(group.members, ({ id, details, holding }) => {
    const { instanceId, clientId, clientHost, topicNames, pattern } = details
    return {
      id,
      instanceId,
      clientId,
      clientHost,
      generation: holding.epoch,
      isAwaited: holding.revoking.size > 0,
      topics: [
        ...topicNames,
        ...(pattern === null ? [] : topics.matching(pattern, group.topicIds, details.viewer)),
      ],
      assignment: byName(holding.assigned, topics),
    }
  })
  return { type: 'consumer', state, protocolType: 'consumer', protocol, generation, members }
}
