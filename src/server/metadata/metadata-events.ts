import { isDeepStrictEqual } from 'node:util'
import { withoutScheme } from 'dmq-wire/base/node-address'
import type { ConsensusEvents, Leadership } from '../../metadata-node/consensus/consensus.ts'
import type { ControllerEvents } from '../../metadata-node/controller/events.ts'
import type { MetadataNodeEvents } from '../../metadata-node/node/metadata-node.ts'
import type { Refusal } from '../../metadata-node/raft/output.ts'
import type { Voter } from '../../metadata-node/raft/voters.ts'
import { durationText } from '../../shared/base/duration.ts'
import type { Log } from '../log/logger.ts'
import { isMember, removedText } from './readiness.ts'

/** Logs the elections of a metadata node: one line per thing that happened, not per message. */
export function leadershipLogger(log: Log): (leadership: Leadership) => void {
  let before: Leadership | null = null
  return now => {
    if (before !== null && isDeepStrictEqual(before, now)) return
    const { role, term, leader, ready } = now
    if (ready) log('info', 'elected', `is the controller of term ${term}`, { term })
    else if (role === 'FOLLOWER' && leader !== null)
      log('info', 'following', `follows controller ${leader} in term ${term}`, { term, leader })
    else if (role === 'CANDIDATE') tellCampaign(log, before, term)
    before = now
  }
}

/** A pre-vote asks for votes after the term that it is in; the vote itself is in the next one. */
function tellCampaign(log: Log, before: Leadership | null, term: number): void {
  const text = `stands for election in term ${term}`
  if (before === null || before.term === term)
    log('info', 'campaign', `hears no controller; asks for votes after term ${term}`, { term })
  else if (before.role === 'FOLLOWER' && before.leader !== null)
    log('info', 'campaign', `is handed leadership by controller ${before.leader}: ${text}`, { term })
  else log('debug', 'campaign', text, { term })
}

/** Logs refusals once per sender and reason: a node that is wrong is wrong with every message. */
export function refusalLogger(log: Log): ConsensusEvents['refused'] {
  const told = new Set<string>()
  return ({ from, reason, text }: Refusal) => {
    const key = `${from} ${reason} ${text}`
    if (told.has(key)) return
    if (told.size > 1_000) told.clear()
    told.add(key)
    log('warn', 'refused', `refuses a message of node ${from}: ${text}`, { from, reason })
  }
}

/** Logs what happens to connections, messages, snapshots and the disk. */
export function peerLogger(log: Log): Omit<MetadataNodeEvents, 'changed' | 'refused' | 'fatal' | 'members'> {
  return {
    connected: nodeId => log('debug', 'peer.connected', `connected to metadata node ${nodeId}`, { nodeId }),
    disconnected: (nodeId, reason) =>
      log('info', 'peer.lost', `lost the connection to metadata node ${nodeId}: ${reason}`, {
        nodeId,
        reason,
      }),
    lost: nodeId =>
      log('debug', 'peer.gone', `the process of metadata node ${nodeId} is gone: it refuses connections`, {
        nodeId,
      }),
    snapshotTaken: ({ index, bytes }, ms) =>
      log(
        'info',
        'snapshot.taken',
        `took a snapshot of entry ${index}: ${bytes} bytes in ${Math.round(ms)} ms`,
        {
          index,
          bytes,
          ms: Math.round(ms),
        },
      ),
    snapshotInstalled: ({ index, bytes }, from) =>
      log('info', 'snapshot.installed', `took over the snapshot of entry ${index} of node ${from}`, {
        index,
        bytes,
        from,
      }),
    slowDisk: () =>
      log(
        'warn',
        'disk.slow',
        'the disk is slow: a write of the Raft log takes longer than half an election timeout',
      ),
    snapshotFailed: reason => log('warn', 'snapshot.failed', reason, { reason }),
    snapshotDamaged: reason =>
      log('error', 'snapshot.damaged', `${reason}; started from an older one. The disk may be failing.`, {
        reason,
      }),
    lowDisk: (bytes, least) =>
      log(
        'error',
        'disk.full',
        `${Math.round(bytes / 2 ** 20)} MiB are left on the disk, ${Math.round(least / 2 ** 20)} are needed: writes are refused until there is room`,
        {
          bytes,
        },
      ),
    enoughDisk: () => log('info', 'disk.room', 'there is room on the disk again: writes are taken'),
    unreadable: (from, reason) =>
      log('warn', 'refused', `a message of node ${from} is not readable: ${reason}`, { from }),
    tornWriteCut: ({ path, offset, copy }) =>
      log('warn', 'refused', `cut an unfinished write off ${path} at ${offset}; kept as ${copy}`),
  }
}

/** Logs each change of the members that this node finds in its log, and once that it has left the quorum itself. */
export function membersLogger(
  log: Log,
  self: Pick<Voter, 'id' | 'uuid'>,
): NonNullable<MetadataNodeEvents['members']> {
  let wasMember = false
  return configuration => {
    const { index, voters, outgoing, learners } = configuration
    const isIn = isMember(configuration, self)
    if (wasMember && !isIn) log('warn', 'quorum.removed', removedText(configuration), { index })
    if (wasMember && isIn && outgoing === null) {
      const named = (members: readonly Voter[]): string =>
        members.map(({ id, uuid }) => `${id} (${uuid})`).join(', ')
      const text = `the voters are ${named(voters)}${learners.length === 0 ? '' : `; learners: ${named(learners)}`}`
      log('info', 'quorum.changed', text, { index })
    }
    wasMember = isIn
  }
}

export function controllerLogger(log: Log): ControllerEvents {
  return {
    done: ({ name, text, fields, isDetail }) => log(isDetail ? 'debug' : 'info', name, text, fields),
    brokerLacksRecords: event =>
      log(
        'warn',
        'broker.lacks-records',
        `broker ${event.brokerId} is back without records that it had synced: its disk was put back from a copy, or does not keep what it has synced. It copies them from others; for partitions without another copy, see dmq explain broker ${event.brokerId}`,
        event,
      ),
    manyLost: event =>
      log(
        'warn',
        'peer.lost',
        `brokers ${event.brokerIds.join(', ')} were lost at the same moment: this node may be cut off; only their sessions count`,
        event,
      ),
    pushFailed: event =>
      log(
        'warn',
        'sync.failed',
        `cannot bring metadata to broker ${event.brokerId} at ${withoutScheme(event.url)}: ${event.reason}`,
        event,
      ),
    pushRecovered: event =>
      log(
        'info',
        'sync.recovered',
        `brings metadata to broker ${event.brokerId} again, version ${event.version}`,
        event,
      ),
    diverged: event =>
      log(
        'error',
        'sync.diverged',
        `${event.kind} node ${event.nodeId} disagrees: at version ${event.version} it has state hash ${event.stateHash}, ` +
          `this controller has ${event.expected}. ${event.kind === 'storage' ? 'It is told to fetch the whole metadata.' : 'Stop it, keep a copy of its data directory, and add it again.'}`,
        event,
      ),
    clockOff: event => {
      const { kind, nodeId, aheadMs } = event
      const off = `the clock of ${kind} ${nodeId} is ${durationText(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'} this controller's`
      log(
        'warn',
        'clock.off',
        `${off}. Set the one that is wrong: times in messages and in the history depend on it.`,
        event,
      )
    },
    metadataAhead: event =>
      log(
        'warn',
        'clock.off',
        `the newest change of the metadata is dated ${durationText(event.aheadMs)} ahead of this controller's clock. If this clock is wrong, ` +
          'set it. If that of an earlier controller was wrong, nothing is to be done: new changes are dated from there on.',
        event,
      ),
    metadataBehind: event =>
      log(
        'warn',
        'sync.behind',
        `metadata node ${event.nodeId} has version ${event.version}; the controller had ${event.expected} a heartbeat ago`,
        event,
      ),
  }
}
