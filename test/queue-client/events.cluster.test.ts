// Queues that subscribe to a topic, as the library and the commands show them.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import { type Queue, Reject } from '../../packages/dmq-queue/src/index.ts'
import { runCommand } from '../harness/cli.ts'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import { until } from '../harness/until.ts'
import { create, dmq, drain, numbers, scene, useScene, valuesOf, write } from './event-scene.ts'
import { failureOf, HOUR_MS, PATIENTLY, Scene } from './scene.ts'

useScene()

test('each queue on a topic has its own filter, key, jobs and results', async () => {
  const scans = await create('scans', { topic: 'uploads', where: 'type = "file"', keyBy: 'tenant.id' })
  const audit = await create('audit', { topic: 'uploads' })
  await scans.publish({ type: 'file', tenant: { id: 7 } }, { key: 'doc' })
  await scans.publish({ type: 'folder' })
  await scans.send({ type: 'sent' }, { id: 'own' })
  const seen = async (queue: Queue<any>) =>
    (await drain(queue, () => queue.name)).map(({ id, key, value }) => [id, key, value.type]).sort()
  assert.deepEqual(await seen(scans), [
    ['0-0', '7', 'file'],
    ['own', null, 'sent'],
  ])
  assert.deepEqual(await seen(audit), [
    ['0-0', 'doc', 'file'],
    ['0-1', null, 'folder'],
  ])
  assert.deepEqual((await Array.fromAsync(audit.jobs({ state: 'all' }))).map(({ id }) => id).sort(), [
    '0-0',
    '0-1',
  ])
  assert.deepEqual([await scans.result('0-0'), await audit.result('0-0')], ['scans', 'audit'])
})

test('a position names the job of its event, also as a dead letter, and no job that only has it for an id', async () => {
  const queue = await create('placed', { historyMax: 0 })
  await write('placed', 'event')
  await drain(queue, () => Promise.reject(new Reject('a bug')))
  await scene.cluster.advance(HOUR_MS)
  await queue.send('sent', { id: '0-1' })
  assert.equal((await queue.job({ partition: 0, offset: 0 }))!.phase, 'dead')
  assert.equal(await queue.remove({ partition: 0, offset: 1 }), false)
  assert.deepEqual(await valuesOf(queue), ['sent'])
})

test('bad settings are refused by the name of their field, and nothing is created', async () => {
  await scene.cluster.createTopic('refusing')
  for (const [settings, message] of [
    [{ from: { group: 'nobody' } }, /from names the consumer group "nobody"/],
    [{ from: 'yesterday' }, /from is "yesterday"/],
    [{ from: new Date(Date.now() + 1_000 * HOUR_MS) }, /from is .* lies ahead/],
    [{ where: 'type ==== ' }, /where/],
    [{ keyBy: 'a..b' }, /keyBy is "a..b"/],
  ] as const)
    assert.match((await failureOf(create('refused', { topic: 'refusing', ...settings }))).message, message)
  assert.doesNotMatch((await dmq('topic', 'list')).out, /refused/)
})

test('a queue keeps its topic and its start, and refuses direct: false', async () => {
  await create('kept', { topic: 'keeping' })
  await write('keeping', 1)
  assert.deepEqual(await valuesOf(await create('kept', { from: 'latest' })), [1])
  assert.match((await failureOf(create('kept', { topic: 'another' }))).message, /from keeping/)
  assert.match((await failureOf(create('kept', { direct: false as never }))).message, /publish/)
})

test('from takes the end of the topic, a time, or the offsets of a consumer group', async () => {
  const { cluster } = scene
  await cluster.createTopic('begun')
  await cluster.produce('begun', { value: '0', timestamp: Date.now() - 3 * HOUR_MS })
  await write('begun', 1, 2)
  const admin = clientOf(cluster.brokers).admin()
  await admin.setOffsets({ groupId: 'old', topic: 'begun', partitions: [{ partition: 0, offset: '2' }] })
  await admin.disconnect()
  const starts = ['earliest', '2h', new Date(Date.now() - 2 * HOUR_MS), { group: 'old' }, 'latest'] as const
  const queues = await Array.fromAsync(starts, (from, i) => create(`begun-${i}`, { topic: 'begun', from }))
  await write('begun', 3)
  assert.deepEqual(await Promise.all(queues.map(valuesOf)), [[0, 1, 2, 3], [1, 2, 3], [1, 2, 3], [2, 3], [3]])
})

test('a replay runs a range again under new run ids, in its own queue only', async () => {
  const [search, other] = [
    await create('search', { topic: 'edits' }),
    await create('other', { topic: 'edits' }),
  ]
  await write('edits', ...numbers(4))
  const [first] = await Promise.all([drain(search), drain(other)])
  assert.match((await dmq('queue', 'replay', 'search', '--from', '1h')).out, /up to 4 events would run again/)
  assert.equal(await search.replay({ from: { 0: 1 }, to: { 0: 3 } }), 2)
  const again = await drain(search)
  assert.deepEqual([again.map(({ value }) => value), await valuesOf(other)], [[1, 2], []])
  assert.equal(new Set([...first, ...again].map(({ runId }) => runId)).size, 6)
  assert.match((await failureOf(search.replay({ from: { 3: 0 } }))).message, /the partition 3/)
})

test("unread events are counted, are the lag of Kafka's tools, and are purged by their key", async () => {
  const queue = await create('backlog')
  const records = numbers(READY_MAX + 200).map(n => ({ key: n % 2 === 0 ? 'gone' : 'kept', value: `${n}` }))
  await scene.cluster.produce('backlog', ...records)
  await until('enough jobs wait', async () => (await queue.counts()).available === READY_MAX)
  assert.equal((await queue.counts()).unread, 200)
  const admin = clientOf(scene.cluster.brokers).admin()
  const [committed] = await admin.fetchOffsets({ groupId: 'backlog', topics: ['backlog'] })
  assert.equal((await admin.describeGroups(['backlog'])).groups[0]!.state, 'Empty')
  await admin.disconnect()
  assert.equal(committed!.partitions[0]!.offset, `${READY_MAX}`)
  assert.match((await dmq('explain', 'queue', 'backlog')).out, /200 unread events/)

  await queue.purge({ key: 'gone' })
  await scene.cluster.produce('backlog', { key: 'gone', value: '-1' })
  assert.deepEqual(await valuesOf(queue), [...numbers(READY_MAX + 200).filter(n => n % 2 === 1), -1])
})

test('retention waits for the slowest queue of a topic', async () => {
  const topicConfig = { 'retention.ms': `${HOUR_MS}` }
  const quick = await create('quick', { topic: 'brief', topicConfig, where: 'n < 0' })
  const slow = await create('slow', { topic: 'brief' })
  await write('brief', ...numbers(READY_MAX + 5).map(n => ({ n })))
  await drain(quick)
  await scene.cluster.advance(3 * HOUR_MS)
  assert.equal((await drain(slow)).length, READY_MAX + 5)
  await until('the events are deleted', async () => {
    await scene.cluster.advance(HOUR_MS)
    return (await scene.cluster.records('brief')).length === 0
  })
})

test('an event is published once if its response is lost', async () => {
  await create('published')
  const relay = await scene.relay()
  let drops = 0
  relay.fate = ({ path, answer }) =>
    path.includes('/records/') && /"offset"/.test(answer ?? '') && drops++ === 0 ? 'drop' : 'pass'
  const position = await scene.connect({ urls: relay.url }).queue('published').publish('once')
  assert.deepEqual([drops, position], [2, { partition: 0, offset: 0 }])
  assert.equal((await scene.cluster.records('published')).length, 1)
})

test("Kafka's clients cannot delete a queue as a group, which would leave its cursor", async t => {
  await create('undeleted')
  const admin = clientOf(scene.cluster.brokers).admin()
  t.after(() => admin.disconnect())
  await assert.rejects(
    admin.deleteGroups(['undeleted']),
    (error: any) => error.groups[0].error.type === 'NON_EMPTY_GROUP',
  )
})

test('no topic has the name of a queue that does not read it, whichever comes first', async () => {
  await scene.cluster.createTopic('taken', { partitions: 1 })
  for (const topic of [false, 'elsewhere'] as const) {
    assert.match((await failureOf(create('taken', { topic }))).message, /Choose a name that no topic has/)
    await create(`reads-${topic}`, { topic })
    const { message } = await failureOf(scene.cluster.createTopic(`reads-${topic}`))
    assert.match(message, /is the name of a queue that would not read this topic/)
  }
})

test('a queue without a topic has only what is sent to it', async () => {
  const queue = await create('alone', { topic: false, order: 'key' })
  await queue.send(1, { key: 'j' })
  await scene.connect().queue('alone').send(2, { key: 'k', delayMs: 1 })
  await queue.repeat('leap', 3, { cron: '30 2 29 2 *' })
  await queue.runNow('leap')
  await until('all are due', async () => (await queue.counts()).available === 3)
  assert.partialDeepStrictEqual(await queue.counts(), { unread: 0, isComplete: true })
  assert.deepEqual((await valuesOf(queue)).sort(), [1, 2, 3])
  assert.match((await dmq('explain', 'queue', 'alone')).out, /nothing holds it up/)

  for (const own of [queue, scene.connect().queue<any>('alone')])
    assert.match((await failureOf(own.publish(1))).message, /has no topic/)
  assert.match((await failureOf(queue.replay({ from: '1h' }))).message, /has no topic/)
  assert.match((await failureOf(create('alone', { topic: 'alone' }))).message, /has no topic/)
  assert.match((await failureOf(create('keyed', { topic: false, keyBy: 'a' }))).message, /^keyBy is/)
  await create('alone', { attempts: 3 })
  await queue.send(4)
  assert.equal(await queue.purge(), 1)
  assert.equal((await dmq('queue', 'delete', 'alone', '--yes')).code, 0)
  assert.deepEqual((await dmq('topic', 'list')).out.match(/\S*alone\S*/g), null)
})

test('deleting one queue of a topic leaves the topic and the others', async () => {
  const [, second] = [await create('first'), await create('second', { topic: 'first' })]
  await write('first', 1)
  assert.equal((await dmq('queue', 'delete', 'first', '--yes')).code, 0)
  await second.publish(2)
  assert.deepEqual(await valuesOf(second), [1, 2])
})

test('a worker of a queue needs no more than --work, and no queue or filter is put on a topic that its creator may not read', async () => {
  const users = {
    worker: { work: ['mails', 'own'] },
    sender: { send: ['own'] },
    operator: { roles: ['operator'] },
  }
  await using own = await Scene.start({
    security: { users },
    queues: { mails: { topic: 'orders' }, own: { topic: false } },
  })
  const as = (user: string) => own.connect(own.cluster.login(user))
  await own.cluster.produce('orders', { value: '1' })
  const seen: unknown[] = []
  as('worker')
    .queue('mails')
    .work(({ value }) => void seen.push(value))
  await own.cluster.drained('mails', PATIENTLY)
  await as('sender').queue('own').send(2)
  as('worker')
    .queue('own')
    .work(({ value }) => void seen.push(value))
  await own.cluster.drained('own', PATIENTLY)
  assert.deepEqual(seen, [1, 2])
  await as('operator').createQueue('new', { topic: false })
  for (const [name, settings] of [
    ['spy', { topic: 'orders' }],
    ['mails', { where: 'pay > 1' }],
    ['orders', { keyBy: 'pay' }],
  ] as const) {
    const refusal = await failureOf(as('operator').createQueue(name, settings))
    assert.match(`${refusal.code} ${refusal.message}`, /TOPIC_AUTHORIZATION_FAILED .*READ.*orders/)
  }
  const { user, password } = own.cluster.login('operator')
  const env = { DMQ_BOOTSTRAP: own.cluster.restUrl, DMQ_USER: user, DMQ_PASSWORD: password }
  const { err } = await runCommand(['config', 'set', '--group', 'mails', 'dmq.share.where=pay > 1'], { env })
  assert.match(err, /TOPIC_AUTHORIZATION_FAILED/)
})

test('the id of a delayed record takes no send of a further queue', async () => {
  await create('owner')
  const further = await create('second-team', { topic: 'owner' })
  await scene.cluster.produce('owner', { value: '1', headers: { 'dmq-job-id': 'order-1' } })
  await until('it is a job', async () => (await further.counts()).available === 1)
  await further.send(2, { id: 'order-1' })
  assert.deepEqual(await valuesOf(further), [1, 2])
})

test('events that are purged by their key stay so when keyBy changes', async () => {
  const queue = await create('rekeyed', { keyBy: 'tenant' })
  await write('rekeyed', ...numbers(READY_MAX + 100).map(n => ({ tenant: n === 0 ? 'b' : 'a', user: 'a' })))
  await queue.purge({ key: 'a' })
  await create('rekeyed', { keyBy: 'other' })
  assert.deepEqual(await valuesOf(queue), [{ tenant: 'b', user: 'a' }])
})

test('a purge counts the events that it drops behind an open transaction', async t => {
  const queue = await create('unsure')
  const producer = clientOf(scene.cluster.brokers).producer({
    transactionalId: 'open',
    maxInFlightRequests: 1,
  })
  await producer.connect()
  t.after(() => producer.disconnect())
  const transaction = await producer.transaction()
  await transaction.send({ topic: 'unsure', messages: [{ value: '1' }] })
  await write('unsure', 2, 3)
  assert.equal(await queue.purge(), 3)
  await transaction.commit()
  assert.deepEqual(await valuesOf(queue), [])
})

test("a send is refused, and is no duplicate, if its id is the position of an event's job", async () => {
  const queue = await create('clash')
  await write('clash', 'event')
  await until('it is a job', () => queue.job('0-0'))
  for (const options of [{}, { unique: 'untilDone' } as const])
    assert.equal((await failureOf(queue.send('sent', { id: '0-0', ...options }))).code, 'JOB_ID_TAKEN')
  assert.deepEqual(await valuesOf(queue), ['event'])
})
