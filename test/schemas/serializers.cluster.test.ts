import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, test } from 'node:test'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { runCommand } from '../harness/cli.ts'
import { framed, optional, order, type RegistryClient, registryAt } from './registry-client.ts'

describe("the requests of Confluent's serializers and tools", () => {
  let cluster: Cluster
  let registry: RegistryClient

  before(async () => {
    cluster = await startCluster()
    registry = registryAt(cluster.schemaRegistryUrl)
  })
  beforeEach(() => cluster.reset())
  after(() => cluster?.stop())

  const post = (subject: string, schema: unknown, more?: object) =>
    ['POST', `/subjects/${subject}/versions`, registry.bodyOf(schema, more)] as const
  const money = { type: 'fixed', name: 'Money', namespace: 'shop', size: 8 }
  const references = [{ name: 'shop.Money', subject: 'money', version: 1 }]
  const priced = (type: unknown) => order({ name: 'sum', type })
  const metadata = (properties: object) => ({ metadata: { properties } })

  test('an Avro schema with its references written out is the one that has the references', async () => {
    await registry.register('money', money)
    const stored = await registry.register('s', priced('shop.Money'), { references })
    assert.deepEqual(await registry.ok('POST', '/subjects/s', registry.bodyOf(priced(money))), stored)
    assert.deepEqual(await registry.register('s', priced(money)), stored)
    assert.deepEqual(await registry.register('s', priced(money), { references }), stored)
    await registry.refused(40403, 'POST', '/subjects/s', registry.bodyOf(priced({ ...money, size: 4 })))
    assert.deepEqual(await registry.get(`/schemas/ids/${stored.id}/schema?format=resolved`), priced(money))
  })

  test('metadata can be added without a schema, and finds the latest version that has it', async () => {
    await registry.refused(42201, 'POST', '/subjects/s/versions', metadata({ major: '1' }))
    const { schema } = await registry.register('s', '{}', { schemaType: 'JSON', ...metadata({ major: '1' }) })
    const add = (properties: object) => registry.ok('POST', '/subjects/s/versions', metadata(properties))
    for (const _ of [1, 2])
      assert.partialDeepStrictEqual(await add({ major: '1', owner: 'a' }), {
        version: 2,
        schemaType: 'JSON',
        schema,
      })
    await add({ major: '2', owner: 'a' })
    const found = async (query: string) => (await registry.get(`/subjects/s/metadata?${query}`)).version
    assert.equal(await found('key=owner&value=a'), 3)
    assert.equal(await found('key=owner&value=a&key=major&value=1'), 2)
    await registry.ok('DELETE', '/subjects/s/versions/3')
    await registry.refused(40403, 'GET', '/subjects/s/metadata?key=major&value=2')
    assert.equal(await found('key=major&value=2&deleted=true'), 3)
    await registry.refused(400, 'GET', '/subjects/s/metadata?key=major')
    assert.deepEqual(await registry.get('/subjects/s/versions?deletedAsNegative=true'), [1, 2, -3])
  })

  test('confluent:version follows the version, and asks for a new one by naming the next', async () => {
    const stating = (version: string) => metadata({ 'confluent:version': version })
    const first = await registry.register('s', order(), stating('0'))
    assert.partialDeepStrictEqual(first, stating('1'))
    assert.deepEqual(await registry.register('s', order(), stating('0')), first)
    const second = await registry.register('s', order(), stating('2'))
    assert.partialDeepStrictEqual(second, { version: 2, id: first.id + 1, ...stating('2') })
    assert.deepEqual(await registry.register('s', order(), stating('2')), second)
    assert.deepEqual(await registry.register('s', order(), stating('1')), first)
    assert.partialDeepStrictEqual(await registry.register('s', order(optional('a'))), stating('3'))
  })

  test('a schema by its id has a subject and a version, and on request the highest id', async () => {
    const { id, guid } = await registry.register('a', '"long"')
    await registry.register('b', '"int"')
    await registry.register('b', '"long"')
    assert.partialDeepStrictEqual(await registry.get(`/schemas/ids/${id}?subject=`), {
      subject: 'a',
      version: 1,
    })
    assert.partialDeepStrictEqual(await registry.get(`/schemas/ids/${id}?subject=b&fetchMaxId=true`), {
      subject: 'b',
      version: 2,
      maxId: id + 1,
    })
    assert.deepEqual(await registry.get(`/schemas/guids/${guid}/ids`), [{ context: '.', id }])
    await registry.refused(42208, 'GET', `/schemas/ids/${id}?subject=:.staging:`)
  })

  test('referencedby lists soft-deleted schemas on request', async () => {
    await registry.register('money', money)
    const { id } = await registry.register('s', priced('shop.Money'), { references })
    await registry.ok('DELETE', '/subjects/s')
    assert.deepEqual(await registry.get('/subjects/money/versions/1/referencedby'), [])
    assert.deepEqual(await registry.get('/subjects/money/versions/1/referencedby?deleted=true'), [id])
  })

  test('force registers an incompatible schema', async () => {
    await registry.register('s', '"int"')
    await registry.refused(40901, ...post('s', '"string"'))
    assert.equal(
      (await registry.ok('POST', '/subjects/s/versions?force=true', { schema: '"string"' })).version,
      2,
    )
  })

  test('what would have no effect is refused', async () => {
    const schemaTagsToAdd = [{ schemaEntity: { entityPath: 'Order.id' }, tags: ['PII'] }]
    for (const more of [{ schemaTagsToAdd }, { propagateSchemaTags: true }])
      assert.match(
        await registry.refused(42201, ...post('s', order(), more)),
        /is not supported; write the tags/,
      )
    await registry.register('s', order(), { schemaTagsToAdd: [], propagateSchemaTags: false })
    for (const more of [{ validateFields: true }, { aliasForDeks: 'a' }])
      await registry.refused(42203, 'PUT', '/config/s', { compatibility: 'NONE', ...more })
  })

  test('an invalid default is refused in a new schema, and stays in a stored one', async () => {
    const flawed = order({ name: 'note', type: 'string', default: null })
    assert.match(
      await registry.refused(42201, ...post('s', flawed)),
      /^Order\.note: the default is null; .*validateNewSchemas/,
    )
    await registry.refused(42201, 'POST', '/compatibility/subjects/s/versions', registry.bodyOf(flawed))
    await registry.ok('PUT', '/config/s', { validateNewSchemas: false })
    const { id } = await registry.register('s', flawed)
    assert.deepEqual(await registry.ok('DELETE', '/config/s'), {
      compatibilityLevel: 'BACKWARD',
      validateNewSchemas: false,
    })
    for (const subject of ['s', 't'])
      assert.equal((await registry.register(subject, JSON.stringify(flawed, null, 1))).id, id)
    assert.equal((await registry.ok('POST', '/subjects/s/versions', metadata({ a: 'b' }))).version, 2)
    await registry.refused(42201, ...post('s', { ...flawed, doc: 'changed' }))
  })

  test('a search compares by the schema, and says when it has passed a record that it cannot decode', async () => {
    const type = { type: 'long', logicalType: 'timestamp-millis' }
    const { id } = await registry.register('orders-value', { ...order(), fields: [{ name: 'at', type }] })
    await cluster.createTopic('orders')
    await cluster.produce(
      'orders',
      { value: framed(id, 1) },
      { value: framed(id + 1) },
      { value: framed(id, 2) },
    )
    const search = (where: string) =>
      runCommand(['consume', 'orders', '--decode', '--values', '--where', where], {
        env: { DMQ_BOOTSTRAP: cluster.restUrl },
      })
    const { out, err } = await search('at > 1')
    assert.equal(out.trim(), '{"at":"1970-01-01T00:00:00.002Z"}')
    assert.match(
      err,
      /leaves out records that cannot be decoded.*The first is 0:\d+: the registry has no schema/,
    )
    const refused = await search('at > "noon"')
    assert.notEqual(refused.code, 0)
    assert.match(refused.err, /the schema makes it a time/)
  })
})
