import type { Exposition } from '../shared/base/exposition.ts'
import { Strangers, strangerName } from '../shared/base/strangers.ts'
import type { Clock } from '../shared/io/clock.ts'
import type { Log } from './log/logger.ts'

/** Returns the list of strangers of a node, which logs each of them once. */
export function loggedStrangers(log: Log, clock: Clock, onFirstRefusal: () => void = () => {}): Strangers {
  return new Strangers(
    () => clock.epoch(),
    stranger => {
      const { kind, id, url, reason } = stranger
      log(
        'error',
        'stranger.refused',
        `refused ${strangerName(stranger)}: ${reason}. dmq explain says what to do`,
        { kind, nodeId: id, url },
      )
      onFirstRefusal()
    },
  )
}

export function strangerMetrics(scrape: Exposition, strangers: Strangers): void {
  scrape.gauge(
    {
      name: 'dmq_strangers',
      help: 'Processes with the cluster key that this node has refused in the last five minutes, such as copies of nodes.',
    },
    () => strangers.recent.length,
  )
}
