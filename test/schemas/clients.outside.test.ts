import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { ForeignClient } from '../harness/foreign-client.ts'
import { unlessInstalled } from '../harness/installed.ts'
import {
  FRANZ_GO_REGISTRY,
  KAFKAJS_SERIALIZERS,
  NODE_SERIALIZERS,
  PROTOC,
  PYTHON_SERIALIZERS,
} from '../harness/schema-clients.ts'
import { framed, optional, order, registriesOf, registryAt } from './registry-client.ts'
import { ORDER, SHAPES, type Shape } from './shop.ts'

type Written = { readonly bytes: string; readonly headers: Readonly<Record<string, string>> }

describe('the clients of schema registries', unlessInstalled(PYTHON_SERIALIZERS), () => {
  let cluster: Cluster
  let clients: Record<'python' | 'node' | 'kafkajs' | 'go' | 'protoc', ForeignClient>

  before(async () => {
    cluster = await startCluster({ brokers: 3 })
    // Each asks another node.
    const [first, second, third] = Array.from((await registriesOf(cluster)).values(), ({ url }) => url)
    clients = {
      python: new ForeignClient(PYTHON_SERIALIZERS, first!),
      node: new ForeignClient(NODE_SERIALIZERS, second!),
      kafkajs: new ForeignClient(KAFKAJS_SERIALIZERS, cluster.schemaRegistryUrl),
      go: new ForeignClient(FRANZ_GO_REGISTRY, third!),
      protoc: new ForeignClient(PROTOC, ''),
    }
  })
  after(() => {
    for (const client of Object.values(clients ?? {})) client.kill()
    return cluster?.stop()
  })

  /** Serializers of Protobuf take compiled files. */
  async function compiled(shape: Shape): Promise<object> {
    if (shape.type !== 'PROTOBUF') return shape
    const imports = { [shape.reference.name]: shape.reference.text }
    const files = [shape.reference, { name: 'order.proto', text: shape.text }]
    return {
      ...shape,
      descriptors: await Promise.all(
        files.map(({ name, text }) => clients.protoc.call('compile', { name, text, imports })),
      ),
    }
  }

  /** The topic validates the record, and DMQ decodes it. */
  async function assertStored(topic: string, { bytes, headers }: Written): Promise<void> {
    const named = Object.entries(headers).map(([name, value]) => [name, Buffer.from(value, 'base64')])
    await cluster.produce(topic, { value: Buffer.from(bytes, 'base64'), headers: Object.fromEntries(named) })
    assert.deepEqual(JSON.parse((await cluster.records(topic, { decode: true })).at(-1)!.value!), ORDER)
  }

  for (const plain of SHAPES)
    test(`${plain.type}: all find one schema with its reference, and each reads what the others write`, async () => {
      const [shape, topic] = [await compiled(plain), plain.type.toLowerCase()]
      await cluster.createTopic(topic, { config: { 'confluent.value.schema.validation': 'true' } })
      const names = ['python', 'node', 'kafkajs'] as const
      for (const writer of names) {
        const written: Written = await clients[writer].call('write', { shape, topic, value: ORDER })
        await assertStored(topic, written)
        assert.equal((await clients.go.call('schemaOf', written)).references[0].name, plain.reference.name)
        // The client of kafkajs neither writes nor reads the message indexes of Protobuf.
        for (const reader of names.filter(
          name => plain.type !== 'PROTOBUF' || (name === 'kafkajs') === (writer === 'kafkajs'),
        ))
          assert.deepEqual(
            await clients[reader].call('read', { shape, topic, ...written }),
            ORDER,
            `${writer} to ${reader}`,
          )
      }
      assert.deepEqual(
        await registryAt(cluster.schemaRegistryUrl).get(`/subjects/${topic}-value/versions`),
        [1],
      )

      const inHeader: Written = await clients.python.call('write', {
        shape,
        topic,
        value: ORDER,
        inHeader: true,
      })
      assert.deepEqual(Object.keys(inHeader.headers), ['__value_schema_id'])
      await assertStored(topic, inHeader)
      for (const reader of ['python', 'node'] as const)
        assert.deepEqual(await clients[reader].call('read', { shape, topic, ...inHeader }), ORDER)
    })

  test('a nested message behind a map is found by its indexes', async () => {
    const [shape, topic] = [await compiled({ ...SHAPES[2]!, message: 'shop.Outer.Inner' }), 'nested']
    await cluster.createTopic(topic)
    await assertStored(topic, await clients.python.call('write', { shape, topic, value: ORDER }))
  })

  test('franz-go registers, checks, configures, lists and deletes', async () => {
    const [subject, { go }] = ['go-value', clients]
    const asked = (json: object) => ({ subject, schema: { schema: JSON.stringify(json) } })
    const { id, version } = await go.call('register', asked(order()))
    assert.equal(version, 1)
    assert.equal((await go.call('lookUp', asked(order()))).id, id)
    assert.equal(
      (await go.call('schemaOf', { bytes: framed(id).toString('base64') })).schema,
      JSON.stringify(order()),
    )
    assert.equal(await go.call('full', { subject }), 'FULL')
    assert.equal((await go.call('check', asked(order(optional('a'))))).is_compatible, true)
    assert.match(
      (await go.call('check', asked(order({ name: 'a', type: 'int' })))).messages[0],
      /^Order\.a: /,
    )
    await assert.rejects(go.call('register', asked(order({ name: 'a', type: 'int' }))), /incompatible/)
    assert.ok((await go.call('all')).some((one: any) => one.subject === subject && one.id === id))
    assert.deepEqual((await go.call('referrers', { subject })) ?? [], [])
    assert.deepEqual(await go.call('delete', { subject }), [1])
  })
})
