import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { commandLine } from 'dmq-wire/base/command-line'
import { counted } from 'dmq-wire/base/counted'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import type { LogEvent } from '../../shared/base/log-events.ts'
import { sizeText } from '../../shared/base/size-text.ts'
import type { AsyncDisk } from '../../shared/io/async-disk.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { RecordEvents, ReplicationEvents } from '../../storage-node/broker/events.ts'
import { UnreadableCheckpoint } from '../../storage-node/records/checkpoint/checkpoint.ts'
import { Records } from '../../storage-node/records/records.ts'
import type { LogOwner, RecordsEvents, RecordsLimits } from '../../storage-node/records/records-parts.ts'
import type { Log } from '../log/logger.ts'

/** Returns the folder of the records in the data directory of a storage node. */
export function recordsFolder(folder: string): string {
  return join(folder, 'records')
}

export type RecoveryParts = {
  readonly disk: AsyncDisk
  readonly clock: Clock
  /** Clock by which records and producers grow old. */
  readonly expiryClock: Clock
  readonly log: Log
  readonly limits?: Partial<RecordsLimits>
  readonly freeBytes?: () => number
  /** {@link RecordsEvents.lost} */
  readonly lost: RecordsEvents['lost']
  /** Called when nothing more can be made durable. */
  readonly fatal: (error: unknown) => void
}

/** Recovers the records of this node. */
export async function recoverRecords(
  folder: string,
  { disk, clock, expiryClock, log, ...parts }: RecoveryParts,
): Promise<Records> {
  const damaged = (text: string): void => log('error', 'records.damaged', `the disk may be failing: ${text}`)
  const waits = (error: unknown): void =>
    log(
      'error',
      'records.wait',
      `${folder}: cannot be written now (${messageOf(error)}). Records wait until it can`,
    )
  const failed = (error: unknown): void =>
    parts.fatal(
      new FatalError(`${folder}: cannot be written (${messageOf(error)}): no record is durable any more`),
    )
  const indexLost = (path: string): void =>
    log('warn', 'index.rebuilt', `${path} is missing or damaged, and is made again from the records`, {
      path,
    })
  const events = {
    damaged,
    lost: parts.lost,
    waits,
    failed,
    indexLost,
    producerEvicted: evictionLogger(log, clock),
  }
  const { limits, freeBytes = () => Number.POSITIVE_INFINITY } = parts

  const { monotonic, afterPending, timer } = clock
  try {
    return await Records.open(
      { ...limits, folder },
      {
        disk,
        freeBytes,
        events,
        salt: randomInt(2 ** 32),
        clock: { monotonic, afterPending, timer, epoch: expiryClock.epoch },
      },
    )
  } catch (error) {
    throw error instanceof UnreadableCheckpoint ? new FatalError(error.message) : error
  }
}

function evictionLogger(log: Log, clock: Clock): (idleMs: number) => void {
  let saidAt = Number.NEGATIVE_INFINITY
  return idleMs => {
    if (clock.monotonic() - saidAt < 60_000) return
    saidAt = clock.monotonic()
    const text = `producers are forgotten after ${Math.floor(idleMs / 1_000)} idle seconds instead of a day, for lack of memory. A later retry would be stored twice. Let clients keep their producers, or raise --memory`
    log('warn', 'producers.evicted', text, { idleMs })
  }
}

function keptText({ partitions, cause }: Parameters<RecordEvents['kept']>[0]): string {
  const some = counted(partitions, 'partition')
  return cause === 'wentBack'
    ? `the metadata went back in time, and has lost ${some} with records on this node`
    : `${some} went on without the records on this disk while it was missing`
}

/** Returns the name of a topic by its id; undefined: this node does not know the topic. */
export type TopicNames = (topicId: string) => string | undefined

/** Logs that these logs may lack acknowledged records; null: any may. */
export function logMissing(log: Log, logs: readonly LogOwner[] | null, nameOf: TopicNames): void {
  const partitions = logs?.map(owner => ({ ...owner, topic: nameOf(owner.topicId) })) ?? null
  const whose = logs === null ? 'any partition may' : `${counted(logs.length, 'partition')} may`
  const text = `${whose} lack records that this node had acknowledged. Other replicas lead, where there are any, and what is missing is copied from them`
  log('error', 'records.missing', text, { partitions })
}

/** Logs the events of a storage node's records, a line for each. */
export function recordsLogger(log: Log, nameOf: TopicNames): RecordEvents & ReplicationEvents {
  const ofPartition = (
    level: Parameters<Log>[0],
    name: LogEvent,
    event: LogOwner,
    text: (partition: string) => string,
  ): void => {
    const topic = nameOf(event.topicId)
    const partition = `${topic ?? event.topicId}-${event.partition}`
    log(level, name, `${partition}: ${text(partition)}`, { ...event, topic })
  }

  return {
    damaged: event =>
      ofPartition(
        'error',
        'records.lost',
        event,
        name =>
          `cannot read records (${event.reason}). Repairing from another replica. If this repeats, run: ${commandLine('topic damage', [name])}`,
      ),
    repaired: event =>
      ofPartition(
        'info',
        'records.repaired',
        event,
        () =>
          `records from ${event.from} to ${event.to} are there again, copied from broker ${event.brokerId}`,
      ),
    givenUp: event =>
      ofPartition(
        'warn',
        'records.givenUp',
        event,
        () => `an operator has given up the damaged records at offsets ${event.from} to ${event.to - 1}`,
      ),
    resolved: event =>
      ofPartition(
        'info',
        'transaction.resolved',
        event,
        () =>
          `the transaction of producer ${event.producerId} from offset ${event.first} had lost its marker, and has its outcome now`,
      ),
    compacted: event =>
      ofPartition(
        'debug',
        'compaction.done',
        event,
        () => `compacted from ${sizeText(event.before)} to ${sizeText(event.after)}`,
      ),
    notCompacted: event =>
      ofPartition('error', 'compaction.failed', event, () => `compaction cannot go on: ${event.reason}`),
    deleted: event =>
      log(
        'info',
        'records.deleted',
        `deleted ${event.partitions} replicas that are not this node's any more`,
        event,
      ),
    kept: event =>
      log('error', 'records.kept', `${keptText(event)}. The records stay: see dmq broker kept-logs`, event),
    notDeleted: ({ error }) =>
      log(
        'warn',
        'records.notDeleted',
        `the records of a deleted replica are still there: ${messageOf(error)}`,
      ),
    follows: event =>
      log('debug', 'replication.follows', `copies records from broker ${event.leaderId}`, event),
    leaderLost: event =>
      log(
        'debug',
        'replication.lost',
        `copies nothing from broker ${event.leaderId} now: ${event.reason}`,
        event,
      ),
    cut: event =>
      ofPartition(
        'info',
        'replication.cut',
        event,
        () => `truncated from offset ${event.from} to ${event.to}, where it agrees with the leader's log`,
      ),
    copiedAgain: event =>
      ofPartition(
        'warn',
        'replication.stale',
        event,
        () =>
          `ends at offset ${event.end}, and the leader has removed tombstones up to ${event.deleteHorizon}. It is copied again, so that no deleted key comes back`,
      ),
    notCopied: event =>
      ofPartition(
        'warn',
        'replication.failed',
        event,
        () => `is not copied from broker ${event.leaderId}: ${event.reason}`,
      ),
  }
}
