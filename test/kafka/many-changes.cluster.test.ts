import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { createTopics } from '../../src/shared/protocol/kafka/apis/create-topics.ts'
import { metadata } from '../../src/shared/protocol/kafka/apis/metadata.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { kafkaPort } from '../harness/kafka-cluster.ts'

describe('many changes in one request', () => {
  let cluster: InnerCluster
  before(async () => {
    cluster = await InnerCluster.start(3)
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  test('1,200 topics are created, each with its own outcome, and spread evenly', async () => {
    const client = await RawClient.connect(await kafkaPort(cluster))
    const topics = Array.from({ length: 1_202 }, (_, i) => ({
      name: `t${i}`,
      numPartitions: i === 7 ? 0 : 1,
      replicationFactor: i === 700 ? 4 : 1,
      assignments: [],
      configs: [],
    }))
    const answer = await client.ask(createTopics, 4, { topics, timeoutMs: 120_000, validateOnly: false })
    const all = await client.ask(metadata, 1, { topics: null } as never)
    client.close()

    assert.deepEqual(
      answer.topics
        .filter(({ errorCode }) => errorCode !== KAFKA_ERRORS.NONE)
        .map(({ name, errorCode }) => [name, errorCode]),
      [
        ['t7', KAFKA_ERRORS.INVALID_PARTITIONS],
        ['t700', KAFKA_ERRORS.INVALID_REPLICATION_FACTOR],
      ],
    )
    const leaders = all.topics.map(({ partitions }) => partitions[0]!.leaderId)
    const counts = Array.from(Map.groupBy(leaders, id => id).values(), some => some.length)
    assert.ok(counts.length === 3 && counts.every(count => Math.abs(count - 400) <= 40), `${counts}`)
  })

  test('POST /changes takes only changes of topics, configs and quotas', async () => {
    const { body } = await cluster.write('POST', '/changes', {
      changes: [
        {
          method: 'POST',
          path: '/topics',
          body: { topicName: 'one', numPartitions: 1, replicationFactor: 1 },
        },
        { method: 'DELETE', path: '/topics/none' },
        { method: 'DELETE', path: '/brokers/1' },
        { method: 'DELETE', path: '/topics/%' },
      ],
    })
    assert.deepEqual(
      body.failures.map((failure: any) => failure?.code),
      [undefined, 'UNKNOWN_TOPIC', 'NOT_FOUND', 'INVALID_REQUEST'],
    )
    assert.equal((await cluster.read('/topics/one')).status, 200)
  })
})
