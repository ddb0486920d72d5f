import type { Exposition } from '../../shared/base/exposition.ts'
import type { Coordinators } from '../../storage-node/coordinators/coordinators.ts'
import type { GroupCoordinator } from '../../storage-node/coordinators/groups/group-coordinator.ts'

export function coordinatorMetrics(exposition: Exposition, { groups, lostTransactions }: Coordinators): void {
  groupMetrics(exposition, groups)
  exposition.gauge(
    {
      name: 'dmq_transactions_lost',
      help: 'Transactions in partitions led here whose outcome nobody knows. Consumers with read_committed wait behind them.',
    },
    () => lostTransactions.all.length,
  )
}

/** Metrics of consumer groups, each at the node that coordinates it. */
function groupMetrics(exposition: Exposition, groups: GroupCoordinator): void {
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
}
