import assert from 'node:assert/strict'
import { test } from 'node:test'
import { SCHEMAS_CONFIG } from '../../src/shared/metadata/schemas-topic.ts'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { errorNameOf } from '../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../src/shared/protocol/kafka/fields.ts'
import { startCluster } from '../../src/testing/index.ts'
import { ask } from '../harness/http.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch, produceRequest } from '../harness/kafka/requests.ts'
import { until } from '../harness/until.ts'
import { framed, order, type RegistryClient, registriesOf } from './registry-client.ts'

/** Asks until the answer is no outage. */
function answered(registry: RegistryClient, method: string, path: string, body?: object) {
  return until(`${method} ${path} is answered`, async () => {
    const answer = await registry.send(method, path, body)
    return answer.status > 0 && answer.status < 500 && answer
  })
}

test('all nodes register at once while leaders are killed and paused: no id has two schemas, and none is lost', async () => {
  await using cluster = await startCluster({ brokers: 3 })
  const nodes = [...(await registriesOf(cluster)).values()]
  const texts = new Map<number, string>()
  let [sent, isOver] = [0, false]
  const writers = nodes.map(async (node, i) => {
    while (!isOver) {
      // Two writers in a row send the same schema.
      const number = sent++
      const schema = JSON.stringify({ type: 'fixed', name: 'F', size: number >> 1 })
      const { status, body } = await answered(node, 'POST', `/subjects/s${number}/versions`, { schema })
      assert.equal(status, 200, JSON.stringify(body))
      assert.equal(texts.get(body.id) ?? schema, schema, `id ${body.id}`)
      texts.set(body.id, schema)
      for (const path of [`/schemas/ids/${body.id}`, `/subjects/s${number}/versions/latest`])
        assert.equal((await answered(nodes[(i + 1) % nodes.length]!, 'GET', path)).body.schema, schema, path)
    }
  })
  const more = () => {
    const least = texts.size + 8
    return Promise.race([until('more are registered', async () => texts.size >= least), ...writers])
  }

  try {
    for (const fault of ['kill', 'pause', 'kill', 'pause'] as const) {
      await more()
      await cluster.settled({ withinMs: 120_000 })
      const leader = await cluster.leader('_schemas')
      await leader[fault]()
      await until('another broker leads', async () => (await cluster.leader('_schemas')).id !== leader.id)
      await (fault === 'kill' ? leader.start() : leader.resume())
    }
    await more()
  } finally {
    isOver = true
  }
  await Promise.all(writers)
  assert.equal(new Set(texts.values()).size, texts.size, 'no schema has two ids')
  for (const node of nodes) {
    const { body } = await answered(node, 'GET', '/schemas')
    assert.deepEqual([body.length, new Map(body.map(({ id, schema }: any) => [id, schema]))], [sent, texts])
  }
})

test('without a leader known ids are served and validated, and unknown ones are an outage', async () => {
  await using cluster = await startCluster({ brokers: 2 })
  const nodes = await registriesOf(cluster)
  const create = (topicName: string, broker: number, config: object) =>
    ask('POST', `${cluster.restUrl}/api/v1/metadata/topics`, { topicName, assignments: [[broker]], config })
  await create('_schemas', 1, SCHEMAS_CONFIG)
  await create('orders', 2, { 'confluent.value.schema.validation': 'true' })
  await cluster.leader('_schemas')
  const other = nodes.get(2)!
  const { id } = (
    await answered(nodes.get(1)!, 'POST', '/subjects/orders-value/versions', other.bodyOf(order()))
  ).body
  await answered(other, 'GET', '/subjects')
  await cluster.leader('orders')
  await cluster.broker(1).kill()

  const client = await RawClient.connect(Number(cluster.brokers[1]!.split(':')[1]))
  const written = (schemaId: number) =>
    until('the broker leads', async () => {
      const records = batch([{ key: null, value: framed(schemaId), timestamp: Date.now() }])
      const { topics } = await client.ask(
        produce,
        9,
        produceRequest({ name: 'orders', topicId: NO_UUID }, records),
      )
      const name = errorNameOf(topics[0]!.partitions[0]!.errorCode)
      return name !== 'NOT_LEADER_OR_FOLLOWER' && name
    })
  const unknown = other.send('GET', `/schemas/ids/${id + 1}`)
  assert.equal((await other.get(`/schemas/ids/${id}`)).id, id)
  assert.deepEqual([await written(id), await written(id + 1)], ['NONE', 'NOT_ENOUGH_REPLICAS'])
  assert.deepEqual(await unknown.then(({ status, body }) => [status, body.error_code]), [503, 50004])

  await cluster.broker(1).start()
  assert.equal((await answered(other, 'GET', `/schemas/ids/${id + 1}`)).status, 404)
  assert.equal(await written(id + 1), 'INVALID_RECORD')
  client.close()
})
