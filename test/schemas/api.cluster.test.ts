import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { once } from 'node:events'
import { request } from 'node:http'
import { after, before, beforeEach, describe, test } from 'node:test'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { optional, order, type RegistryClient, registriesOf, registryAt } from './registry-client.ts'

describe("Confluent's API", () => {
  let cluster: Cluster
  let registry: RegistryClient

  before(async () => {
    cluster = await startCluster()
    registry = (await registriesOf(cluster)).get(1)!
  })
  beforeEach(() => cluster.reset())
  after(() => cluster?.stop())

  const post = (subject: string, schema: unknown, more?: object) =>
    ['POST', `/subjects/${subject}/versions`, registry.bodyOf(schema, more)] as const

  test('an empty registry answers, and what it refuses creates no topic', async () => {
    assert.deepEqual(await registry.get('/'), {})
    assert.deepEqual(await registry.get('/subjects'), [])
    assert.deepEqual(await registry.get('/config/'), { compatibilityLevel: 'BACKWARD' })
    assert.deepEqual(await registry.get('/mode'), { mode: 'READWRITE' })
    assert.deepEqual(await registry.get('/contexts'), ['.'])
    assert.deepEqual(await registry.get('/schemas/types'), ['AVRO', 'JSON', 'PROTOBUF'])
    await registry.refused(40403, 'GET', '/schemas/ids/1')
    await registry.refused(40401, 'DELETE', '/subjects/none')
    await registry.refused(42201, ...post('a', '{'))
    await registry.refused(42205, ...post('a', order(), { id: 7 }))
    assert.deepEqual((await registryAt(cluster.restUrl).get('/api/v1/metadata/topics')).topics, [])
  })

  test('a schema has one id under all subjects, however it is spelt, and versions count in each', async () => {
    const first = await registry.register('orders-value', order())
    const text = JSON.stringify(order())
    const guid = createHash('md5')
      .update(text)
      .digest('hex')
      .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
    assert.deepEqual(first, {
      subject: 'orders-value',
      version: 1,
      id: first.id,
      guid,
      schemaType: 'AVRO',
      schema: text,
    })
    const spelt =
      '{ "fields": [{ "type": { "type": "long" }, "name": "id" }], "name": "Order", "type": "record" }'
    assert.deepEqual(await registry.register('orders-value', spelt), first)
    assert.deepEqual(await registry.ok('POST', '/subjects/orders-value', { schema: spelt }), first)

    const second = await registry.register('orders-value', order(optional('note')))
    assert.deepEqual([second.version, second.id], [2, first.id + 1])
    assert.deepEqual(await registry.register('a%2Fb', spelt), { ...first, subject: 'a/b' })
    assert.deepEqual(await registry.get('/subjects?subjectPrefix=:*:'), ['a/b', 'orders-value'])
    assert.deepEqual(await registry.get('/subjects?offset=1&limit=1&unknown=1'), ['orders-value'])
    assert.deepEqual(await registry.get('/subjects/:.:orders-value/versions'), [1, 2])
    for (const version of ['latest', '-1', '2'])
      assert.deepEqual(await registry.get(`/subjects/orders-value/versions/${version}`), second)
    assert.deepEqual(await registry.get('/schemas?latestOnly=True&subjectPrefix=ord'), [second])
    assert.equal((await registry.get(`/schemas/guids/${guid}`)).schema, text)
    assert.deepEqual(await registry.get(`/schemas/ids/${first.id}/schema`), order())
    assert.deepEqual(await registry.get(`/schemas/ids/${first.id}/subjects`), ['a/b', 'orders-value'])
    assert.deepEqual(await registry.get(`/schemas/ids/${second.id}/versions`), [
      { subject: 'orders-value', version: 2 },
    ])
  })

  test('errors have the codes that clients know, at storage nodes and through metadata nodes', async () => {
    await registry.register('s', order())
    for (const { refused, send } of [registry, registryAt(cluster.schemaRegistryUrl)]) {
      await refused(404, 'GET', '/associations/resources/-/orders')
      await refused(404, 'GET', '/associations/resources//orders')
      await refused(40401, 'GET', '/subjects/none/versions/1')
      await refused(40402, 'GET', '/subjects/s/versions/2')
      await refused(40403, 'POST', '/subjects/s', registry.bodyOf('"int"'))
      await refused(40408, 'GET', '/config/s')
      await refused(40409, 'GET', '/mode/s')
      await refused(42201, ...post('s', '"int"', { schemaType: 'XML' }))
      await refused(42201, 'POST', '/subjects/s/versions', {})
      await refused(42202, 'GET', '/subjects/s/versions/0')
      await refused(42203, 'PUT', '/config', { compatibility: 'SIDEWAYS' })
      await refused(42203, 'PUT', '/config/s', { alias: 'other' })
      await refused(42204, 'PUT', '/mode', { mode: 'OFF' })
      await refused(42208, ...post(':.staging:s', order()))
      await refused(42209, ...post('s', { ...order(), doc: 'a'.repeat(2 ** 20) }))
      const { headers } = await send(
        'POST',
        '/subjects/s',
        registry.bodyOf(order(), { unknown: 1, references: null }),
      )
      assert.match(headers.get('content-type')!, /^application\/vnd\.schemaregistry\.v1\+json/)
    }
  })

  test('each level compares in its direction, with the last version or with all', async () => {
    const [note, bare] = [optional('note'), { name: 'note', type: ['null', 'string'] }]
    const verdicts: Record<string, boolean[]> = {}
    const levels = [
      'NONE',
      'BACKWARD',
      'BACKWARD_TRANSITIVE',
      'FORWARD',
      'FORWARD_TRANSITIVE',
      'FULL',
      'FULL_TRANSITIVE',
    ]
    for (const level of levels) {
      // The note of the first candidate is missing in version 1 only. The second lacks what version 1 needs.
      await registry.ok('PUT', `/config/${level}`, { compatibility: 'NONE' })
      await registry.register(level, order({ name: 'old', type: 'int' }))
      await registry.register(level, order({ name: 'old', type: 'int', default: 0 }, note))
      await registry.ok('PUT', `/config/${level}`, { compatibility: level.toLowerCase() })
      const candidates = [
        order({ name: 'old', type: 'int' }, bare),
        order(note),
        order({ name: 'old', type: 'long' }),
        order({ name: 'old', type: 'int' }, { name: 'new', type: 'int' }),
      ]
      verdicts[level] = []
      for (const schema of candidates)
        verdicts[level].push(
          (await registry.ok('POST', `/compatibility/subjects/${level}/versions`, registry.bodyOf(schema)))
            .is_compatible,
        )
    }
    assert.deepEqual(verdicts, {
      NONE: [true, true, true, true],
      BACKWARD: [true, true, true, false],
      BACKWARD_TRANSITIVE: [false, true, true, false],
      FORWARD: [true, true, false, true],
      FORWARD_TRANSITIVE: [true, false, false, true],
      FULL: [true, true, false, false],
      FULL_TRANSITIVE: [false, false, false, false],
    })
    assert.match(
      await registry.refused(40901, ...post('FULL_TRANSITIVE', order(note))),
      /Order\.old: the new schema lacks this field, and in version 1 it has no default/,
    )
    assert.deepEqual(
      await registry.ok(
        'POST',
        '/compatibility/subjects/BACKWARD/versions/1?verbose=true',
        registry.bodyOf(order(bare)),
      ),
      {
        is_compatible: false,
        messages: ['Order.note: version 1 lacks this field, and in the new schema it has no default'],
      },
    )
    assert.match(
      await registry.refused(40901, ...post('FULL', 'true', { schemaType: 'JSON' })),
      /is JSON, and version 2 is AVRO/,
    )
  })

  test('a subject follows the level of the registry until it has its own', async () => {
    await registry.ok('PUT', '/config', { compatibility: 'FULL' })
    assert.deepEqual(await registry.get('/config/s?defaultToGlobal=true'), { compatibilityLevel: 'FULL' })
    await registry.ok('PUT', '/config/s', { compatibility: 'NONE' })
    assert.deepEqual(await registry.ok('DELETE', '/config/s'), { compatibilityLevel: 'NONE' })
    await registry.refused(40408, 'DELETE', '/config/s')
    assert.deepEqual(await registry.ok('DELETE', '/config'), { compatibilityLevel: 'FULL' })
    assert.deepEqual(await registry.get('/config'), { compatibilityLevel: 'BACKWARD' })
  })

  test('normalize, in a request or in the config, lets the order of keys go', async () => {
    const register = (subject: string, schema: object, query = '') =>
      registry.ok(
        'POST',
        `/subjects/${subject}/versions${query}`,
        registry.bodyOf(schema, { schemaType: 'JSON' }),
      )
    const [one, other] = [
      { type: 'string', minLength: 1 },
      { minLength: 1, type: 'string' },
    ]
    const { id } = await register('s', one)
    assert.equal((await register('s', other, '?normalize=True')).id, id)
    assert.equal(
      (await registry.ok('POST', '/subjects/s', registry.bodyOf(other, { schemaType: 'JSON' }))).id,
      id,
    )
    await registry.ok('PUT', '/config/t', { normalize: true })
    assert.equal((await register('t', other)).id, id)
    assert.notEqual((await register('u', other)).id, id)
  })

  test('a deletion is soft first, and frees no id', async () => {
    const { id } = await registry.register('s', order())
    await registry.refused(40407, 'DELETE', '/subjects/s/versions/1?permanent=true')
    await registry.refused(40405, 'DELETE', '/subjects/s?permanent=true')
    assert.deepEqual(await registry.ok('DELETE', '/subjects/s'), [1])
    await registry.refused(40404, 'DELETE', '/subjects/s')
    await registry.refused(40406, 'DELETE', '/subjects/s/versions/1')
    await registry.refused(40401, 'GET', '/subjects/s/versions/latest')
    assert.deepEqual(
      [await registry.get('/subjects'), await registry.get('/subjects?deletedOnly=true')],
      [[], ['s']],
    )
    assert.equal((await registry.get(`/schemas/ids/${id}`)).id, id)

    assert.deepEqual(await registry.register('s', order()).then(one => [one.id, one.version]), [id, 2])
    assert.deepEqual(await registry.get('/subjects/s/versions?deleted=true'), [1, 2])
    assert.equal(await registry.ok('DELETE', '/subjects/s/versions/latest'), 2)
    assert.deepEqual(await registry.ok('DELETE', '/subjects/s?permanent=true'), [1, 2])
    await registry.refused(40401, 'GET', '/subjects/s/versions?deleted=true')
    await registry.refused(40403, 'GET', `/schemas/ids/${id}`)
    assert.deepEqual(await registry.register('s', order()).then(one => [one.id, one.version]), [id + 1, 1])
  })

  test('references must exist, and stay for as long as a schema that needs them is served', async () => {
    const money = { type: 'fixed', name: 'Money', size: 8 }
    const using = (version: number) =>
      [
        order({ name: 'sum', type: 'Money' }),
        { references: [{ name: 'Money', subject: 'money', version }] },
      ] as const
    assert.match(
      await registry.refused(42201, ...post('s', ...using(1))),
      /version 1 of "money", which is not registered/,
    )
    await registry.register('money', money)
    const { id, references } = await registry.register('s', ...using(-1))
    assert.deepEqual(references, using(1)[1].references)
    assert.deepEqual(await registry.get('/subjects/money/versions/1/referencedby'), [id])
    await registry.refused(42206, 'DELETE', '/subjects/money')
    await registry.refused(42206, 'DELETE', '/subjects/money/versions/1')

    await registry.ok('DELETE', '/subjects/s')
    await registry.ok('DELETE', '/subjects/money')
    await registry.refused(42206, 'DELETE', '/subjects/money?permanent=true')
    assert.match(await registry.refused(42201, ...post('t', ...using(1))), /which is deleted/)
    assert.equal((await registry.register('money', money)).version, 2)
    assert.deepEqual(await registry.get('/subjects/money/versions/1/schema'), money)
  })

  test('READONLY takes only what is there, and IMPORT takes ids and versions unchecked', async () => {
    const { id } = await registry.register('s', order())
    await registry.ok('PUT', '/mode', { mode: 'READONLY' })
    assert.equal((await registry.register('s', order())).id, id)
    await registry.refused(42205, ...post('s', order(optional('a'))))
    await registry.refused(42205, 'DELETE', '/subjects/s')
    await registry.refused(42205, 'PUT', '/config', { compatibility: 'NONE' })
    await registry.refused(42205, 'PUT', '/mode', { mode: 'IMPORT' })

    await registry.ok('PUT', '/mode?force=True', { mode: 'IMPORT' })
    const given = { id: id + 100, version: 7 }
    assert.partialDeepStrictEqual(await registry.register('s', '"int"', given), given)
    assert.partialDeepStrictEqual(await registry.register('t', '"int"', given), given)
    assert.match(await registry.refused(42205, ...post('u', '"long"', given)), /belongs to another schema/)
    assert.match(
      await registry.refused(42205, ...post('s', '"long"', { id: id + 101, version: 7 })),
      /version 7 of "s" exists/,
    )
    assert.match(await registry.refused(42205, ...post('u', '"long"')), /needs the id/)
    await registry.ok('DELETE', '/mode')
    assert.partialDeepStrictEqual(await registry.register('s', '"long"'), { id: id + 101, version: 8 })
  })

  test('metadata and rules are stored, found without being sent, and passed on to the next version', async () => {
    const annotations = {
      metadata: { properties: { owner: 'shop' } },
      ruleSet: { domainRules: [{ name: 'encrypt', type: 'ENCRYPT' }] },
    }
    const plain = await registry.register('s', order())
    const ruled = await registry.register('s', order(), annotations)
    assert.partialDeepStrictEqual(ruled, { version: 2, id: plain.id + 1, ...annotations })
    assert.deepEqual(await registry.register('s', order()), ruled)
    assert.partialDeepStrictEqual(await registry.register('s', order(optional('a'))), annotations)
    assert.equal((await registry.register('t', order())).id, plain.id)
  })

  test('a malformed rule is refused in a new version, unless the config says otherwise', async () => {
    const rule = { name: 'r', type: 'CEL' }
    const cases: [object, RegExp][] = [
      [{ domainRules: rule }, /domainRules is not a list/],
      [{ domainRules: [null] }, /domainRules is not a list of objects/],
      [{ domainRules: [{ ...rule, name: '1st' }] }, /the name is "1st"/],
      [{ domainRules: [{ name: 'r' }] }, /domainRules\[0\]: the type is missing/],
      [{ migrationRules: [{ ...rule, mode: 'READ' }] }, /the mode is "READ"; expected one of UPGRADE/],
      [{ encodingRules: [{ ...rule, mode: 'UPDOWN' }] }, /the mode is "UPDOWN"; expected one of WRITE/],
      [{ domainRules: [rule], encodingRules: [rule] }, /another rule has the name "r"/],
      [{ domainRules: [{ ...rule, mode: 'READ', onFailure: 'ERROR,NONE' }] }, /READ takes one/],
    ]
    for (const [ruleSet, reason] of cases)
      assert.match(await registry.refused(42201, ...post('s', order(), { ruleSet })), reason)
    const both = { ...rule, mode: 'UPDOWN', onFailure: 'ERROR,NONE' }
    await registry.register('s', order(), { ruleSet: { migrationRules: [both], domainRules: null } })

    const untyped = { ruleSet: { domainRules: [{ name: 'r' }] } }
    await registry.ok('PUT', '/config/s', { validateNewSchemas: false })
    const stored = await registry.register('s', order(), untyped)
    await registry.ok('DELETE', '/config/s')
    assert.deepEqual(await registry.register('s', order(), untyped), stored)
    assert.partialDeepStrictEqual(await registry.register('s', order(optional('a'))), untyped)
  })

  test('a config shows the flags that were set, and takes unsupported settings that are off', async () => {
    await registry.ok('PUT', '/config', { normalize: true, validateNewSchemas: true })
    await registry.ok('PUT', '/config/s', { normalize: false })
    const usual = { compatibilityLevel: 'BACKWARD', normalize: true, validateNewSchemas: true }
    assert.deepEqual(await registry.get('/config/s'), { ...usual, normalize: false })
    for (const body of [{ validateFields: false }, { alias: null }])
      await registry.ok('PUT', '/config/t', body)
    assert.deepEqual(await registry.get('/config/t'), usual)
    for (const body of [{}, { validateFields: true }, { validateFields: false, compatibility: 'SIDEWAYS' }])
      await registry.refused(42203, 'PUT', '/config/t', body)
  })

  test('the mode null clears a mode, and a missing one does not', async () => {
    for (const path of ['/mode/s', '/mode']) {
      await registry.ok('PUT', path, { mode: 'READONLY' })
      await registry.refused(42204, 'PUT', path, {})
      await registryAt(cluster.schemaRegistryUrl).ok('PUT', path, { mode: null })
      assert.deepEqual(await registry.get(`${path}?defaultToGlobal=true`), { mode: 'READWRITE' })
    }
    await registry.refused(40409, 'GET', '/mode/s')
  })

  test('the default context has the settings of the registry, and the list of contexts has pages', async () => {
    await registry.ok('PUT', '/config/:.:', { compatibility: 'FULL' })
    for (const path of ['/config', '/config/:.:'])
      assert.deepEqual(await registry.get(path), { compatibilityLevel: 'FULL' })
    assert.deepEqual(await registry.get('/mode/:.:'), { mode: 'READWRITE' })
    await registry.refused(42208, ...post(':.:', order()))
    assert.deepEqual(await registry.get('/contexts?limit=1'), ['.'])
    assert.deepEqual(await registry.get('/contexts?offset=1'), [])
  })

  test('an import is not normalized', async () => {
    const schema = '{"type":"string","minLength":1}'
    await registry.ok('PUT', '/config/t', { normalize: true })
    await registry.ok('PUT', '/mode', { mode: 'IMPORT' })
    const imported = (path: string, text: string, id: number) =>
      registry.ok('POST', path, { schema: text, schemaType: 'JSON', id, version: 1 })
    assert.equal((await imported('/subjects/s/versions?normalize=true', schema, 9_001)).schema, schema)
    assert.equal((await imported('/subjects/t/versions', schema, 9_002)).schema, schema)
  })

  test('a verbose check calls an invalid schema incompatible, and a plain one refuses it', async () => {
    await registry.register('s', order())
    for (const path of ['/compatibility/subjects/s/versions', '/compatibility/subjects/s/versions/1'])
      for (const schema of ['{', order({ name: 'note', type: 'string', default: null })]) {
        const reason = await registry.refused(42201, 'POST', path, registry.bodyOf(schema))
        assert.deepEqual(await registry.ok('POST', `${path}?verbose=true`, registry.bodyOf(schema)), {
          is_compatible: false,
          messages: [reason],
        })
      }
  })

  test('Protobuf comes as a descriptor, and goes back as text or as a descriptor', async () => {
    const more = {
      schemaType: 'PROTOBUF',
      references: [{ name: 'money.proto', subject: 'money.proto', version: 1 }],
    }
    await registry.register('money.proto', 'syntax = "proto3"; message Money {}', { schemaType: 'PROTOBUF' })
    const text =
      'syntax = "proto3"; import "money.proto"; import "google/type/date.proto"; message A { Money m = 1; google.type.Date d = 2; }'
    const { id } = await registry.register('s', text, more)
    const { schema: descriptor } = await registry.get(`/schemas/ids/${id}?format=serialized`)
    assert.equal((await registry.get('/subjects/s/versions/1?format=serialized')).schema, descriptor)
    assert.equal((await registry.register('t', descriptor, more)).id, id)
    await cluster.reset()
    await registry.register('money.proto', 'syntax = "proto3"; message Money {}', { schemaType: 'PROTOBUF' })
    const again = await registry.register('t', descriptor, more)
    assert.equal(again.schema, descriptor)
    assert.match((await registry.get(`/schemas/ids/${again.id}`)).schema, /message A {\n {2}\.Money m = 1;/)
    assert.ok(again.id > id)
  })

  test('metadata and rules are objects of a bounded size and depth', async () => {
    const deep = `{"schema":"\\"int\\"","metadata":{"a":${'['.repeat(30_000)}${']'.repeat(30_000)}}}`
    const sent = { method: 'POST', headers: { 'content-type': 'application/json' }, body: deep }
    assert.equal((await fetch(`${registry.url}/subjects/s/versions`, sent)).status, 422)
    for (const more of [{ metadata: 'text' }, { ruleSet: { a: 'a'.repeat(2 ** 16) } }])
      assert.match(await registry.refused(42201, ...post('s', '"int"', more)), /must be an object of at most/)
  })

  test('dots and backslashes in a path lead to no other route, also through a metadata node', async () => {
    await registry.register('s', order())
    for (const url of [registry.url, cluster.schemaRegistryUrl])
      for (const [method, path] of [
        ['DELETE', '/subjects/s/versions/%2e%2e'],
        ['DELETE', '/subjects/s/'],
        ['GET', '/schemas/ids/..\\..\\metrics'],
      ]) {
        const [response] = await once(request(url, { method, path }).end(), 'response')
        assert.match(`${response.resume().statusCode}`, /^4/, `${method} ${path}`)
      }
    assert.deepEqual(await registry.get('/subjects'), ['s'])
  })

  test('an earlier version is checked like any other schema', async () => {
    for (const schema of ['"int"', '"long"']) await registry.register('s', schema)
    assert.deepEqual(await registry.ok('POST', '/compatibility/subjects/s/versions', { schema: '"int"' }), {
      is_compatible: false,
    })
  })

  test('a pattern that backtracks is given up, and the registry goes on', async () => {
    const json = { schemaType: 'JSON' }
    await registry.register('s', { enum: [`${'a'.repeat(60)}!`] }, json)
    // A registration would meet its own deadline first on a slow machine.
    const [, , body] = post('s', { pattern: '^(a+)+$' }, json)
    assert.match(
      await registry.refused(42201, 'POST', '/compatibility/subjects/s/versions', body),
      /takes more time or memory than is allowed/,
    )
    assert.equal((await registry.register('s', { type: 'string' }, json)).version, 2)
  })

  test('the largest schema is stored, however it grows as JSON', async () => {
    const text = `message A {} /* ${'"'.repeat(2 ** 20 - 20)} */`
    const { id } = await registryAt(cluster.schemaRegistryUrl).register('s', text, { schemaType: 'PROTOBUF' })
    assert.equal((await registry.get(`/schemas/ids/${id}`)).schema, text)
  })
})
