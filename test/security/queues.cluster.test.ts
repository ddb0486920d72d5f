import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { queueLogConfig } from '../../src/shared/metadata/schedule-topic.ts'
import { allowing, applicationAcls } from '../../src/shared/security/application-acls.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'

const ROLES = { admin: ['admin'], operator: ['operator'], viewer: ['viewer'] }
const NAMES = [...Object.keys(ROLES), 'sender', 'worker', 'owner', 'stranger']

const HOUR_MS = 3_600_000

describe('rights on queues', () => {
  let cluster: InnerCluster

  /** A path that begins with /storage goes to the storage node. A body that is text is a line of a record. */
  function as(user: string, method: string, path: string, body?: object | string) {
    const url = path.startsWith('/storage')
      ? `${cluster.storage[0]!.url}/api/v1`
      : `${cluster.url}/api/v1/metadata`
    const type = typeof body === 'string' ? 'application/x-ndjson' : 'application/json'
    return until(`${method} ${path}`, async () => {
      const response = await fetch(`${url}${path}`, {
        method,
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

  before(async () => {
    const users = NAMES.map(name => [name, { password: 'pw', roles: ROLES[name as 'admin'] ?? [] }])
    cluster = await InnerCluster.start(1, {}, { security: { users: Object.fromEntries(users) } })
    const acls = [
      ...applicationAcls('User:sender', { send: ['mails'] }),
      ...applicationAcls('User:worker', { work: ['mails'] }),
      allowing('User:owner', 'ALL', 'TOPIC', 'own*'),
      allowing('User:owner', 'ALL', 'GROUP', 'own*'),
      allowing('User:stranger', 'ALL', 'GROUP', 'mails'),
    ]
    await done('admin', 'POST', '/security/acls', { acls })
    await done('operator', 'POST', '/queues', {
      name: 'mails',
      lockMs: HOUR_MS,
      backoff: 'fixed',
      backoffMs: HOUR_MS,
    })

    const later = { id: 'id', value: 'secret', delayMs: 24 * HOUR_MS }
    await done('sender', 'POST', '/storage/queues/mails/tracked/change', { changes: [{ add: later }] })
    for (const outcome of ['reject', 'release']) {
      await done('sender', 'POST', '/storage/records/mails', '{"key":"secret","value":"secret"}')
      const { records } = await done('worker', 'POST', '/storage/queues/mails/receive', { waitMs: 60_000 })
      const body = { [outcome]: [{ receipt: records[0].receipt, reason: 'secret' }] }
      await done('worker', 'POST', '/storage/queues/mails/acknowledge', body)
    }
    await until('a letter', async () => (await done('admin', 'GET', '/queues/mails')).dying === 0)
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  test('a sender cannot work, and a worker can neither send nor operate', async () => {
    await lacks(/READ/, 'sender', 'POST', '/storage/queues/mails/receive', {})
    await lacks(/WRITE/, 'worker', 'POST', '/storage/records/mails', '{"value":"x"}')
    await lacks(/ALTER_CONFIGS/, 'worker', 'POST', '/queues/mails/pause')
    await lacks(/DELETE/, 'worker', 'DELETE', '/queues/mails')
    for (const state of [undefined, 'available', 'retrying', 'scheduled'])
      await lacks(/WRITE.*mails.scheduled/, 'worker', 'POST', '/queues/mails/purge', { state })
    await lacks(/READ.*dlq.mails/, 'worker', 'POST', '/queues/mails/redrive', {})
    await lacks(/READ.*dlq.mails/, 'worker', 'POST', '/queues/mails/purge', { dead: true })
  })

  test('a change of jobs needs the rights for what it does, whatever its name', async () => {
    const path = '/storage/queues/mails/tracked/change'
    const add = (more = {}) => ({ add: { value: '1', ...more } })
    const changes = [
      add({ unless: { note: 'scheduler payroll' } }),
      add({ unless: { note: 'window count' } }),
      add({ past: { attempts: 1, starts: 1, failure: '' }, keepFailed: { ms: 0 } }),
      ...['active', 'waiting', 'prioritized'].map(state => add({ id: '1', replaces: ['failed', state] })),
      add({ id: '1', replaces: 'active' }),
      add({ id: 'repeat:payroll:1800000000000', replaces: ['delayed'] }),
      add({ fields: { isNextRun: '1' } }),
      add({ fields: { scheduler: 'payroll' } }),
      { note: { name: 'scheduler payroll', value: null } },
      ...['completed', 'completed:1', 'paused'].map(event => ({ publish: { event } })),
      { count: { lastId: 0, lock: 1 } },
      { end: { id: '1', outcome: 'completed', lock: null } },
    ]
    const bodies = [
      ...changes.map(change => ({ changes: [change] })),
      { changes: [add()], ifNotes: [{ name: 'scheduler payroll', value: 'a guess' }] },
      { changes: [add()], ifJobs: [{ id: '1', state: 'active' }] },
    ]
    for (const body of bodies) {
      await lacks(/READ.*mails.scheduled/, 'sender', 'POST', path, body)
      await lacks(/(READ|WRITE).*mails.scheduled/, 'worker', 'POST', path, body)
    }
  })

  test('records and reasons are shown only to those who may read the topic', async () => {
    for (const path of ['/queues/mails/jobs', '/storage/queues/mails/jobs', '/explain/group/mails']) {
      // An explanation reads the queue's log, which this worker may not.
      const reader = path.startsWith('/explain') ? 'admin' : 'worker'
      assert.match(JSON.stringify(await done(reader, 'GET', path)), /secret/)
      const text = JSON.stringify(await done('viewer', 'GET', path))
      assert.match(text, path.startsWith('/explain') ? /attempt 2 of 20/ : /"phase":"retrying"/)
      assert.doesNotMatch(text, /secret/)
    }
    await lacks(/READ.*dlq.mails/, 'operator', 'GET', '/queues/mails/letters')
    await lacks(/READ.*mails.scheduled/, 'operator', 'GET', '/schedules/mails.scheduled?limit=1')
  })

  test('rights on the group alone tell nothing of its topics, and move nothing in them', async () => {
    const { partitions, lag, letterTopic, schedule, tracked } = await done('stranger', 'GET', '/queues/mails')
    assert.deepEqual([partitions, lag, letterTopic, schedule, tracked], [[], 0, null, null, undefined])
    const row = await until('its row', async () => (await done('stranger', 'GET', '/queues')).queues[0])
    assert.equal(row.lag, 0)
    assert.deepEqual((await done('stranger', 'GET', '/queues/mails/jobs')).jobs, [])
    assert.deepEqual((await done('owner', 'GET', '/queues')).queues, [])
    await lacks(/READ.*mails/, 'stranger', 'POST', '/queues/mails/purge', {})
    await lacks(/DELETE.*mails/, 'stranger', 'DELETE', '/queues/mails')
  })

  test('a queue is created only with the rights for all its topics', async () => {
    await lacks(/dlq.own/, 'owner', 'POST', '/queues', { name: 'own' })
    const config = { 'errors.deadletterqueue.topic.name': '' }
    await lacks(/READ.*mails/, 'owner', 'POST', '/queues', { name: 'own', topic: 'mails', config })
    await done('owner', 'POST', '/queues', { name: 'own', config })
  })

  test('to name a topic as the target of a schedule, or for letters, needs WRITE on it', async () => {
    const config = queueLogConfig
    const topic = { topicName: 'own-schedule', numPartitions: 1, replicationFactor: 1 }
    await lacks(/WRITE.*mails/, 'owner', 'POST', '/topics', { ...topic, config: config(' mails') })
    await done('owner', 'POST', '/topics', { ...topic, config: config('own-target') })
    await lacks(/WRITE.*mails/, 'owner', 'PATCH', '/topics/own-schedule', { config: config('mails') })
    await lacks(/WRITE.*mails/, 'owner', 'POST', '/queues', {
      name: 'own-queue',
      config: { 'errors.deadletterqueue.topic.name': '' },
      topicConfig: config('mails'),
    })
    const letters = { 'errors.deadletterqueue.topic.name': 'dlq.mails' }
    await lacks(/WRITE.*dlq.mails/, 'owner', 'PATCH', '/configs', { group: 'own', config: letters })
  })

  test("the same holds for Kafka's CreateTopics and AlterConfigs", async () => {
    const brokers = [`localhost:${cluster.kafkaPorts[0]}`]
    const sasl = { mechanism: 'scram-sha-512', username: 'owner', password: 'pw' } as const
    const patient = { connectionTimeout: 60_000, authenticationTimeout: 60_000, requestTimeout: 120_000 }
    const admin = new Kafka({ brokers, sasl, logLevel: logLevel.NOTHING, ...patient }).admin()
    await admin.connect()
    try {
      const entriesFor = (target: string) =>
        Object.entries(queueLogConfig(target)).map(([name, value]) => ({ name, value }))
      const create = (target: string) =>
        admin.createTopics({
          topics: [{ topic: 'own-kafka', configEntries: entriesFor(target) }],
          timeout: 60_000,
        })
      const isRefused = (error: any) => (error.errors?.[0] ?? error).type === 'TOPIC_AUTHORIZATION_FAILED'
      await assert.rejects(create('mails'), isRefused)
      await create('own-target')
      const resources = [{ type: 2, name: 'own-kafka', configEntries: entriesFor('mails') }]
      await assert.rejects(admin.alterConfigs({ resources, validateOnly: false }), isRefused)
    } finally {
      await admin.disconnect()
    }
  })

  test('senders define repeating and unique jobs, and see no value of them', async () => {
    const path = '/storage/schedules/mails.scheduled'
    const yearly = { name: 'yearly', value: 'secret', cron: '0 0 29 2 *' }
    await lacks(/WRITE.*mails.scheduled/, 'worker', 'PUT', `${path}/repeats`, yearly)
    await lacks(/WRITE.*mails.scheduled/, 'worker', 'POST', `${path}/unique`, { jobs: [] })
    await lacks(/READ.*mails.scheduled/, 'worker', 'GET', '/schedules/mails.scheduled/repeats')
    await done('sender', 'PUT', `${path}/repeats`, yearly)
    assert.equal((await done('sender', 'GET', `${path}/repeats`)).repeats[0].job, null)
    assert.equal(
      (await done('admin', 'GET', '/schedules/mails.scheduled/repeats')).repeats[0].job.value,
      'secret',
    )
    await lacks(/WRITE.*mails.scheduled/, 'viewer', 'POST', '/schedules/mails.scheduled/repeats/stop', {
      name: 'yearly',
    })
    await done('sender', 'POST', '/schedules/mails.scheduled/repeats/stop', { name: 'yearly' })
  })

  test('single jobs need the permissions of a redrive, an operator sees nothing in them, and each change is audited once', async () => {
    await lacks(/READ.*dlq.mails/, 'worker', 'GET', '/storage/queues/mails/job?offset=0')
    await lacks(/READ.*dlq.mails/, 'worker', 'POST', '/queues/mails/retry', { offset: 0 })
    await lacks(/READ.*mails/, 'stranger', 'POST', '/storage/queues/mails/remove', { offset: 0 })
    await lacks(/READ.*mails/, 'viewer', 'POST', '/queues/mails/remove', { offset: 0 })
    await lacks(/READ.*dlq.mails/, 'operator', 'GET', '/queues/mails/reasons')
    await lacks(/READ.*dlq.mails/, 'operator', 'POST', '/queues/mails/redrive', {
      filter: { search: 'secret' },
    })
    await lacks(/READ.*own/, 'worker', 'POST', '/storage/jobs/receive', {
      queues: [{ name: 'mails' }, { name: 'own' }],
    })
    await lacks(/ALTER_CONFIGS.*mails/, 'worker', 'POST', '/storage/queues', { name: 'mails', attempts: 1 })
    await lacks(/dlq.own-2/, 'owner', 'POST', '/storage/queues', { name: 'own-2' })
    assert.match(JSON.stringify(await done('admin', 'GET', '/queues/mails/job?offset=0')), /secret/)
    for (const query of ['offset=0', 'offset=1', 'id=id'])
      assert.doesNotMatch(
        JSON.stringify(await done('operator', 'GET', `/queues/mails/job?${query}`)),
        /secret/,
      )

    await done('operator', 'POST', '/queues/mails/retry', { id: '0-1' })
    const changes = await until('the events', async () => {
      const { text } = await as(
        'admin',
        'GET',
        '/storage/records/__dmq_audit?filter=POST%20/queues/:groupId/retry',
      )
      const { text: repeats } = await as('admin', 'GET', '/storage/records/__dmq_audit?filter=/repeats')
      return text.includes('User:operator') && repeats.includes('/stop') ? `${text}${repeats}` : null
    })
    assert.deepEqual(
      [changes.split('User:operator').length - 1, changes.split('User:sender').length - 1],
      [1, 2],
    )
    assert.doesNotMatch(changes.replaceAll(/secret \d+/g, ''), /secret/)
  })

  test('an operator pauses, redrives, purges and deletes', async () => {
    await done('operator', 'POST', '/queues/mails/pause')
    assert.equal((await done('operator', 'POST', '/queues/mails/redrive', {})).reopened, 1)
    assert.deepEqual(await done('operator', 'POST', '/queues/mails/purge', {}), {
      jobs: 2,
      scheduled: 1,
      dead: 0,
    })
    await done('operator', 'DELETE', '/queues/mails')
  })
})
