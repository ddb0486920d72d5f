import type { Consensus, Leadership } from '../../metadata-node/consensus/consensus.ts'
import { isMirrorAddress, type MirrorAddress, mirrorAddress } from '../../metadata-node/mirror/address.ts'
import type { MirrorEvents } from '../../metadata-node/mirror/events.ts'
import type { Mirror } from '../../metadata-node/mirror/mirror.ts'
import type { MetadataState } from '../../metadata-node/node/metadata-state.ts'
import { nodeClock } from '../../shared/io/node-clock.ts'
import type { Log } from '../log/logger.ts'
import type { Options } from '../options/options.ts'

const DAY_MS = 24 * 3_600_000

/** The mirror of a metadata node, at work while the node is the controller. */
export type MirrorDuty = Pick<Mirror, 'lag' | 'stop'> & {
  /** Must be called with every change of leadership. */
  leadershipChanged(leadership: Leadership): void
}

export type MirrorOptions = Pick<
  Options,
  'mirror' | 'mirrorHistoryDays' | 'datasourceUrl' | 'datasourceUsername' | 'datasourcePassword'
>

/** Reads the options. Null: no mirror is wanted. The code of the mirror is loaded only if there is one. */
export async function prepareMirror(
  options: MirrorOptions,
  log: Log,
): Promise<((parts: { consensus: Consensus; metadata: MetadataState }) => MirrorDuty) | null> {
  const address = addressOf(options, log)
  if (address === null) return null

  const { Mirror } = await import('../../metadata-node/mirror/mirror.ts')
  return ({ consensus, metadata }) => {
    const days = options.mirrorHistoryDays ?? 0
    const mirror = new Mirror(address, {
      source: metadata,
      clock: nodeClock,
      events: mirrorLogger(log),
      ...(days === 0 ? {} : { historyMs: days * DAY_MS }),
    })
    metadata.onChange(() => mirror.wake())

    return {
      lag: () => mirror.lag(),
      stop: () => mirror.stop(),
      leadershipChanged({ ready, term }) {
        const { clusterId, recoveryEpoch } = consensus.status()
        if (ready && clusterId !== null) mirror.begin({ clusterId, recoveryEpoch, term })
        else mirror.end()
      },
    }
  }
}

/** Returns the address of the mirror. A data source of Spring that is no database of ours belongs to another program, and is only named. */
function addressOf(options: MirrorOptions, log: Log): MirrorAddress | null {
  const { mirror, datasourceUrl, datasourceUsername: username, datasourcePassword: password } = options
  if (mirror !== null) return mirrorAddress(mirror, { username, password })
  if (datasourceUrl === null) return null
  if (isMirrorAddress(datasourceUrl)) return mirrorAddress(datasourceUrl, { username, password })
  const known = 'the mirror can be in PostgreSQL (jdbc:postgresql://…) or SQLite (jdbc:sqlite:PATH)'
  log('warn', 'mirror.none', `spring.datasource.url has no effect: ${known}`)
  return null
}

function mirrorLogger(log: Log): MirrorEvents {
  return {
    following: event =>
      log(
        'info',
        'mirror.following',
        `mirrors the metadata to ${event.address}, from version ${event.version}`,
        event,
      ),
    written: event =>
      log(
        'debug',
        'mirror.written',
        `mirrored version ${event.version}: ${event.rows} rows in ${Math.round(event.ms)} ms`,
        event,
      ),
    failed: event =>
      log(
        'warn',
        'mirror.failed',
        `cannot mirror the metadata to ${event.address}: ${event.reason}; tries again`,
        event,
      ),
    recovered: event =>
      log(
        'info',
        'mirror.recovered',
        `mirrors the metadata to ${event.address} again, version ${event.version}`,
        event,
      ),
    deposed: event => log('info', 'mirror.deposed', `mirrors the metadata no more: ${event.reason}`, event),
    refused: event =>
      log(
        'error',
        'mirror.refused',
        `does not mirror the metadata to ${event.address}: ${event.reason}`,
        event,
      ),
  }
}
