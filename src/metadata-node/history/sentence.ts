import { counted } from 'dmq-wire/base/counted'
import type { Change } from '../../shared/metadata/change.ts'
import { configChangesText } from '../../shared/metadata/cluster-config.ts'
import type { Command } from '../../shared/metadata/command.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { MIN_INSYNC, minIsrChange } from '../../shared/metadata/min-isr.ts'
import { MinIsrNotes } from '../../shared/metadata/min-isr-notes.ts'
import { lacksDisk, returningDisk } from '../../shared/metadata/missing-disks.ts'
import { quotaText } from '../../shared/metadata/quotas.ts'
import { isWaiting, originalReplicas } from '../../shared/metadata/reassignment.ts'
import { membersOf } from '../../shared/metadata/replication.ts'
import type { Partition } from '../../shared/metadata/table/partition-table.ts'
import type { PartitionChange, StatusChange } from './entry.ts'
import { securitySentence } from './security-sentence.ts'

type Done = {
  /** Image before the command. */
  readonly image: Image
  readonly changes: readonly Change[]
  readonly partitions: readonly PartitionChange[]
  readonly partitionCount: number
  readonly statuses: readonly StatusChange[]
}

type Of<T extends Command['type']> = Extract<Command, { type: T }>

/** Says what a command did, in one line for people. */
export function sentence(command: Command, done: Done): string {
  return [commandText(command, done), ...minIsrNotes(command, done)].join('; ')
}

/** A minimum changes when a move is done, and many commands can end a move. */
function minIsrNotes({ type }: Command, { image, changes }: Done): string[] {
  if (image.moves.count === 0 && type !== 'AlterReplicasCommand') return []
  const notes = new MinIsrNotes()
  for (const change of changes) {
    if (change.kind !== 'partitionChanged') continue
    const { row, partition } = change
    const from = originalReplicas(image.partition(row)).length
    const to = originalReplicas(partition).length
    if (from === to) continue
    const { name, config } = image.topicById(partition.topicId)!
    notes.add(`${name}-${partition.id}`, minIsrChange(config, image.cluster, from, to))
  }
  return notes.texts()
}

function commandText(command: Command, done: Done): string {
  switch (command.type) {
    case 'RegisterBrokerCommand':
      return registered(command, done)
    case 'ChangeAclsCommand':
    case 'ChangeRevocationsCommand':
    case 'ChangeTokensCommand':
    case 'ChangeUserCommand':
    case 'SetSecurityModeCommand':
      return securitySentence(command, done.changes)
    case 'CommitTierCommand':
      return `broker ${command.brokerId} has uploaded records`
    case 'ChangeTiersCommand':
      if ('claims' in command)
        return 'the cluster has claimed its objects in the bucket, and deletes them again'
      if ('tiesTo' in command) return `tiered storage is tied to ${command.tiesTo}`
      if ('movesTo' in command) return `tiered storage uses ${command.movesTo}`
      return 'formerId' in command
        ? `the cluster is a clone of ${command.formerId}`
        : `the objects of the deleted topic ${command.sweptTopicId} are gone from the bucket`
    case 'NoteRefillCommand':
      return `broker ${command.brokerId} has all its replicas in sync again, on another disk`
    case 'NoteWriteFaultCommand': {
      const what = command.fault === null ? 'can write again' : `cannot write: ${command.fault.reason}`
      return `broker ${command.brokerId} ${what}${andPartitions(done)}`
    }
    case 'UnregisterBrokerCommand':
      return `broker ${command.brokerId} was removed${andPartitions(done)}`
    case 'UpdateBrokerStatusCommand': {
      const status = done.statuses[0]?.after ?? command.status
      return `broker ${command.brokerId} ${status}: ${command.reason}${andPartitions(done)}`
    }
    case 'DrainBrokerCommand':
      return `broker ${command.brokerId} ${DRAINS[command.mode ?? 'NONE']}${andPartitions(done)}`
    case 'CreateTopicCommand':
      return `topic ${command.topicName} created: ${counted(command.assignments.length, 'partition')}, ${counted(command.assignments[0]!.length, 'replica')} each`
    case 'DeleteTopicCommand':
      return `topic ${command.topicName} deleted`
    case 'UpdateTopicConfigCommand':
      return `topic ${command.topicName}: ${configChangesText(command.config)}${andPartitions(done)}`
    case 'CreatePartitionsCommand': {
      const { topicName, from, assignments } = command
      return `topic ${topicName}: ${counted(assignments.length, 'partition')} added, ${from + assignments.length} in all`
    }
    case 'UpdateISRCommand':
      return `${oneOrMany(done, 'ISRs')}, said by broker ${command.brokerId}`
    case 'ElectLeadersCommand':
      return `${oneOrMany(done, 'leaders')} (${command.electionType.toLowerCase()} election)`
    case 'AlterReplicasCommand':
      return `${oneOrManyMoves(done)} (${moveOf(command, done)})`
    case 'UpdateFeaturesCommand':
      return raised(command, done)
    case 'RebalanceCommand':
      return command.wanted ? 'the load is to be evened out' : 'the load is no longer evened out'
    case 'RaiseLeaderEpochsCommand':
      return 'leader epochs restart: the metadata was recovered'
    case 'ThrottleMovesCommand':
      return throttled(command)
    case 'ChangeClusterConfigCommand':
      return `all brokers: ${configChangesText(command.config)}`
    case 'ChangeOwnConfigCommand':
      return `${command.kind} ${command.name}: ${configChangesText(command.config)}`
    case 'ChangeQuotaCommand':
      return `quota of ${quotaText(command, command.limits)}`
    case 'AllocateProducerIdsCommand':
      return `broker ${command.brokerId} got ${counted(command.count, 'producer id')}, from ${command.first} on`
    case 'NoteDeletionCommand':
      return 'queue' in command
        ? 'a queue was deleted'
        : `records of ${counted(command.ranges.length, 'partition')} were deleted`
    case 'NoteRejectionCommand':
      return `a request was refused: ${command.message}`
  }
}

const DRAINS = {
  DRAIN: 'is to be drained',
  DECOMMISSION: 'is to be decommissioned',
  NONE: 'is no longer drained',
} as const

/** Says who caused the moves that began. If moves were only given up, says which ones, and by whom. */
function moveOf({ cause, changes }: Of<'AlterReplicasCommand'>, { partitions }: Done): string {
  const given = partitions.map(({ before }) => before.reassignment?.cause.toLowerCase() ?? null)
  const known = [...new Set(given)]
  if (changes.some(({ replicas }) => replicas !== null) || known.length === 0 || known.includes(null))
    return `${cause.toLowerCase()} move`
  return `${known.join(' or ')} move, cancelled by ${cause === 'MANUAL' ? 'an operator' : 'the controller'}`
}

function raised({ levels }: Of<'UpdateFeaturesCommand'>, { changes }: Done): string {
  const text = Object.entries(levels)
    .map(([name, level]) => `${name} is ${level} now`)
    .join(', ')
  const kept = changes.filter(({ kind }) => kind === 'topicChanged').length
  return kept === 0
    ? text
    : `${text}; ${counted(kept, 'topic keeps', 'topics keep')} ${MIN_INSYNC}=1 as an own config`
}

function throttled({ movesMax, moveBytesPerSecond }: Of<'ThrottleMovesCommand'>): string {
  const texts = [
    ...(movesMax === undefined ? [] : [movesText(movesMax)]),
    ...(moveBytesPerSecond === undefined ? [] : [rateText(moveBytesPerSecond)]),
  ]
  return texts.join('; ')
}

function movesText(movesMax: number | null): string {
  if (movesMax === null) return 'moves at a time: as the controller is configured'
  return movesMax === 0 ? 'no more moves begin' : `at most ${counted(movesMax, 'move')} at a time`
}

function rateText(moveBytesPerSecond: number | null): string {
  if (moveBytesPerSecond === null) return 'moves copy as fast as they can'
  return `moves copy at most ${counted(moveBytesPerSecond, 'byte')} per second`
}

function registered(command: Of<'RegisterBrokerCommand'>, done: Done): string {
  const { brokerId, host, port, rack, hostId } = command
  const amended = amendmentText(command, done)
  if (amended !== null) return `broker ${brokerId} ${amended}`
  const where = `at ${host}:${port}${rack === null ? '' : `, rack ${rack}`}${hostId === undefined ? '' : `, host ${hostId}`}`
  const again = done.image.broker(brokerId) === undefined ? 'registered' : 'registered again'
  const { damaged = [] } = command
  const lacks = damaged.length === 0 ? '' : `, and lacks records of ${counted(damaged.length, 'partition')}`
  return `broker ${brokerId} ${again} ${where}${diskText(command, done)}${lacks}${andPartitions(done)}`
}

function diskText(command: Of<'RegisterBrokerCommand'>, { image }: Done): string {
  const before = image.broker(command.brokerId)
  if (before === undefined || !lacksDisk(image, before, command)) return ''
  return returningDisk(before, command) === undefined
    ? ', without its disk'
    : ', with the disk that was missing'
}

/** Says what a process changed in its registration, if it only changed data and kept its epoch. Null: it registered again. */
function amendmentText(after: Of<'RegisterBrokerCommand'>, { image, changes }: Done): string | null {
  const before = image.broker(after.brokerId)
  const isAmended = changes.some(
    change =>
      change.kind === 'brokerSet' &&
      change.broker.brokerEpoch === before?.brokerEpoch &&
      change.broker.status === before.status,
  )
  if (before === undefined || !isAmended) return null

  const { pairedMetadataServiceId: pair } = after
  if (pair !== before.pairedMetadataServiceId)
    return pair === null ? 'is paired with no metadata node now' : `is paired with metadata node ${pair} now`
  return 'amended its registration'
}

function andPartitions({ partitionCount }: Done): string {
  return partitionCount === 0 ? '' : `; ${counted(partitionCount, 'partition')} changed`
}

function oneOrMany({ partitions, partitionCount }: Done, what: string): string {
  const [only] = partitions
  if (partitionCount === 1 && only !== undefined) return changeText(only)
  return `${what} of ${counted(partitionCount, 'partition')} changed`
}

/** Says how many partitions changed. Moves that begin to wait, or are cancelled while they wait, are counted apart: no replicas change. */
function oneOrManyMoves(done: Done): string {
  if (done.partitionCount === 1) return oneOrMany(done, 'replicas')

  const count = { waiting: 0, cancelled: 0, changed: 0 }
  for (const change of done.changes) {
    if (change.kind !== 'partitionChanged') continue
    const before = done.image.partition(change.row)
    if (isWaiting(change.partition)) count.waiting += 1
    else if (isWaiting(before) && change.partition.reassignment === null) count.cancelled += 1
    else count.changed += 1
  }

  const told = [
    ...(count.changed > 0 ? [`replicas of ${counted(count.changed, 'partition')} changed`] : []),
    ...(count.waiting > 0 ? [`${counted(count.waiting, 'move')} to wait for a turn`] : []),
    ...(count.cancelled > 0 ? [`${counted(count.cancelled, 'move')} that waited given up`] : []),
  ]
  return told.join(', ')
}

/** Returns a change as text, such as `orders-3: leader 1 -> 2, ISR [1,2] -> [2]`. */
export function changeText({ topic, before, after }: PartitionChange): string {
  const parts = [
    difference('leader', before.leader ?? 'nobody', after.leader ?? 'nobody'),
    difference('ISR', list(isrOf(before)), list(isrOf(after))),
    difference('ELR', list(elrOf(before)), list(elrOf(after))),
    difference('replicas', list(before.replicas), list(after.replicas)),
    moveText(before, after),
  ]
  const told = parts.filter(part => part !== null)
  return `${topic}-${before.id}: ${told.length === 0 ? 'epochs' : told.join(', ')}`
}

function difference(name: string, before: string | number, after: string | number): string | null {
  return before === after ? null : `${name} ${before} -> ${after}`
}

function moveText(before: Partition, after: Partition): string | null {
  const [from, to] = [before, after].map(({ reassignment }) => reassignment?.target ?? null)
  if (from?.join() === to?.join() && isWaiting(before) === isWaiting(after)) return null
  if (to) return `${isWaiting(after) ? 'is to move' : 'moves'} to ${list(to)}`
  const arrived = from!.join() === after.replicas.join()
  return arrived ? 'the move is done' : `the move to ${list(from!)} is given up`
}

export function isrOf({ replicas, isr }: Partition): number[] {
  return membersOf(replicas, isr)
}

export function elrOf({ replicas, elr }: Partition): number[] {
  return membersOf(replicas, elr)
}

export function list(ids: readonly number[]): string {
  return `[${ids.join(',')}]`
}
