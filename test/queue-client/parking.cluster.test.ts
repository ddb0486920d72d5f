// A key's backlog stays in the topic, and stops no other key. The limits are small here, so a key is parked after two jobs.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import type { Job, Queue, QueueOptions, QueueSettings } from '../../packages/dmq-queue/src/index.ts'
import { avroOf, registerUploads } from '../harness/avro-events.ts'
import { Chance } from '../harness/chance.ts'
import { runCommand } from '../harness/cli.ts'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, PATIENTLY, QUIETLY, Scene } from './scene.ts'

let scene: Scene
before(async () => {
  scene = await Scene.start({ config: { 'storage.small-job-steps': 'true' } })
})
afterEach(() => scene.clear())
after(() => scene?.[Symbol.asyncDispose]())

const create = (name: string, settings: QueueSettings & QueueOptions<any>) =>
  scene.connect().createQueue<any>(name, { backoff: 'off', lockMs: HOUR_MS, ...settings })
const numbers = (length: number, from = 0) => Array.from({ length }, (_, i) => from + i)
const write = (topic: string, key: string | null, values: unknown[]) =>
  scene.cluster.produce(topic, ...values.map(value => ({ key, value: JSON.stringify(value) })))
const dmq = (...args: string[]) => runCommand(args, { env: { DMQ_BOOTSTRAP: scene.cluster.restUrl } })
const parked = (queue: Queue<any>, key: string, events: number) =>
  until(`${events} events of ${key} are parked`, async () => (await queue.key(key)).unread === events)

async function drain(queue: Queue<any>): Promise<Job<any>[]> {
  const jobs: Job<any>[] = []
  await using _ = queue.work(job => void jobs.push(job), QUIETLY)
  await scene.cluster.drained(queue.name, PATIENTLY)
  return jobs
}
const valuesOf = async (queue: Queue<any>) => (await drain(queue)).map(({ value }) => value)

async function restart(): Promise<void> {
  const broker = await scene.cluster.leader('__consumer_offsets')
  await broker.kill()
  await broker.start()
}

test('the backlog of a paused key is counted, takes no jobs, and runs in its order after a restart', async () => {
  const queue = await create('paused', {})
  await queue.setKey('acme', { isPaused: true })
  await write('paused', 'acme', numbers(1_500))
  await write('paused', 'bakery', ['bread'])
  const ran: unknown[] = []
  const worker = queue.work(({ value }) => void ran.push(value), QUIETLY)
  await scene.cluster.idle('paused', PATIENTLY)
  await worker.stop()
  assert.deepEqual(ran, ['bread'])
  assert.partialDeepStrictEqual(await queue.counts(), { blocked: 2, unread: 1_498 })
  assert.match(
    (await dmq('explain', 'queue', 'paused')).out,
    /acme.* has 2 waiting jobs, 1,498 unread events/,
  )
  assert.match((await dmq('queue', 'keys', 'paused')).out, /UNREAD.*\n.*acme.* 1498 /)
  const admin = clientOf(scene.cluster.brokers).admin()
  const [committed] = await admin.fetchOffsets({ groupId: 'paused', topics: ['paused'] })
  await admin.disconnect()
  assert.equal(1_501 - Number(committed!.partitions[0]!.offset), 1_498)

  await restart()
  await queue.setKey('acme', { isPaused: false })
  assert.deepEqual(await valuesOf(queue), numbers(1_500))
})

test('only the parked events that could begin count for autoscaling', async () => {
  const all = {
    free: [{}, 30],
    ordered: [{ order: 'key' }, 1],
    rated: [{ ratePerKey: '1/s' }, 1],
    limited: [{ maxRunningPerKey: 5 }, 5],
  } as const
  for (const [name, [settings, startable]] of Object.entries(all)) {
    const queue = await create(name, { fair: true, ...settings })
    await write(name, 'acme', numbers(30))
    await parked(queue, 'acme', 28)
    assert.equal(JSON.parse((await dmq('queue', 'describe', name, '--json')).out).startable, startable, name)
  }
})

test('events without a key do not hold up the keys of a fair queue', async () => {
  const queue = await create('keyless', { fair: true })
  await write('keyless', null, numbers(1_200))
  await write('keyless', 'acme', ['own'])
  await until('it is a job', () => queue.job('0-1200'))
  await queue.purge()
  assert.partialDeepStrictEqual(await queue.counts(), { available: 0, unread: 0 })
})

test('events without a key share their spans, although their topic has just grown', async () => {
  const queue = await create('widened', { fair: true, order: 'key', partitions: 1 })
  const admin = clientOf(scene.cluster.brokers).admin()
  await admin.createPartitions({ topicPartitions: [{ topic: 'widened', count: 3 }] })
  await until(
    'three partitions',
    async () => (await admin.fetchTopicOffsets('widened').catch(() => [])).length === 3,
  )
  const first = Date.now()
  const events = numbers(3_000).map(i => ({ value: `${i}`, partition: i % 3, timestamp: first + i }))
  await scene.cluster.produce('widened', ...events)
  await until('they are parked', async () => {
    const { subscription } = JSON.parse((await dmq('queue', 'describe', 'widened', '--json')).out)
    return subscription?.parked >= 1_900
  })
  await admin.disconnect()
  const keys = (await scene.cluster.records('widened.scheduled')).map(({ key }) => key)
  const spans = new Set(keys.filter(key => key?.includes('\0dmq-tracked:G')))
  assert.ok(spans.size > 0 && spans.size <= 30, `${spans.size} rows of spans`)
  await queue.purge()
})

test('a send waits for the parked events of its key, and for no others', async () => {
  const queue = await create('sent', { order: 'key' })
  await queue.setKey('other', { isPaused: true })
  await write('sent', 'other', numbers(20))
  await write('sent', 'acme', numbers(10))
  await queue.send(10, { key: 'acme' })
  await write('sent', 'acme', numbers(10, 11))
  await queue.send(21, { key: 'acme' })
  const ran: unknown[] = []
  queue.work(({ value }) => void ran.push(value), QUIETLY)
  await scene.cluster.idle('sent', PATIENTLY)
  assert.deepEqual(ran, numbers(22))
})

test('a purge takes the parked events that it matches, and not the later ones', async () => {
  const queue = await create('purged', { order: 'key' })
  for (const key of ['gone', 'kept']) await write('purged', key, numbers(10))
  await parked(queue, 'kept', 8)
  await queue.purge({ key: 'gone' })
  await write('purged', 'gone', ['later'])
  const byKey = Map.groupBy(await drain(queue), ({ key }) => key)
  assert.deepEqual(
    ['gone', 'kept'].map(key => byKey.get(key)!.map(({ value }) => value)),
    [['later'], numbers(10)],
  )
  await write('purged', 'kept', numbers(10))
  await parked(queue, 'kept', 8)
  assert.equal(await queue.purge(), 10)
  await write('purged', 'kept', ['last'])
  assert.deepEqual(await valuesOf(queue), ['last'])
})

test('a removal of blocked jobs says that parked events stay', async () => {
  const queue = await create('blocked', { order: 'key' })
  await queue.setKey('acme', { isPaused: true })
  await write('blocked', 'acme', numbers(10))
  await parked(queue, 'acme', 8)
  const { out, err } = await dmq('job', 'remove', 'blocked', '--state', 'blocked', '--key', 'acme', '--yes')
  assert.match(out + err, /8 unread events behind blocked jobs will become jobs/)
})

test('keys that dead jobs hold need no waiting job, let their queue be idle, and go on after a restart and a redrive', async () => {
  const queue = await create('held', { order: 'key', attempts: 1 })
  const keys = ['a', 'b', 'c']
  for (const key of keys) await write('held', key, [0])
  const worker = queue.work(() => Promise.reject(new Error('down')), QUIETLY)
  await until('all are dead', async () => (await queue.counts()).dead === keys.length)
  for (const key of keys) await write('held', key, numbers(4, 1))
  await scene.cluster.idle('held', PATIENTLY)
  await worker.stop()
  assert.partialDeepStrictEqual(await queue.counts(), { blocked: 0, unread: 12 })
  assert.match((await dmq('explain', 'queue', 'held')).out, /4 unread events behind the dead job/)

  await restart()
  assert.equal((await dmq('queue', 'redrive', 'held')).code, 0)
  const byKey = Map.groupBy(await drain(queue), ({ key }) => key)
  for (const key of keys)
    assert.deepEqual(
      byKey.get(key)!.map(({ value }) => value),
      numbers(5),
    )
})

test('retention waits for parked events, and those that are deleted anyway are counted', async () => {
  const queue = await create('kept', { order: 'key', topicConfig: { 'retention.ms': `${HOUR_MS}` } })
  await write('kept', 'acme', numbers(10))
  await parked(queue, 'acme', 8)
  await scene.cluster.advance(3 * HOUR_MS)
  assert.equal((await dmq('topic', 'delete-records', 'kept', '--partition', '0', '--before', '5')).err, '')
  const described = async () => JSON.parse((await dmq('queue', 'describe', 'kept', '--json')).out)
  assert.partialDeepStrictEqual(await described(), { deleted: 3, unread: 5 })
  assert.deepEqual(await valuesOf(queue), [0, 1, ...numbers(5, 5)])
  assert.equal((await described()).deleted, 3)
})

test('the parked events of a topic that is made again are gone', async () => {
  const queue = await create('remade', { topic: 'source', order: 'key' })
  await write('source', 'acme', numbers(10))
  await parked(queue, 'acme', 8)
  await scene.cluster.deleteTopic('source')
  await scene.cluster.createTopic('source')
  await write('source', 'acme', numbers(10, 100))
  assert.deepEqual(await valuesOf(queue), [0, 1, ...numbers(10, 100)])
})

test('parked events keep the where and the keyBy by which they were read', async () => {
  const queue = await create('changed', { fair: true, keyBy: 'tenant', where: 'n < 10' })
  await write(
    'changed',
    null,
    numbers(20).map(n => ({ n, tenant: 'acme', user: `${n}` })),
  )
  await parked(queue, 'acme', 8)
  await create('changed', { keyBy: 'user', where: 'n >= 0' })
  assert.deepEqual(
    (await drain(queue)).map(({ key, value }) => [key, value.n]),
    numbers(10).map(n => ['acme', n]),
  )
})

test('a purge by key takes the parked events that are shown under that key, whatever keyBy is now', async () => {
  const queue = await create('owners', { fair: true, keyBy: 'tenant' })
  for (const [tenant, owner] of [
    ['acme', 'zed'],
    ['zed', 'acme'],
  ])
    await write(
      'owners',
      null,
      numbers(10).map(n => ({ n, tenant, owner })),
    )
  await parked(queue, 'zed', 8)
  await create('owners', { keyBy: 'owner' })
  await queue.purge({ key: 'acme' })
  assert.deepEqual(
    (await drain(queue)).map(({ key, value }) => [key, value.n]),
    numbers(10).map(n => ['zed', n]),
  )
})

test('a key with too many jobs in a backoff says why its parked events do not run', async () => {
  const queue = await create('backed-off', {
    fair: true,
    backoff: 'fixed',
    backoffMs: HOUR_MS,
    backoffMaxMs: HOUR_MS,
  })
  await write('backed-off', 'acme', numbers(60))
  await using _ = queue.work(() => Promise.reject(new Error('down')), QUIETLY)
  await until('it is stopped', async () => {
    const { limitedBy, available, running } = await queue.key('acme')
    return limitedBy === 'backoff' && available + running === 0
  })
  const { startable, unread, subscription } = JSON.parse(
    (await dmq('queue', 'describe', 'backed-off', '--json')).out,
  )
  assert.ok(unread > 0)
  assert.deepEqual([startable, subscription.parkedBlocked], [0, unread])
})

test('events that ran under another keyBy do not run again when the first one is back', async () => {
  const queue = await create('back', { fair: true, keyBy: 'tenant' })
  for (const [step, keyBy] of ['tenant', 'user', 'tenant'].entries()) {
    await create('back', { keyBy })
    await write(
      'back',
      null,
      numbers(5, 5 * step).map(n => ({ n, tenant: 'acme', user: `${n}` })),
    )
    await scene.cluster.jobs('back')
  }
  assert.deepEqual(
    (await valuesOf(queue)).map(({ n }) => n).sort((a, b) => a - b),
    numbers(15),
  )
})

test('a replay of parked keys runs each event once more, in its order', async () => {
  const queue = await create('again', { order: 'key' })
  const keys = numbers(600).map(n => `${Math.floor(n / 100)}`)
  for (const from of numbers(6))
    await scene.cluster.produce(
      'again',
      ...numbers(100, 100 * from).map(n => ({
        key: keys[n]!,
        value: `${n}`,
        headers: { pad: 'p'.repeat(700) },
      })),
    )
  for (const isReplay of [false, true]) {
    if (isReplay) await queue.replay({ from: 'earliest' })
    const jobs = (await drain(queue)).sort((a, b) => Number(a.key) - Number(b.key))
    assert.deepEqual(
      jobs.map(({ value }) => value),
      numbers(600),
    )
  }
})

test('no queue starts at the offsets of another, which are no place in its topic', async () => {
  await create('first', {})
  await write('first', 'acme', [1])
  await scene.cluster.jobs('first')
  await assert.rejects(
    create('second', { topic: 'first', from: { group: 'first' } }),
    /from names the consumer group/,
  )
})

test('an event that was dead for lack of its schema does not come again among the parked ones', async () => {
  const queue = await create('late-schema', { fair: true, keyBy: 'tenant' })
  const events = (from: number) => numbers(5, from).map(n => ({ n, tenant: 'acme' }))
  await write('late-schema', null, events(0))
  await scene.cluster.produce('late-schema', { value: avroOf(1, { n: 99, tenant: 'acme', type: 'file' }) })
  await write('late-schema', null, events(5))
  await parked(queue, 'acme', 8)
  await queue.purge({ state: 'dead' })
  assert.equal(await registerUploads(scene.cluster.schemaRegistryUrl, 'late-schema'), 1)
  assert.deepEqual(await valuesOf(queue), [...events(0), ...events(5)])
})

const KEYS = ['a', 'b', 'c', 'd']
const FIRST_SEED = Number(process.env.DMQ_TEST_SEED ?? 1)

for (const seed of numbers(4, FIRST_SEED))
  test(`seed ${seed}: events and sends run once and in their order, whatever holds their keys`, async () => {
    const chance = new Chance(seed)
    const name = `seed-${seed}`
    const queue = await create(name, {
      order: 'key',
      fair: seed % 2 === 0,
      partitions: 2,
      attempts: 100,
      lockMs: 5_000,
    })
    const written = new Map(KEYS.map(key => [key, 0]))
    const next = (key: string) => written.set(key, written.get(key)! + 1).get(key)! - 1
    const begun = new Map<string, Job<any>[]>(KEYS.map(key => [key, []]))
    const work = () =>
      queue.work(
        job => {
          begun.get(job.key!)!.push(job)
          if (job.value % 7 === 3 && job.attempt === 1) throw new Error('once')
        },
        { concurrency: 3, ...QUIETLY },
      )
    let worker: ReturnType<typeof work> | null = null
    for (const step of numbers(80)) {
      const key = chance.pick(KEYS)
      const kind = chance.between(0, 9)
      if (step === 40) await restart()
      else if (kind < 4) {
        const keys = numbers(chance.between(1, 20)).map(() => (chance.happens(0.6) ? key : chance.pick(KEYS)))
        await scene.cluster.produce(name, ...keys.map(one => ({ key: one, value: `${next(one)}` })))
      } else if (kind < 7) await queue.send(next(key), { key })
      else if (kind < 9) await queue.setKey(key, { isPaused: chance.happens(0.4) })
      else worker = worker === null ? work() : await worker.stop().then(() => null)
    }
    for (const key of KEYS) await queue.setKey(key, { isPaused: false })
    worker ??= work()
    await scene.cluster.drained(name, PATIENTLY)
    for (const [key, jobs] of begun) {
      const firsts = jobs.filter(({ runId }, i) => runId !== jobs[i - 1]?.runId)
      assert.deepEqual(
        firsts.map(({ value }) => value),
        numbers(written.get(key)!),
        key,
      )
    }
  })
