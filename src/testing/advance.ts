import type { Nodes } from './nodes.ts'
import { loadedGroups } from './thread-observer.ts'
import type { AdvanceOptions } from './types.ts'

/** Makes everything older by `ms`, except the members that are connected, and the locks of running jobs. */
export async function advance(
  nodes: Nodes,
  ms: number,
  { endLocks = false }: AdvanceOptions,
  isConnected: (memberId: string) => boolean,
): Promise<void> {
  const groups = (await loadedGroups(nodes)).map(({ coordinator, kept }) => ({
    group: kept.group,
    view: coordinator.view(kept),
  }))
  const { expiryClock } = nodes
  await expiryClock.advance(ms, () => {
    if (!endLocks) nodes.atBrokers(({ jobs }) => jobs.extendLocks(ms))
    for (const { coordinators } of nodes.running)
      for (const group of coordinators.groups.loaded.flatMap(({ shares }) => [...shares.groups]))
        for (const id of group.members.keys()) if (isConnected(id)) group.extendSession(id, ms)
    // The group takes this call as a sign of life of the member. The call changes nothing else.
    for (const { group, view } of groups)
      for (const { id: memberId, instanceId, generation } of view.members)
        if (isConnected(memberId))
          group.commitFault({ memberId, instanceId, generation }, expiryClock.monotonic())
  })
  // Brokers do this every few seconds.
  for (const { broker } of nodes.running) broker.expireProducers()
}
