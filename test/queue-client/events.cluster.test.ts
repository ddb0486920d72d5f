// Queues that subscribe to a topic, as the library and the commands show them.

import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, afterEach, before, test } from 'node:test'
import { CompressionTypes } from 'kafkajs'
import {
  type Job,
  type Queue,
  type QueueOptions,
  type QueueSettings,
  Reject,
} from '../../src/clients/queue-library/index.ts'
import { READY_MAX } from '../../src/shared/protocol/rest/job-limits.ts'
import { avroOf, registerUploads } from '../harness/avro-events.ts'
import { runCommand } from '../harness/cli.ts'
import { ask } from '../harness/http.ts'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import { until } from '../harness/until.ts'
import { failureOf, HOUR_MS, PATIENTLY, QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start()
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const create = (name: string, settings: QueueSettings & QueueOptions<any> = {}) =>
  scene.connect().createQueue<any>(name, { backoff: 'off', lockMs: HOUR_MS, ...settings })
const write = (topic: string, ...values: unknown[]) =>
  scene.cluster.produce(topic, ...values.map(value => ({ value: JSON.stringify(value) })))
const numbers = (length: number) => Array.from({ length }, (_, i) => i)
const dmq = (...args: string[]) => runCommand(args, { env: { DMQ_BOOTSTRAP: scene.cluster.restUrl } })

/** Resolves with the jobs that run until the queue is drained. */
async function drain(queue: Queue<any>, handle = (_: Job<any>): unknown => null): Promise<Job<any>[]> {
  const jobs: Job<any>[] = []
  await using _ = queue.work(job => jobs.push(job) && handle(job), QUIETLY)
  await scene.cluster.drained(queue.name, PATIENTLY)
  return jobs
}
const valuesOf = async (queue: Queue<any>) => (await drain(queue)).map(({ value }) => value)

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

test('a topic that is made again is read from its start, under new run ids', async () => {
  const queue = await create('follower', { topic: 'refilled' })
  await write('refilled', 'old')
  const [old] = await drain(queue)
  await scene.cluster.deleteTopic('refilled')
  await scene.cluster.createTopic('refilled')
  await write('refilled', 'new')
  const jobs = await drain(queue)
  assert.deepEqual(
    jobs.map(({ value, runId }) => [value, runId === old!.runId]),
    [['new', false]],
  )
})

test('a queue whose topic is deleted shows its jobs, says why they wait, and leaves nothing behind', async () => {
  const queue = await create('orphan', { topic: 'deleted' })
  await queue.send(1)
  await scene.cluster.deleteTopic('deleted')
  assert.equal((await queue.counts()).available, 1)
  assert.match((await dmq('explain', 'queue', 'orphan')).out, /the topic of the queue orphan is deleted/)
  assert.equal((await dmq('queue', 'delete', 'orphan', '--yes')).code, 0)
  assert.doesNotMatch((await dmq('topic', 'list')).out, /orphan/)
})

test('a queue that has read further than its restored topic goes back to the end of that', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const { cluster } = scene
  const copy = async (...args: string[]) =>
    assert.partialDeepStrictEqual(await dmq('copy', '--topic', 'lost', ...args), { code: 0 })
  const queue = await create('survivor', { topic: 'lost' })
  await write('lost', 'kept')
  await copy('--from', `kafka://${cluster.brokers[0]}`, '--to', folder)
  await write('lost', ...numbers(READY_MAX))
  await until('it pauses', async () => (await queue.counts()).available === READY_MAX)
  await cluster.deleteTopic('lost')
  await copy('--from', folder, '--to', cluster.restUrl, '--finish')
  await write('lost', ...numbers(READY_MAX + 100).map(() => 'new'))
  const jobs = await drain(queue)
  const countOf = (value: string) => jobs.filter(job => job.value === value).length
  assert.deepEqual([countOf('kept'), countOf('new')], [1, READY_MAX + 100])
  assert.equal(new Set(jobs.map(({ runId }) => runId)).size, jobs.length)
})

test('a job that was sent behind unread events of its key stays behind them in a restore', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const { cluster } = scene
  const queue = await create('behind', { order: 'key' })
  const events = numbers(READY_MAX + 600).map(n => ({ key: `${n}`, value: `${n}` }))
  await cluster.produce('behind', ...events)
  const { key } = events.at(-1)!
  await queue.send('sent', { key })
  for (const args of [
    ['--from', `kafka://${cluster.brokers[0]}`, '--to', folder],
    ['--from', folder, '--to', cluster.restUrl, '--rename', 'behind=restored', '--finish'],
  ])
    assert.equal((await dmq('copy', '--topic', 'behind', ...args)).code, 0)
  const jobs = await drain(scene.connect().queue('restored'))
  assert.deepEqual(
    jobs.filter(job => job.key === key).map(({ value }) => value),
    [Number(key), 'sent'],
  )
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

test('a queue without a topic is backed up by its name, and restored beside itself', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const { cluster } = scene
  assert.equal((await dmq('queue', 'create', 'solo', '--no-topic', '--attempts', '7')).err, '')
  await scene.connect().queue('solo').send(1)
  for (const args of [
    ['--from', `kafka://${cluster.brokers[0]}`, '--to', folder],
    ['--from', folder, '--to', cluster.restUrl, '--rename', 'solo=again', '--finish'],
  ]) {
    const { code, out, err } = await dmq('copy', '--topic', 'solo', ...args)
    assert.equal(code, 0, out + err)
  }
  for (const name of ['again', 'solo']) {
    assert.deepEqual(await valuesOf(scene.connect().queue(name)), [1])
    const { settings } = JSON.parse((await dmq('queue', 'describe', name, '--json')).out)
    assert.partialDeepStrictEqual(settings, { topic: false, attempts: 7 })
  }
})

test('the events of a key keep their order across partitions that were added before the queue, and in a replay', async () => {
  await scene.cluster.createTopic('grown', { partitions: 1 })
  async function growTo(partitions: number): Promise<void> {
    await dmq('topic', 'alter', 'grown', '--partitions', `${partitions}`)
    await until('the broker has heard of it', () =>
      scene.cluster.leader('grown', partitions - 1).catch(() => false),
    )
  }
  const eventsAt = (timestamp: number, partition: number) =>
    numbers(700).map(n => ({
      key: `${n}`,
      value: `${partition}`,
      partition,
      timestamp,
      headers: { pad: 'p'.repeat(200) },
    }))
  const now = Date.now()
  for (const n of numbers(7))
    await scene.cluster.produce('grown', ...eventsAt(now - 2_000, 0).slice(100 * n, 100 * n + 100))
  await growTo(2)
  await scene.cluster.produce('grown', ...eventsAt(now - 1_000, 1).reverse())
  await growTo(3)
  // The keys of the second partition move to the first.
  await scene.cluster.produce('grown', { ...eventsAt(now - 500, 2)[0]!, key: 'other' })
  await scene.cluster.produce('grown', ...eventsAt(now - 500, 0).map(one => ({ ...one, value: '2' })))
  const queue = await create('grown', { order: 'key' })
  await queue.send(0, { key: 'other' })
  for (const isReplay of [false, true]) {
    if (isReplay) await queue.replay({ from: 'earliest' })
    const jobs = (await drain(queue)).filter(({ key }) => key !== 'other')
    const byKey = Map.groupBy(jobs, ({ key }) => key)
    assert.deepEqual(
      new Set(byKey.values().map(jobs => jobs.map(({ value }) => value).join())),
      new Set(['0,1,2']),
    )
  }
})

for (const late of ['order', 'commit'])
  test(`the events of a key keep their order across added partitions if the ${late} comes later`, async t => {
    const { cluster } = scene
    const name = `late-${late}`
    await cluster.createTopic(name, { partitions: 1 })
    const producer = clientOf(cluster.brokers).producer({ transactionalId: name, maxInFlightRequests: 1 })
    await producer.connect()
    t.after(() => producer.disconnect())
    // The open transaction keeps the events of the first partition unread.
    const transaction = await producer.transaction()
    await transaction.send({
      topic: name,
      messages: numbers(700).map(n => ({ key: `${n}`, value: '1', headers: { pad: 'p'.repeat(200) } })),
    })
    if (late === 'order') await create(name)
    await dmq('topic', 'alter', name, '--partitions', '2')
    await until('the broker has heard of it', () => cluster.leader(name, 1).catch(() => false))
    if (late === 'order') {
      await cluster.produce(name, { value: '0', partition: 1 })
      await until('the queue reads the new partition', () => scene.connect().queue(name).job('1-0'))
    }
    const queue = await create(name, { order: 'key' })
    await cluster.produce(name, { key: '699', value: '2', partition: 1 })
    await transaction.commit()
    const jobs = (await drain(queue)).filter(({ key }) => key === '699')
    assert.deepEqual(
      jobs.map(({ value }) => value),
      [1, 2],
    )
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

test('a queue that is made again beside its kept log does not read the same events again', async () => {
  const before = await create('remade')
  await write('remade', 1, 2)
  await until('they are jobs', async () => (await before.counts()).available === 2)
  await dmq('queue', 'delete', 'remade', '--keep-topics', '--yes')
  await write('remade', 3)
  assert.deepEqual(await valuesOf(await create('remade')), [1, 2, 3])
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
