import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { describeConfigs, RESOURCE, SOURCE } from '../../src/shared/protocol/kafka/apis/describe-configs.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { createTopic, kafkaPort } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

const MIN_INSYNC = 'min.insync.replicas'

describe('described configs', () => {
  let cluster: InnerCluster
  let client: RawClient
  before(async () => {
    const flags = { 'log-retention-check-interval-ms': '1234', 'connections-max-reauth-ms': '60000' }
    cluster = await InnerCluster.start(3, flags)
    client = await RawClient.connect(await kafkaPort(cluster))
  })
  after(async () => {
    client?.close()
    await cluster?.[Symbol.asyncDispose]()
  })

  async function configsOf(
    resourceType: number,
    resourceName: string,
    configurationKeys: string[] | null = null,
  ) {
    const resources = [{ resourceType, resourceName, configurationKeys }]
    const request = { resources, includeSynonyms: false, includeDocumentation: false }
    return (await client.ask(describeConfigs, 4, request)).results[0]!.configs
  }

  async function ofBroker(...names: string[]): Promise<(string | null)[]> {
    return (await configsOf(RESOURCE.broker, '1', names)).map(({ value }) => value)
  }

  test('a topic with three replicas: owns only what was given, and REST and the CLI show its default minimum', async () => {
    const config = { 'cleanup.policy': 'delete,compact' }
    await createTopic(cluster, 'three', { assignments: [[1, 2, 3]], config })
    const described = await configsOf(RESOURCE.topic, 'three')
    const own = described.filter(({ configSource }) => configSource === SOURCE.topic)
    assert.deepEqual(Object.fromEntries(own.map(({ name, value }) => [name, value])), config)
    const minimum = described.find(({ name }) => name === MIN_INSYNC)!
    assert.deepEqual([minimum.value, minimum.configSource], ['2', SOURCE.default])

    const views = [
      (await cluster.read('/topics/three')).body,
      (await cluster.read('/topics')).body.topics[0],
      (await cluster.read('/cluster')).body.topics[0],
    ]
    for (const view of views)
      assert.deepEqual([view.config, view.ownConfig], [{ ...config, [MIN_INSYNC]: '2' }, config])
    assert.match(await cluster.dmq('topic', 'describe', 'three'), /min\.insync\.replicas=2/)
  })

  test('a change of replicas that changes the minimum: the plan, the response and the CLI say so', async () => {
    await createTopic(cluster, 'shrinks', { numPartitions: 3, replicationFactor: 3 })
    const note = (names: string) => `with the new replicas, min.insync.replicas of ${names} falls from 2 to 1`
    const reassignments = [{ topic: 'shrinks', partition: 0, replicas: [1, 2] }]
    const plan = await cluster.write('POST', '/plan', { action: 'reassign', reassignments })
    assert.deepEqual(plan.body.notes, [note('shrinks-0')])
    assert.ok((await cluster.dmq('reassign', 'start', 'shrinks-0=1,2')).includes(note('shrinks-0')))
    const altered = await cluster.dmq('topic', 'alter', 'shrinks', '-r', '2')
    assert.ok(altered.includes(note('shrinks-1 and 1 more partition')), altered)
  })

  test('a broker: describes the options of its process', async () => {
    assert.deepEqual(await ofBroker('connections.max.reauth.ms', 'log.retention.check.interval.ms'), [
      '60000',
      '1234',
    ])
  })

  test('a broker: describes a replication factor that a new topic can have, and the minimum that goes with it', async () => {
    assert.deepEqual(await ofBroker('default.replication.factor', MIN_INSYNC), ['3', '2'])
    assert.ok((await cluster.write('POST', '/brokers/3/decommission')).status < 300)
    await until('the broker knows that one leaves', async () => (await ofBroker(MIN_INSYNC))[0] === '1')
    assert.deepEqual(await ofBroker('default.replication.factor'), ['2'])
    await createTopic(cluster, 'usual', { numPartitions: 1, replicationFactor: 2 })
  })
})
