import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch, produceRequest, record } from '../harness/kafka/requests.ts'
import { createTopic, kafkaPort } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

describe('configs of one broker, one group, and all brokers', () => {
  let cluster: InnerCluster
  before(async () => {
    cluster = await InnerCluster.start(3)
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  test("a broker's own limit holds there, and only there", async () => {
    await cluster.dmq('config', 'set', '--broker', '1', 'message.max.bytes=1000')
    assert.match(await cluster.dmq('config', 'list', '--broker', '1'), /message\.max\.bytes\s+1000\b/)
    const topicId = await createTopic(cluster, 'sizes', { assignments: [[1], [2]] })
    const codes = []
    for (const index of [0, 1]) {
      const client = await RawClient.connect(await kafkaPort(cluster, cluster.storage[index]))
      const request: any = produceRequest({ name: 'sizes', topicId }, batch([record('x'.repeat(2_000))]), {
        index,
      })
      codes.push((await client.ask(produce, 9, request)).topics[0]!.partitions[0]!.errorCode)
      client.close()
    }
    assert.deepEqual(codes, [KAFKA_ERRORS.MESSAGE_TOO_LARGE, KAFKA_ERRORS.NONE])
  })

  test('a limit that changes after the first write holds from then on, wherever it is set', async () => {
    const topicId = await createTopic(cluster, 'changing', { assignments: [[3]] })
    const client = await RawClient.connect(await kafkaPort(cluster, cluster.storage[2]))
    const request: any = produceRequest({ name: 'changing', topicId }, batch([record('x'.repeat(2_000))]))
    const gets = (code: number) =>
      until(
        `a write gets ${code}`,
        async () => (await client.ask(produce, 9, request)).topics[0]!.partitions[0]!.errorCode === code,
      )
    await gets(KAFKA_ERRORS.NONE)
    await cluster.dmq('config', 'set', '--broker', '3', 'message.max.bytes=1000')
    await gets(KAFKA_ERRORS.MESSAGE_TOO_LARGE)
    await cluster.dmq('topic', 'alter', 'changing', '--config', 'max.message.bytes=5000')
    await gets(KAFKA_ERRORS.NONE)
    client.close()
  })

  test('a group takes its own configs, and no others', async () => {
    const set = (config: object) => cluster.write('PATCH', '/configs', { group: 'billing', config })
    assert.equal((await set({ 'consumer.session.timeout.ms': '50000' })).status, 200)
    assert.match(
      await cluster.dmq('config', 'list', '--group', 'billing'),
      /consumer\.session\.timeout\.ms\s+50000/,
    )
    assert.doesNotMatch(await cluster.dmq('config', 'list', '--group', 'other'), /50000/)
    assert.match(
      (await set({ 'num.partitions': '2' })).body.error.message,
      /"num\.partitions" cannot be set for one group/,
    )
  })

  test("a new topic follows the cluster's min.insync.replicas, once that is set", async () => {
    const configOfNew = async (name: string) => {
      await createTopic(cluster, name, { numPartitions: 1, replicationFactor: 3 })
      return (await cluster.read(`/topics/${name}`)).body.config['min.insync.replicas']
    }
    assert.equal(await configOfNew('before'), '2')
    await cluster.dmq('config', 'set', 'min.insync.replicas=3')
    assert.equal(await configOfNew('after'), undefined)
  })
})
