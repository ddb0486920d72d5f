import {
  consumerGroupDescribe,
  consumerGroupHeartbeat,
  createPartitions,
  describeGroups,
  groupHeartbeat,
  incrementalAlterConfigs,
  leaveGroup,
  offsetCommit,
  offsetFetch,
  RESOURCE,
} from '../../harness/kafka/apis.ts'
import type { Topic } from '../../harness/kafka/requests.ts'
import { beat, commitTopics, joining, offsetFetchRequest, TIMEOUT_MS } from '../../harness/kafka/requests.ts'
import { type Case, inVersions } from '../play.ts'
import type { Stage } from '../stage.ts'
import { soleMember } from './classic-groups.ts'

const owning = ({ topicId }: Topic, ...partitions: number[]) => ({
  topicPartitions: [{ topicId, partitions }],
})
const send = (stage: Stage, what: string, request: ReturnType<typeof beat>, version = 1) =>
  stage.ask(what, consumerGroupHeartbeat, version, request)

const requests = inVersions(consumerGroupHeartbeat, [], 'requests', async (stage, version) => {
  const topic = await stage.topic('a', {}, 2)
  const groupId = stage.name('g')
  const wrong: Record<string, object> = {
    'no group id': { groupId: '' },
    'a blank group id': { groupId: ' ' },
    'an empty instance id': { instanceId: '' },
    'an empty rack': { rackId: '' },
    'no rebalance timeout': { rebalanceTimeoutMs: -1 },
    'no topics': { subscribedTopicNames: null },
    'no list of partitions': { topicPartitions: null },
    'with partitions': owning(topic, 0),
    'an unknown assignor': { serverAssignor: 'no such' },
    'epoch -3': { memberEpoch: -3 },
    'away without an instance id': { memberEpoch: -2 },
    'leaves an unknown group': { memberEpoch: -1 },
    'lives in an unknown group': { memberEpoch: 5 },
    'an empty list of topics': { subscribedTopicNames: [] },
    'an unknown topic': { subscribedTopicNames: ['no-such-topic'] },
    ...(version === 0 ? {} : { 'a bad pattern': { subscribedTopicRegex: '(' } }),
  }
  for (const [i, [what, more]] of Object.entries(wrong).entries())
    await send(stage, what, joining(stage.name(`${i}`), 'm', [topic], more), version)

  const { memberEpoch: epoch } = await send(stage, 'joins', joining(groupId, 'm', [topic]), version)
  await send(stage, 'has its partitions', beat(groupId, 'm', epoch, owning(topic, 0, 1)), version)
  await send(stage, 'nothing new', beat(groupId, 'm', epoch), version)
  await send(stage, 'a later epoch', beat(groupId, 'm', epoch + 1), version)
  await send(stage, 'an unknown member', beat(groupId, 'nobody', epoch), version)
  await send(stage, 'an unknown member leaves', beat(groupId, 'nobody', -1), version)
  await send(stage, 'joins again', joining(groupId, 'm', [topic]), version)
  await send(stage, 'leaves', beat(groupId, 'm', -1), version)
  await send(stage, 'no member id', joining(stage.name('last'), '', [topic]), version)
})

const handOver: Case = {
  name: 'a partition goes from one member to another',
  async play(stage) {
    const topic = await stage.topic('a', {}, 2)
    const groupId = stage.name('g')
    const look = (what: string) => stage.ask(what, consumerGroupDescribe, 1, { groupIds: [groupId] })
    const first = (await send(stage, 'a joins', joining(groupId, 'a', [topic]))).memberEpoch
    const second = (await send(stage, 'b joins', joining(groupId, 'b', [topic]))).memberEpoch
    await send(stage, 'a is to give up one', beat(groupId, 'a', first))
    await send(stage, 'a has missed that, and says nothing new', beat(groupId, 'a', first))
    await look('meanwhile')
    await send(stage, 'b waits', beat(groupId, 'b', second))
    await send(stage, 'a has given it up', beat(groupId, 'a', first, owning(topic, 0)))
    await send(stage, 'a has missed that answer', beat(groupId, 'a', first, owning(topic, 0)))
    await send(stage, 'b gets it', beat(groupId, 'b', second))
    await look('afterwards')
    for (const [memberId, generationId] of [
      ['a', second],
      ['a', first],
      ['b', first],
      ['a', second + 1],
      ['nobody', second],
      ['', -1],
    ] as const) {
      const who = `member "${memberId}" in epoch ${generationId}`
      for (const version of [8, 9])
        await stage.ask(who, offsetCommit, version, {
          groupId,
          memberId,
          generationId,
          topics: commitTopics(topic, 1),
        })
      await stage.ask(
        who,
        offsetFetch,
        9,
        offsetFetchRequest(groupId, topic, [0], { memberId: memberId || null, memberEpoch: generationId }),
      )
    }
    await stage.prepare(createPartitions, 3, {
      topics: [{ name: topic.name, count: 4, assignments: null }],
      timeoutMs: TIMEOUT_MS,
    })
    await send(stage, 'the topic has grown', beat(groupId, 'a', second))
    await stage.ask('as a classic group', describeGroups, 6, { groups: [groupId] })
    await stage.ask('as a classic member', groupHeartbeat, 4, {
      groupId,
      memberId: 'b',
      generationId: second,
    })
    await stage.ask('removed by an administrator', leaveGroup, 5, { groupId, members: [{ memberId: 'b' }] })
  },
}

const statics: Case = {
  name: 'a static member of a consumer group restarts',
  async play(stage) {
    const topic = await stage.topic('a')
    const [groupId, instance] = [stage.name('g'), { instanceId: 'one' }]
    const { memberEpoch } = await send(stage, 'joins', joining(groupId, 'a', [topic], instance))
    await send(stage, 'another with its instance id', joining(groupId, 'b', [topic], instance))
    await send(stage, 'an unknown instance id', beat(groupId, 'a', memberEpoch, { instanceId: 'two' }))
    await send(stage, 'is away', beat(groupId, 'a', -2, instance))
    await stage.ask('while it is away', consumerGroupDescribe, 1, { groupIds: [groupId] })
    await send(stage, 'is back', joining(groupId, 'b', [topic], instance))
    await send(stage, 'the old id', beat(groupId, 'a', memberEpoch, instance))
  },
}

const configured: Case = {
  name: 'a group has its own heartbeat interval',
  async play(stage) {
    const configs = [{ name: 'consumer.heartbeat.interval.ms', value: '7000' }]
    await stage.prepare(incrementalAlterConfigs, 1, {
      resources: [{ resourceType: RESOURCE.group, resourceName: stage.name('g'), configs }],
    })
    await send(stage, 'joins', joining(stage.name('g'), 'a', [await stage.topic('a')]))
  },
}

const descriptions = inVersions(consumerGroupDescribe, [], 'requests', async (stage, version) => {
  const topic = await stage.topic('a')
  await stage.prepare(consumerGroupHeartbeat, 1, joining(stage.name('g'), 'a', [topic], { rackId: 'r' }))
  const classic = await soleMember(stage, 'classic', { more: { protocolType: 'connect' } })
  await stage.ask('all kinds', consumerGroupDescribe, version, {
    groupIds: [stage.name('g'), classic.groupId, stage.name('unknown'), ''],
    includeAuthorizedOperations: true,
  })
  await send(stage, 'joins a group of no consumers', joining(classic.groupId, 'a', [topic]))
  await send(stage, 'lives in a classic group', beat(classic.groupId, 'a', 1))
})

export const CONSUMER_GROUP_CASES = [requests, handOver, statics, configured, descriptions].flat()
