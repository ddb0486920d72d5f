import { remedied } from 'dmq-wire/base/errors'
import type { Change } from '../change.ts'
import { type Decision, type Moment, type Rejection, reject } from '../decision.ts'
import {
  ALL_MOVES_KEEP_COPIES,
  levelOf,
  MOVES_ARE_REDIRECTED,
  MOVES_KEEP_COPIES,
  supports,
} from '../features.ts'
import type { Image } from '../image.ts'
import {
  beginMove,
  cancelMove,
  copiesLost,
  isWaiting,
  keepsData,
  originalReplicas,
  queueMove,
} from '../reassignment.ts'
import {
  membersOf,
  minIsrOf,
  REPLICATION_FACTOR_MAX,
  type Reassignment,
  type ReassignmentCause,
  type Replication,
  settle,
} from '../replication.ts'
import type { Partition } from '../table/partition-table.ts'
import { replicasFault } from './create-topic.ts'
import { MoveSlots, movesWaitTheirTurn } from './move-slots.ts'
import { changesSayWhatTheyMean, type NamedPartition, rowOf } from './named-partition.ts'
import { revised, rulesFor } from './partitions-of-broker.ts'
import { withoutMovesOf } from './rebalance.ts'
import { replicationFactors } from './replication-factors.ts'

/**
 * Moves replicas of partitions to other brokers (KIP-455), or cancels a move (`replicas` is null). New replicas are added at once.
 * The others go when the new ones are in sync. Each partition succeeds or fails by itself.
 *
 * An operator's move replaces a move of the controller that has begun. From level 5 on it also replaces another operator's. The
 * controller replaces an operator's move only from level 5 on, and only if one of its target brokers is away.
 */
export type AlterReplicasCommand = {
  readonly type: 'AlterReplicasCommand'
  readonly time: number
  readonly cause: ReassignmentCause
  readonly changes: readonly ReplicasChange[]
  /**
   * Number of partitions that may be moved at a time, unless an operator has set another (from level 4 of `metadata.version`
   * on). If no slot is free, moves of an operator wait, and moves of the controller are left for later. Absent: all begin.
   */
  readonly movesMax?: number
  /** Set when the moves wait already and it is their turn. */
  readonly inTurn?: true
}

export type ReplicasChange = NamedPartition & {
  readonly replicas: readonly number[] | null
  /** Partition epoch that the change was decided on. If the partition has changed since, the change must be decided again. */
  readonly partitionEpoch?: number
}

export function decide(image: Image, command: AlterReplicasCommand, moment: Moment): Decision {
  const { cause, changes } = command
  const place = placing(image, command)
  const seen = new Set<number>()
  const planned: Change[] = []
  const unchanged: number[] = []

  const results = changes.map((change, i) => {
    const row = rowOf(image, change)
    if (typeof row !== 'number') return row
    if (seen.has(row)) return namedTwice(change)
    seen.add(row)

    const before = image.partition(row)
    const fault = faultOf(image, before, change, cause)
    if (fault !== null) return fault

    const wanted = settle(altered(before, change.replicas, command, moment), rulesFor(image, before, image))
    const partition = revised(before, place(before, wanted), moment)
    if (partition === before) unchanged.push(i)
    else planned.push({ kind: 'partitionChanged', row, partition })
    return null
  })

  const plan = {
    changes: [...planned, ...replicationFactors(image, planned, moment), ...withoutMovesOf(image, planned)],
    results,
  }
  return unchanged.length === 0 ? plan : { ...plan, unchanged }
}

/** Rejects the second change of a partition in one command. It is unknown which of the two is meant: the first is done. */
export function namedTwice(change: NamedPartition): Rejection {
  return reject('INVALID_REQUEST', `partition ${nameOf(change)} is named twice`)
}

type Place = (before: Replication, wanted: Replication) => Replication

/** Returns a function that must get the changes in order. It begins a move if a slot is free. Otherwise the move waits, or is left for later. */
function placing(image: Image, { cause, changes, movesMax, inTurn }: AlterReplicasCommand): Place {
  const begins = changes.some(({ replicas }) => replicas !== null)
  if (movesMax === undefined || !begins || !movesWaitTheirTurn(image)) return (_, wanted) => wanted
  const slots = new MoveSlots(image, movesMax)
  // New moves do not overtake those that wait. If none of these can begin, the turn of the new ones comes soon.
  if (cause === 'MANUAL' && inTurn !== true && image.moves.waiting.size > 0) slots.close()
  return (before, wanted) => {
    if (slots.admits(before, wanted)) return slots.take(before, wanted)
    const leftAsItIs = cause !== 'MANUAL' || isWaiting(before)
    return leftAsItIs ? before : queueMove(before, wanted.reassignment!.target, wanted.reassignment!)
  }
}

function altered(
  before: Partition,
  replicas: readonly number[] | null,
  { cause, inTurn }: AlterReplicasCommand,
  { time }: Moment,
): Replication {
  if (replicas === null) return before.reassignment === null ? before : cancelMove(before)
  const moving = before.reassignment
  const already = (moving?.target ?? before.replicas).join() === replicas.join()
  const takesOver = cause === 'MANUAL' && moving !== null && moving.cause !== 'MANUAL'
  const itsTurn = inTurn === true && isWaiting(before)
  return already && !takesOver && !itsTurn ? before : beginMove(before, replicas, { cause, startedAt: time })
}

function faultOf(
  image: Image,
  before: Partition,
  change: ReplicasChange,
  cause: ReassignmentCause,
): Rejection | null {
  const { replicas, partitionEpoch = before.partitionEpoch } = change
  const moving = before.reassignment
  if (partitionEpoch !== before.partitionEpoch && changesSayWhatTheyMean(image))
    return reject(
      'INVALID_UPDATE_VERSION',
      `partition ${nameOf(change)}: partition epoch is ${before.partitionEpoch}, ${partitionEpoch} was given`,
    )

  if (replicas === null) {
    if (moving === null)
      return reject('NO_REASSIGNMENT_IN_PROGRESS', `partition ${nameOf(change)} is not being moved`)
    if (cause !== 'MANUAL' && moving.cause === 'MANUAL' && !moving.waiting) return movingFault(moving, change)
    return giveUpFault(image, before, change, cause)
  }

  const fault = replicasFault(image, replicas, replicas.length, change.partition)
  if (fault !== null) return fault
  if (new Set([...originalReplicas(before), ...replicas]).size > REPLICATION_FACTOR_MAX)
    return reject(
      'INVALID_REPLICA_ASSIGNMENT',
      `partition ${nameOf(change)}: with those of before these are more than ${REPLICATION_FACTOR_MAX} replicas`,
    )

  if (moving === null || moving.target.join() === replicas.join()) return null
  if (isRedirected(image, moving, cause)) return giveUpFault(image, before, change, cause)
  return movingFault(moving, change)
}

/** Returns whether a move for `cause` replaces the one under way. Older releases know of fewer cases. */
function isRedirected(image: Image, moving: Reassignment, cause: ReassignmentCause): boolean {
  if (cause === 'MANUAL' && moving.cause !== 'MANUAL') return true
  if (!movesAreRedirected(image) || moving.waiting) return false
  return cause === 'MANUAL' || (cause === 'RECOVERY' && !moving.target.every(image.isActive))
}

export function movesAreRedirected({ cluster }: Image): boolean {
  return supports(cluster, MOVES_ARE_REDIRECTED)
}

/** Returns message and details for a request that a move under way does not allow. */
export function waitOrCancel(fact: string, { topic, partition }: Omit<ReplicasChange, 'replicas'>) {
  const remedy = `Wait for it, or cancel it with DELETE /api/v1/metadata/reassignments/${topic}/${partition}.`
  return remedied(fact, remedy, { topic, partition })
}

function movingFault(moving: Reassignment, change: ReplicasChange): Rejection {
  return reject(
    'REASSIGNMENT_IN_PROGRESS',
    ...waitOrCancel(
      `partition ${nameOf(change)} ${moving.waiting ? 'waits to be' : 'is being'} moved to [${moving.target.join(', ')}] (${moving.cause}).`,
      change,
    ),
  )
}

/** Checks that the move under way can be cancelled or replaced. The replicas that it has added go at once, unless the new target names them. */
export function giveUpFault(
  image: Image,
  before: Partition,
  change: ReplicasChange,
  cause: ReassignmentCause,
): Rejection | null {
  const kept = [...new Set([...originalReplicas(before), ...(change.replicas ?? [])])]
  const replacesAbsent = cause !== 'MANUAL' && change.replicas !== null
  const reason =
    lossOfRecords(image, before, kept) ?? lossOfCopies(image, before, kept, { cause, replacesAbsent })
  if (reason === null) return null

  const what =
    change.replicas === null ? 'the move cannot be cancelled' : 'the move under way cannot be given up'
  return reject('INELIGIBLE_REPLICA', `partition ${nameOf(change)}: ${what}: ${reason}`)
}

/** Returns reason and remedy if none of the replicas `kept` holds all records; else null. */
function lossOfRecords(image: Image, before: Partition, kept: readonly number[]): string | null {
  if (keepsData(before, kept)) return null
  const holders = before.replicas.filter(id => keepsData(before, [id])).join(', ')
  const remedy = movesAreRedirected(image)
    ? `Move it to brokers that run, with one of those that hold them`
    : `From level ${MOVES_ARE_REDIRECTED} of metadata.version on it can be moved to other brokers`
  return `all records are on ${holders}, and on none of ${kept.join(', ')}. ${remedy}; or start those that are away.`
}

/** Returns reason and remedy if whole copies would go, and leave fewer than `min.insync.replicas`; else null. Producers were promised that many. */
function lossOfCopies(
  image: Image,
  before: Partition,
  kept: readonly number[],
  { cause, replacesAbsent }: { readonly cause: ReassignmentCause; readonly replacesAbsent: boolean },
): string | null {
  const level = levelOf(image.cluster)
  if (level < (cause === 'MANUAL' ? MOVES_KEEP_COPIES : ALL_MOVES_KEEP_COPIES)) return null

  // An eligible replica is a whole copy too. But the controller must be able to replace one that stays away.
  const eligible = level < ALL_MOVES_KEEP_COPIES || replacesAbsent ? 0 : before.elr
  const minIsr = minIsrOf(before, rulesFor(image, before, image))
  const going = copiesLost(membersOf(before.replicas, before.isr | eligible), kept, minIsr)
  if (going.length === 0) return null

  const names = going.join(', ')
  return `without ${names}, fewer than ${minIsr} replicas would be in sync (min.insync.replicas). Move it to brokers that include ${names}; or start those that are away.`
}

function nameOf({ topic, partition }: NamedPartition): string {
  return `${topic}-${partition}`
}
