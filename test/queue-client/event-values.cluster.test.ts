// What a handler gets of an event: schemas, bytes and large batches.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CompressionTypes } from 'kafkajs'
import { Reject } from '../../packages/dmq-queue/src/index.ts'
import { avroOf, registerUploads } from '../harness/avro-events.ts'
import { ask } from '../harness/http.ts'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import { until } from '../harness/until.ts'
import { create, dmq, drain, numbers, scene, useScene, valuesOf, write } from './event-scene.ts'

useScene()

test('an event whose schema is missing is dead and holds nothing up, and its retry decodes it', async () => {
  const { cluster } = scene
  const queue = await create('decoded', { topic: 'avro', keyBy: 'tenant' })
  const event = { n: 300, tenant: 'acme', type: 'file' }
  await cluster.produce('avro', { value: avroOf(1, event) }, { value: '{"n":1}' })
  assert.deepEqual(await valuesOf(queue), [{ n: 1 }])
  assert.match((await queue.job('0-0'))!.reason!, /its value cannot be decoded/)
  assert.equal(await registerUploads(cluster.schemaRegistryUrl, 'avro'), 1)
  assert.equal(await queue.retry('0-0'), true)
  assert.deepEqual(
    (await drain(queue)).map(({ key, value }) => [key, value]),
    [['acme', event]],
  )
})

test('Avro, Protobuf and JSON Schema arrive as JSON with all digits, and where reads their fields', async () => {
  const schemas = {
    AVRO: '{"type":"record","name":"Paid","fields":[{"name":"account","type":"long"},{"name":"kind","type":"string"}]}',
    PROTOBUF: 'syntax = "proto3"; message Paid { int64 account = 1; string kind = 2; }',
    JSON: '{"type":"object"}',
  }
  for (const [schemaType, schema] of Object.entries(schemas)) {
    const queue = await create(schemaType, { where: 'kind = "card"', keyBy: 'account' })
    const url = `${scene.cluster.schemaRegistryUrl}/subjects/${schemaType}-value/versions`
    assert.equal((await ask('POST', url, { schemaType, schema })).status, 200)
    for (const kind of ['cash', 'card']) {
      const value = `{"account":1234567890123456789,"kind":"${kind}"}`
      assert.partialDeepStrictEqual(
        await dmq('produce', schemaType, '--schema', 'latest', '--value', value),
        { code: 0 },
      )
    }
    // As in `dmq consume --decode`.
    const account = schemaType === 'JSON' ? 1234567890123456789n : '1234567890123456789'
    assert.deepEqual(
      (await drain(queue)).map(({ key, value }) => [key, value]),
      [[`${account}`, { account, kind: 'card' }]],
    )
  }
})

test('searches and removals compare the large numbers of a schema as numbers, and text as text', async () => {
  const queue = await create('longs')
  const schema = '{"type":"record","name":"Sum","fields":[{"name":"account","type":"long"}]}'
  await ask('POST', `${scene.cluster.schemaRegistryUrl}/subjects/longs-value/versions`, { schema })
  await dmq('produce', 'longs', '--schema', 'latest', '--value', '{"account":1234567890123456789}')
  await write('longs', { account: '1234567890123456789' })
  await until('both are jobs', async () => (await queue.counts()).available === 2)
  const where = ['--state', 'available', '--where', 'account = 1234567890123456789']
  assert.deepEqual((await dmq('job', 'list', 'longs', ...where)).out.match(/\b0-\d\b/g), ['0-0'])
  await dmq('job', 'remove', 'longs', ...where, '--yes')
  assert.deepEqual(
    (await drain(queue)).map(({ id }) => id),
    ['0-1'],
  )
})

test('bytes that fit the schema of another topic stay as they are, until their topic has it too', async () => {
  const { cluster } = scene
  const event = { n: 1, tenant: 'acme', type: 'file' }
  const value = avroOf(await registerUploads(cluster.schemaRegistryUrl, 'foreign'), event)
  const [bytes, keyed] = [
    await create('raw', { format: 'bytes' }),
    await create('picky', { topic: 'raw', keyBy: 'tenant' }),
  ]
  await cluster.produce('raw', { value })
  assert.deepEqual(
    (await valuesOf(bytes)).map(one => Buffer.from(one)),
    [value],
  )
  assert.deepEqual(await valuesOf(keyed), [])
  assert.match((await keyed.job('0-0'))!.reason!, /is of other topics. Register it as raw-value too/)
  await registerUploads(cluster.schemaRegistryUrl, 'raw')
  await keyed.retry('0-0')
  assert.deepEqual(await valuesOf(keyed), [event])
})

test('text, bytes and tombstones arrive as they were written, and headers decide nothing', async () => {
  const [text, bytes] = [
    await create('text', { format: 'text' }),
    await create('bytes', { topic: 'text', format: 'bytes' }),
  ]
  const headers = { 'dmq-job-id': 'copied', 'dmq-run-id': 'copied' }
  await scene.cluster.produce(
    'text',
    { value: 'a €', headers },
    { value: null, headers },
    { value: '', headers },
  )
  const jobs = await drain(text)
  assert.deepEqual(
    jobs.map(({ runId, value }) => [runId, value]),
    [
      ['0-0', 'a €'],
      ['0-1', null],
      ['0-2', ''],
    ],
  )
  assert.deepEqual(
    (await valuesOf(bytes)).map(one => one && Buffer.from(one).toString()),
    ['a €', null, ''],
  )
})

test('a batch that is larger than readers over REST open is run', async () => {
  const queue = await create('packed', { format: 'text' })
  const producer = clientOf(scene.cluster.brokers).producer()
  await producer.connect()
  const messages = numbers(70).map(() => ({ value: 'x'.repeat(500_000) }))
  await producer.send({ topic: 'packed', messages, compression: CompressionTypes.GZIP })
  await producer.disconnect()
  assert.deepEqual(
    await valuesOf(queue),
    messages.map(({ value }) => value),
  )
})

test('a value that parse refuses is retried, unless it throws Reject', async () => {
  let isOld = true
  function parse(value: unknown): unknown {
    if (value === 'junk') throw new Reject('junk')
    if (!isOld) return value
    isOld = false
    throw new Error('an unknown format')
  }
  const queue = await create('parsed', { parse })
  await write('parsed', 'new', 'junk')
  assert.deepEqual(
    (await drain(queue)).map(({ value, attempt }) => [value, attempt]),
    [['new', 2]],
  )
  assert.deepEqual(
    (await scene.cluster.deadLetters('parsed')).map(({ id }) => id),
    ['0-1'],
  )
})
