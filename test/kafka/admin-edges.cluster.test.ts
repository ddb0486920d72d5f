import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { incrementalAlterConfigs } from '../../src/shared/protocol/kafka/apis/alter-configs.ts'
import { createPartitions } from '../../src/shared/protocol/kafka/apis/create-partitions.ts'
import { deleteTopics } from '../../src/shared/protocol/kafka/apis/delete-topics.ts'
import { describeConfigs, RESOURCE } from '../../src/shared/protocol/kafka/apis/describe-configs.ts'
import { electLeaders } from '../../src/shared/protocol/kafka/apis/elect-leaders.ts'
import { metadata } from '../../src/shared/protocol/kafka/apis/metadata.ts'
import { alterPartitionReassignments } from '../../src/shared/protocol/kafka/apis/partition-reassignments.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../src/shared/protocol/kafka/fields.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'

describe('administrative requests at their edges', () => {
  let cluster: Cluster
  let raw: RawClient

  before(async () => {
    cluster = await startCluster({ brokers: 3, config: { 'auto.create.topics.enable': 'true' } })
    raw = await RawClient.connect(Number(cluster.brokers[1]!.split(':')[1]))
  })
  after(async () => {
    raw?.close()
    await cluster?.stop()
  })

  /** Describes a topic. A topic that is not there is created. */
  async function described(client: RawClient, name: string) {
    const topics = [{ topicId: NO_UUID, name }]
    const operations = { includeClusterAuthorizedOperations: false, includeTopicAuthorizedOperations: false }
    const answer = await client.ask(metadata, 12, { topics, allowAutoTopicCreation: true, ...operations })
    return answer.topics[0]!
  }

  /** Returns the replicas of each partition. */
  async function replicasOf(topic: string): Promise<number[][]> {
    return (await described(raw, topic)).partitions.map(({ replicaNodes }) => [...replicaNodes])
  }

  test('changes can be tried without being made', async () => {
    await cluster.createTopic('tried', { partitions: 2 })
    await cluster.createTopic('stays')
    const topics = [3, 1].map((count, i) => ({ name: ['tried', 'stays'][i]!, count, assignments: null }))
    const { results } = await raw.ask(createPartitions, 3, { topics, timeoutMs: 1_000, validateOnly: true })
    assert.deepEqual(
      results.map(({ errorCode }) => errorCode),
      [KAFKA_ERRORS.NONE, 37],
    )
    const change = async (resourceType: number, resourceName: string, name: string, value: string | null) => {
      const configs = [{ name, configOperation: 0, value }]
      const resources = [{ resourceType, resourceName, configs }]
      const answer = await raw.ask(incrementalAlterConfigs, 1, { resources, validateOnly: true })
      return answer.responses[0]!.errorCode
    }
    assert.deepEqual(
      [
        await change(RESOURCE.topic, 'tried', 'retention.ms', '5000'),
        await change(RESOURCE.topic, 'tried', 'retention.ms', 'soon'),
        await change(RESOURCE.topic, 'tried', 'retention.ms', null),
        await change(RESOURCE.broker, '', 'log.retention.ms', '5000'),
      ],
      [KAFKA_ERRORS.NONE, KAFKA_ERRORS.INVALID_CONFIG, KAFKA_ERRORS.INVALID_REQUEST, KAFKA_ERRORS.NONE],
    )
    const wanted = {
      resourceType: RESOURCE.topic,
      resourceName: 'tried',
      configurationKeys: ['retention.ms'],
    }
    const request = { resources: [wanted], includeSynonyms: false, includeDocumentation: false }
    const { results: described } = await raw.ask(describeConfigs, 4, request)
    assert.equal(described[0]!.configs[0]!.value, '604800000')
    assert.equal((await replicasOf('tried')).length, 2)
  })

  test('a config that is named twice, or has no value, is refused', async () => {
    await cluster.createTopic('unclear')
    const retention = { name: 'retention.ms', configOperation: 0 }
    for (const configs of [
      [retention, { ...retention, configOperation: 1 }].map(each => ({ ...each, value: '1' })),
      [{ ...retention, value: null }],
    ]) {
      const resources = [{ resourceType: RESOURCE.topic, resourceName: 'unclear', configs }]
      const { responses } = await raw.ask(incrementalAlterConfigs, 1, { resources, validateOnly: false })
      assert.equal(responses[0]!.errorCode, KAFKA_ERRORS.INVALID_REQUEST)
    }
  })

  test('a move keeps the number of replicas unless the request allows another one', async () => {
    await cluster.createTopic('moved', { replicas: 2 })
    const move = async (replicas: number[], allowReplicationFactorChange: boolean) => {
      const topics = [{ name: 'moved', partitions: [{ partitionIndex: 0, replicas }] }]
      const request = { timeoutMs: 1_000, allowReplicationFactorChange, topics }
      const answer = await raw.ask(alterPartitionReassignments, 1, request)
      return answer.responses[0]!.partitions[0]!.errorCode
    }
    const [before] = await replicasOf('moved')
    assert.equal(await move([before![0]!], false), KAFKA_ERRORS.INVALID_REPLICATION_FACTOR)
    assert.deepEqual(await replicasOf('moved'), [before])
    assert.equal(await move([before![0]!], true), KAFKA_ERRORS.NONE)
  })

  test('no topic has the name of a folder', async () => {
    for (const name of ['.', '..']) {
      const topics = [{ name, count: 3, assignments: null }]
      const { results } = await raw.ask(createPartitions, 3, {
        topics,
        timeoutMs: 1_000,
        validateOnly: false,
      })
      const deleted = await raw.ask(deleteTopics, 5, { topics: [], topicNames: [name], timeoutMs: 1_000 })
      const codes = [results[0]!.errorCode, deleted.responses[0]!.errorCode]
      assert.deepEqual(codes, [
        KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
        KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
      ])
    }
  })

  test('an election of an unknown kind is refused: it might lose records', async () => {
    const request = { electionType: 7, topicPartitions: null, timeoutMs: 1_000 }
    assert.equal((await raw.ask(electLeaders, 2, request)).errorCode, KAFKA_ERRORS.INVALID_REQUEST)
  })

  test('a topic that several clients name at once is there for all of them, and an impossible name is told', async () => {
    const addresses = cluster.brokers.flatMap(address => [address, address])
    const clients = await Promise.all(
      addresses.map(address => RawClient.connect(Number(address.split(':')[1]))),
    )
    for (let i = 0; i < 20; i++) {
      const found = await Promise.all(clients.map(client => described(client, `at-once-${i}`)))
      assert.deepEqual([...new Set(found.map(({ errorCode }) => errorCode))], [KAFKA_ERRORS.NONE])
    }
    assert.equal((await described(raw, 'not legal')).errorCode, KAFKA_ERRORS.INVALID_TOPIC_EXCEPTION)
    for (const client of clients) client.close()
  })
})
