import { DmqError } from 'dmq-wire/base/errors'
import { onGroup, onTopic } from 'dmq-wire/security/acl'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import { produce } from '../../../shared/protocol/kafka/apis/produce.ts'
import {
  copiedBatchFault,
  type LastRecord,
  recordDigest,
} from '../../../shared/protocol/kafka/copied-batches.ts'
import { wholeBatches } from '../../../shared/protocol/kafka/fetched-batches.ts'
import { baseOffsetOf, lastOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import { type CopiedGroup, type Piece, piecesIn } from '../../../shared/protocol/rest/copy-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { refusal } from '../../../shared/rest/rights/judge.ts'
import { managesAllQueues, requireAllQueues } from '../../../shared/rest/rights/queue-needs.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { mayReachOut } from '../../jobs/log/job-keys.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { awaitQuota } from './quota.ts'

type Outcome = {
  readonly start?: number
  readonly end?: number
  readonly isAppended?: boolean
  readonly why?: string
}

const COMMIT_MS = 5_000
/** Batches without records that may follow the last record, and it is still found. */
const EMPTY_BATCHES_MAX = 16

export const handleCopyRecords = storageEndpoint(routes.copyRecords, async (context, call) => {
  const { params, query, body, caller } = call
  const pieces = Array.from(piecesIn(Buffer.isBuffer(body) ? body : Buffer.from(body)), checked)
  if (pieces.some(({ batches }) => batches.length > 0)) {
    const client = context.client.as(caller)
    await awaitQuota(client, produce, call, brokerId => brokerId === context.node.brokerId)
    client.countProduced(body.length)
  }
  const { broker } = context
  await broker.capacity()
  const access = context.security.accessOf(caller)
  const isQueueLog = scheduleTargetOf(copyNamed(context, params.topic, query.of)) !== null
  if (isQueueLog && !managesAllQueues(access) && (await mayReachOut(pieces.flatMap(one => one.batches))))
    requireAllQueues(access, `${params.topic} has records of flows or published events`)
  // It may have been promoted meanwhile.
  const topic = copyNamed(context, params.topic, query.of)

  // A checksum would tell a short record.
  const mayRead = access.sees(onTopic('READ', topic.name))
  const answers = pieces.map(async piece => {
    const led = broker.led(topic, piece.partition)
    const outcome: Outcome =
      'refused' in led ? { why: 'this node does not lead it' } : await take(context, led.hosted, piece)
    const isAsked = 'hosted' in led && outcome.end !== undefined && piece.batches.length === 0
    const last = isAsked && mayRead ? await lastRecordOf(led.hosted, outcome.end!) : null
    return { partition: piece.partition, ...outcome, ...(last && { last }) }
  })
  return { partitions: await Promise.all(answers) }
})

function copyNamed({ node }: StorageContext, name: string, source: string): Topic {
  const topic = node.image.topic(name)
  if (topic === undefined) throw new DmqError('UNKNOWN_TOPIC', `topic ${name} does not exist`)
  if (source === '' || topic.config[COPY_OF] !== source)
    throw new DmqError('NO_COPY', `${name} is not a copy of that source, or has been promoted`)
  return topic
}

function checked({ bytes, ...piece }: Omit<Piece, 'batches'> & { readonly bytes: Buffer }): Piece {
  const batches: Buffer[] = []
  let next = piece.at
  let left = bytes.length
  const refused = (why: string): DmqError =>
    new DmqError(
      'INVALID_REQUEST',
      `the batch for offset ${next} of partition ${piece.partition} is refused: ${why}`,
    )
  for (const batch of wholeBatches(bytes)) {
    const fault = copiedBatchFault(batch, next)
    if (fault !== null) throw refused(fault)
    batches.push(batch)
    next = lastOffsetOf(batch) + 1
    left -= batch.length
  }
  if (left > 0) throw refused('it is cut off')
  if (piece.start > next) throw refused(`the log is to begin at ${piece.start}`)
  return { ...piece, batches }
}

/** Appends before its first wait, so that no other request comes between the look at the end and the batches. */
async function take(
  { broker, clock }: StorageContext,
  hosted: LocalPartition,
  { at, start, batches }: Piece,
): Promise<Outcome> {
  const isNext = hosted.end === at && batches.length > 0
  const { writeFault } = broker
  if (isNext && writeFault !== null) return { why: writeFault }
  for (const batch of isNext ? batches : [])
    if (hosted.appendAsLeader(batch).kind !== 'appended') return { why: 'too few replicas are in sync' }

  const { end } = hosted
  // This goes on after the answer: a piece that is sent again is not the next one, and moves no start.
  const committing = new Promise<boolean>(resolve => hosted.whenCommitted(end, resolve)).then(
    async isReached => {
      if (isReached && isNext && at === 0 && start > 0) await hosted.deleteBefore(start)
      return isReached
    },
  )
  const isCommitted = await within(committing, timeoutOf(clock, COMMIT_MS), clock, false)
  return isCommitted
    ? { start: hosted.start, end, isAppended: isNext }
    : { why: 'its records are not committed yet' }
}

async function lastRecordOf(hosted: LocalPartition, end: number): Promise<LastRecord | null> {
  for (let offset = end - 1, left = EMPTY_BATCHES_MAX; offset >= hosted.start && left > 0; left--) {
    const read = await hosted.read({ offset, bytesMax: 1, upTo: 'highWatermark' })
    const batch = read.kind === 'records' ? read.batches[0] : undefined
    if (batch === undefined) break
    const last = await recordDigest(batch)
    if (last !== null) return last
    offset = baseOffsetOf(batch) - 1
  }
  return null
}

export const handleCopyGroups = storageEndpoint(routes.copyGroups, async (context, { body, caller }) => {
  const access = context.security.accessOf(caller)
  const needs = body.groups.flatMap(({ groupId, offsets }) => [
    onGroup('READ', groupId),
    ...offsets.map(({ topic }) => onTopic('READ', topic)),
  ])
  const lacking = needs.find(need => !access.may(need))
  if (lacking !== undefined) throw refusal(caller, lacking)
  const groups = context.coordinators.groups
  if (groups.partitionOf('') === undefined) await groups.createTopic()

  // To delete an offset takes the same right as to commit one.
  const exactIn = new Set(body.exactIn?.filter(topic => access.sees(onTopic('READ', topic))))
  const outcomes = await Promise.all(body.groups.map(group => setGroup(context, group, exactIn)))
  const those = (...wanted: GroupOutcome[]): string[] =>
    body.groups.filter((_, i) => wanted.includes(outcomes[i]!)).map(({ groupId }) => groupId)
  return { set: those('set', 'ahead'), withMembers: those('withMembers'), ahead: those('ahead') }
})

type GroupOutcome = 'set' | 'ahead' | 'withMembers' | 'notSet'

async function setGroup(
  { coordinators: { groups }, node, clock }: StorageContext,
  { groupId, offsets }: CopiedGroup,
  exactIn: ReadonlySet<string>,
): Promise<GroupOutcome> {
  const shard = await groups.shardOf(groupId)
  if (typeof shard === 'string') return 'notSet'
  if (offsets.length > 0 && shard.shares.group(groupId) !== undefined)
    throw new DmqError(
      'INVALID_REQUEST',
      `the consumer group ${groupId} cannot be created: a share group has its id. Delete that one, or leave this one out with --group`,
    )
  const kept = shard.group(groupId)
  if (kept !== undefined && kept.group.state !== 'Empty') return 'withMembers'

  const keyOf = (one: { readonly topic: string; readonly partition: number }): string =>
    `${one.partition} ${one.topic}`
  const isCopy = ({ topic }: { readonly topic: string }): boolean =>
    Boolean(node.image.topic(topic)?.config[COPY_OF])
  const committed = kept === undefined ? [] : groups.offsetsOf(kept)
  const before = new Map(committed.map(one => [keyOf(one), one.offset]))
  const stepOf = (one: CopiedGroup['offsets'][number]): number => one.offset - (before.get(keyOf(one)) ?? -1)
  const given = offsets.filter(isCopy)
  // An exact offset is written even if it is there: a write that is not committed yet may be about to replace it.
  const written = given
    .filter(one => exactIn.has(one.topic) || stepOf(one) > 0)
    // The source's leader epoch means nothing here, and would leave Java's consumer waiting for it.
    .map(one => ({
      ...one,
      leaderEpoch: -1,
      time: clock.epoch(),
      topicId: node.image.topic(one.topic)!.id,
    }))
  const named = new Set(offsets.map(keyOf))
  const deleted = committed.filter(one => exactIn.has(one.topic) && isCopy(one) && !named.has(keyOf(one)))
  const isBehind = offsets.some(({ topic }) => node.image.topic(topic) === undefined)

  const errors = await Promise.all([
    written.length === 0
      ? null
      : shard.commit(groupId, { memberId: '', instanceId: null, generation: -1 }, written),
    deleted.length === 0 ? null : shard.forget(groupId, deleted),
  ])
  if (isBehind || errors.some(error => error !== null)) return 'notSet'
  return given.some(one => !exactIn.has(one.topic) && stepOf(one) < 0) ? 'ahead' : 'set'
}
