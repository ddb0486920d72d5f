// Queues, as a worker over HTTP and an operator use them.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import type { CreateQueueBody } from 'dmq-wire/rest/queue-schemas'
import { DeadLetterWriter } from '../../src/storage-node/delivery/letter-writer.ts'
import { settingsIn } from '../../src/storage-node/jobs/store/job-record.ts'
import { until } from '../harness/until.ts'
import { receiptsOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

describe('a queue', () => {
  const shared = sharedScene(1)
  const newQueue = (name: string, settings: Partial<CreateQueueBody> = {}) =>
    queueWithLeaderIn(shared.scene, name, settings)

  test('hands out its jobs by priority and in their order, and none enters the topic', async () => {
    const { scene } = shared
    const queue = await newQueue('ordered')
    await queue.change(
      [5, 0, 1, 5, 0].map((priority, i) => ({
        add: { id: `${i}`, value: `${priority}-${i}`, key: 'k', priority },
      })),
    )
    const jobs = await scene.take('ordered', 5)
    assert.deepEqual(valuesOf(jobs), ['0-1', '0-4', '1-2', '5-0', '5-3'])
    assert.deepEqual([jobs[0]!.partition, jobs[0]!.key, jobs[0]!.deliveryCount], [-1, 'k', 1])
    const { running, lag, workers } = await scene.describe('ordered')
    assert.deepEqual([running, lag, workers], [5, 5, [{ name: 'w', protocol: 'http', running: 5 }]])
    await scene.accept('ordered', jobs)
    assert.equal((await queue.read({})).counts.completed, 5)
    assert.deepEqual(await scene.records('ordered'), [])
  })

  test('an add shares its batch with the begin, an end with the next begin, and a read writes nothing', async t => {
    const { scene } = shared
    const queue = await newQueue('counted')
    const waiting = scene.take('counted', 1)
    await queue.untilWaiting(1)
    await until('the cursor is stored', async () => queue.leader().store.rowOf('cursor') !== undefined)
    const appends = t.mock.method(queue.leader().store.queueLog, 'append')
    await queue.add('a', 'b')
    const [first] = await waiting
    assert.equal(appends.mock.callCount(), 1)

    const [, { taken }] = await queue.change([
      { end: { id: 'a', lock: first!.status!.lock!, outcome: 'completed' } },
      { take: { worker: 'w', request: '1', max: 1, lockMs: 0 } },
    ])
    assert.deepEqual(valuesOf(taken.jobs), ['b'])
    assert.equal(appends.mock.callCount(), 2)

    const { end } = queue.leader().store.queueLog.hosted
    for (let i = 0; i < 3; i++) assert.deepEqual(await queue.states('a', 'b'), ['completed', 'active'])
    assert.equal(queue.leader().store.queueLog.hosted.end, end)
  })

  test('a burst is dealt among the waiting workers', async () => {
    const { scene } = shared
    const name = 'dealt'
    const queue = await newQueue(name)
    const all = ['x', 'y', 'z'].map(worker =>
      until(
        'jobs',
        async () => (await scene.receive(name, { worker, max: 10, waitMs: 20_000 })).length || undefined,
      ),
    )
    await queue.untilWaiting(3)
    await queue.add(...'abcdef')
    assert.deepEqual(await Promise.all(all), [2, 2, 2])
  })

  test('a repeat gets the same jobs, and a worker that leaves gives them back uncounted', async () => {
    const { scene } = shared
    const queue = await newQueue('repeated')
    await queue.add('a', 'b')
    const first = await scene.receive('repeated', { requestId: '1' })
    assert.deepEqual(
      receiptsOf(await scene.receive('repeated', { requestId: '1', isRepeat: true })),
      receiptsOf(first),
    )
    await scene.acknowledge('repeated', { leave: { worker: 'w' } })
    const [again] = await scene.receive('repeated', { worker: 'other' })
    assert.deepEqual([again!.value, again!.deliveryCount, again!.status!.stalls], ['a', 1, 0])
    assert.deepEqual(await scene.acknowledge('repeated', { accept: receiptsOf(first) }), receiptsOf(first))
  })

  test('a renewed lock lasts, an expired one puts its job first, and a late worker may end it until another has begun', async () => {
    const { scene } = shared
    const queue = await newQueue('expiring', { lockMs: HOUR_MS, attempts: 10 })
    await queue.add('late', 'lost', 'renewed', 'behind')
    const [late, lost, renewed] = await scene.take('expiring', 3)
    await scene.advance(0.75 * HOUR_MS)
    assert.deepEqual(await scene.acknowledge('expiring', { renew: [renewed!.receipt] }), [])
    await scene.advance(0.5 * HOUR_MS)
    await queue.until({ late: 'waiting', lost: 'waiting', renewed: 'active' })

    assert.deepEqual(await scene.acknowledge('expiring', { renew: [lost!.receipt] }), [lost!.receipt])
    await scene.accept('expiring', [late!])
    const [again] = await scene.take('expiring', 1, { worker: 'other' })
    assert.deepEqual([again!.value, again!.status!.stalls], ['lost', 1])
    assert.deepEqual(await scene.acknowledge('expiring', { accept: [lost!.receipt] }), [lost!.receipt])
    assert.deepEqual(await queue.states('late', 'lost'), ['completed', 'active'])
  })

  test('a poison job runs alone for its last attempt, and then is dead', async () => {
    const { scene } = shared
    const queue = await newQueue('poisoned', { attempts: 2 })
    await queue.add('a', 'b')
    await scene.take('poisoned', 2)
    await scene.advance(2 * HOUR_MS)
    await queue.until({ a: 'waiting', b: 'waiting' })
    const [alone, ...others] = await scene.receive('poisoned', { max: 2 })
    assert.deepEqual([others, await scene.receive('poisoned', { max: 2 })], [[], []])
    await scene.accept('poisoned', await scene.take('poisoned', 1, { worker: 'other' }))
    await scene.advance(2 * HOUR_MS)
    await scene.untilDead('poisoned', 1)
    assert.deepEqual(valuesOf(await scene.records('dlq.poisoned')), [alone!.value])
  })

  test('a pause, a limit of running jobs, a rate and a hold keep jobs back', async () => {
    const { scene } = shared
    const queue = await newQueue('limited', { maxRunning: 2, partitions: 3 })
    const limitedBy = async () => [
      await scene.receive('limited', { max: 9 }),
      (await scene.describe('limited')).limitedBy,
    ]
    await queue.add(...'abcdef')
    const jobs = await scene.receive('limited', { max: 9 })
    assert.deepEqual([jobs.length, await limitedBy()], [2, [[], 'running']])

    const release = jobs.map(({ receipt }) => ({
      receipt,
      counts: false,
      delayMs: HOUR_MS,
      holdsQueue: true,
    }))
    await scene.acknowledge('limited', { release })
    assert.deepEqual(await limitedBy(), [[], 'hold'])
    await scene.known(scene.write('POST', '/queues/limited/pause'))
    await scene.advance(2 * HOUR_MS)
    assert.deepEqual(await limitedBy(), [[], null])

    await scene.known(scene.create({ name: 'limited', maxRunning: 9, rate: '1/1h', burst: 3 }))
    await scene.known(scene.write('POST', '/queues/limited/resume'))
    assert.deepEqual(
      [(await scene.receive('limited', { max: 9 })).length, await limitedBy()],
      [3, [[], 'rate']],
    )
  })

  test('the list of records has its jobs too, and their positions name them', async () => {
    const { scene } = shared
    const queue = await newQueue('listed')
    await queue.add('a', 'b', 'c')
    await scene.take('listed', 1)
    const jobs = await scene.jobs('listed')
    assert.deepEqual(
      jobs.map(({ state, worker, record }) => `${state} ${worker} ${record!.value}`),
      ['running w a', 'available null b', 'available null c'],
    )
    assert.equal((await scene.write('GET', '/queues/listed/jobs?state=available&limit=1')).hasMore, true)
    await scene.atStorage('POST', '/queues/listed/remove', {
      partition: jobs[1]!.partition,
      offset: jobs[1]!.offset,
    })
    assert.deepEqual(await queue.states('a', 'b', 'c'), ['active', undefined, 'waiting'])
  })

  test('a resume ends a hold', async () => {
    const { scene } = shared
    const queue = await newQueue('held')
    await queue.add('a', 'b')
    const [{ receipt }] = (await scene.take('held', 1)) as any
    await scene.acknowledge('held', { release: [{ receipt, delayMs: HOUR_MS, holdsQueue: true }] })
    assert.deepEqual(await scene.receive('held'), [])
    await scene.known(scene.write('POST', '/queues/held/resume'))
    assert.deepEqual(valuesOf(await scene.receive('held')), ['b'])
  })

  test('a removed job counts as running until its worker has ended it', async () => {
    const { scene } = shared
    const queue = await newQueue('removed', { maxRunning: 1 })
    await queue.add('a', 'b')
    const jobs = await scene.take('removed', 1)
    const { partition, offset } = jobs[0]!
    await scene.atStorage('POST', '/queues/removed/remove', { partition, offset })
    assert.deepEqual([await queue.states('a'), await scene.receive('removed')], [[undefined], []])
    await scene.accept('removed', jobs)
    assert.deepEqual(valuesOf(await scene.take('removed', 1)), ['b'])
  })

  test('a redrive retries dead jobs with their failures, however short the history is', async () => {
    const { scene } = shared
    const queue = await newQueue('redriven', { historyMax: 1 })
    for (const id of ['first', 'second']) {
      await queue.change([
        { add: { id, name: 'n', key: 'k', value: id, headers: [{ name: 'h', value: 'v' }] } },
      ])
      await scene.kill('redriven', 1)
    }
    await scene.advance(HOUR_MS)
    await queue.until({ first: 'failed', second: 'failed' })
    await scene.untilDead('redriven', 2)
    await queue.redrive()
    const jobs = (await scene.take('redriven', 2)).sort((a, b) => (a.value! < b.value! ? -1 : 1))
    assert.deepEqual(
      jobs.map(({ key, headers: [header], status }) => [
        status!.id,
        status!.name,
        key,
        header,
        status!.failures.length,
      ]),
      [
        ['first', 'n', 'k', { name: 'h', value: 'v' }, 1],
        ['second', 'n', 'k', { name: 'h', value: 'v' }, 1],
      ],
    )
    await scene.untilDead('redriven', 0)
    assert.deepEqual([await scene.receive('redriven'), await scene.records('redriven')], [[], []])
  })

  test('the settings in a dead letter count only if a send could have given them', async () => {
    const { store } = (await newQueue('forged')).leader()
    assert.deepEqual(settingsIn('run 1 0 settings={"attempts":9}', store), { attempts: 9 })
    for (const forged of ['{"attempts":0}', '{"id":"b"}', '{', 'null'])
      assert.deepEqual(settingsIn(`run 1 0 settings=${forged}`, store), {})
  })

  test('a dead job is kept until its dead letter is written, also if another takes its id', async t => {
    const { scene } = shared
    const queue = await newQueue('dying', { historyMax: 0 })
    const send = t.mock.method(DeadLetterWriter.prototype, 'send', async () => 'it is away')
    await queue.add('a', 'b')
    const jobs = await scene.take('dying', 2)
    await scene.acknowledge('dying', { reject: jobs.map(({ receipt }) => ({ receipt, reason: 'broken' })) })
    await queue.change([{ add: { id: 'a', value: 'new', replaces: ['failed'] } }])
    await scene.advance(HOUR_MS)
    await until('the fault is told', async () => (await scene.describe('dying')).letterFault === 'it is away')
    assert.equal((await scene.describe('dying')).dying, 2)
    send.mock.restore()
    await scene.advance(1_000)
    await scene.untilDead('dying', 2)
    assert.deepEqual(valuesOf(await scene.records('dlq.dying')).sort(), ['a', 'b'])
    assert.deepEqual(valuesOf(await scene.take('dying', 1)), ['new'])
  })

  test('takes in the records of its topic, and only so many while they wait', async () => {
    const { scene } = shared
    const queue = await newQueue('fed', { partitions: 2 })
    const values = Array.from({ length: READY_MAX + 300 }, (_, i) => `${i}`)
    await scene.send('fed', values)
    const jobs = await scene.take('fed', 1)
    await until('enough jobs wait', async () => (await queue.read({})).counts.waiting >= READY_MAX - 1)
    await until('all are counted once', async () => {
      const { available, unread } = await scene.describe('fed')
      return available + unread! === values.length - 1
    })
    assert.ok((await queue.read({})).counts.waiting <= READY_MAX)
    assert.deepEqual(
      (await scene.describe('fed')).workers.map(({ name }) => name),
      ['w'],
    )
    jobs.push(...(await scene.take('fed', values.length - 1)))
    assert.deepEqual(valuesOf(jobs).sort(), values.sort())
  })

  test('a worker of several queues gets the jobs of the first that has any', async () => {
    const { scene } = shared
    const [first, last] = [await newQueue('first'), await newQueue('last')]
    await newQueue('middle')
    const queues = [{ name: 'first' }, { name: 'middle' }, { name: 'last' }]
    const receive = async (body: object) =>
      (await scene.atStorage('POST', '/jobs/receive', { queues, worker: 'w', ...body })).queues.map(
        ({ records }: any) => valuesOf(records),
      )
    const waiting = receive({ waitMs: 20_000, requestId: '1' })
    await last.add('l')
    assert.deepEqual(await waiting, [[], [], ['l']])
    await first.add('f')
    await scene.send('middle', ['m'])
    assert.deepEqual(await receive({ requestId: '1', isRepeat: true }), [[], [], ['l']])
    assert.deepEqual(await receive({}), [['f'], [], []])
    assert.deepEqual(await receive({ requestId: '2', waitMs: 20_000 }), [[], ['m'], []])
    await first.add('g')
    assert.deepEqual(await receive({ requestId: '2', isRepeat: true }), [[], ['m'], []])
  })

  test('an add is validated by the rules of the topic', async () => {
    const queue = await newQueue('validated', {
      topicConfig: { 'confluent.value.schema.validation': 'true' },
    })
    const [{ error }] = await queue.change([{ add: { id: 'a', value: 'no schema' } }])
    assert.match(`${error.code} ${error.message}`, /^INVALID_RECORD the value names no schema/)
    assert.deepEqual(await queue.states('a'), [undefined])
  })
})
