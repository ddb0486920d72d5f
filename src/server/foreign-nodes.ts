import type { Exposition } from '../shared/base/exposition.ts'
import { ForeignNodes, foreignNodeName } from '../shared/base/foreign-nodes.ts'
import type { Clock } from '../shared/io/clock.ts'
import type { Log } from './log/logger.ts'

/** Returns the list of foreign nodes of a node, which logs each of them once. */
export function loggedForeignNodes(
  log: Log,
  clock: Clock,
  onFirstRefusal: () => void = () => {},
): ForeignNodes {
  return new ForeignNodes(
    () => clock.epoch(),
    stranger => {
      const { kind, id, url, reason } = stranger
      log(
        'error',
        'stranger.refused',
        `refused ${foreignNodeName(stranger)}: ${reason}. dmq explain says what to do`,
        { kind, nodeId: id, url },
      )
      onFirstRefusal()
    },
  )
}

export function foreignNodeMetrics(scrape: Exposition, strangers: ForeignNodes): void {
  scrape.gauge(
    {
      name: 'dmq_strangers',
      help: 'Processes with the cluster key that this node has refused in the last five minutes, such as copies of nodes.',
    },
    () => strangers.recent.length,
  )
}
