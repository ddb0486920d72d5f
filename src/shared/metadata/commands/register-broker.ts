import { remedied } from 'dmq-wire/base/errors'
import { assert } from '../../base/assert.ts'
import { type Broker, type BrokerRegistration, diskHistoryOf, registrationOf, withStatus } from '../broker.ts'
import { canonical } from '../canonical.ts'
import type { Rejection } from '../decision.ts'
import { type Decision, type Moment, reject } from '../decision.ts'
import type { Image } from '../image.ts'
import {
  lacksDisk,
  missingDiskOf,
  remembered,
  returningDisk,
  strayLogsOf,
  waitingRows,
} from '../missing-disks.ts'
import { brokerLeaves, lossOfAll, partitionLeft, partitionRegained } from './partitions-of-broker.ts'

/**
 * Registers a broker process that starts. With an incarnation it begins OFFLINE, and becomes ONLINE once it has caught up with its own registration.
 * A plain client is ONLINE at once. A process proves that the one before it stopped cleanly by naming its epoch. Without that proof it may have lost
 * data, and leaves ISRs and ELRs first. If it lost records of some partitions alone, it leaves only the ISRs and ELRs of these.
 */
export type RegisterBrokerCommand = BrokerRegistration &
  RecoveryProof & {
    readonly type: 'RegisterBrokerCommand'
    readonly time: number
    /** The length of the broker's journal at the last heartbeat of the process before. */
    readonly lastJournalFrames?: number
  }

/** Proof of a broker that it still has the records that it had acknowledged. */
export type RecoveryProof = {
  /** All records are there that were acknowledged under this epoch or before. Null: nobody knows. */
  readonly previousBrokerEpoch: number | null
  /** Exceptions: replicas that lost records. Left out: there are none. */
  readonly damaged?: readonly DamagedReplica[]
  /**
   * The epoch that the process takes for the broker's present one; 0: none. It is refused if that is wrong, so a late
   * registration of a dead process cannot displace a live one. Left out: it replaces any.
   */
  readonly replacesEpoch?: number
}

export type DamagedReplica = { readonly topicId: string; readonly partition: number }

/** Maximum of damaged replicas that a registration names. A broker with more registers without proof, as if it had lost data everywhere. */
export const DAMAGED_MAX = 1_000

/** Reason for the status of a broker from its registration until it is ONLINE for the first time. */
export const STARTING = 'starting: it has not caught up with its registration yet'

export function decide(image: Image, command: RegisterBrokerCommand, moment: Moment): Decision {
  assert(command.brokerId >= 0 && command.brokerId < 2 ** 31, 'broker ids fit the columns of partitions')
  const before = image.broker(command.brokerId)
  if (before !== undefined && isRepeat(before, command)) return repeat(image, before, command, moment)
  const late = lateFault(before, command)
  if (late !== null) return late

  const broker = newBroker(command, before, moment)
  if (before === undefined)
    return { changes: [{ kind: 'brokerSet', broker }, ...brokerLeaves(image, broker, 'none', moment)] }
  if (lacksDisk(image, before, command)) return withAnotherDisk(image, before, broker, command, moment)

  const lostData = command.previousBrokerEpoch !== before.brokerEpoch
  const damaged = lostData ? [] : rowsOf(image, command.damaged ?? [])
  const loss = lostData ? lossOfAll(image) : 'none'
  // The process before may have ended before it could set its stray logs aside.
  const strayLogs = before.statusReason === STARTING ? before.strayLogs : undefined
  const same = { ...broker, ...diskHistoryOf({ ...before, strayLogs }) }
  return {
    changes: [{ kind: 'brokerSet', broker: same }, ...brokerLeaves(image, same, loss, moment, damaged)],
  }
}

/** Refuses a registration that was sent before the broker's present one was accepted. Null: it was not. */
export function lateFault(
  before: Broker | undefined,
  { brokerId, replacesEpoch }: Pick<RegisterBrokerCommand, 'brokerId' | 'replacesEpoch'>,
): Rejection | null {
  const brokerEpoch = before?.brokerEpoch ?? 0
  if (replacesEpoch === undefined || replacesEpoch === brokerEpoch) return null
  return reject(
    'STALE_BROKER_EPOCH',
    `the registration replaces epoch ${replacesEpoch} of broker ${brokerId}, which has epoch ${brokerEpoch}. Send it again with that epoch.`,
    { brokerId, brokerEpoch },
  )
}

/**
 * Registers a process without the disk that served last. The broker leaves all ISRs and ELRs, and partitions of which
 * it had the last copy wait. If the process has a disk that was missing, the partitions that waited for that one
 * have an eligible replica again.
 */
function withAnotherDisk(
  image: Image,
  before: Broker,
  fresh: Broker,
  command: RegisterBrokerCommand,
  moment: Moment,
): Decision {
  const { brokerId } = fresh
  const left = partitionLeft(image, fresh, 'disk', moment)
  const journalFrames = Math.max(command.lastJournalFrames ?? 0, before.resources.journalFrames!)
  const gone = missingDiskOf(image, before, journalFrames, left)
  const back = returningDisk(before, command)

  const others = before.missingDisks?.filter(disk => disk !== back) ?? []
  const isMissed =
    back === undefined ? image.countsOf(brokerId).replicas > 0 : Object.keys(gone.lastCopies).length > 0
  const broker = {
    ...fresh,
    ...diskHistoryOf({
      diskMissingSince: isMissed ? (before.diskMissingSince ?? moment.time) : undefined,
      missingDisks: remembered(
        image,
        others,
        gone,
        back === undefined && before.diskMissingSince !== undefined,
      ),
      strayLogs: back && strayLogsOf(image, back),
    }),
  }

  const damaged = new Set(rowsOf(image, command.damaged ?? []))
  const whole = back === undefined ? [] : waitingRows(image, back).filter(row => !damaged.has(row))
  const eligible = partitionRegained(image, broker, moment)
  return {
    changes: [{ kind: 'brokerSet', broker }, ...brokerLeaves(image, broker, 'disk', moment, whole, eligible)],
  }
}

/** Returns the rows of these replicas. Topics may have gone meanwhile. */
function rowsOf(image: Image, replicas: readonly DamagedReplica[]): number[] {
  return replicas.flatMap(({ topicId, partition }) => image.topicById(topicId)?.rows[partition] ?? [])
}

function newBroker(
  command: RegisterBrokerCommand,
  before: Broker | undefined,
  { version, time }: Moment,
): Broker {
  const plain = command.incarnationId === null
  const broker: Broker = {
    ...registrationOf(command),
    status: 'OFFLINE',
    statusReason: STARTING,
    // A process that starts again and again has been away all the time.
    statusSince: before?.status === 'OFFLINE' ? before.statusSince : time,
    drain: before?.drain ?? null,
    brokerEpoch: version,
    registeredAt: time,
    modifiedAt: time,
  }

  return plain ? withStatus(broker, 'ONLINE', 'registered', time) : broker
}

/** Registers the same process again. Its new data counts, and its epoch stays. For a plain client this is a sign of life, which brings it back ONLINE. */
function repeat(image: Image, before: Broker, again: BrokerRegistration, moment: Moment): Decision {
  const { hostId: _, ...kept } = before
  const amended = { ...kept, ...registrationOf(again) }
  const revived = before.incarnationId === null && before.status === 'OFFLINE'
  if (!revived && canonical(amended) === canonical(before)) return { changes: [] }
  if (!revived) return { changes: [{ kind: 'brokerSet', broker: { ...amended, modifiedAt: moment.time } }] }
  const broker = withStatus(amended, 'ONLINE', 'registered again', moment.time)
  return { changes: [{ kind: 'brokerSet', broker }, ...brokerLeaves(image, broker, 'none', moment)] }
}

export function isRepeat(before: Broker, again: BrokerRegistration): boolean {
  if (before.incarnationId !== again.incarnationId) return false
  return again.incarnationId !== null || (before.host === again.host && before.port === again.port)
}

/** Refuses an old broker epoch: another process holds the id now. */
export function staleEpoch(broker: Broker, given: number) {
  return reject(
    'STALE_BROKER_EPOCH',
    `broker epoch ${given} was given, broker ${broker.brokerId} has epoch ${broker.brokerEpoch}: it registered again since. ` +
      'Register to get a new epoch.',
  )
}

/** Returns message and details. */
export function notRegistered(brokerId: number) {
  return remedied(
    `broker ${brokerId} is not registered.`,
    'Register it with POST /api/v1/metadata/brokers.',
    {
      brokerId,
    },
  )
}

export function unknownBroker(brokerId: number) {
  return reject('UNKNOWN_BROKER', ...notRegistered(brokerId))
}
