import { randomInt } from 'node:crypto'
import { join } from 'node:path'
import { counted } from '../../base/counted.ts'
import { FatalError, messageOf } from '../../base/errors.ts'
import type { RecordEvents, ReplicationEvents } from '../../broker/events.ts'
import type { AsyncDisk } from '../../io/async-disk.ts'
import type { Clock } from '../../io/clock.ts'
import { DamagedCheckpoint } from '../../records/journal/checkpoint.ts'
import { Records } from '../../records/records.ts'
import type { LogOwner, RecordsEvents } from '../../records/records-parts.ts'
import type { Log } from '../log/logger.ts'

/** Returns the folder of the records in the data directory of a storage node. */
export function recordsFolder(folder: string): string {
  return join(folder, 'records')
}

export type RecoveryParts = {
  readonly disk: AsyncDisk
  readonly clock: Clock
  /** Clock by which records and producers grow old. */
  readonly ages: Clock
  readonly log: Log
  /** {@link RecordsEvents.lost} */
  readonly lost: RecordsEvents['lost']
  /** Called when nothing more can be made durable. */
  readonly fatal: (error: unknown) => void
}

/** Recovers the records of this node. */
export async function recoverRecords(
  folder: string,
  { disk, clock, ages, log, ...parts }: RecoveryParts,
): Promise<Records> {
  const damaged = (text: string): void => log('error', 'records.damaged', `the disk may be failing: ${text}`)
  const lost = (logs: readonly LogOwner[] | null): void => {
    parts.lost(logs)
    log('error', 'records.missing', lostText(logs), { partitions: logs })
  }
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
  const events = { damaged, lost, waits, failed }

  const { monotonic, afterPending, timer } = clock
  try {
    return await Records.open(
      { folder },
      {
        disk,
        events,
        salt: randomInt(2 ** 32),
        clock: { monotonic, afterPending, timer, epoch: ages.epoch },
      },
    )
  } catch (error) {
    throw error instanceof DamagedCheckpoint ? new FatalError(error.message) : error
  }
}

function lostText(logs: readonly LogOwner[] | null): string {
  const whose = logs === null ? 'any partition may' : `${counted(logs.length, 'partition')} may`
  return `${whose} lack records that this node had acknowledged. Other replicas lead, where there are any, and what is missing is copied from them`
}

/** Logs the events of a storage node's records, a line for each. */
export function recordsLogger(log: Log): RecordEvents & ReplicationEvents {
  return {
    damaged: event =>
      log(
        'error',
        'records.lost',
        `partition ${event.partition} of topic ${event.topicId}: records cannot be read, and are copied from other brokers, if one has them: ${event.reason}`,
        event,
      ),
    repaired: event =>
      log(
        'info',
        'records.repaired',
        `partition ${event.partition} of topic ${event.topicId}: records from ${event.from} to ${event.to} are there again, copied from broker ${event.brokerId}`,
        event,
      ),
    givenUp: event =>
      log(
        'warn',
        'records.givenUp',
        `partition ${event.partition} of topic ${event.topicId}: an operator has given up the damaged records at offsets ${event.from} to ${event.to - 1}`,
        event,
      ),
    resolved: event =>
      log(
        'info',
        'transaction.resolved',
        `partition ${event.partition} of topic ${event.topicId}: the transaction of producer ${event.producerId} from offset ${event.first} had lost its marker, and has its outcome now`,
        event,
      ),
    deleted: event =>
      log(
        'info',
        'records.deleted',
        `deleted ${event.partitions} replicas that are not this node's any more`,
        event,
      ),
    kept: event =>
      log(
        'error',
        'records.kept',
        `the metadata went back in time, and has lost ${counted(event.partitions, 'partition')} with records on this node. The records stay: see dmq broker kept-logs`,
        event,
      ),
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
      log(
        'info',
        'replication.cut',
        `partition ${event.partition} of topic ${event.topicId} goes back from offset ${event.from} to ${event.to}: ` +
          'what was there was never committed, and the leader has something else',
        event,
      ),
    notCopied: event =>
      log(
        'warn',
        'replication.failed',
        `partition ${event.partition} of topic ${event.topicId} is not copied from broker ${event.leaderId}: ${event.reason}`,
        event,
      ),
  }
}
