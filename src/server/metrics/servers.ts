import type { ClusterMonitor } from '../../metadata-node/insight/overview/cluster-monitor.ts'
import type { Exposition } from '../../shared/base/exposition.ts'

const STATES = ['UP', 'BEHIND', 'DOWN'] as const

/** Whether the cluster can lose a server. Only the controller knows. */
export function serverMetrics(
  exposition: Exposition,
  monitor: Pick<ClusterMonitor, 'servers' | 'votersMissing'>,
): void {
  const view = exposition.once(() => monitor.servers())
  exposition.gauges(
    { name: 'dmq_servers', help: 'Servers by their state: UP, BEHIND or DOWN.', labels: ['state'] },
    tell => {
      const servers = view()?.servers
      if (servers === undefined) return
      for (const state of STATES) tell(servers.filter(server => server.state === state).length, { state })
    },
  )
  exposition.gauges(
    {
      name: 'dmq_servers_needed',
      help: 'Servers that the cluster cannot do without: for now, because another is down or behind, or always, for lack of replicas or voters.',
      labels: ['when'],
    },
    tell => {
      const servers = view()?.servers
      if (servers === undefined) return
      for (const [when, lasting] of [
        ['now', false],
        ['always', true],
      ] as const)
        tell(
          servers.filter(({ obstacles }) => obstacles.some(({ isLasting }) => isLasting === lasting)).length,
          { when },
        )
    },
  )
  exposition.gauge(
    {
      name: 'dmq_raft_voters_missing',
      help: 'Metadata nodes that the quorum has fewer than --voters or services.json name.',
    },
    () => (view() === null ? null : monitor.votersMissing),
  )
}
