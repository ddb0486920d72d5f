import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { ClusterTarget } from '../../src/clients/copy/cluster-target.ts'
import { Later } from '../../src/clients/copy/patience.ts'
import type { Cluster } from '../harness/cluster.ts'
import { batchOfValues, sourceAt, targetAt } from '../harness/copying.ts'
import { ask } from '../harness/http.ts'
import { createTopic, kafkaPort, knownToAll, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

/** Repeats a step for as long as a copy would. */
function retry<T>(what: string, step: () => Promise<T>): Promise<T> {
  return until(what, () => step().catch(error => (error instanceof Later ? null : Promise.reject(error))))
}

describe('a copy goes on when brokers change between two of its steps', () => {
  let cluster: Cluster
  let target: ClusterTarget

  before(async () => {
    cluster = await startKafkaCluster(2)
    target = targetAt(cluster.metadata[0]!.url)
  })
  after(() => Promise.all([target?.close(), cluster?.[Symbol.asyncDispose]()]))

  test('the source has another leader', async t => {
    await createTopic(cluster, 'moved', { config: { 'retention.ms': '1234567' } })
    const address = { host: 'localhost', port: await kafkaPort(cluster) }
    const source = sourceAt(address)
    t.after(() => source.close())
    const { topics } = await retry('it is listed', () => source.topics(name => name === 'moved', []))

    await cluster.dmq('reassign', 'start', 'moved-0=102')
    await until(
      '102 leads',
      async () => (await cluster.read('/topics/moved/partitions/0')).body.leader === 102,
    )
    await knownToAll(cluster.metadata[0]!.url)
    const facts = await retry('its facts are read', () => source.facts(topics[0]!))
    assert.partialDeepStrictEqual(facts, { config: { 'retention.ms': '1234567' } })
  })

  test('the first piece is committed after its answer: the log still begins where that of the source does', async () => {
    await createTopic(cluster, 'slow', { assignments: [[101, 102]], config: { 'dmq.copy.of': 'test' } })
    const [leader, follower] = cluster.storage
    const piece = { partition: 0, at: 0, start: 1, batches: [batchOfValues('deleted', 'kept')] }
    follower!.pause()
    const answers = await target.append('slow', 'test', [piece]).finally(() => follower!.wake())
    assert.deepEqual(answers, [{ partition: 0, why: 'its records are not committed yet' }])
    await until('the log begins at 1', async () => {
      const { body } = await ask('GET', `${leader!.url}/api/v1/storage/partitions/slow/0`)
      return body.logStartOffset === 1
    })
  })

  test('brokers of the target are away: the topic is created when they are back, with all its replicas', async () => {
    const topic = { name: 'late', origin: 'test', config: {}, partitions: 1, replicationFactor: 2 }
    for (const node of cluster.storage) {
      await node.end('SIGTERM')
      await until(
        'it is fenced',
        async () => (await cluster.read(`/brokers/${node.entry.id}`)).body.status === 'OFFLINE',
      )
    }
    await target.topics()
    await assert.rejects(target.ensure(topic, true), Later)

    for (const node of cluster.storage) node.start()
    await retry('it is created', () => target.ensure(topic, true).then(() => true))
    assert.equal((await cluster.read('/topics/late')).body.replicationFactor, 2)
  })

  test('a broker of the target is decommissioned: nobody waits for it', async () => {
    // The test before has restarted it, and a topic may be created before its replicas are back.
    await until('101 is back', async () => (await cluster.read('/brokers/101')).body.status === 'ONLINE')
    await cluster.write('POST', '/brokers/102/decommission')
    await target.topics()
    await target.ensure(
      { name: 'fewer', origin: 'test', config: {}, partitions: 1, replicationFactor: 2 },
      true,
    )
    assert.equal((await cluster.read('/topics/fewer')).body.replicationFactor, 1)
  })
})
