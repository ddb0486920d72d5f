import type { ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import {
  alterShareGroupOffsets,
  consumerGroupDescribe,
  consumerGroupHeartbeat,
  deleteGroups,
  deleteShareGroupOffsets,
  describeGroups,
  describeShareGroupOffsets,
  groupHeartbeat,
  joinGroup,
  leaveGroup,
  listGroups,
  offsetCommit,
  offsetDelete,
  offsetFetch,
  shareGroupDescribe,
  shareGroupHeartbeat,
  syncGroup,
  txnOffsetCommit,
} from '../../harness/kafka/apis.ts'
import {
  commitTopics,
  joining,
  NO_TOPIC,
  offsetFetchRequest,
  TIMEOUT_MS,
} from '../../harness/kafka/requests.ts'
import { type Case, inVersions } from '../play.ts'
import { newProducer } from './requests.ts'
import { ACCEPT, PATIENT, ShareScene } from './share-scene.ts'

const UNCHANGED = { rackId: null, subscribedTopicNames: null }

/** Kafka raises the epoch once more when it has made the states of partitions, at a time of its own. */
const withoutEpoch = (answer: ResponseOf<typeof shareGroupHeartbeat>) => ({
  ...answer,
  memberEpoch: Math.sign(answer.memberEpoch),
})
const withoutEpochs = ({ groups }: ResponseOf<typeof shareGroupDescribe>) => ({
  groups: groups.map(({ groupEpoch, assignmentEpoch, members, ...group }) => ({
    ...group,
    members: members.map(({ memberEpoch, ...member }) => ({
      ...member,
      isCurrent: memberEpoch === groupEpoch,
    })),
  })),
})

const members: Case = {
  name: 'share groups: members',
  async play(stage) {
    const scene = await ShareScene.start(stage, [])
    const { groupId, topic } = scene
    const send = (what: string, more: object) =>
      stage.ask(what, shareGroupHeartbeat, 1, { groupId, memberId: 'm', ...UNCHANGED, ...more }, withoutEpoch)
    const describe = (what: string, groupIds = [groupId]) =>
      stage.ask(what, shareGroupDescribe, 1, { groupIds, includeAuthorizedOperations: true }, withoutEpochs)
    const list = (what: string, filters: object) =>
      stage.ask(what, listGroups, 5, filters, ({ groups }) => groups.filter(one => stage.isOwn(one.groupId)))
    const subscribed = { subscribedTopicNames: [topic.name] }

    for (const [what, more] of Object.entries({
      'no group id': { groupId: '' },
      'a blank group id': { groupId: ' ' },
      'an empty member id': { memberId: '' },
      'a long member id': { memberId: 'm'.repeat(37) },
      'an empty rack': { rackId: '' },
      'no topics': { subscribedTopicNames: null },
      'an empty list of topics': { subscribedTopicNames: [] },
      'epoch -2': { memberEpoch: -2 },
      'leaves an unknown group': { groupId: stage.name('none'), memberEpoch: -1 },
      'lives in an unknown group': { groupId: stage.name('none'), memberEpoch: 5 },
      'an unknown member': { memberId: 'nobody', memberEpoch: 1 },
      'an unknown member leaves': { memberId: 'nobody', memberEpoch: -1 },
      'a later epoch': { memberEpoch: 50 },
      'an unknown topic': { groupId: stage.name('other'), subscribedTopicNames: [NO_TOPIC.name] },
    }))
      await send(what, { ...subscribed, ...more })

    const { memberEpoch } = await send('joins again, with a rack', { ...subscribed, rackId: 'r' })
    await send('nothing new', { memberEpoch })
    await send('says all again', { memberEpoch, ...subscribed })
    await describe('one member', [groupId, stage.name('none'), ''])
    await send('another joins', { ...subscribed, memberId: 'n' })
    await describe('the first has the old epoch')
    const next = await send('gets the new epoch', { memberEpoch })
    await send('has missed that answer', { memberEpoch, ...subscribed })
    await list('by type', { typesFilter: ['Share'] })
    await list('of another type', { typesFilter: ['consumer'] })
    await stage.ask('with members', deleteGroups, 2, { groupsNames: [groupId] })
    await send('wants no topic', { memberEpoch: next.memberEpoch, subscribedTopicNames: [] })
    await send('leaves', { memberEpoch: -1 })
    await scene.leave('n')
    await describe('without members')
    await list('by state', { statesFilter: ['empty'] })
    await stage.ask('without members', deleteGroups, 2, { groupsNames: [groupId] })
    await describe('deleted')
  },
}

const oneId: Case = {
  name: 'share groups: a consumer group gets the same id',
  async play(stage) {
    const scene = await ShareScene.start(stage, [])
    const { groupId, topic } = scene
    const protocols = [{ name: 'range', metadata: Buffer.alloc(0) }]
    const member = { groupId, memberId: 'm', generationId: 1 }
    for (const state of ['stable', 'empty']) {
      await stage.ask(state, joinGroup, 9, {
        groupId,
        protocolType: 'consumer',
        protocols,
        sessionTimeoutMs: TIMEOUT_MS,
        rebalanceTimeoutMs: TIMEOUT_MS,
        groupInstanceId: null,
      })
      await stage.ask(state, consumerGroupHeartbeat, 1, joining(groupId, 'c', [topic]))
      for (const version of [8, 9])
        await stage.ask(state, offsetCommit, version, {
          groupId,
          generationId: -1,
          topics: commitTopics(topic, 1),
        })
      const transactionalId = stage.name(state)
      const inTransaction = {
        transactionalId,
        ...(await newProducer(stage, transactionalId)),
        groupId,
        generationId: -1,
        groupInstanceId: null,
      }
      await stage.ask(state, txnOffsetCommit, 5, { ...inTransaction, topics: commitTopics(topic, 1) })
      await stage.ask(state, offsetFetch, 9, offsetFetchRequest(groupId, topic))
      await stage.ask(state, offsetDelete, 0, {
        groupId,
        topics: [{ name: topic.name, partitions: [{ partitionIndex: 0 }] }],
      })
      await stage.ask(state, describeGroups, 6, { groups: [groupId] })
      await stage.ask(state, consumerGroupDescribe, 1, { groupIds: [groupId] })
      await stage.ask(state, groupHeartbeat, 4, member)
      await stage.ask(state, syncGroup, 4, member)
      await stage.ask(state, leaveGroup, 5, { groupId, members: [{ memberId: 'm' }] })
      await scene.leave('m')
    }

    await stage.prepare(consumerGroupHeartbeat, 1, joining(stage.name('joined'), 'c', [topic]))
    await stage.prepare(offsetCommit, 9, {
      groupId: stage.name('committed'),
      generationId: -1,
      topics: commitTopics(topic, 1),
    })
    for (const first of ['joined', 'committed']) {
      const taken = { groupId: stage.name(first) }
      const topics = [{ topicName: topic.name, partitions: [{ partitionIndex: 0 }] }]
      await stage.ask(first, shareGroupHeartbeat, 1, {
        ...taken,
        memberId: 'm',
        rackId: null,
        subscribedTopicNames: [topic.name],
      })
      await stage.ask(first, shareGroupDescribe, 1, { groupIds: [taken.groupId] })
      await stage.ask(first, describeShareGroupOffsets, 1, { groups: [{ ...taken, topics: null }] })
      await stage.ask(first, alterShareGroupOffsets, 0, { ...taken, topics })
      await stage.ask(first, deleteShareGroupOffsets, 0, { ...taken, topics })
    }
  },
}

const offsets = inVersions(
  describeShareGroupOffsets,
  [],
  'offsets of share groups',
  async (stage, version) => {
    const scene = await ShareScene.start(stage, [6])
    const { groupId, topic } = scene
    const unread = await stage.topic('b')
    const describe = (
      what: string,
      topics: { topicName: string; partitions: number[] }[] | null = null,
      id = groupId,
    ) => stage.ask(what, describeShareGroupOffsets, version, { groups: [{ groupId: id, topics }] })
    const alter = (
      what: string,
      startOffset: number,
      id = groupId,
      topicName = topic.name,
      partitionIndex = 0,
    ) =>
      stage.ask(what, alterShareGroupOffsets, 0, {
        groupId: id,
        topics: [{ topicName, partitions: [{ partitionIndex, startOffset }] }],
      })
    const remove = (what: string, topicName = topic.name, id = groupId) =>
      stage.ask(what, deleteShareGroupOffsets, 0, { groupId: id, topics: [{ topicName }] })

    await describe('before the first fetch')
    await scene.fetch('takes all', 'm', PATIENT)
    await scene.acknowledge('all but the first and the last', 'm', [[1, 4, ACCEPT]])
    await describe('all topics')
    await describe(
      'named topics',
      [topic, unread, NO_TOPIC].map(({ name }) => ({ topicName: name, partitions: [0] })),
    )
    await describe('no topics', [])
    await describe('an unknown group', null, stage.name('none'))
    await describe(
      'a topic of an unknown group',
      [{ topicName: topic.name, partitions: [0] }],
      stage.name('none'),
    )
    await describe('no group id', null, '')
    await alter('with members', 2)
    await remove('with members')

    await scene.acknowledge(
      'the rest',
      'm',
      [
        [0, 0, ACCEPT],
        [5, 5, ACCEPT],
      ],
      { shareSessionEpoch: -1 },
    )
    await scene.leave('m')
    await alter('back', 2)
    await describe('after a reset')
    await alter('an unknown topic', 2, groupId, NO_TOPIC.name)
    await alter('an unknown partition', 2, groupId, topic.name, 5)
    await alter('no group id', 2, '')
    await alter('a new group', 3, stage.name('new'))
    await describe('the new group', null, stage.name('new'))
    await remove('a topic that is not read', unread.name)
    await remove('an unknown topic', NO_TOPIC.name)
    await remove('an unknown group', topic.name, stage.name('none'))
    await remove('no group id', topic.name, '')
    await remove('its topic')
    await describe('after the deletion')
  },
)

export const SHARE_GROUP_CASES = [members, oneId, offsets].flat()
