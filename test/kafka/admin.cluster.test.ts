import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Admin } from '@platformatic/kafka'
import { Kafka, type Admin as KafkajsAdmin, logLevel } from 'kafkajs'
import { FEATURES } from '../../src/shared/metadata/features.ts'
import { alterConfigs, incrementalAlterConfigs } from '../../src/shared/protocol/kafka/apis/alter-configs.ts'
import { apiVersions } from '../../src/shared/protocol/kafka/apis/api-versions.ts'
import { createPartitions } from '../../src/shared/protocol/kafka/apis/create-partitions.ts'
import { createTopics } from '../../src/shared/protocol/kafka/apis/create-topics.ts'
import { deleteTopics } from '../../src/shared/protocol/kafka/apis/delete-topics.ts'
import { describeCluster } from '../../src/shared/protocol/kafka/apis/describe-cluster.ts'
import { describeConfigs, RESOURCE } from '../../src/shared/protocol/kafka/apis/describe-configs.ts'
import { describeTopicPartitions } from '../../src/shared/protocol/kafka/apis/describe-topic-partitions.ts'
import { metadata } from '../../src/shared/protocol/kafka/apis/metadata.ts'
import { updateFeatures } from '../../src/shared/protocol/kafka/apis/update-features.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../src/shared/protocol/kafka/fields.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { knownToAll } from '../harness/kafka-cluster.ts'

describe('topics and configs, by clients', () => {
  let cluster: Cluster
  let admin: KafkajsAdmin
  let raw: RawClient

  before(async () => {
    cluster = await startCluster({ brokers: 3, config: { 'auto.create.topics.enable': 'true' } })
    admin = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING }).admin()
    await admin.connect()
    raw = await RawClient.connect(Number(cluster.brokers[1]!.split(':')[1]))
  })
  after(async () => {
    raw?.close()
    await admin?.disconnect()
    await cluster?.stop()
  })

  const configOf = async (topic: string, ...configNames: string[]) => {
    await knownToAll(cluster.restUrl)
    const resources = [{ type: RESOURCE.topic, name: topic, configNames }]
    const { resources: found } = await admin.describeConfigs({ includeSynonyms: false, resources })
    return Object.fromEntries(
      found[0]!.configEntries.map(({ configName, configValue }) => [configName, configValue]),
    )
  }

  test('kafkajs makes a topic, changes it, and deletes it', async () => {
    const configEntries = [{ name: 'retention.ms', value: '1000' }]
    assert.equal(
      await admin.createTopics({ topics: [{ topic: 'js', numPartitions: 2, configEntries }] }),
      true,
    )
    assert.equal(await admin.createTopics({ topics: [{ topic: 'js' }] }), false, 'it is there')
    await admin.createPartitions({ topicPartitions: [{ topic: 'js', count: 4 }] })
    await knownToAll(cluster.restUrl)
    const { topics } = await admin.fetchTopicMetadata({ topics: ['js'] })
    assert.deepEqual(
      topics[0]!.partitions.map(({ replicas }) => replicas.length),
      [3, 3, 3, 3],
    )
    assert.deepEqual(await configOf('js', 'retention.ms', 'cleanup.policy'), {
      'cleanup.policy': 'delete',
      'retention.ms': '1000',
    })
    const entry = { name: 'cleanup.policy', value: 'compact' }
    await admin.alterConfigs({
      validateOnly: false,
      resources: [{ type: RESOURCE.topic, name: 'js', configEntries: [entry] }],
    })
    assert.deepEqual(await configOf('js', 'retention.ms', 'cleanup.policy'), {
      'cleanup.policy': 'compact',
      'retention.ms': '604800000',
    })
    assert.equal((await admin.describeCluster()).brokers.length, 3)
    await admin.deleteTopics({ topics: ['js'] })
    await knownToAll(cluster.restUrl)
    assert.ok(!(await admin.listTopics()).includes('js'))
  })

  test('@platformatic/kafka does, in the newest versions', async () => {
    const newest = new Admin({ clientId: 'test', bootstrapBrokers: cluster.brokers })
    const created = await newest.createTopics({ topics: ['plt'], partitions: 3, replicas: 2 })
    assert.deepEqual(
      created.map(({ name, partitions, replicas }) => [name, partitions, replicas]),
      [['plt', 3, 2]],
    )
    await newest.deleteTopics({ topics: ['plt'] })
    await newest.close()
  })

  const newTopic = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }

  test('each topic has its own answer, and every error is named', async () => {
    const ask = async (topics: object[], validateOnly = false) => {
      const request = {
        topics: topics.map(topic => ({ ...newTopic, ...topic })),
        timeoutMs: 1_000,
        validateOnly,
      }
      const answer = await raw.ask(createTopics, 7, request as never)
      return answer.topics.map(({ name, errorCode }) => `${name} ${errorCode}`)
    }
    assert.deepEqual(
      await ask([
        { name: 'usual', numPartitions: -1, replicationFactor: -1 },
        {
          name: 'assigned',
          numPartitions: -1,
          replicationFactor: -1,
          assignments: [{ partitionIndex: 0, brokerIds: [2] }],
        },
        {
          name: 'holes',
          numPartitions: -1,
          replicationFactor: -1,
          assignments: [0, 2].map(partitionIndex => ({ partitionIndex, brokerIds: [2] })),
        },
        { name: 'twice' },
        { name: 'twice' },
        { name: 'not legal' },
        { name: 'none', numPartitions: 0 },
        { name: 'many', replicationFactor: 9 },
        { name: 'odd', configs: [{ name: 'no.such.config', value: '1' }] },
      ]),
      [
        ...['usual 0', 'assigned 0', 'holes 39', 'twice 42', 'twice 42'],
        ...['not legal 17', 'none 37', 'many 38', 'odd 40'],
      ],
    )
    assert.deepEqual(await ask([{ name: 'usual' }, { name: 'only asked' }], true), [
      'usual 36',
      'only asked 17',
    ])
    assert.deepEqual(await ask([{ name: 'only.asked' }], true), ['only.asked 0'])
    assert.equal((await cluster.leader('assigned')).id, 2)
  })

  test('each topic that is to get more partitions has its own answer, and one that is refused stops no other', async () => {
    await cluster.createTopic('grows', { partitions: 2 })
    await cluster.createTopic('stays', { partitions: 2 })
    const counts = { grows: 3, stays: 2, missing: 3 }
    const topics = Object.entries(counts).map(([name, count]) => ({ name, count, assignments: null }))
    const { results } = await raw.ask(createPartitions, 3, { topics, timeoutMs: 1_000, validateOnly: false })
    assert.deepEqual(
      results.map(({ name, errorCode }) => `${name} ${errorCode}`),
      ['grows 0', 'stays 37', 'missing 3'],
    )
    await knownToAll(cluster.restUrl)
    const { topics: found } = await admin.fetchTopicMetadata({ topics: ['grows', 'stays'] })
    assert.deepEqual(found.map(({ partitions }) => partitions.length).sort(), [2, 3])
  })

  test('a topic is deleted by its id, and an id that is gone is unknown', async () => {
    const request = { topics: [{ ...newTopic, name: 'by-id' }], timeoutMs: 1_000, validateOnly: false }
    const { topicId } = (await raw.ask(createTopics, 7, request)).topics[0]!
    const gone = async () => {
      const topics = [{ name: null, topicId }]
      const { responses } = await raw.ask(deleteTopics, 6, { topics, topicNames: [], timeoutMs: 1_000 })
      return [responses[0]!.name, responses[0]!.errorCode]
    }
    assert.notEqual(topicId, NO_UUID)
    assert.deepEqual(await gone(), ['by-id', 0])
    assert.deepEqual(await gone(), [null, 100])
  })

  test('what was described can be written back, and lists can be added to', async () => {
    await cluster.createTopic('configured', { config: { 'retention.ms': '5000' } })
    const resource = { resourceType: RESOURCE.topic, resourceName: 'configured' }
    const all = async () => {
      const resources = [{ ...resource, configurationKeys: null }]
      const wanted = { resources, includeSynonyms: true, includeDocumentation: false }
      return (await raw.ask(describeConfigs, 4, wanted)).results[0]!.configs
    }
    const before = await all()
    assert.ok(before.length >= 8, 'those at their defaults too')
    const { configSource, synonyms } = before.find(({ name }) => name === 'retention.ms')!
    assert.deepEqual([configSource, synonyms.map(({ value }) => value)], [1, ['5000', '604800000']])

    const configs = before.map(({ name, value }) => ({ name, value }))
    const back = await raw.ask(alterConfigs, 2, {
      resources: [{ ...resource, configs }],
      validateOnly: false,
    })
    assert.equal(back.responses[0]!.errorCode, 0)
    const values = (rows: typeof before) => rows.map(({ name, value }) => `${name}=${value}`)
    assert.deepEqual(values(await all()), values(before))

    const more = [{ name: 'cleanup.policy', configOperation: 2, value: 'compact' }]
    await raw.ask(incrementalAlterConfigs, 1, {
      resources: [{ ...resource, configs: more }],
      validateOnly: false,
    })
    assert.ok(values(await all()).includes('cleanup.policy=delete,compact'))
  })

  test("a broker tells its own configs, by Kafka's names, and refuses to tell those of another", async () => {
    const configs = async (resourceName: string) => {
      const resources = [{ resourceType: RESOURCE.broker, resourceName, configurationKeys: null }]
      const wanted = { resources, includeSynonyms: false, includeDocumentation: false }
      return (await raw.ask(describeConfigs, 4, wanted)).results[0]!
    }
    const own = (await configs('2')).configs
    const values = Object.fromEntries(own.map(({ name, value }) => [name, value]))
    assert.partialDeepStrictEqual(values, {
      'broker.id': '2',
      'auto.create.topics.enable': 'true',
      'log.retention.ms': '604800000',
      'message.max.bytes': '1048588',
      'num.partitions': '1',
    })
    assert.match(values['advertised.listeners']!, /^KAFKA:\/\/.+:\d+$/)
    const isReadOnly = Object.fromEntries(own.map(({ name, readOnly }) => [name, readOnly]))
    assert.partialDeepStrictEqual(isReadOnly, {
      'broker.id': true,
      'num.partitions': true,
      'log.retention.ms': false,
    })
    assert.equal((await configs('1')).errorCode, KAFKA_ERRORS.INVALID_REQUEST)
  })

  test('configs of all brokers are set at any of them, and hold for topics that say nothing else', async () => {
    await cluster.createTopic('plain', { config: { 'retention.bytes': '70' } })
    const all = { resourceType: RESOURCE.broker, resourceName: '' }
    const change = async (resourceName: string, configOperation: number, value: string | null) => {
      const configs = ['log.retention.ms', 'log.retention.bytes'].map(name => ({
        name,
        configOperation,
        value,
      }))
      const resources = [{ ...all, resourceName, configs }]
      return (await raw.ask(incrementalAlterConfigs, 1, { resources, validateOnly: false })).responses[0]!
    }
    assert.equal((await change('', 0, '5000')).errorCode, KAFKA_ERRORS.NONE)
    assert.deepEqual(await configOf('plain', 'retention.ms', 'retention.bytes'), {
      'retention.ms': '5000',
      'retention.bytes': '70',
    })
    const configurationKeys = ['log.retention.bytes', 'log.retention.ms']
    const wanted = { resources: [{ ...all, configurationKeys }], includeSynonyms: true }
    const documented = await raw.ask(describeConfigs, 4, { ...wanted, includeDocumentation: true })
    const [bytes, ms] = documented.results[0]!.configs
    assert.deepEqual([bytes!.value, ms!.configSource, ms!.readOnly], ['5000', 3, false])
    assert.match(ms!.documentation!, /^Records are deleted when they are older/)

    assert.equal((await change('2', 0, '9000')).errorCode, KAFKA_ERRORS.NONE)
    const plain = { resourceType: RESOURCE.topic, resourceName: 'plain', configurationKeys: ['retention.ms'] }
    const there = await raw.ask(describeConfigs, 4, {
      ...wanted,
      resources: [plain],
      includeDocumentation: false,
    })
    assert.equal(there.results[0]!.configs[0]!.value, '9000', "the broker's own goes first")
    assert.equal((await change('2', 1, null)).errorCode, KAFKA_ERRORS.NONE)
    assert.equal((await change('', 1, null)).errorCode, KAFKA_ERRORS.NONE)
    assert.deepEqual(await configOf('plain', 'retention.ms'), { 'retention.ms': '604800000' })
  })

  test('a config that another node has just set is deleted, and the limit for moves together with others', async () => {
    await cluster.createTopic('elsewhere')
    const first = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
    const change = async (client: RawClient, resourceName: string, names: string[], value: string | null) => {
      const resourceType = resourceName === '' ? RESOURCE.broker : RESOURCE.topic
      const configs = names.map(name => ({ name, configOperation: value === null ? 1 : 0, value }))
      const resources = [{ resourceType, resourceName, configs }]
      const { responses } = await client.ask(incrementalAlterConfigs, 1, { resources, validateOnly: false })
      assert.equal(responses[0]!.errorCode, KAFKA_ERRORS.NONE)
    }
    for (let i = 0; i < 20; i++) {
      await change(first, 'elsewhere', ['retention.ms'], '5000')
      await change(raw, 'elsewhere', ['retention.ms'], null)
      assert.deepEqual(await configOf('elsewhere', 'retention.ms'), { 'retention.ms': '604800000' })
    }
    first.close()

    const both = ['leader.replication.throttled.rate', 'log.retention.bytes']
    const set = async (): Promise<string[]> => {
      const wanted = { resourceType: RESOURCE.broker, resourceName: '', configurationKeys: both }
      const request = { resources: [wanted], includeSynonyms: false, includeDocumentation: false }
      return (await raw.ask(describeConfigs, 4, request)).results[0]!.configs.map(({ name }) => name)
    }
    await change(raw, '', both, '7000')
    assert.deepEqual(await set(), both)
    await change(raw, '', both, null)
    assert.deepEqual(await set(), [])
  })

  test("clients see levels of features, and raise them by our names, not by Kafka's", async () => {
    const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
    const { finalizedFeatures } = await raw.ask(apiVersions, 4, software)
    const { max } = FEATURES['metadata.version']
    assert.deepEqual(finalizedFeatures, [
      { name: 'dmq.metadata.version', maxVersionLevel: max, minVersionLevel: max },
      { name: 'transaction.version', maxVersionLevel: 2, minVersionLevel: 2 },
      { name: 'group.version', maxVersionLevel: 1, minVersionLevel: 1 },
      { name: 'share.version', maxVersionLevel: 2, minVersionLevel: 2 },
    ])
    const raise = async (feature: string, maxVersionLevel: number) => {
      const update = { feature, maxVersionLevel, allowDowngrade: false, upgradeType: 1 }
      const request = { timeoutMs: 1_000, featureUpdates: [update], validateOnly: false }
      return (await raw.ask(updateFeatures, 2, request)).errorCode
    }
    assert.equal(await raise('dmq.metadata.version', max), KAFKA_ERRORS.NONE)
    assert.equal(await raise('dmq.metadata.version', max - 1), KAFKA_ERRORS.FEATURE_UPDATE_FAILED)
    for (const feature of ['metadata.version', 'transaction.version'])
      assert.equal(await raise(feature, 3), KAFKA_ERRORS.INVALID_UPDATE_VERSION)
  })

  test('a config that nobody named keeps what a new topic has, and only to lists something is added', async () => {
    await cluster.createTopic('replicated')
    const resource = { resourceType: RESOURCE.topic, resourceName: 'replicated' }
    const configs = [{ name: 'retention.ms', value: '9000' }]
    await raw.ask(alterConfigs, 2, { resources: [{ ...resource, configs }], validateOnly: false })
    const known = { 'min.insync.replicas': '2', 'retention.ms': '9000' }
    assert.deepEqual(await configOf('replicated', 'min.insync.replicas', 'retention.ms'), known)

    const less = [{ name: 'retention.ms', configOperation: 3, value: '5' }]
    const resources = [{ ...resource, configs: less }]
    const { responses } = await raw.ask(incrementalAlterConfigs, 1, { resources, validateOnly: false })
    assert.equal(responses[0]!.errorCode, KAFKA_ERRORS.INVALID_CONFIG)
    const gone = { configs: [{ name: 'leader.replication.throttled.rate', configOperation: 1, value: null }] }
    const broker = { resourceType: RESOURCE.broker, resourceName: '1', ...gone }
    const taken = await raw.ask(incrementalAlterConfigs, 1, {
      resources: [{ ...resource, ...gone }, broker],
      validateOnly: false,
    })
    assert.deepEqual(
      taken.responses.map(({ errorCode }) => errorCode),
      [0, 0],
      'what is not set can be taken away',
    )
    assert.deepEqual(await configOf('replicated', 'min.insync.replicas', 'retention.ms'), known)
  })

  test("moves are limited as Kafka's tools do it: on each broker, and the limit is one for all", async () => {
    await cluster.createTopic('moved')
    const rates = ['leader.replication.throttled.rate', 'follower.replication.throttled.rate']
    const replicas = { name: 'leader.replication.throttled.replicas', configOperation: 0, value: '0:1,0:2' }
    const alter = async (configOperation: number, value: string | null): Promise<number[]> => {
      const configs = rates.map(name => ({ name, configOperation, value }))
      const resources = [
        { resourceType: RESOURCE.topic, resourceName: 'moved', configs: [replicas] },
        { resourceType: RESOURCE.broker, resourceName: '2', configs },
      ]
      const { responses } = await raw.ask(incrementalAlterConfigs, 1, { resources, validateOnly: false })
      return responses.map(({ errorCode }) => errorCode)
    }
    const limits = async (): Promise<string[]> => {
      const wanted = { resourceType: RESOURCE.broker, resourceName: '2', configurationKeys: rates }
      const request = { resources: [wanted], includeSynonyms: false, includeDocumentation: false }
      const { results } = await raw.ask(describeConfigs, 4, request)
      return results[0]!.configs.map(({ name, value }) => `${name}=${value}`)
    }
    assert.deepEqual(await alter(0, '5000000'), [0, 0])
    assert.deepEqual(await limits(), rates.map(name => `${name}=5000000`).sort())
    assert.deepEqual(await alter(0, '0'), [0, KAFKA_ERRORS.INVALID_CONFIG])
    assert.deepEqual(await alter(1, null), [0, 0])
    assert.deepEqual(await limits(), [])
  })

  test('where groups and transactions are kept nobody changes anything by accident', async () => {
    for (const topic of ['__consumer_offsets', '__transaction_state']) {
      const topics = [{ ...newTopic, name: topic }]
      const created = await raw.ask(createTopics, 7, { topics, timeoutMs: 1_000, validateOnly: false })
      assert.equal(created.topics[0]!.errorCode, KAFKA_ERRORS.INVALID_TOPIC_EXCEPTION)

      // A client that names the topic, and allows its creation, gets it with the right settings.
      const wanted = { topics: [{ topicId: NO_UUID, name: topic }], allowAutoTopicCreation: true }
      const more = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false }
      const [found] = (await raw.ask(metadata, 9, { ...wanted, ...more })).topics
      assert.deepEqual([found!.partitions.length, found!.isInternal], [50, true])
      assert.deepEqual(await configOf(topic, 'cleanup.policy'), { 'cleanup.policy': 'compact' })

      await assert.rejects(admin.createPartitions({ topicPartitions: [{ topic, count: 60 }] }))
      await assert.rejects(admin.deleteTopics({ topics: [topic] }))
      assert.equal((await admin.fetchTopicMetadata({ topics: [topic] })).topics[0]!.partitions.length, 50)
    }
  })

  test('the cluster tells its id and its brokers, of whom any takes changes', async () => {
    const request = {
      includeClusterAuthorizedOperations: false,
      endpointType: 1,
      includeFencedBrokers: false,
    }
    const { brokers, clusterId, controllerId } = await raw.ask(describeCluster, 2, request)
    assert.deepEqual([brokers.map(({ brokerId }) => brokerId), controllerId], [[1, 2, 3], 2])
    assert.notEqual(clusterId, '')
  })

  test('a client that asks what it may do may do everything with the cluster and with topics', async () => {
    await cluster.createTopic('open')
    const asked = { includeClusterAuthorizedOperations: true, includeTopicAuthorizedOperations: true }
    const topics = [{ topicId: NO_UUID, name: 'open' }]
    const metadataAnswer = await raw.ask(metadata, 9, { topics, allowAutoTopicCreation: false, ...asked })
    const whole = { ...asked, endpointType: 1, includeFencedBrokers: false }
    const { clusterAuthorizedOperations } = await raw.ask(describeCluster, 2, whole)
    const some = { topics: [{ name: 'open' }], responsePartitionLimit: 1, cursor: null }
    const partitions = await raw.ask(describeTopicPartitions, 0, some)

    // One bit for each operation that the resource has: bit 3 is READ, bit 12 IDEMPOTENT_WRITE.
    const [topic, everything] = [0b0_1101_1111_1000, 0b1_1111_1010_0000]
    assert.deepEqual(
      [metadataAnswer.topics[0]!.topicAuthorizedOperations, partitions.topics[0]!.topicAuthorizedOperations],
      [topic, topic],
    )
    assert.deepEqual(
      [metadataAnswer.clusterAuthorizedOperations, clusterAuthorizedOperations],
      [everything, everything],
    )
  })

  test('a client that asks what it may do may do everything with groups', async () => {
    await cluster.createTopic('read')
    const newest = new Admin({ clientId: 'test', bootstrapBrokers: cluster.brokers })
    const partitionOffsets = [{ partition: 0, offset: 0n }]
    await newest.alterConsumerGroupOffsets({ groupId: 'open', topics: [{ name: 'read', partitionOffsets }] })
    const groups = await newest.describeGroups({ groups: ['open'], includeAuthorizedOperations: true })
    await newest.close()
    // READ, DELETE, DESCRIBE, DESCRIBE_CONFIGS, ALTER_CONFIGS
    assert.equal(groups.get('open')!.authorizedOperations, 0b1101_0100_1000)
  })
})
