// ListGroups names only the groups that a broker coordinates at that moment. Those of a partition of `__consumer_offsets`
// without a leader, or whose leader changes meanwhile, are left out without an error. So each broker has to show, before
// and after it lists, that it leads its partitions in the same epochs.
import { inParallel } from '../../../shared/base/in-parallel.ts'
import { GROUPS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import { isRedriveGroup } from '../../../shared/metadata/share-config.ts'
import { listGroups } from '../../../shared/protocol/kafka/apis/list-groups.ts'
import { EARLIEST, listOffsets } from '../../../shared/protocol/kafka/apis/list-offsets.ts'
import { offsetFetch } from '../../../shared/protocol/kafka/apis/offset-fetch.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { GroupsIncomplete, type SourceGroup } from '../ends.ts'
import { Later } from '../patience.ts'
import type { KafkaClient, Metadata } from './client.ts'
import { readShares } from './source-shares.ts'

type Partitions = Metadata['topics'][number]['partitions']

type ListedShareGroup = { readonly groupId: string; readonly hasMembers: boolean; readonly broker: number }

const GROUPS_AT_ONCE = 4

/** Throws {@link GroupsIncomplete} with what it has, if any coordinator cannot answer. */
export async function readGroups(client: KafkaClient): Promise<SourceGroup[]> {
  // A user who may not describe that topic sees no partitions of it, and has to take the lists as they come.
  const partitions = (await client.metadata([GROUPS_TOPIC], true)).topics[0]?.partitions ?? []
  const brokers = new Set(
    partitions.length === 0 ? client.brokerIds : partitions.map(({ leaderId }) => leaderId),
  )
  const found: SourceGroup[] = []
  let why = brokers.delete(-1) ? `a partition of ${GROUPS_TOPIC} has no leader at the source` : null
  const noteFailure = (error: unknown): void => {
    if (!(error instanceof Later)) throw error
    why ??= error.message
  }
  const shareGroups: ListedShareGroup[] = []
  const reading = Array.from(brokers, async broker => {
    const led = partitions.filter(({ leaderId }) => leaderId === broker)
    await assertLeads(client, broker, led)
    const { groups, shared } = await groupsAt(client, broker)
    await assertLeads(client, broker, led)
    found.push(...groups)
    shareGroups.push(...shared)
  })
  await Promise.all(reading.map(one => one.catch(noteFailure)))

  // A redrive opens a job again, and then finishes its letter. Read in the other order, the job could be finished in both groups.
  for (const areRedrives of [true, false]) {
    const some = shareGroups.filter(({ groupId }) => isRedriveGroup(groupId) === areRedrives)
    await inParallel(some, GROUPS_AT_ONCE, async ({ groupId, hasMembers, broker }) => {
      const shares = await readShares(client, broker, groupId).catch(noteFailure)
      if (shares) found.push({ groupId, hasMembers, offsets: [], shares })
    })
  }
  found.sort((a, b) => (a.groupId < b.groupId ? -1 : 1))
  if (why !== null) throw new GroupsIncomplete(why, found)
  return found
}

async function assertLeads(client: KafkaClient, broker: number, led: Partitions): Promise<void> {
  if (led.length === 0) return
  const partitions = led.map(({ partitionIndex, leaderEpoch }) => ({
    partitionIndex,
    currentLeaderEpoch: leaderEpoch,
    timestamp: EARLIEST,
  }))
  const request = { replicaId: -1, isolationLevel: 0, topics: [{ name: GROUPS_TOPIC, partitions }] }
  const { topics } = await client.ask(broker, listOffsets, 5, request)
  const refused = topics[0]?.partitions.find(({ errorCode }) => errorCode !== KAFKA_ERRORS.NONE)
  if (refused !== undefined && refused.errorCode !== KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED)
    throw new Later(
      `broker ${broker} of the source says ${errorNameOf(refused.errorCode)} of ${GROUPS_TOPIC}`,
    )
}

/** Reads the consumer groups of a broker, and only lists its share groups. */
async function groupsAt(
  client: KafkaClient,
  broker: number,
): Promise<{ readonly groups: SourceGroup[]; readonly shared: ListedShareGroup[] }> {
  const listed = await client.ask(broker, listGroups, 4, { statesFilter: [] })
  if (listed.errorCode !== KAFKA_ERRORS.NONE)
    throw new Later(`broker ${broker} of the source says ${errorNameOf(listed.errorCode)} of its groups`)
  const found: SourceGroup[] = []
  const shared: ListedShareGroup[] = []
  await inParallel(listed.groups, GROUPS_AT_ONCE, async ({ groupId, groupState, protocolType }) => {
    const hasMembers = !['Empty', 'Dead'].includes(groupState)
    if (protocolType === 'share') return void shared.push({ groupId, hasMembers, broker })
    const stable = await offsetsOf(client, broker, groupId, true)
    if (stable === null) return
    const isInTransaction = stable.some(({ errorCode }) => errorCode === KAFKA_ERRORS.UNSTABLE_OFFSET_COMMIT)
    const all = isInTransaction ? ((await offsetsOf(client, broker, groupId, false)) ?? []) : stable
    found.push({
      groupId,
      hasMembers,
      isInTransaction,
      offsets: all.filter(({ offset }) => offset >= 0).map(({ errorCode: _, ...offset }) => offset),
    })
  })
  return { groups: found, shared }
}

/** Null: the user may not see the group, or it is gone. */
async function offsetsOf(client: KafkaClient, broker: number, groupId: string, requireStable: boolean) {
  const { errorCode, topics } = await client.ask(broker, offsetFetch, 7, {
    groupId,
    topics: null,
    requireStable,
  })
  if (errorCode === KAFKA_ERRORS.GROUP_ID_NOT_FOUND || errorCode === KAFKA_ERRORS.GROUP_AUTHORIZATION_FAILED)
    return null
  if (errorCode !== KAFKA_ERRORS.NONE)
    throw new Later(`group ${groupId}: the source says ${errorNameOf(errorCode)}`)
  return topics.flatMap(({ name: topic, partitions }) =>
    partitions.map(one => ({
      topic,
      partition: one.partitionIndex,
      offset: Number(one.committedOffset),
      metadata: one.metadata ?? '',
      errorCode: one.errorCode,
    })),
  )
}
