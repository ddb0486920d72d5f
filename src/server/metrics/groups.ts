import type { Broker } from '../../broker/broker.ts'
import type { GroupCoordinator } from '../../broker/groups/group-coordinator.ts'
import type { Exposition } from './exposition.ts'

/** Metrics of consumer groups, each at the node that coordinates it, and of the records to read, each partition at its leader. */
export function groupMetrics(
  exposition: Exposition,
  {
    groups,
    broker,
  }: { readonly groups: GroupCoordinator; readonly broker: Pick<Broker, 'replicas' | 'place'> },
): void {
  const all = exposition.once(() => groups.loaded.flatMap(shard => [...shard.groups]))
  exposition.gauges(
    {
      name: 'dmq_group_members',
      help: 'Members of a consumer group that this node coordinates.',
      labels: ['group'],
    },
    tell => {
      for (const { id, group } of all()) tell([...group.members].length, { group: id })
    },
  )
  exposition.gauges(
    {
      name: 'dmq_group_committed_offset',
      help: 'Offset from which the group goes on in the partition.',
      labels: ['group', 'topic', 'partition'],
    },
    tell => {
      for (const kept of all())
        for (const { topic, partition, offset } of groups.offsetsOf(kept))
          tell(offset, { group: kept.id, topic, partition })
    },
  )

  exposition.gauges(
    {
      name: 'dmq_partition_end_offset',
      help: 'Offset after the last committed record of a partition that this node leads.',
      labels: ['topic', 'partition'],
    },
    tell => {
      const { image } = broker.place
      for (const { replica, topicId, id: partition, highWatermark } of broker.replicas) {
        const topic = replica.isLeader ? image.topicById(topicId)?.name : undefined
        if (topic !== undefined) tell(highWatermark, { topic, partition })
      }
    },
  )
}
