import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lineIn } from 'dmq-wire/rest/lines'
import { requestOf, targetOf } from 'dmq-wire/rest/request'
import { type AnswerOf, metadataRoute, paramsIn, type Route } from 'dmq-wire/rest/route'
import { bundleConsole } from '../../../../../src/server/console/bundle.ts'
import * as routes from '../../../../../src/shared/protocol/rest/routes.ts'
import type { ChangeRequest } from '../../../../../src/storage-node/node/client-changes.ts'

const ALL = Object.entries<Route>(routes)

const fieldsOf = (schema?: object): string[] =>
  Object.keys((schema as { properties?: object })?.properties ?? {})

test('the parameters of a path are those of its schema, and a name that may go into the query has a field there', () => {
  for (const [name, route] of ALL) {
    const inPath = Object.keys(paramsIn(route, route.path)!)
    assert.deepEqual(inPath.toSorted(), fieldsOf(route.schema.params).toSorted(), name)
    if (route.nameInQuery === undefined) continue
    assert.ok(inPath.includes(route.nameInQuery) && fieldsOf(route.schema.querystring).includes('name'), name)
  }
})

test("of security, a storage node may pass on only what Kafka's APIs change; and what it may batch, it may pass on", () => {
  const ofSecurity = ALL.filter(
    ([, { path, mayBePassedOn }]) => mayBePassedOn && path.startsWith('/security'),
  )
  assert.deepEqual(
    ofSecurity.map(([name]) => name),
    ['addAcls', 'changeScram', 'removeAcls'],
  )
  for (const [name, route] of ALL) assert.ok(!route.mayBeBatched || route.mayBePassedOn, name)
})

test('parameters and queries are escaped where they must be, and a query leaves out what is undefined', () => {
  const request = requestOf(routes.readRecords, {
    params: { topic: 'a/b?' },
    query: { filter: "x&y='z'", limit: 0, live: false, from: '0:5,1:7', where: undefined },
  })
  assert.equal(
    targetOf(request),
    '/api/v1/storage/records/a%2Fb%3F?filter=x%26y%3D%27z%27&limit=0&live=false&from=0:5,1:7',
  )
})

test('a name that no path can hold goes into the query', () => {
  const pathOf = (groupId: string): string =>
    requestOf(routes.resetGroup, { params: { groupId }, body: {} }).path
  for (const name of ['', '.', '..', 'x'.repeat(1_001)])
    assert.equal(pathOf(name), `/consumer-groups/-/offsets?name=${name}`)
  assert.equal(pathOf('a b'), '/consumer-groups/a%20b/offsets')
})

test('a path is that of a route only with all its segments', () => {
  assert.deepEqual(paramsIn(routes.createPartitions, '/topics/a%2Fb/partitions'), { name: 'a%2Fb' })
  for (const path of ['/topics/a', '/topics/a/logs', '/topics/a/partitions/0'])
    assert.equal(paramsIn(routes.createPartitions, path), null)
})

test('the console has the paths of routes, and none of their schemas', async () => {
  const [, script] = [...(await bundleConsole())].find(([name]) => name.endsWith('.js'))!
  const text = Buffer.from(script).toString()
  assert.ok(text.includes(routes.describeLeader.prefix) && text.includes(routes.describeTopicConfigs.path))
  assert.ok(!text.includes(routes.describeTopicConfigs.schema.summary))
})

/** Never runs. The type checker fails if one of these mistakes passes. */
export function mistakes(topic: AnswerOf<typeof routes.describeTopic>): unknown[] {
  return [
    // @ts-expect-error A parameter is missing.
    requestOf(routes.describeTopic),
    // @ts-expect-error The parameter has another name.
    requestOf(routes.describeTopic, { params: { topic: 'orders' } }),
    // @ts-expect-error The query has no such field.
    requestOf(routes.listTopics, { query: { limits: 1 } }),
    // @ts-expect-error The body is missing.
    requestOf(routes.createTopic, {}),
    // @ts-expect-error The route takes no body.
    requestOf(routes.listTopics, { body: {} }),
    // @ts-expect-error The answer has no such field.
    topic.name,
    // @ts-expect-error A storage node may not pass this on.
    requestOf(routes.logIn, { body: {} }) satisfies ChangeRequest,
    // @ts-expect-error The path has another parameter than the schema.
    metadataRoute({ ...routes.describeTopic, path: '/topics/:topic' }),
    // @ts-expect-error The path has one more.
    metadataRoute({ ...routes.describeTopic, path: '/topics/:name/partitions/:id' }),
    // @ts-expect-error The path lacks one.
    metadataRoute({ ...routes.describeTopic, path: '/topics' }),
    // @ts-expect-error The lines of this route have no such field.
    lineIn(routes.events, '{}').offset,
  ]
}
