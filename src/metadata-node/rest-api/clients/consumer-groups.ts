import { DmqError } from 'dmq-wire/base/errors'
import { parseTime, timeMeantBy } from 'dmq-wire/base/time-text'
import { nameIn } from 'dmq-wire/rest/named-path'
import { requestOf } from 'dmq-wire/rest/request'
import { onCluster, onGroup, onTopic } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { Answer } from '../../../shared/http/answer.ts'
import { GROUPS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import type {
  GroupAnswer,
  GroupView,
  Loss,
  Place,
  PositionsAnswer,
  ResetAnswer,
  ResetBody,
} from '../../../shared/protocol/rest/group-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { refusal } from '../../../shared/rest/rights/judge.ts'
import { visibleGroup } from '../../../shared/rest/rights/visible.ts'
import { totalLoss } from '../../insight/figures/group-losses.ts'
import { retentionUsedBy, totalLag, UNKNOWN_LAG } from '../../insight/figures/lag.ts'
import {
  askAll,
  askCoordinator,
  askLeaders,
  askStorage,
  type Coordinated,
} from '../../node/storage-requests.ts'
import { type Context, type MonitorContext, metadataEndpoint, monitorEndpoint } from '../context.ts'
import { knownPartition } from '../topics/known-partition.ts'

type Position = PositionsAnswer['positions'][number]
type Wanted = TopicPartition & { readonly offset?: number; readonly to?: Place }

export const handleListGroups = metadataEndpoint(routes.listGroups, async (context, { caller }) => {
  const { answers, silent } = await askAll(context, requestOf(routes.listCoordinatedGroups))
  const access = context.security.accessOf(caller)
  const seesAll = access.sees(onCluster('DESCRIBE'))
  const groups = answers
    .flatMap(({ groups }) => groups)
    .filter(({ groupId }) => seesAll || access.sees(onGroup('DESCRIBE', groupId)))
  return { groups: groups.toSorted((a, b) => (a.groupId < b.groupId ? -1 : 1)), silent }
})

export const handleDescribeGroup = monitorEndpoint(
  routes.describeGroup,
  (context, { params, query, caller }) => groupWithLag(context, nameIn(params.groupId, query), caller),
)

/** Returns a group as its coordinator knows it, with its lag on each partition. Throws UNKNOWN_GROUP. */
export async function groupWithLag(
  context: MonitorContext,
  groupId: string,
  caller: Caller,
): Promise<GroupView> {
  const group = await groupOf(context, groupId, caller)
  const found = await positionsOf(
    context,
    group.offsets.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
  )

  const shareLags = new Map(group.share?.partitions.map(one => [nameOf(one), one.lag]))
  const offsets = group.offsets.toSorted(byPartition).map(each => {
    const at = found.get(nameOf(each))
    if (at === undefined) return { ...each, end: null, ...UNKNOWN_LAG }
    const waits = at.waitsForTransaction ? { waitsForTransaction: true } : {}
    const lag = {
      lag: shareLags.get(nameOf(each)) ?? at.lag!,
      lagMs: at.ageMs,
      retentionUsed: retentionUsedBy(at.ageMs, at),
    }
    return { ...each, end: at.end, ...lag, ...waits }
  })
  const losses = await lossesOf(context, group, found, caller)
  const committed = new Set(offsets.map(nameOf))
  const uncommitted = [...new Set(offsets.map(({ topic }) => topic))]
    .flatMap(topic => (context.metadata.image.topic(topic) === undefined ? [] : partitionsOf(context, topic)))
    .map(nameOf)
    .filter(name => !committed.has(name))
  const told = { lostOffsets: totalLoss(losses), losses, ...(uncommitted.length > 0 && { uncommitted }) }
  return { ...group, ...totalLag(offsets), offsets, ...told }
}

async function lossesOf(
  context: MonitorContext,
  group: GroupAnswer,
  positions: ReadonlyMap<string, Position>,
  caller: Caller,
): Promise<Loss[]> {
  const { survey } = context.monitor
  const startOf = (place: TopicPartition): number | undefined => positions.get(nameOf(place))?.start
  const isPassed = group.offsets.some(one => one.offset < (startOf(one) ?? 0))
  // The starts were read after these offsets, and the group may have committed in between.
  const { offsets } = isPassed ? await groupOf(context, group.groupId, caller) : group
  await survey.fresh()
  const access = context.security.accessOf(caller)
  return survey.losses
    .of(group.groupId, offsets, startOf)
    .filter(({ topic }) => access.sees(onTopic('DESCRIBE', topic)))
    .sort(byPartition)
}

function byPartition(a: TopicPartition, b: TopicPartition): number {
  return a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1
}

export const handleResetGroup = metadataEndpoint(
  routes.resetGroup,
  async (context, { params, query, body, caller }) => {
    const groupId = nameIn(params.groupId, query)
    const group = await groupToReset(context, groupId, body, caller)
    const offsets = group?.offsets ?? []
    const access = context.security.accessOf(caller)
    // Kafka demands READ of who commits. An operator may not read, and resets all the same.
    const operation = access.isGranted(onCluster('ALTER')) ? 'DESCRIBE' : 'READ'
    const topics = new Set(
      body.topics?.map(named => named.split(':')[0]!) ?? (body.offsets ?? offsets).map(({ topic }) => topic),
    )
    const lacking = [...topics].map(topic => onTopic(operation, topic)).find(need => !access.may(need))
    if (lacking !== undefined) throw refusal(caller, lacking)
    // A partition without a commit has no offset to shift.
    const isKnown = (topic: string): boolean => context.metadata.image.topic(topic) !== undefined
    const named = body.topics ?? (body.to === undefined ? null : [...topics].filter(isKnown))
    const wanted = named?.flatMap(topic => partitionsOf(context, topic)) ?? offsets
    const before = new Map(offsets.map(each => [nameOf(each), each.offset]))
    const plan =
      body.offsets === undefined
        ? await resetPlan(context, body, wanted, before)
        : exactPlan(context, body, before)
    if (body.dryRun !== true) {
      const offsets = plan.map(({ after: offset, before: _, ...where }) => ({ ...where, offset }))
      await commit(context, groupId, offsets)
    }
    return { offsets: plan, ...(group === null && { isNew: true }) }
  },
)

/** Null: there is no such group yet. As in Kafka, a reset creates it, if it says which topics the group is to read. */
async function groupToReset(
  context: Context,
  groupId: string,
  { topics = [], offsets }: ResetBody,
  caller: Caller,
): Promise<GroupAnswer | null> {
  try {
    return await groupOf(context, groupId, caller)
  } catch (error) {
    if (!(error instanceof DmqError) || error.code !== 'UNKNOWN_GROUP' || error.details?.isQueue === true)
      throw error
    if (topics.length > 0 || offsets !== undefined) return null
    throw new DmqError(
      'UNKNOWN_GROUP',
      `${error.message}. To prepare it for its first start, name its topics: --topic, or \`topics\``,
    )
  }
}

async function commit(
  context: Context,
  groupId: string,
  offsets: (TopicPartition & { offset: number })[],
): Promise<void> {
  const request = requestOf(routes.commitForGroup, { params: { groupId }, body: { offsets } })
  const { image } = context.metadata
  // The first group of a cluster has no coordinator yet. Any storage node creates the topic, and then says to ask again if another leads.
  const first = image.topic(GROUPS_TOPIC)
    ? undefined
    : image.brokers().find(({ brokerId }) => image.isActive(brokerId))
  if (first === undefined) await askCoordinator(context, coordinated(groupId), request)
  else await askStorage(context, first.brokerId, request)
}

/** Says for each partition where the group goes on now, and where it will. `before`: committed offsets by {@link nameOf}. */
async function resetPlan(
  context: Context,
  { to, shift }: ResetBody,
  wanted: readonly TopicPartition[],
  before: ReadonlyMap<string, number>,
): Promise<ResetAnswer['offsets']> {
  if (to === undefined && shift === undefined)
    throw new DmqError('INVALID_REQUEST', 'neither `to` nor `shift` says where the group is to go on')

  const place = typeof to === 'string' ? placeOf(to) : undefined
  const found = await positionsOf(
    context,
    wanted.map(({ topic, partition }) => ({
      topic,
      partition,
      ...(place === undefined ? {} : { to: place }),
    })),
  )

  const end = [...found.values()].reduce((last, at) => Math.max(last, at.end), 0)
  const time = typeof to === 'number' && found.size > 0 ? timeMeantBy(to, end) : null
  if (time !== null)
    return resetPlan(context, { to: new Date(time).toISOString(), shift: shift ?? 0 }, wanted, before)

  return wanted.map(({ topic, partition }) => {
    const name = nameOf({ topic, partition })
    const at = found.get(name)
    if (at === undefined)
      throw new DmqError('LEADER_NOT_AVAILABLE', `${name} has no leader now; nothing was changed`)

    const known = before.get(name) ?? null
    const from = at.to ?? (typeof to === 'number' ? to : known)
    if (from === null)
      throw new DmqError(
        'INVALID_REQUEST',
        `the group has committed nothing for ${name}, so there is no offset to shift; \`to\` says one`,
      )
    return {
      topic,
      partition,
      before: known,
      after: Math.min(Math.max(from + (shift ?? 0), at.start), at.end),
    }
  })
}

function exactPlan(
  context: Context,
  { offsets, to, shift, topics }: ResetBody,
  before: ReadonlyMap<string, number>,
): ResetAnswer['offsets'] {
  if ((to ?? shift ?? topics) !== undefined)
    throw new DmqError('INVALID_REQUEST', '`offsets` says everything; leave out `to`, `shift` and `topics`')
  return offsets!.map(({ topic, partition, offset: after }) => {
    knownPartition(context, { topic, id: partition })
    return { topic, partition, before: before.get(nameOf({ topic, partition })) ?? null, after }
  })
}

export const handleDeleteGroup = metadataEndpoint(routes.deleteGroup, async (context, { params, query }) => {
  const groupId = nameIn(params.groupId, query)
  await askCoordinator(
    context,
    coordinated(groupId),
    requestOf(routes.deleteCoordinatedGroup, { params: { groupId } }),
  )
  return new Answer(204)
})

function nameOf({ topic, partition }: TopicPartition): string {
  return `${topic}-${partition}`
}

function placeOf(to: string): Place {
  if (to === 'earliest' || to === 'latest') return to
  const time = parseTime(to)
  if (time === null)
    throw new DmqError('INVALID_REQUEST', `${to} is not a time; expected one as 2026-12-24T18:00:00Z`)
  return Math.max(0, time)
}

/** `named`: a topic, or some of its partitions as Kafka's tools name them: `orders:0,3`. */
function partitionsOf(context: Context, named: string): TopicPartition[] {
  const [, topic = named, listed] = /^([^:]*):(\d+(?:,\d+)*)$/.exec(named) ?? []
  const known = context.metadata.image.topic(topic)
  if (known === undefined) throw new DmqError('UNKNOWN_TOPIC', `topic ${topic} does not exist`)
  const partitions =
    listed === undefined ? [...known.rows.keys()] : [...new Set(listed.split(',').map(Number))]
  for (const id of partitions) knownPartition(context, { topic, id })
  return partitions.map(partition => ({ topic, partition }))
}

/** Leaves out the offsets and assignments of topics that the caller may not know of. */
export async function groupOf(context: Context, groupId: string, caller: Caller): Promise<GroupAnswer> {
  const group = await askCoordinator(
    context,
    coordinated(groupId),
    requestOf(routes.describeCoordinatedGroup, { params: { groupId } }),
  )
  return visibleGroup(context.security.accessOf(caller), group)
}

function coordinated(groupId: string): Coordinated {
  return {
    topic: GROUPS_TOPIC,
    id: groupId,
    unknown: { code: 'UNKNOWN_GROUP', what: `consumer group ${groupId}` },
  }
}

async function positionsOf(context: Context, wanted: readonly Wanted[]): Promise<Map<string, Position>> {
  const answers = await askLeaders(context, wanted, (leader, partitions) =>
    askStorage(context, leader, requestOf(routes.positions, { body: { partitions } })),
  )
  return new Map(answers.flatMap(({ positions }) => positions.map(each => [nameOf(each), each])))
}
