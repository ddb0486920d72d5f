import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { allowing, applicationAcls } from '../../src/shared/security/application-acls.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'

const ROLES = { admin: ['admin'], operator: ['operator'], viewer: ['viewer'] }
const NAMES = [...Object.keys(ROLES), 'sender', 'worker', 'both', 'manager', 'redriver', 'reader', 'stranger']
const QUEUE = '/storage/queues/mails'

describe('rights on the list of all jobs, and on changes of many', () => {
  let cluster: InnerCluster

  /** A path that begins with /storage goes to the storage node. A body that is text is a line of a record. */
  function as(user: string, path: string, body?: object | string): Promise<{ status: number; text: string }> {
    const url = path.startsWith('/storage')
      ? `${cluster.storage[0]!.url}/api/v1`
      : `${cluster.url}/api/v1/metadata`
    const type = typeof body === 'string' ? 'application/x-ndjson' : 'application/json'
    return until(path, async () => {
      const response = await fetch(`${url}${path}`, {
        method: body === undefined ? 'GET' : 'POST',
        headers: { authorization: `Basic ${btoa(`${user}:pw`)}`, ...(body && { 'content-type': type }) },
        body: typeof body === 'object' ? JSON.stringify(body) : (body ?? null),
      })
      const text = await response.text()
      const isPassing = response.status >= 503 || text.includes('LEADER_NOT_AVAILABLE')
      return isPassing ? undefined : { status: response.status, text }
    })
  }
  async function done(...call: Parameters<typeof as>): Promise<any> {
    const { status, text } = await as(...call)
    assert.ok(status < 300 && !text.includes('"error"'), text)
    return JSON.parse(text)
  }
  async function lacks(right: RegExp, ...call: Parameters<typeof as>): Promise<void> {
    const { status, text } = await as(...call)
    assert.equal(status, 403, text)
    assert.match(text, right)
  }
  /** Resolves with the parts of jobs that a list shows, of those that are named `kind/part`. */
  async function shown(user: string, query = ''): Promise<string[]> {
    const { jobs } = await done(user, `/queues/mails/search?${query}`)
    assert.deepEqual((await done(user, `${QUEUE}/search?${query}`)).jobs, jobs)
    return [...new Set(JSON.stringify(jobs).match(/\w+\/(id|value|name|reason|result)/g))].sort()
  }
  const change = (...changes: object[]) => done('admin', `${QUEUE}/tracked/change`, { changes })
  const add = (kind: string, more = {}) => ({
    add: { id: `${kind}/id`, value: `${kind}/value`, name: `${kind}/name`, ...more },
  })
  const take = async (): Promise<string> =>
    (await done('worker', `${QUEUE}/receive`, { waitMs: 60_000 })).records[0].receipt

  before(async () => {
    const users = NAMES.map(name => [name, { password: 'pw', roles: ROLES[name as 'admin'] ?? [] }])
    cluster = await InnerCluster.start(1, {}, { security: { users: Object.fromEntries(users) } })
    const acls = [
      ...applicationAcls('User:sender', { send: ['mails'] }),
      ...applicationAcls('User:worker', { work: ['mails'] }),
      ...applicationAcls('User:both', { send: ['mails'], work: ['mails'] }),
      ...applicationAcls('User:manager', { manage: ['mails'] }),
      ...applicationAcls('User:redriver', { work: ['mails'] }),
      allowing('User:redriver', 'READ', 'TOPIC', 'dlq.mails'),
      allowing('User:reader', 'DESCRIBE', 'GROUP', 'mails'),
      allowing('User:reader', 'READ', 'TOPIC', 'dlq.mails'),
      allowing('User:stranger', 'ALL', 'GROUP', 'mails'),
    ]
    await done('admin', '/security/acls', { acls })
    await done('admin', '/queues', { name: 'mails', partitions: 1, lockMs: 3_600_000 })
    await cluster.caughtUp()

    await change(add('completed'))
    await done('worker', `${QUEUE}/acknowledge`, { accept: [await take()] })
    await change(add('letter'))
    await done('worker', `${QUEUE}/acknowledge`, {
      reject: [{ receipt: await take(), reason: 'letter/reason' }],
    })
    await change(add('status'))
    await take()
    // As a worker of BullMQ ends a job.
    await change({ end: { id: 'status/id', outcome: 'failed', reason: 'status/reason', hasNoLetter: true } })
    await change(add('later', { delayMs: 86_400_000 }), add('next'))
    await until('its dead letter', async () => (await done('admin', '/queues/mails')).dying === 0)
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  const partsOf = (...kinds: string[]): string[] =>
    kinds.flatMap(kind => ['id', 'name', 'value'].map(part => `${kind}/${part}`))

  test('a list shows of each job only what its user may read', async () => {
    const reasons = ['letter/reason', 'status/reason']
    const kinds = ['completed', 'later', 'letter', 'next', 'status']
    assert.deepEqual(await shown('manager'), [...partsOf(...kinds), ...reasons].sort())
    // Jobs are stored in the schedule, which neither may read.
    assert.deepEqual([await shown('worker'), await shown('both')], [[], []])
    assert.deepEqual(await shown('reader'), [...partsOf('letter', 'status'), ...reasons].sort())
    // An operator can list the statuses, and names jobs by their ids.
    assert.deepEqual(
      await shown('operator'),
      kinds.map(kind => `${kind}/id`),
    )
    assert.deepEqual(await shown('viewer'), [])
    assert.equal((await done('viewer', '/queues/mails/search')).jobs.length, 5)
    assert.deepEqual((await done('stranger', '/queues/mails/search')).jobs, [])
    await lacks(/DESCRIBE.*mails/, 'sender', '/queues/mails/search')
  })

  test('needsContent refuses a user who would get jobs without their contents', async () => {
    await lacks(/READ.*dlq.mails/, 'operator', `${QUEUE}/search?state=dead&needsContent=true`)
    assert.deepEqual(await shown('manager', 'needsContent=true'), await shown('manager'))
  })

  test('a filter needs READ on all that it searches', async () => {
    for (const filter of ['search=value', 'jobName=x', 'reason=x', 'where=a%3D1']) {
      for (const user of ['viewer', 'operator'])
        await lacks(/READ.*mails/, user, `/queues/mails/search?state=running&${filter}`)
      for (const user of ['operator', 'both'])
        await lacks(/READ.*dlq.mails/, user, `${QUEUE}/search?state=dead&${filter}`)
      await lacks(/READ.*mails.scheduled/, 'both', `${QUEUE}/search?state=scheduled&${filter}`)
    }
    await lacks(/READ.*mails.scheduled/, 'worker', `${QUEUE}/search?search=value`)
    assert.deepEqual(await shown('manager', 'search=later'), partsOf('later'))
  })

  test('the keys of a queue are shown only to a user who may read its schedule', async () => {
    const acls = [
      ...applicationAcls('User:both', { send: ['hooks'], work: ['hooks'] }),
      ...applicationAcls('User:manager', { manage: ['hooks'] }),
    ]
    await done('admin', '/security/acls', { acls })
    await done('admin', '/queues', { name: 'hooks', partitions: 1 })
    await cluster.caughtUp()
    const path = '/queues/hooks/keys'
    await done('operator', path, { key: 'acme', isPaused: true })
    const keysOf = async (user: string): Promise<unknown[]> =>
      (await done(user, `${path}?by=settings`)).keys.map(({ key }: { key: unknown }) => key)
    assert.deepEqual([await keysOf('manager'), await keysOf('operator')], [['acme'], [null]])
    await lacks(/READ.*hooks.scheduled/, 'both', path)
    await lacks(/READ.*hooks.scheduled/, 'both', path, { key: 'acme', isPaused: false })
  })

  test('an operator reads no reason of a key or of a postponed attempt, and searches neither', async () => {
    const queue = '/storage/queues/calls'
    await done('admin', '/queues', { name: 'calls', partitions: 1, lockMs: 3_600_000 })
    await cluster.caughtUp()
    await done('admin', `${queue}/tracked/change`, {
      changes: [{ add: { id: 'a', key: 'acme', value: '1' } }],
    })
    const [{ receipt }] = (await done('admin', `${queue}/receive`, { waitMs: 60_000 })).records
    const release = [{ receipt, counts: false, delayMs: 3_600_000, reason: 'private' }]
    await done('admin', `${queue}/acknowledge`, { release })
    for (const [route, body] of [
      ['keys'],
      ['keys?key=acme'],
      ['keys', { key: 'acme', weight: 1 }],
      ['search?state=retrying'],
      ['job?id=a'],
      ['tracked/read', { ids: ['a'] }],
    ] as const) {
      const reads = async (user: string) =>
        JSON.stringify(await done(user, `${queue}/${route}`, body)).includes('private')
      assert.deepEqual([await reads('admin'), await reads('operator')], [true, false], route)
    }
    for (const route of ['keys?search=ac', 'reasons?state=retrying'])
      await lacks(/READ.*calls/, 'operator', `${queue}/${route}`)
  })

  test('a change of many jobs needs the rights of a purge, and with a filter those of its search', async () => {
    for (const path of ['/queues/mails/change-jobs', `${QUEUE}/change-jobs`])
      for (const action of ['retry', 'remove']) {
        const body = { action, state: 'unfinished' }
        for (const user of ['sender', 'viewer', 'stranger']) await lacks(/READ.*mails/, user, path, body)
        for (const user of ['worker', 'both']) await lacks(/READ.*dlq.mails/, user, path, body)
        await lacks(/WRITE.*mails.scheduled/, 'redriver', path, body)
        await lacks(/READ.*mails/, 'operator', path, { ...body, filter: { search: 'value' } })
        await lacks(/READ.*dlq.mails/, 'worker', path, { action, state: 'all' })
        assert.equal((await as('manager', path, { action, state: 'any' })).status, 400)
      }
    const remove = async (user: string, more: object): Promise<number> =>
      (await done(user, '/queues/mails/change-jobs', { action: 'remove', ...more })).changed
    assert.equal(await remove('manager', { state: 'unfinished', filter: { search: 'later' } }), 1)
    assert.equal(await remove('operator', { state: 'unfinished' }), 1)
  })
})
