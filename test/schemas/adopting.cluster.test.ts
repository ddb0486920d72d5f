import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { dmq } from '../harness/cli.ts'
import { framed, order, registryAt } from './registry-client.ts'

type Written = readonly [key: object, value: object | '' | null]

const keyOf = (keytype: string, subject: string | null, version?: number) => ({
  subject,
  version,
  magic: version ? 1 : 0,
  keytype,
})
const stored = (
  subject: string,
  version: number,
  id: number,
  schema: unknown,
  more: object = {},
): Written => [
  keyOf('SCHEMA', subject, version),
  {
    subject,
    version,
    id,
    schema: typeof schema === 'string' ? schema : JSON.stringify(schema),
    deleted: false,
    ...more,
  },
]

async function withTopic(...records: Written[]): Promise<Cluster> {
  const cluster = await startCluster({
    topics: { _schemas: { config: { 'cleanup.policy': 'compact' } }, orders: 1 },
  })
  await cluster.produce(
    '_schemas',
    ...records.map(([key, value]) => ({ key: JSON.stringify(key), value: value && JSON.stringify(value) })),
  )
  return cluster
}

test('after a move from Karapace, producers keep their ids, and what was deleted stays deleted', async () => {
  const [json, protobuf] = [{ schemaType: 'JSON' }, { schemaType: 'PROTOBUF' }]
  const [id, note] = [{ type: 'string', minLength: 1 }, { type: 'string' }]
  const sorted = (properties: object) => ({ additionalProperties: false, properties, type: 'object' })
  const members = {
    inner: 'message Inner {}',
    choice: 'oneof kind { int32 a = 1; }',
    map: 'map<string, int32> m = 2;',
  }
  const file = (...order: (keyof typeof members)[]) =>
    `syntax = "proto3"; message M { ${order.map(name => members[name]).join(' ')} }`
  await using cluster = await withTopic(
    stored('json', 1, 1, sorted({ id: { minLength: 1, type: 'string' } }), json),
    stored('json', 2, 2, sorted({ id: { minLength: 1, type: 'string' }, note }), json),
    stored('proto', 1, 3, file('map', 'choice', 'inner'), protobuf),
    stored('gone', 1, 4, '"int"'),
    [keyOf('DELETE_SUBJECT', 'gone'), { subject: 'gone', version: 1 }],
    [keyOf('DELETE_SUBJECT', 'gone'), { subject: 'gone', version: -1 }],
    [keyOf('SCHEMA', 'gone', 1), ''],
    [keyOf('CONFIG', 'json'), { compatibilityLevel: 'NONE' }],
    [keyOf('CONFIG', 'json'), ''],
  )
  assert.match(await dmq([cluster.restUrl], 'schema', 'adopt'), /DMQ keeps all that it holds/)
  const registry = registryAt(cluster.schemaRegistryUrl)
  const written = (properties: object) => ({ type: 'object', properties, additionalProperties: false })
  assert.equal((await registry.register('json', written({ id }), json)).id, 1)
  assert.equal((await registry.register('json', written({ note, id }), json)).id, 2)
  assert.equal((await registry.register('other', written({ id }), json)).id, 1)
  assert.partialDeepStrictEqual(await registry.register('proto', file('inner', 'choice', 'map'), protobuf), {
    id: 3,
    version: 1,
  })
  assert.deepEqual(await registry.get('/subjects?deleted=true'), ['json', 'other', 'proto'])
  await registry.refused(40408, 'GET', '/config/json')
  assert.equal((await registry.register('new', '"int"')).id, 5)
})

test("a topic of Confluent's registry: an id is that of the default context, and adopt names all that is not kept", async () => {
  const rule = { name: 'mask', kind: 'TRANSFORM' }
  const money = { references: [{ name: 'Money', subject: ':.shared:money', version: -1 }] }
  await using cluster = await withTopic(
    [{ keytype: 'CONTEXT', tenant: 'default', context: '.shared', magic: 0 }, { context: '.shared' }],
    stored(':.shared:money', 1, 1, { type: 'fixed', name: 'Money', size: 0 }),
    stored(':.shared:only', 1, 9, '"int"'),
    stored('orders-value', 1, 1, order({ name: 'sum', type: 'Money' }), money),
    stored('twin', 1, 1, '"long"'),
    stored('ruled', 1, 2, '"int"', {
      ruleSet: { domainRules: [{ ...rule, disabled: false }] },
      metadata: { properties: { __enc__: 'true' } },
    }),
    stored('orphan', 1, 3, '"Money"', { references: [{ name: 'Money', subject: 'none', version: 1 }] }),
    stored('xml', 1, 20, '<a/>', { schemaType: 'XML' }),
    [keyOf('CONFIG', 'ruled'), { compatibilityLevel: 'FULL', defaultRuleSet: {}, validateFields: true }],
    [keyOf('CONFIG', 'reset'), { alias: 'ruled' }],
    [keyOf('CONFIG', 'reset'), null],
    [keyOf('MODE', 'ruled'), { mode: 'FORWARD' }],
    [{ keytype: 'ASSOC', resourceName: 'orders', magic: 0 }, { subject: 'orders-value' }],
  )
  const registry = registryAt(cluster.schemaRegistryUrl)
  const { unsupported } = JSON.parse(await dmq([cluster.restUrl], 'schema', 'adopt', '--dry-run', '--json'))
  const expected: [RegExp, string[]][] = [
    [/^contexts/, []],
    [/in a context are not served/, [':.shared:money', ':.shared:only']],
    [/sensitive metadata/, ['ruled']],
    [/other GUIDs/, ['ruled']],
    [/unknown format/, ['xml']],
    [/config defaultRuleSet/, ['ruled']],
    [/config validateFields/, ['ruled']],
    [/mode "FORWARD"/, ['ruled']],
    [/^associations/, ['orders-value']],
    [/references are missing/, ['orphan']],
    [/id belongs to an earlier/, ['twin']],
  ]
  assert.deepEqual(
    unsupported.map(({ subjects }: any) => subjects),
    expected.map(([, subjects]) => subjects),
  )
  for (const [i, [what]] of expected.entries()) assert.match(unsupported[i].what, what)
  assert.deepEqual(await registry.get('/mode'), { mode: 'READONLY' })
  assert.match(
    await dmq([cluster.restUrl], 'schema', 'adopt'),
    /owns _schemas now.*in a context .*\(2 records: :\.shared:money, :\.shared:only\)/s,
  )

  assert.equal((await registry.get('/schemas/ids/1')).subject, 'orders-value')
  assert.equal((await registry.get('/schemas/ids/1?subject=twin')).schema, '"long"')
  await registry.refused(40403, 'GET', '/schemas/ids/9')
  assert.deepEqual(await registry.get('/subjects'), ['orders-value', 'orphan', 'ruled', 'twin'])
  await cluster.produce('orders', { value: framed(1) })
  assert.equal((await cluster.records('orders', { decode: true }))[0]!.value, '{"id":1,"sum":""}')
  assert.equal(
    (await registry.register('ruled', '"int"', { ruleSet: { domainRules: [rule], migrationRules: [] } })).id,
    2,
  )
  assert.equal((await registry.register('new', '"int"')).id, 21)
})
