import { type Broker, isActiveStatus } from '../broker.ts'
import type { Change } from '../change.ts'
import type { Moment } from '../decision.ts'
import {
  ALL_MOVES_KEEP_COPIES,
  LOST_LEADERS_ARE_FORGOTTEN,
  MISSING_DISKS_ARE_KEPT,
  RECOVERIES_OUTLAST_MOVES,
  supports,
} from '../features.ts'
import type { Image } from '../image.ts'
import { bitOf } from '../leadership.ts'
import { type ClusterSettings, minIsrSetting } from '../min-isr.ts'
import { beginMove, cancelMove, copiesLost, keepsData, originalReplicas } from '../reassignment.ts'
import { uncleanWaitsSince, whileRecovering } from '../recovery.ts'
import {
  type Loss,
  membersOf,
  minIsrOf,
  type Replication,
  type Rules,
  sameReplication,
  settle,
  withoutReplica,
} from '../replication.ts'
import type { Brokers, Departure } from '../table/departure.ts'
import type { Partition } from '../table/partition-table.ts'
import { RowSet } from '../table/row-set.ts'
import { uncleanElectionAllowed } from '../topic-config.ts'

/**
 * Computes what the new state of a broker changes in every partition that it holds a replica of: one command, however many they are. A
 * broker that is not active, or that lost data, leaves its ISRs. An active broker may lead partitions that have no leader. An active broker
 * that lost data leaves first: partitions that it leads again for want of another get a new epoch. The rows of `except` go through
 * `otherwise`. By default they are those of which it lost records, if it still has the records of all others.
 */
export function brokerLeaves(
  image: Image,
  broker: Broker,
  loss: Loss,
  moment: Moment,
  except: readonly number[] = [],
  otherwise = partitionLeft(image, broker, 'some', moment),
): Change[] {
  const { brokerId } = broker
  const active = isActiveStatus(broker.status)
  const departure = {
    brokerId,
    leaves: active && loss === 'none' ? null : { loss, others: without(image, brokerId) },
    after: active ? withBroker(image, broker) : null,
    time: moment.time,
    uncleanWaitsSince: uncleanWaitsSince(image.cluster),
  }

  const rows = new RowSet(except)
  const left = partitionLeft(image, broker, loss, moment)
  const next = (partition: Partition, row: number): Partition => (rows.has(row) ? otherwise : left)(partition)
  return departed(image, departure, next, rows)
}

/** Returns the same change for one partition, by the plain rules. Rows that are being moved go this way. */
export function partitionLeft(
  image: Image,
  broker: Broker,
  loss: Loss,
  moment: Moment,
): (partition: Partition) => Partition {
  const { brokerId } = broker
  const active = isActiveStatus(broker.status)
  const brokers = withBroker(image, broker)
  return partition => {
    const left =
      active && loss === 'none' ? partition : withoutBroker(image, partition, brokerId, loss, moment)
    return active ? revised(left, settle(left, rulesFor(image, left, brokers)), moment) : left
  }
}

/** Returns the change for a partition whose last copy is back on this broker. It leads as soon as it is active. */
export function partitionRegained(
  image: Image,
  broker: Broker,
  moment: Moment,
): (partition: Partition) => Partition {
  const brokers = withBroker(image, broker)
  return partition => {
    const eligible = { ...partition, elr: partition.elr | bitOf(partition.replicas, broker.brokerId) }
    const isActive = isActiveStatus(broker.status)
    return revised(
      partition,
      isActive ? settle(eligible, rulesFor(image, eligible, brokers)) : eligible,
      moment,
    )
  }
}

/** Below the level, whoever led last leads again, with whatever records. */
export function lossOfAll({ cluster }: Image): Loss {
  return supports(cluster, LOST_LEADERS_ARE_FORGOTTEN) ? 'all' : 'some'
}

/**
 * Removes a broker for good: nobody can count on the records of its replicas. Moves that would bring replicas to it are
 * cancelled, also those that wait. A move cannot go back if the replicas that it has added are needed as whole copies: it
 * goes on without the broker.
 */
export function brokerRemoved(image: Image, brokerId: number, moment: Moment): Change[] {
  const leaves = { loss: lossOfAll(image), others: without(image, brokerId) }
  const departure = {
    brokerId,
    leaves,
    after: null,
    time: moment.time,
    uncleanWaitsSince: uncleanWaitsSince(image.cluster),
  }
  const next = partitionRemoved(image, brokerId, moment)
  const toGo = [...image.moves.waiting].filter(([, { target }]) => target.includes(brokerId))
  return [
    ...departed(image, departure, next, new RowSet(toGo.map(([row]) => row))),
    ...changedPartitions(image, rowsThatWaitFor(image, brokerId), next),
  ]
}

/** Returns the rows that have no replica on the broker yet, but wait to get one. */
export function rowsThatWaitFor(image: Image, brokerId: number): number[] {
  const rows: number[] = []
  for (const [row, { target }] of image.moves.waiting)
    if (target.includes(brokerId) && !image.partition(row).replicas.includes(brokerId)) rows.push(row)
  return rows
}

/** Returns the change of {@link brokerRemoved} for one partition. */
export function partitionRemoved(
  image: Image,
  brokerId: number,
  moment: Moment,
): (partition: Partition) => Partition {
  return partition => {
    const left = withoutBroker(image, partition, brokerId, lossOfAll(image), moment)
    const { reassignment } = left
    if (reassignment === null || !reassignment.target.includes(brokerId)) return left
    const rules = rulesFor(image, left, without(image, brokerId))
    return revised(left, settle(withoutTarget(image, left, brokerId, rules), rules), moment)
  }
}

/** Changes a move that was to bring a replica to a removed broker. It goes back if no records and no promised copies are lost by that. */
function withoutTarget(image: Image, partition: Partition, brokerId: number, rules: Rules): Replication {
  const { replicas, isr, elr } = partition
  const reassignment = partition.reassignment!
  const original = originalReplicas(partition)
  const rest = reassignment.target.filter(id => id !== brokerId)
  if (!keepsData(partition, [...original, brokerId])) return beginMove(partition, rest, reassignment)

  const holders = membersOf(replicas, isr | elr)
  const keepsCopies = supports(image.cluster, ALL_MOVES_KEEP_COPIES)
  if (!keepsCopies || copiesLost(holders, original, minIsrOf(partition, rules)).length === 0)
    return cancelMove(partition)

  // A replica that was to go stays in the place of the removed one, so that the move ends with as many as were wanted.
  const spare = original.filter(id => id !== brokerId && !rest.includes(id))
  const standIn = spare.find(id => holders.includes(id)) ?? spare[0]
  return beginMove(partition, standIn === undefined ? rest : [...rest, standIn], reassignment)
}

/**
 * Changes most rows at once, in the columns of the table. Rows that are being moved, and those of `except`, go through
 * `next` one by one.
 */
function departed(
  image: Image,
  departure: Departure,
  next: (partition: Partition, row: number) => Partition,
  except?: RowSet,
): Change[] {
  const { changed, others } = image.depart(departure, except)
  const single = changedPartitions(image, others, next)
  return changed.count === 0 ? single : [{ kind: 'partitionsChanged', changed }, ...single]
}

function withoutBroker(
  image: Image,
  partition: Partition,
  brokerId: number,
  loss: Loss,
  moment: Moment,
): Partition {
  const rules = rulesFor(image, partition, without(image, brokerId))
  return revised(partition, withoutReplica(partition, brokerId, loss, rules), moment)
}

function without(image: Image, brokerId: number): Brokers {
  return { isActive: id => id !== brokerId && image.isActive(id), isDraining: image.isDraining }
}

/** Returns the brokers of the image, with `broker` as it will be. */
function withBroker(image: Image, broker: Broker): Brokers {
  const { brokerId, status } = broker
  return {
    isActive: id => (id === brokerId ? isActiveStatus(status) : image.isActive(id)),
    isDraining: id => (id === brokerId ? status === 'DRAINING' : image.isDraining(id)),
  }
}

/** Returns a change for each row whose partition does not stay the same object. */
export function changedPartitions(
  image: Image,
  rows: readonly number[],
  next: (partition: Partition, row: number) => Partition,
): Change[] {
  const changes: Change[] = []
  for (const row of rows) {
    const before = image.partition(row)
    const partition = next(before, row)
    if (partition !== before) changes.push({ kind: 'partitionChanged', row, partition })
  }
  return changes
}

export function rulesFor(image: Image, partition: Partition, brokers: Brokers): Rules {
  const rules = rulesOf(image.topicById(partition.topicId)!.config, image.cluster, brokers)
  return whileRecovering(rules, image.cluster, partition)
}

export function rulesOf(
  config: Readonly<Record<string, string>>,
  cluster: ClusterSettings,
  { isActive, isDraining }: Brokers,
): Rules {
  return {
    minIsr: minIsrSetting(config, cluster),
    unclean: uncleanElectionAllowed(config),
    isActive,
    isDraining,
  }
}

/**
 * Raises epochs as Kafka does. The leader epoch grows with every change of leader (also to none), and whenever a
 * replica is removed. The partition epoch grows with every change. Returns the same object if nothing changed.
 */
export function revised(before: Partition, after: Replication, { time, level }: Moment): Partition {
  if (sameReplication(before, after)) return before

  // Without a leader nobody has to be fenced, and the unchanged epoch shows that a missing disk still has all records.
  const fences = after.leader !== null || level < MISSING_DISKS_ARE_KEPT
  const newLeaderEpoch =
    after.leader !== before.leader || (fences && before.replicas.some(id => !after.replicas.includes(id)))
  // The time of a recovery marks the partitions that wait for their longest log (`recovery.ts`). A move must not end that wait.
  const keepsWaiting = level >= RECOVERIES_OUTLAST_MOVES && hasNoCandidate(before) && hasNoCandidate(after)
  return {
    ...before,
    replicas: after.replicas,
    reassignment: after.reassignment,
    leader: after.leader,
    isr: after.isr,
    elr: after.elr,
    lastKnownLeader: after.lastKnownLeader,
    leaderEpoch: before.leaderEpoch + (newLeaderEpoch ? 1 : 0),
    partitionEpoch: before.partitionEpoch + 1,
    modifiedAt: keepsWaiting ? before.modifiedAt : time,
  }
}

function hasNoCandidate({ leader, lastKnownLeader, isr, elr }: Replication): boolean {
  return leader === null && lastKnownLeader === null && isr === 0 && elr === 0
}
