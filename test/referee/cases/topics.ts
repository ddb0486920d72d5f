import type { ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { NO_UUID } from '../../../src/shared/protocol/kafka/fields.ts'
import {
  createPartitions,
  createTopics,
  deleteTopics,
  describeTopicPartitions,
  metadata,
  SOURCE,
} from '../../harness/kafka/apis.ts'
import { NO_TOPIC, TIMEOUT_MS } from '../../harness/kafka/requests.ts'
import { inVersions } from '../play.ts'
import type { Stage } from '../stage.ts'

const timeoutMs = TIMEOUT_MS
const on = (...lists: number[][]) => ({
  numPartitions: -1,
  replicationFactor: -1,
  assignments: lists.map((brokerIds, partitionIndex) => ({ partitionIndex, brokerIds })),
})
const described = (stage: Stage, what: string, ...names: string[]) =>
  stage.ask(what, metadata, 12, { topics: names.map(name => ({ name })) })

const creations = inVersions(createTopics, [4, 5], 'requests', async (stage, version) => {
  const topics: Record<string, object> = {
    ordinary: { numPartitions: 2 },
    'exists already': { name: stage.name('ordinary') },
    defaults: { numPartitions: -1, replicationFactor: -1 },
    assignments: on([1], [1]),
    'assignments and numbers': { ...on([1]), numPartitions: 1, replicationFactor: 1 },
    'assignments and other numbers': { ...on([1]), numPartitions: 2, replicationFactor: 1 },
    'assignments and a factor': { ...on([1]), replicationFactor: 1 },
    'assignments with a hole': { ...on(), assignments: [{ partitionIndex: 1, brokerIds: [1] }] },
    'a partition assigned twice': {
      ...on(),
      assignments: [0, 0].map(partitionIndex => ({ partitionIndex, brokerIds: [1] })),
    },
    'an unknown broker': on([9]),
    'a negative broker': on([-1]),
    'a broker twice': on([1, 1]),
    'no broker': on([]),
    'no partitions': { numPartitions: 0 },
    'partitions -2': { numPartitions: -2 },
    'too many partitions': { numPartitions: 2 ** 31 - 1 },
    'no replicas': { replicationFactor: 0 },
    'replicas -2': { replicationFactor: -2 },
    'too many replicas': { replicationFactor: 2 },
    'a config': { configs: [{ name: 'retention.ms', value: '1000' }] },
    'an unknown config': { configs: [{ name: 'no.such', value: '1' }] },
    'a config without a value': { configs: [{ name: 'retention.ms', value: null }] },
    'a config with a unit': { configs: [{ name: 'retention.ms', value: '7d' }] },
    'a config in capitals': { configs: [{ name: 'cleanup.policy', value: 'COMPACT' }] },
    'a config twice': { configs: ['1', '2'].map(value => ({ name: 'retention.ms', value })) },
    'the longest name': { name: stage.name('').padEnd(249, 'x') },
    'a name too long': { name: stage.name('').padEnd(250, 'x') },
    ...Object.fromEntries(
      ['', '.', '..', 'a b', 'ä', 'a/b', '__cluster_metadata', '__consumer_offsets'].map(name => [
        `named "${name}"`,
        { name },
      ]),
    ),
    'a dot': { name: stage.name('x.y') },
    'an underscore in its place': { name: stage.name('x_y') },
  }
  const topicOf = (what: string) => ({
    name: stage.name(what.replaceAll(' ', '-')),
    numPartitions: 1,
    replicationFactor: 1,
    ...topics[what],
  })
  // Configs that are not set have cases of their own. Kafka makes up an id for a topic that is only validated.
  const shown = (answer: ResponseOf<typeof createTopics>) => ({
    topics: answer.topics.map(({ topicId, configs, ...topic }) => ({
      ...topic,
      hasId: topicId !== NO_UUID,
      configs: configs?.filter(({ configSource }) => configSource === SOURCE.topic) ?? null,
    })),
  })
  for (const what of Object.keys(topics))
    for (const validateOnly of [true, false])
      await stage.ask(
        `${what}${validateOnly ? ', to validate' : ''}`,
        createTopics,
        version,
        { topics: [topicOf(what)], validateOnly, timeoutMs },
        shown,
      )
  await stage.ask(
    'a topic twice',
    createTopics,
    version,
    { topics: ['twice', 'twice', 'once'].map(topicOf), timeoutMs },
    shown,
  )
  await stage.ask('no topics', createTopics, version, { timeoutMs })
  await described(
    stage,
    'what was made',
    ...['ordinary', 'defaults', 'twice', 'once'].map(name => stage.name(name)),
  )
})

const deletions = inVersions(deleteTopics, [5], 'requests', async (stage, version) => {
  const ask = (what: string, ...names: string[]) =>
    stage.ask(what, deleteTopics, version, {
      topicNames: names,
      topics: names.map(name => ({ name })),
      timeoutMs,
    })
  const [a, b, c] = [await stage.topic('a'), await stage.topic('b'), await stage.topic('c')]
  await ask('ordinary', a.name)
  await ask('unknown, illegal and empty', a.name, 'a b', '', '..')
  await ask('twice', b.name, b.name)
  await ask('none')
  if (version < 6) return
  const byId = (what: string, ...topics: object[]) =>
    stage.ask(what, deleteTopics, version, { topics: topics.map(one => ({ name: null, ...one })), timeoutMs })
  await byId('name and id', b)
  await byId('neither', {})
  await byId('an id twice', { topicId: b.topicId }, { topicId: b.topicId })
  await byId('by name, and by id', { name: b.name }, { topicId: b.topicId })
  await byId('an unknown id', { topicId: NO_TOPIC.topicId })
  await byId('by id', { topicId: c.topicId })
  await described(stage, 'what is left', b.name, c.name)
})

const growths = inVersions(createPartitions, [], 'requests', async (stage, version) => {
  const { name } = await stage.topic('a', {}, 2)
  const to = (...lists: number[][]) => ({ assignments: lists.map(brokerIds => ({ brokerIds })) })
  const wanted: Record<string, object> = {
    'as many': { count: 2 },
    fewer: { count: 1 },
    none: { count: 0 },
    negative: { count: -1 },
    'unknown topic': { name: NO_TOPIC.name },
    'illegal topic': { name: 'a b' },
    'no assignments': to(),
    'too many assignments': to([1], [1]),
    'an unknown broker': to([9]),
    'a broker twice': to([1, 1]),
    'no broker': to([]),
    assigned: to([1]),
    ordinary: { count: 5 },
  }
  for (const [what, one] of Object.entries(wanted))
    for (const validateOnly of [true, false])
      await stage.ask(`${what}${validateOnly ? ', to validate' : ''}`, createPartitions, version, {
        topics: [{ name, count: 3, assignments: null, ...one }],
        validateOnly,
        timeoutMs,
      })
  await stage.ask('twice', createPartitions, version, {
    topics: [6, 7].map(count => ({ name, count, assignments: null })),
    timeoutMs,
  })
  await described(stage, 'afterwards', name)
})

const lookups = inVersions(metadata, [1, 4, 8, 10, 12], 'requests', async (stage, version) => {
  const topic = await stage.topic('a', {}, 2)
  const ask = (what: string, topics: object[] | null, more = {}) =>
    stage.ask(what, metadata, version, { topics, ...more }, answer => ({
      ...answer,
      topics: answer.topics.filter(({ name }) => topics?.length || stage.isOwn(name!)),
    }))
  await ask('ordinary', [{ name: topic.name }])
  await ask('with operations', [{ name: topic.name }, { name: NO_TOPIC.name }], {
    includeClusterAuthorizedOperations: true,
    includeTopicAuthorizedOperations: true,
  })
  await ask(
    'unknown, illegal and empty',
    [NO_TOPIC.name, 'a b', '', '.'].map(name => ({ name })),
  )
  await ask('illegal, and not to be created', [{ name: 'a b' }], { allowAutoTopicCreation: false })
  await ask('twice', [{ name: topic.name }, { name: topic.name }])
  await ask('an empty list', [])
  if (version >= 1) await ask('all', null)
  if (version < 12) return
  await ask('by id', [{ name: null, topicId: topic.topicId }])
  await ask('an unknown id', [{ name: null, topicId: NO_TOPIC.topicId }])
  await ask('an id with another name', [{ name: 'other', topicId: topic.topicId }])
  await ask('one by id, one by name', [{ name: null, topicId: topic.topicId }, { name: NO_TOPIC.name }])
  await ask('neither', [{ name: null, topicId: NO_UUID }])
})

const pages = inVersions(describeTopicPartitions, [], 'requests', async (stage, version) => {
  const [a, b] = [(await stage.topic('a', {}, 2)).name, (await stage.topic('b', {}, 2)).name]
  const ask = (
    what: string,
    names: string[],
    responsePartitionLimit: number,
    cursor: { topicName: string; partitionIndex: number } | null = null,
  ) =>
    stage.ask(what, describeTopicPartitions, version, {
      topics: names.map(name => ({ name })),
      responsePartitionLimit,
      cursor,
    })
  for (const limit of [0, 1, 2, 3, 4]) await ask(`at most ${limit}`, [b, a], limit)
  await ask('unknown, illegal and twice', [NO_TOPIC.name, 'a b', a, a], 9)
  for (const partitionIndex of [1, 2, 5, -1])
    await ask(`from partition ${partitionIndex}`, [a, b], 9, { topicName: a, partitionIndex })
  await ask('from a topic that is not named', [b], 9, { topicName: a, partitionIndex: 0 })
})

export const TOPIC_CASES = [creations, deletions, growths, lookups, pages].flat()
