import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { dmq } from '../harness/cli.ts'
import { copy, refusedCopy } from '../harness/copying.ts'
import { until } from '../harness/until.ts'
import { framed, optional, order, registryAt } from './registry-client.ts'

const SPACED =
  '{ "name": "Order", "type": "record", "fields": [ { "name": "id", "type": { "type": "long" } } ] }'

/** A topic as another registry leaves it: keys in an older form, other spellings, and records that DMQ does not know. */
const FOREIGN: readonly [object, object | null][] = [
  [{ keytype: 'NOOP', magic: 0 }, null],
  [
    { keytype: 'SCHEMA', subject: 'orders-value', version: 1, magic: 1 },
    { subject: 'orders-value', version: 1, id: 21, schema: SPACED, deleted: false },
  ],
  [
    { subject: 'broken', version: 3, magic: 0, keytype: 'SCHEMA' },
    { subject: 'broken', version: 3, id: 40, schema: '{"type":"recrd"}' },
  ],
  [
    { keytype: 'SCHEMA', subject: 'gone', version: 1, magic: 1 },
    { subject: 'gone', version: 1, id: 22, schemaType: 'JSON', schema: '{}', ts: 1 },
  ],
  [
    { keytype: 'DELETE_SUBJECT', subject: 'gone', magic: 0 },
    { subject: 'gone', version: 1 },
  ],
  [{ magic: 0, keytype: 'CONFIG', subject: 'orders-value' }, { compatibilityLevel: 'FULL' }],
  [{ keytype: 'CONTEXT', tenant: 'default', context: '.a', magic: 0 }, { context: '.a' }],
]

async function withForeignRegistry(): Promise<Cluster> {
  const cluster = await startCluster({
    topics: { _schemas: { config: { 'cleanup.policy': 'compact' } }, orders: 1 },
  })
  await cluster.produce(
    '_schemas',
    ...FOREIGN.map(([key, value]) => ({ key: JSON.stringify(key), value: value && JSON.stringify(value) })),
  )
  await cluster.produce('orders', { value: framed(21) })
  return cluster
}

test('the topic of another registry is served read-only, and that registry goes on', async () => {
  await using cluster = await withForeignRegistry()
  const registry = registryAt(cluster.schemaRegistryUrl)
  assert.deepEqual(await registry.get('/subjects'), ['broken', 'orders-value'])
  assert.deepEqual(await registry.get('/config/orders-value'), { compatibilityLevel: 'FULL' })
  assert.deepEqual(await registry.get('/mode'), { mode: 'READONLY' })
  for (const id of [21, 22, 40]) assert.equal((await registry.get(`/schemas/ids/${id}`)).id, id)
  assert.equal((await registry.register('orders-value', order())).id, 21)
  assert.equal((await registry.ok('POST', '/subjects/broken', { schema: '{"type":"recrd"}' })).id, 40)
  assert.match(
    await registry.refused(42205, 'POST', '/subjects/new/versions', { schema: '"int"' }),
    /belongs to another one.*dmq schema adopt/,
  )
  await registry.refused(42205, 'DELETE', '/subjects/broken')

  const key = '{"keytype":"SCHEMA","subject":"later","version":1,"magic":1}'
  await cluster.produce('_schemas', { key, value: JSON.stringify({ id: 41, schema: '"int"' }) })
  assert.equal((await registry.get('/subjects/later/versions/latest')).id, 41)
  assert.equal((await cluster.records('_schemas')).length, FOREIGN.length + 1)
})

test('a topic is not marked as that of the registry while it may lose records', async () => {
  await using cluster = await withForeignRegistry()
  const marking = dmq([cluster.restUrl], 'topic', 'alter', '_schemas', '--config', 'dmq.schema.registry=true')
  await assert.rejects(marking, /unclean\.leader\.election\.enable=false/)
})

test('dmq copy brings subjects, versions and ids, and after dmq schema adopt the registry goes on from them', async () => {
  await using source = await withForeignRegistry()
  await using target = await startCluster()
  const [ends, registry] = [
    `--from kafka://${source.brokers[0]} --to ${target.restUrl}`,
    registryAt(target.schemaRegistryUrl),
  ]
  assert.match(await copy(`${ends} --topic orders`), /the source has a schema registry.*--topic _schemas/)
  assert.doesNotMatch(await copy(ends), /--topic _schemas/)
  assert.deepEqual(
    await registry.get('/schemas?deleted=true'),
    await registryAt(source.schemaRegistryUrl).get('/schemas?deleted=true'),
  )
  assert.equal((await target.records('orders', { decode: true }))[0]!.value, '{"id":1}')
  assert.match(
    await registry.refused(42205, 'POST', '/subjects/new/versions', { schema: '"int"' }),
    /being copied/,
  )
  await assert.rejects(dmq([target.restUrl], 'schema', 'adopt'), /dmq copy --finish/)

  await copy(`${ends} --finish`)
  await dmq([target.restUrl], 'schema', 'adopt')
  assert.partialDeepStrictEqual(await registry.register('orders-value', order(optional('a'))), {
    id: 41,
    version: 2,
  })
  assert.equal((await registry.register('new', order())).id, 21)
  assert.match(
    await registry.refused(40901, 'POST', '/subjects/broken/versions', { schema: '"int"' }),
    /cannot be compared/,
  )
})

test('a permanent deletion outlasts compaction and a restart, under any spelling of its key, and its id stays used', async () => {
  await using cluster = await withForeignRegistry()
  const registry = registryAt(cluster.schemaRegistryUrl)
  await dmq([cluster.restUrl], 'schema', 'adopt')
  await dmq([cluster.restUrl], 'topic', 'alter', '_schemas', '--config', 'max.compaction.lag.ms=1000')
  for (const query of ['', '?permanent=true']) await registry.ok('DELETE', `/subjects/broken${query}`)
  await until('compaction has removed the subject and its tombstones', async () => {
    await registry.ok('PUT', '/config', { compatibility: 'BACKWARD' })
    await cluster.advance(2 * 86_400_000)
    return (await cluster.records('_schemas')).every(({ key }) => !key!.includes('broken'))
  })
  await cluster.broker(1).kill()
  await cluster.broker(1).start()
  assert.deepEqual(await registry.get('/subjects?deleted=true'), ['gone', 'orders-value'])
  assert.equal((await registry.register('new', '"int"')).id, 41)
})

test('a backup has the registry, and a cluster with ids of its own does not take it', async context => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-schemas-'))
  context.after(() => rmSync(folder, { recursive: true }))
  await using source = await startCluster()
  const first = await registryAt(source.schemaRegistryUrl).register('orders-value', order())
  await copy(`--from kafka://${source.brokers[0]} --to ${folder}`)
  assert.match(
    await refusedCopy(`--from ${folder} --to ${source.restUrl}`),
    /a schema registry with ids of its own/,
  )

  await using restored = await startCluster({ from: folder })
  const registry = registryAt(restored.schemaRegistryUrl)
  assert.deepEqual(await registry.get('/subjects/orders-value/versions/1'), first)
  assert.equal((await registry.register('other', '"int"')).id, first.id + 1)
})
