import assert from 'node:assert/strict'
import { test } from 'node:test'
import { described, Id, Nullable } from 'dmq-wire/rest/fields'
import { METADATA_NODES, type Needs } from 'dmq-wire/rest/needs'
import { Content } from 'dmq-wire/rest/record-schemas'
import fastify from 'fastify'
import Type from 'typebox'
import { OpenApi } from '../../../../src/shared/http/open-api.ts'
import { fieldsOf, typeOf } from '../../../../src/shared/protocol/rest/texts/schema-fields.ts'

/** Returns the documents of a server that has these paths, each with the same response. */
async function documentsOf(
  paths: Record<string, Needs>,
  response: object = Type.Object({}),
): Promise<{ page: string; json: string }> {
  const app = fastify()
  const openApi = new OpenApi({ title: 'Node', version: '1' })
  openApi.watch(app)
  const schema = { summary: 'Does <b>it</b>.', response: { 200: response } }
  for (const [path, needs] of Object.entries(paths))
    app.get(`/api/v1/storage${path}`, { schema, config: { needs } }, () => ({}))
  const { page, json } = await openApi.documents()
  return { page: String(page), json: String(json) }
}

test('/docs: has an index by subject whose links all lead somewhere, with internal routes last', async () => {
  const { page, json } = await documentsOf({
    '/queues/a': METADATA_NODES,
    '/records/a': 'login',
    '/queues/b': 'login',
  })
  assert.deepEqual(page.match(/(?<=<li><a [^>]*>)[^<]*/g), ['Queues and jobs', 'Records', 'Internal'])
  assert.deepEqual(page.match(/(?<=<h3 .*\/storage)\/[\w/]+/g), ['/queues/b', '/records/a', '/queues/a'])
  for (const [, anchor] of page.matchAll(/href="#(.*?)"/g)) assert.ok(page.includes(`id="${anchor}"`), anchor)
  assert.deepEqual(JSON.parse(json).paths['/api/v1/storage/records/a'].get.tags, ['Records'])
})

test('/docs: shows the nested fields and enums of a response, and their text stays text', async () => {
  const state = Type.Enum(['dead', 'done'], { description: 'such as <id>' })
  const { page } = await documentsOf(
    { '/queues': 'login' },
    Type.Object({ jobs: Type.Array(Type.Object({ state })) }),
  )
  assert.match(page, /Response 200/)
  assert.ok(
    page.includes('jobs[].<wbr>state</code><td>&quot;dead&quot; or &quot;done&quot;<td>such as &lt;id&gt;'),
  )
  assert.ok(page.includes('Does &lt;b&gt;it&lt;/b&gt;.'))
})

test('field types: name literals, ranges, maps and text that may be Base64', () => {
  assert.equal(
    typeOf(Type.Array(Type.Union([Type.Literal('a'), Type.Literal('b')]))),
    'array of ("a" or "b")',
  )
  assert.equal(typeOf(Nullable(Type.Integer({ minimum: 1, maximum: 30 }))), 'integer 1 to 30 or null')
  assert.equal(typeOf(Type.Record(Type.String(), Id)), 'map of integer')
  assert.equal(typeOf(Content), 'string or { base64: string } or null')
})

test('fields: one that only some alternatives have is optional, and those inside it are not', () => {
  const line = Type.Union([Type.Object({ offset: Id }), Type.Object({ error: Type.Object({ code: Id }) })])
  assert.deepEqual(
    fieldsOf({ type: 'string', contentSchema: line }).map(({ path, isOptional }) => [path, isOptional]),
    [
      ['offset', true],
      ['error', true],
      ['error.code', false],
    ],
  )
})

test('described: keeps a field optional, and leaves the shared schema as it is', () => {
  const shared = Type.Optional(Id)
  assert.deepEqual(fieldsOf(Type.Object({ a: described(shared, 'mine'), b: shared })), [
    { path: 'a', type: 'integer', isOptional: true, description: 'mine' },
    { path: 'b', type: 'integer', isOptional: true, description: '' },
  ])
})
