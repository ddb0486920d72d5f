import { DmqError } from '../../../shared/base/errors.ts'
import { timeIn, timeMeantBy } from '../../../shared/base/time-text.ts'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { Answer } from '../../../shared/http/answer.ts'
import { GROUPS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import type {
  GroupAnswer,
  GroupView,
  Place,
  PositionsAnswer,
  ResetAnswer,
  ResetBody,
} from '../../../shared/protocol/rest/group-schemas.ts'
import { nameIn } from '../../../shared/protocol/rest/named-path.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { refusal } from '../../../shared/rest/rights/judge.ts'
import { visibleGroup } from '../../../shared/rest/rights/visible.ts'
import { onCluster, onGroup, onTopic } from '../../../shared/security/acl.ts'
import type { Caller } from '../../../shared/security/caller.ts'
import { recordsBehind, totalLag, UNKNOWN_LAG } from '../../insight/figures/lag.ts'
import {
  askAll,
  askCoordinator,
  askLeaders,
  askStorage,
  type Coordinated,
} from '../../node/storage-requests.ts'
import { type Context, metadataEndpoint } from '../context.ts'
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

export const handleDescribeGroup = metadataEndpoint(
  routes.describeGroup,
  (context, { params, query, caller }) => groupWithLag(context, nameIn(params.groupId, query), caller),
)

/** Returns a group as its coordinator knows it, with its lag on each partition. Throws UNKNOWN_GROUP. */
export async function groupWithLag(context: Context, groupId: string, caller: Caller): Promise<GroupView> {
  const group = await groupOf(context, groupId, caller)
  const found = await positionsOf(
    context,
    group.offsets.map(({ topic, partition, offset }) => ({ topic, partition, offset })),
  )

  const offsets = group.offsets.toSorted(byPartition).map(each => {
    const at = found.get(nameOf(each))
    if (at === undefined) return { ...each, end: null, ...UNKNOWN_LAG }
    const waits = at.waitsForTransaction ? { waitsForTransaction: true } : {}
    return { ...each, end: at.end, lag: recordsBehind(at, each.offset), lagMs: at.ageMs, ...waits }
  })
  return { ...group, ...totalLag(offsets), offsets }
}

function byPartition(a: TopicPartition, b: TopicPartition): number {
  return a.topic === b.topic ? a.partition - b.partition : a.topic < b.topic ? -1 : 1
}

export const handleResetGroup = metadataEndpoint(
  routes.resetGroup,
  async (context, { params, query, body, caller }) => {
    const groupId = nameIn(params.groupId, query)
    const { offsets } = await groupOf(context, groupId, caller)
    const access = context.security.accessOf(caller)
    // Kafka demands READ of who commits. An operator may not read, and resets all the same.
    const operation = access.isGranted(onCluster('ALTER')) ? 'DESCRIBE' : 'READ'
    const topics = new Set(
      body.topics?.map(named => named.split(':')[0]!) ?? (body.offsets ?? offsets).map(({ topic }) => topic),
    )
    const lacking = [...topics].map(topic => onTopic(operation, topic)).find(need => !access.may(need))
    if (lacking !== undefined) throw refusal(caller, lacking)
    const wanted = body.topics?.flatMap(topic => partitionsOf(context, topic)) ?? offsets
    const before = new Map(offsets.map(each => [nameOf(each), each.offset]))
    const plan =
      body.offsets === undefined
        ? await resetPlan(context, body, wanted, before)
        : exactPlan(context, body, before)
    if (body.dryRun !== true) {
      const offsets = plan.map(({ after: offset, before: _, ...where }) => ({ ...where, offset }))
      await askCoordinator(
        context,
        coordinated(groupId),
        requestOf(routes.commitForGroup, { params: { groupId }, body: { offsets } }),
      )
    }
    return { offsets: plan }
  },
)

/** Says for each partition where the group goes on now, and where it will. `before`: committed offsets by {@link nameOf}. */
async function resetPlan(
  context: Context,
  { to, shift = 0 }: ResetBody,
  wanted: readonly TopicPartition[],
  before: ReadonlyMap<string, number>,
): Promise<ResetAnswer['offsets']> {
  if (to === undefined && shift === 0)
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
  if (time !== null) return resetPlan(context, { to: new Date(time).toISOString(), shift }, wanted, before)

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
    return { topic, partition, before: known, after: Math.min(Math.max(from + shift, at.start), at.end) }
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
  const time = timeIn(to)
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
async function groupOf(context: Context, groupId: string, caller: Caller): Promise<GroupAnswer> {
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
