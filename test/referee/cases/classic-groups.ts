import {
  deleteGroups,
  describeGroups,
  findCoordinator,
  groupHeartbeat,
  joinGroup,
  leaveGroup,
  listGroups,
  offsetCommit,
  offsetDelete,
  offsetFetch,
  syncGroup,
} from '../../harness/kafka/apis.ts'
import type { Topic } from '../../harness/kafka/requests.ts'
import { commitTopics, NO_TOPIC, offsetFetchRequest, TIMEOUT_MS } from '../../harness/kafka/requests.ts'
import { type Case, inVersions } from '../play.ts'
import type { Stage } from '../stage.ts'

export type Member = { readonly groupId: string; readonly memberId: string; readonly generationId: number }

/** The subscription of a consumer to one topic, or to none, in the oldest form. */
export function subscription(topic: Topic | null): Buffer {
  const names = topic === null ? [0] : [1, 0, topic.name.length, ...Buffer.from(topic.name)]
  return Buffer.of(0, 0, 0, 0, 0, ...names, 255, 255, 255, 255)
}

export function joinRequest(groupId: string, more: object = {}, topic: Topic | null = null) {
  const protocols = [{ name: 'range', metadata: subscription(topic) }]
  return {
    groupId,
    sessionTimeoutMs: TIMEOUT_MS,
    rebalanceTimeoutMs: TIMEOUT_MS,
    protocolType: 'consumer',
    protocols,
    ...more,
  }
}

/** Makes a group with one member. `isSynced` false: the group still waits for its assignments. */
export async function soleMember(
  stage: Stage,
  name: string,
  { isSynced = true, topic = null as Topic | null, more = {} } = {},
): Promise<Member> {
  const groupId = stage.name(name)
  const { memberId, generationId } = await stage.prepare(
    joinGroup,
    'groupInstanceId' in more ? 5 : 3,
    joinRequest(groupId, more, topic),
  )
  const member = { groupId, memberId, generationId, protocolType: 'consumer', protocolName: 'range' }
  if (isSynced)
    await stage.prepare(syncGroup, 3, {
      ...member,
      assignments: [{ memberId, assignment: Buffer.from('all') }],
    })
  return member
}

/** Ways in which a request can name the wrong member. */
function impostors(stage: Stage): Record<string, object> {
  return {
    'no group id': { groupId: '' },
    'an unknown group': { groupId: stage.name('unknown') },
    'an unknown member': { memberId: 'nobody' },
    'no member id': { memberId: '' },
    'a later generation': { generationId: 9 },
    'no generation': { generationId: -1 },
    'an unknown instance': { groupInstanceId: 'nobody' },
  }
}

const coordinators = inVersions(findCoordinator, [1, 4], 'requests', async (stage, version) => {
  for (const keyType of version === 0 ? [0] : [0, 1, 9])
    for (const key of ['any', ''])
      await stage.ask(`type ${keyType}, key "${key}"`, findCoordinator, version, {
        key,
        keyType,
        coordinatorKeys: [key],
      })
  for (const coordinatorKeys of version < 4 ? [] : [[], ['a', 'a']])
    await stage.ask(`keys ${coordinatorKeys}`, findCoordinator, version, { coordinatorKeys })
})

const joins = inVersions(joinGroup, [4, 5, 7], 'requests', async (stage, version) => {
  const groupId = stage.name('g')
  const join = (what: string, more: object = {}) =>
    stage.ask(what, joinGroup, version, joinRequest(groupId, more))
  await join('no group id', { groupId: '' })
  for (const sessionTimeoutMs of [5_999, 1_800_001, -1])
    await join(`a session of ${sessionTimeoutMs}`, { sessionTimeoutMs })
  await join('an unknown member of an unknown group', { memberId: 'nobody' })
  await join('no protocols', { protocols: [] })
  await join('no protocol type', { protocolType: '' })

  const { memberId } = await join('the first request')
  await join('with its id', { memberId })
  await join('again, before the assignments', { memberId })
  await join('an unknown member', { memberId: 'nobody' })
  await join('another protocol type', { protocolType: 'connect' })
  await join('no protocol in common', { protocols: [{ name: 'other' }] })
  await join('the only member, with another protocol', { memberId, protocols: [{ name: 'other' }] })
  await stage.ask('afterwards', describeGroups, 5, { groups: [groupId] })
})

const lastOffset: Case = {
  name: 'a group without members loses its last offset',
  async play(stage) {
    const [topic, groupId] = [await stage.topic('a'), stage.name('g')]
    await stage.prepare(offsetCommit, 9, { groupId, generationId: -1, topics: commitTopics(topic, 1) })
    await stage.ask('ordinary', offsetDelete, 0, {
      groupId,
      topics: [{ name: topic.name, partitions: [{}] }],
    })
    await stage.ask('afterwards', describeGroups, 5, { groups: [groupId] })
  },
}

const statics = inVersions(joinGroup, [5], 'static members', async (stage, version) => {
  if (version < 5) return
  const more = { groupInstanceId: 'one' }
  const before = await soleMember(stage, 'g', { more })
  const join = (what: string, other: object = {}) =>
    stage.ask(what, joinGroup, version, joinRequest(before.groupId, { ...more, ...other }))
  const { memberId } = await join('after a restart')
  const after = { ...before, memberId }
  await stage.ask('keeps its assignment', syncGroup, 5, { ...after, ...more })
  await join('the old id', { memberId: before.memberId })
  await join('its id with another instance', { memberId, groupInstanceId: 'two' })
  await stage.ask('the old id', groupHeartbeat, 4, { ...before, ...more })
  await stage.ask('the old id', syncGroup, 5, { ...before, ...more })
  await stage.ask('the old id', offsetCommit, 8, {
    ...before,
    ...more,
    topics: commitTopics(await stage.topic('a'), 1),
  })
  await stage.ask('the old id, and by an administrator', leaveGroup, 5, {
    ...before,
    members: [{ ...before, ...more }, more, more],
  })
})

const rounds: Case = {
  name: 'a second member joins, and the first leaves',
  async play(stage) {
    const topic = await stage.topic('a')
    const first = await soleMember(stage, 'g')
    const { groupId } = first
    const look = async (what: string, member: Member): Promise<void> => {
      await stage.ask(what, describeGroups, 5, { groups: [groupId] })
      await stage.ask(what, groupHeartbeat, 4, member)
      await stage.ask(what, offsetCommit, 8, { ...member, topics: commitTopics(topic, 1) })
      await stage.ask(what, deleteGroups, 2, { groupsNames: [groupId] })
    }
    await look('stable', first)
    const joining = await stage.begin('the second', joinGroup, 3, joinRequest(groupId), 'second')
    await stage.until(
      'the round begins',
      async () => (await stage.prepare(groupHeartbeat, 4, first)).errorCode || null,
    )
    await look('while they join', first)
    await stage.ask('while they join', syncGroup, 5, first)
    const { generationId } = await stage.ask(
      'the first again',
      joinGroup,
      9,
      joinRequest(groupId, { memberId: first.memberId }),
    )
    const [leader, second] = [
      { ...first, generationId },
      { ...first, generationId, memberId: (await joining()).memberId },
    ]
    await look('while they wait for assignments', leader)
    const syncing = await stage.begin('the second', syncGroup, 5, second, 'second')
    await stage.ask('the leader, which forgets itself', syncGroup, 5, {
      ...leader,
      assignments: [second, { memberId: 'nobody' }].map(one => ({ ...one, assignment: Buffer.from('b') })),
    })
    await syncing()
    await stage.ask(
      'a follower, unchanged',
      joinGroup,
      9,
      joinRequest(groupId, { memberId: second.memberId }),
    )
    await stage.ask('the first', leaveGroup, 2, leader)
    await stage.ask('the second leads', joinGroup, 9, joinRequest(groupId, { memberId: second.memberId }))
    await stage.ask('the second', leaveGroup, 2, second)
    await look('empty', second)
  },
}

const syncs = inVersions(syncGroup, [], 'requests', async (stage, version) => {
  const member = await soleMember(stage, 'g', { isSynced: false })
  const wrong = {
    ...impostors(stage),
    ...(version < 5
      ? {}
      : { 'another type': { protocolType: 'connect' }, 'another protocol': { protocolName: 'other' } }),
  }
  if (version < 3) delete (wrong as Record<string, object>)['an unknown instance']
  for (const [what, more] of Object.entries(wrong))
    await stage.ask(what, syncGroup, version, { ...member, ...more })
  for (const assignment of ['first', 'second'])
    await stage.ask(`assigns ${assignment}`, syncGroup, version, {
      ...member,
      assignments: [{ ...member, assignment: Buffer.from(assignment) }],
    })
  await stage.ask('without its protocol', syncGroup, version, {
    ...member,
    protocolType: null,
    protocolName: null,
  })
})

const heartbeats = inVersions(groupHeartbeat, [], 'requests', async (stage, version) => {
  const member = await soleMember(stage, 'g')
  for (const [what, more] of Object.entries({ ordinary: {}, ...impostors(stage) }))
    await stage.ask(what, groupHeartbeat, version, { ...member, ...more })
})

const leaves = inVersions(leaveGroup, [3], 'requests', async (stage, version) => {
  const member = await soleMember(stage, 'g')
  const { 'a later generation': _, 'no generation': __, ...wrong } = impostors(stage)
  await stage.ask('no members', leaveGroup, version, { groupId: member.groupId })
  for (const [what, more] of Object.entries({ ...wrong, ordinary: {}, again: {} }))
    await stage.ask(what, leaveGroup, version, { ...member, members: [{ ...member, ...more }], ...more })
})

const commits = inVersions(offsetCommit, [5, 7, 9], 'requests', async (stage, version) => {
  const topic = await stage.topic('a', {}, 2)
  const groupId = stage.name('plain')
  const commit = async (what: string, topics: readonly object[]): Promise<void> => {
    await stage.ask(what, offsetCommit, version, { groupId, topics })
    await stage.ask(`after: ${what}`, offsetFetch, 8, offsetFetchRequest(groupId, null))
  }
  await commit('unknown topic', commitTopics(NO_TOPIC, 1))
  await stage.ask('no group is made by that', describeGroups, 5, { groups: [groupId] })
  await commit('ordinary', commitTopics(topic, 5, { committedMetadata: 'm', committedLeaderEpoch: 3 }))
  await commit('negative, without metadata', commitTopics(topic, -2, { committedMetadata: null }))
  for (const length of [4_096, 4_097])
    await commit(
      `metadata of ${length}`,
      commitTopics(topic, length, { committedMetadata: 'm'.repeat(length) }),
    )
  await commit('good and bad partitions', [
    { ...topic, partitions: [1, 2, -1].map(partitionIndex => ({ partitionIndex, committedOffset: 7 })) },
  ])
  await commit('a partition twice', [
    { ...topic, partitions: [8, 9].map(committedOffset => ({ committedOffset })) },
  ])
  await commit('nothing', [])

  const member = await soleMember(stage, 'g')
  for (const [what, more] of Object.entries({
    'by a member': {},
    'by nobody': { memberId: '', generationId: -1 },
    ...impostors(stage),
  }))
    await stage.ask(what, offsetCommit, version, { ...member, ...more, topics: commitTopics(topic, 1) })
})

const fetches = inVersions(offsetFetch, [2, 7, 8, 9], 'requests', async (stage, version) => {
  const topic = await stage.topic('a', {}, 2)
  const groupId = stage.name('g')
  await stage.prepare(offsetCommit, 8, {
    groupId,
    topics: commitTopics(topic, 5, { committedMetadata: 'm', committedLeaderEpoch: 3 }),
  })
  const ask = (what: string, ...args: Parameters<typeof offsetFetchRequest>) =>
    stage.ask(what, offsetFetch, version, offsetFetchRequest(...args))
  await ask('committed, not committed, and unknown', groupId, topic, [0, 1, 2, -1])
  await ask('twice', groupId, topic, [0, 0])
  await ask('no partitions', groupId, topic, [])
  await ask('unknown topic', groupId, NO_TOPIC)
  await ask('unknown group', stage.name('unknown'), topic)
  await ask('no group id', '', topic)
  await ask('by an unknown member', groupId, topic, [0], { memberId: 'nobody', memberEpoch: 3 })
  if (version >= 2) await ask('all', groupId, null)
  if (version >= 8)
    for (const count of [0, 2])
      await stage.ask(`${count} groups`, offsetFetch, version, {
        groups: Array(count).fill({ groupId, topics: null }),
      })
})

const forgetting = inVersions(offsetDelete, [], 'requests', async (stage, version) => {
  const [read, other] = [await stage.topic('read'), await stage.topic('other')]
  const member = await soleMember(stage, 'g', { topic: read })
  await stage.prepare(offsetCommit, 8, {
    ...member,
    topics: [read, other].flatMap(topic => commitTopics(topic, 1)),
  })
  const topics = [read, other, NO_TOPIC].map(({ name }) => ({
    name,
    partitions: [0, 1].map(partitionIndex => ({ partitionIndex })),
  }))
  const foreign = await soleMember(stage, 'connect', { more: { protocolType: 'connect' } })
  const groups = {
    'with a member': member.groupId,
    unknown: stage.name('unknown'),
    'no id': '',
    'of no consumers': foreign.groupId,
  }
  for (const [what, groupId] of Object.entries(groups))
    await stage.ask(what, offsetDelete, version, { groupId, topics })
  await stage.ask('afterwards', offsetFetch, 8, offsetFetchRequest(member.groupId, null))
})

/** Makes a group with a member, and one with offsets alone. Returns their ids, and that of none. */
async function someGroups(stage: Stage): Promise<string[]> {
  await stage.prepare(offsetCommit, 8, {
    groupId: stage.name('plain'),
    topics: commitTopics(await stage.topic('a'), 1),
  })
  return [(await soleMember(stage, 'g')).groupId, stage.name('plain'), stage.name('unknown')]
}

const descriptions = inVersions(describeGroups, [3, 5], 'requests', async (stage, version) => {
  const groups = await someGroups(stage)
  await stage.ask('all kinds', describeGroups, version, { groups, includeAuthorizedOperations: true })
  await stage.ask('twice', describeGroups, version, { groups: [groups[1]!, groups[1]!] })
})

const lists = inVersions(listGroups, [4], 'requests', async (stage, version) => {
  await someGroups(stage)
  const filters = [
    {},
    { statesFilter: ['STABLE'] },
    { statesFilter: [' Empty '] },
    { statesFilter: ['no such'] },
    { typesFilter: ['Classic'] },
    { typesFilter: ['consumer'] },
    { typesFilter: ['no such'] },
  ]
  for (const filter of filters)
    await stage.ask(JSON.stringify(filter), listGroups, version, filter, answer => ({
      ...answer,
      groups: answer.groups.filter(({ groupId }) => stage.isOwn(groupId)),
    }))
})

const deletions = inVersions(deleteGroups, [], 'requests', async (stage, version) => {
  const groups = await someGroups(stage)
  await stage.ask('all kinds, and one twice', deleteGroups, version, { groupsNames: [...groups, groups[1]!] })
  await stage.ask('afterwards', offsetFetch, 8, offsetFetchRequest(groups[1]!, null))
})

export const CLASSIC_GROUP_CASES = [
  coordinators,
  joins,
  statics,
  rounds,
  syncs,
  heartbeats,
  leaves,
  commits,
  fetches,
  forgetting,
  lastOffset,
  descriptions,
  lists,
  deletions,
].flat()
