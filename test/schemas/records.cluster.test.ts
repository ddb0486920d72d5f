import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, test } from 'node:test'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { errorNameOf } from '../../src/shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../src/shared/protocol/kafka/fields.ts'
import type { NewRecord } from '../../src/shared/protocol/kafka/records.ts'
import { parseSchema } from '../../src/shared/schemas/parse-schema.ts'
import { withSchemaId } from '../../src/shared/schemas/wire.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch, CODECS, produceRequest } from '../harness/kafka/requests.ts'
import { framed, order, type RegistryClient, registryAt } from './registry-client.ts'

describe('records with schemas', () => {
  let cluster: Cluster
  let registry: RegistryClient

  before(async () => {
    cluster = await startCluster()
    registry = registryAt(cluster.schemaRegistryUrl)
  })
  beforeEach(() => cluster.reset())
  after(() => cluster?.stop())

  const recordsUrl = (topic: string) => `${cluster.restUrl}/api/v1/metadata/records/${topic}`

  async function read(query: Record<string, string>): Promise<any[]> {
    const text = await (await fetch(`${recordsUrl('orders')}?${new URLSearchParams(query)}`)).text()
    return text
      .trim()
      .split('\n')
      .map(line => JSON.parse(line))
      .filter(line => 'offset' in line)
  }

  /** Resolves with the name of the error, and the records that it names. */
  async function produced(
    name: string,
    records: readonly Partial<NewRecord>[],
    codec = 0,
  ): Promise<[string, number[]]> {
    const client = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
    const bytes = batch(
      records.map(record => ({ key: null, value: null, timestamp: Date.now(), ...record })),
      { codec },
    )
    const { topics } = await client.ask(produce, 9, produceRequest({ name, topicId: NO_UUID }, bytes))
    client.close()
    const { errorCode, recordErrors } = topics[0]!.partitions[0]!
    return [errorNameOf(errorCode), recordErrors.map(({ batchIndex }) => batchIndex)]
  }

  test('REST decodes when it is asked to, searches the JSON, and says why it cannot', async () => {
    const text = JSON.stringify(
      order(
        { name: 'sum', type: { type: 'bytes', logicalType: 'decimal', precision: 9, scale: 2 } },
        { name: 'city', type: 'string' },
      ),
    )
    await registry.register('other-value', text)
    const { id } = await registry.register('orders-value', text)
    const encoded = (json: string) =>
      withSchemaId(id, parseSchema({ type: 'AVRO', text, imports: [] }).encode(json))
    const [small, large] = [
      '{"id":1,"sum":"9.50","city":"Oslo"}',
      '{"id":"9223372036854775807","sum":"120.00","city":"Lima"}',
    ]
    await cluster.createTopic('orders')
    await cluster.produce(
      'orders',
      { key: 'a', value: encoded(small) },
      { key: Buffer.alloc(8), value: encoded(large) },
      { value: framed(id) },
      { value: '{"sum":"500"}' },
      { key: 'a' },
    )

    const [plain, lines] = [await read({}), await read({ decode: 'true' })]
    assert.deepEqual(
      lines.map(({ decoded, ...line }) => line),
      plain,
    )
    const schema = { id, subject: 'orders-value', version: 1, schemaType: 'AVRO' }
    assert.deepEqual(
      lines.map(({ decoded }) => decoded),
      [
        { value: { ...schema, json: small } },
        { key: { error: 'the registry has no schema 0' }, value: { ...schema, json: large } },
        { value: { error: `it does not fit schema ${id}: the record ends inside a number` } },
        undefined,
        undefined,
      ],
    )

    const found = async (query: Record<string, string>) =>
      (await read({ decode: 'true', ...query })).map(({ offset }) => offset)
    assert.deepEqual(await found({ where: 'sum > 100' }), [1])
    assert.deepEqual(await found({ where: 'id = 9223372036854775807' }), [1])
    assert.deepEqual(await found({ where: 'id = 9223372036854775806' }), [])
    assert.deepEqual(await found({ filter: '"city":"Oslo"' }), [0])
    assert.deepEqual(await found({ where: 'city exists', newestFirst: 'true' }), [1, 0])
    assert.deepEqual(await found({ where: 'city exists', from: '-1' }), [1])
    assert.deepEqual(await found({ where: 'city exists', decode: 'false' }), [])
    const [cut] = await read({ decode: 'true', contentMax: '30', limit: '1' })
    assert.deepEqual([cut.decoded.value.json, 'cut' in cut], [small.slice(0, 30), true])

    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/x-ndjson' },
      body: JSON.stringify(lines[0]),
    }
    assert.equal(await (await fetch(recordsUrl('orders'), request)).text(), '{"partition":0,"offset":5}\n')
    assert.deepEqual((await cluster.records('orders', { decode: true })).map(({ value }) => value).slice(3), [
      '{"sum":"500"}',
      null,
      small,
    ])
  })

  test('records that claim a billion items are shown as bytes, and those behind them are decoded', async () => {
    const { id } = await registry.register('orders-value', { type: 'array', items: 'null' })
    await cluster.createTopic('orders')
    const bomb = { value: withSchemaId(id, Buffer.of(0x80, 0xa8, 0xd6, 0xb9, 0x07)) }
    await produced('orders', [...Array(20).fill(bomb), { value: withSchemaId(id, Buffer.of(2, 0)) }])
    const decoded = (await read({ decode: 'true' })).map(line => line.decoded.value)
    assert.equal(decoded.pop().json, '[null]')
    for (const { error } of decoded) assert.match(error, /as JSON it would have more than/)
  })

  test('a topic that validates takes the ids of its subject and tombstones, in any codec', async () => {
    const own = await registry.register('orders-value', order())
    const foreign = await registry.register('bills-value', '"int"')
    await cluster.createTopic('orders', {
      config: { 'confluent.value.schema.validation': 'true', 'dmq.validate.compressed.batches': 'false' },
    })
    const byGuid = ({ guid }: any) => ({
      value: Buffer.of(2),
      headers: [{ name: '__value_schema_id', value: Buffer.from(`01${guid.replaceAll('-', '')}`, 'hex') }],
    })
    const good = [{ value: framed(own.id) }, { key: Buffer.from('any') }, byGuid(own)]
    const bad = [
      { value: framed(foreign.id) },
      { value: framed(999) },
      { value: Buffer.from('{}') },
      { value: Buffer.of() },
      byGuid(foreign),
    ]
    for (const codec of Object.values(CODECS)) {
      assert.deepEqual(await produced('orders', good, codec), ['NONE', []])
      assert.deepEqual(await produced('orders', [...good, ...bad], codec), [
        'INVALID_RECORD',
        [3, 4, 5, 6, 7],
      ])
    }
    await assert.rejects(
      cluster.produce('orders', bad[0]!),
      /names schema \d+, which is not registered under the subject orders-value/,
    )
    const request = {
      method: 'POST',
      headers: { 'content-type': 'application/x-ndjson' },
      body: '{"value":"text"}',
    }
    assert.match(
      await (await fetch(recordsUrl('orders'), request)).text(),
      /INVALID_RECORD.*the value names no schema/,
    )
    assert.equal((await cluster.records('orders')).length, 3 * good.length)
  })

  test('keys are validated apart from values, and by their strategy', async () => {
    const subjects = ['t-key', 't-shop.Order', 'shop.Order']
    const ids = await Promise.all(
      subjects.map(
        async (subject, size) => (await registry.register(subject, { type: 'fixed', name: 'F', size })).id,
      ),
    )
    const records = ids.map(id => ({ key: framed(id), value: Buffer.from('any') }))
    const refused: number[][] = []
    for (const strategy of ['Topic', 'TopicRecord', 'Record']) {
      const config = {
        'confluent.key.schema.validation': 'true',
        'confluent.key.subject.name.strategy': `io.confluent.kafka.serializers.subject.${strategy}NameStrategy`,
      }
      await cluster.createTopic('t', { config })
      refused.push((await produced('t', records))[1])
      await cluster.deleteTopic('t')
    }
    assert.deepEqual(refused, [[1, 2], [2], []])
  })

  test('clients can neither write to the topic of the registry, nor weaken or delete it', async () => {
    await registry.register('s', order())
    assert.deepEqual(await produced('_schemas', [{ key: Buffer.from('{}') }]), [
      'INVALID_TOPIC_EXCEPTION',
      [],
    ])
    const change = async (method: string, path: string, body?: object) =>
      (await registry.send(method, `/api/v1/metadata${path}`, body)).body?.error?.code
    for (const config of [
      { 'cleanup.policy': 'delete' },
      { 'cleanup.policy': null },
      { 'dmq.schema.registry': null },
      { 'dmq.copy.of': 'x' },
      { 'unclean.leader.election.enable': 'true' },
    ])
      assert.equal(
        await change('PATCH', '/topics/_schemas', { config }),
        'INTERNAL_TOPIC',
        JSON.stringify(config),
      )
    assert.equal(await change('POST', '/topics/_schemas/partitions', { numPartitions: 2 }), 'INTERNAL_TOPIC')
    assert.equal(await change('DELETE', '/topics/_schemas'), 'INTERNAL_TOPIC')
    assert.equal(await change('DELETE', '/records/_schemas?before=latest'), 'INVALID_REQUEST')
    assert.equal(await change('PATCH', '/topics/_schemas', { config: { 'segment.ms': '60000' } }), undefined)
    await assert.rejects(
      cluster.createTopic('other', {
        config: { 'dmq.schema.registry': 'true', 'cleanup.policy': 'compact' },
      }),
      /for the topic _schemas only/,
    )
  })
})
