import { BoundedMap } from 'dmq-wire/base/bounded-map'
import { commandLine } from 'dmq-wire/base/command-line'
import { counted } from 'dmq-wire/base/counted'
import { withoutScheme } from 'dmq-wire/base/node-address'
import { statusEvent } from '../../metadata-node/controller/command-events.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { LostTransaction } from '../../storage-node/coordinators/transactions/lost-transactions.ts'
import type { BrokerEvents } from '../../storage-node/node/events.ts'
import type { SharePartitionLeader } from '../../storage-node/share-groups/share-partition-leader.ts'
import type { Log } from '../log/logger.ts'

/** Logs the events of a storage node, a line for each. `keyFrom`: the source of its cluster key. */
export function brokerLogger(log: Log, keyFrom: string): BrokerEvents {
  return {
    controllerFound: event =>
      log(
        'info',
        'following',
        `follows controller ${event.controllerId} at ${withoutScheme(event.url)}, term ${event.term}`,
        event,
      ),
    diskHangs: ({ hangs }) =>
      hangs
        ? log(
            'error',
            'disk.hangs',
            'the disk has not finished a write for 10 s: other nodes lead until it answers',
          )
        : log('info', 'disk.back', 'the disk answers again'),
    controllerMissing: event =>
      log('warn', 'controller.missing', `follows no controller: ${event.reason}`, event),
    controllerLost: event =>
      log(
        'info',
        'peer.lost',
        `lost the controller at ${withoutScheme(event.url)}: ${event.reason}; looking for the new one`,
        event,
      ),
    registered: event =>
      log(
        'info',
        'broker.registered',
        `registered as broker ${event.brokerId}, epoch ${event.brokerEpoch}`,
        event,
      ),
    diskWentBack: event =>
      log(
        'error',
        'records.missing',
        'the data directory is an older copy, and may lack records that this node had acknowledged. Other replicas lead, and what is missing is copied from them',
        event,
      ),
    diskMissing: event =>
      log(
        'error',
        'disk.missing',
        `the data directory lacks the ${counted(event.replicas, 'replica')} that broker ${event.brokerId} had. If a volume is not mounted, stop this node, mount it, and start again. ` +
          `A new disk is refilled from other replicas. Partitions without another copy take no records until the disk is back, or until: dmq leader elect --all --unclean. See dmq explain broker ${event.brokerId}`,
        event,
      ),
    registrationRefused: event =>
      log('warn', 'refused', `registration refused (${event.code}): ${event.message}`, event),
    sessionRefused: event =>
      log(
        'debug',
        'session.refused',
        `no session with the controller at ${withoutScheme(event.url)}: ${event.reason}`,
        event,
      ),
    keyOther: event =>
      log(
        'error',
        'key.other',
        `the cluster key of this storage node (from ${keyFrom}) is not that of the controller at ${withoutScheme(event.url)}: ` +
          `${event.takesPart ? 'it goes on without a session' : 'it takes no part in the cluster'}. Expected is the key of the ` +
          'metadata nodes; give this node the same cluster key file (--cluster-key-file), and start it again',
        event,
      ),
    keySame: event =>
      log(
        'info',
        'key.same',
        `the controller at ${withoutScheme(event.url)} has the cluster key of this storage node`,
        event,
      ),
    status: event => log('info', statusEvent(event.status), `is ${event.status}`, event),
    metadata: event => log('debug', 'sync', `has metadata version ${event.version} by ${event.by}`, event),
    paired: event =>
      log('info', 'sync.paired', `pulls metadata from metadata node ${event.metadataServiceId} first`, event),
    diverged: event =>
      log(
        'error',
        'sync.diverged',
        `the metadata here is not what the cluster has at version ${event.version}: it is fetched again as a whole`,
        event,
      ),
    copyDamaged: event =>
      log(
        'warn',
        'sync.damaged',
        `the copy of the metadata is damaged, and not used: ${event.reason}`,
        event,
      ),
    copyNotRead: event =>
      log(
        'warn',
        'sync.unread',
        `the copy of the metadata cannot be read, and stays as it is until there is a newer one: ${event.reason}. If the file belongs to another user, give it to that of this node`,
        event,
      ),
    copyNotSaved: event =>
      log('warn', 'sync.unsaved', `the copy of the metadata is not written: ${event.reason}`, event),
    metadataRefused: event => log('warn', 'sync.failed', `cannot pull metadata from ${event.reason}`, event),
  }
}

/** Letters are tried again without end. So a node says once a minute that some cannot be written. */
export function letterFaultLogger(
  log: Log,
  clock: Pick<Clock, 'monotonic'>,
): (share: SharePartitionLeader) => void {
  let saidAt = Number.NEGATIVE_INFINITY
  return ({ key: { group, partition }, topicName: topic, letterFault: reason }) => {
    if (clock.monotonic() - saidAt < 60_000) return
    saidAt = clock.monotonic()
    const text = `${topic}-${partition}: the dead letters of ${JSON.stringify(group.slice(0, 200))} cannot be written: ${reason}. Their jobs stay dead, and it is tried again`
    log('warn', 'queue.lettersUnwritten', text, { group, topic, partition, reason })
  }
}

/** A full node drops history with each send. So it says that once a minute for each queue and state. */
export function evictionLogger(
  log: Log,
  clock: Pick<Clock, 'monotonic'>,
): (queue: string, count: number) => void {
  const saidAt = new BoundedMap<string, number>(1_000)
  return (queue, count) => {
    if (clock.monotonic() - (saidAt.get(queue) ?? Number.NEGATIVE_INFINITY) < 60_000) return
    saidAt.set(queue, clock.monotonic())
    const text = `the queue ${queue} has dropped ${counted(count, 'completed job')} early, since this node has no room for new jobs. Let workers catch up, or raise --memory`
    log('warn', 'queue.historyDropped', text, { queue, count })
  }
}

export function fullLogger(
  log: Log,
  clock: Clock,
  max: number,
): (kind: 'group' | 'transactional id', id: string) => void {
  let saidAt = Number.NEGATIVE_INFINITY
  return (kind, id) => {
    if (clock.monotonic() - saidAt < 60_000) return
    saidAt = clock.monotonic()
    const text = `the ${kind} ${JSON.stringify(id.slice(0, 200))} is refused: this node coordinates ${counted(max, kind)}, as many as its memory allows. Do clients take a new one for each run? Else raise --memory`
    log('error', 'coordinator.full', text, { kind, max })
  }
}

export function lostTransactionText({ topic, partition, producerId, first }: LostTransaction): string {
  const name = `${topic}-${partition}`
  return `${name}: nobody knows how the transaction of producer ${producerId} from offset ${first} has ended, and read_committed consumers wait behind it. Decide with: ${commandLine('transaction resolve', [name, first], { '--commit': true })}, or --abort`
}
