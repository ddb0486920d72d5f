// The keys of a queue at its leader: limits, events, and what a new leader knows.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import type { ReceivedJob } from 'dmq-wire/rest/job-schemas'
import { NEXT_RUN } from 'dmq-wire/rest/status-limits'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { Inbox } from '../../src/storage-node/jobs/flows/inbox.ts'
import { NotLeaderOrNotReady } from '../../src/storage-node/jobs/log/not-ready.ts'
import { rewriteOldRows } from '../../src/storage-node/jobs/migration/old-rows.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { sharedScene } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'
import { HOUR_MS, QueueScene } from './queue-scene.ts'

const keysOf = (jobs: readonly ReceivedJob[]) => jobs.map(({ key }) => key ?? '-').join('')

describe('the keys of a queue', () => {
  const shared = sharedScene(1)

  async function newQueue(name: string, settings = {}) {
    const { scene } = shared
    const queue = await queueWithLeaderIn(scene, name, settings)
    let count = 0
    return {
      ...queue,
      /** One job for each letter; `-` has no key. */
      send: (keys: string) =>
        queue.change(
          [...keys].map(key => ({
            add: { id: `${key}${count++}`, value: key, key: key === '-' ? null : key },
          })),
        ),
      receive: (max = 100) => scene.receive(name, { max, waitMs: 0, lockMs: 12 * HOUR_MS }),
      set: (key: string, body: object) => scene.write('POST', `/queues/${name}/keys`, { key, ...body }),
      keys: async (query = '') => (await scene.atStorage('GET', `/queues/${name}/keys${query}`)).keys,
      async bounce() {
        await scene.bounce(scene.cluster.nodes.running[0]!.broker.clusterView.brokerId, [`${name}.scheduled`])
        await scene.describe(name)
      },
    }
  }

  test('the limit of the queue and that of each key both hold, and keys alternate', async () => {
    const queue = await newQueue('both', { fair: true, maxRunning: 3, maxRunningPerKey: 2 })
    await queue.send('aaaabbbb')
    const jobs = await queue.receive()
    assert.equal(keysOf(jobs), 'aba')
    await shared.scene.accept('both', jobs.slice(1, 2))
    assert.equal(keysOf(await queue.receive()), 'b')
  })

  test("a key's own limit holds upwards, and without one of the queue; jobs without a key have none", async () => {
    const limited = await newQueue('upwards', { maxRunningPerKey: 1 })
    await limited.set('a', { maxRunning: 3 })
    await limited.send('aaaabb---')
    assert.equal(keysOf(await limited.receive()), 'aaab---')
    const unlimited = await newQueue('alone')
    await unlimited.set('a', { maxRunning: 1 })
    await unlimited.send('aabb')
    assert.equal(keysOf(await unlimited.receive()), 'abb')
    assert.deepEqual((await unlimited.set('a', { resets: true })).settings, {})
    assert.equal(keysOf(await unlimited.receive()), 'a')
  })

  test('a job that is removed keeps the slot of its key until its worker has ended it', async () => {
    const queue = await newQueue('removed', { order: 'key' })
    await queue.send('aa')
    const jobs = await queue.receive()
    await queue.change([{ remove: { id: 'a0', evenIfActive: true } }])
    assert.deepEqual(await queue.receive(), [])
    await shared.scene.accept('removed', jobs)
    assert.equal(keysOf(await queue.receive()), 'a')
  })

  test('rates, holds, pauses and settings outlast a leader, which wakes the keys unprompted', async () => {
    const { scene } = shared
    const queue = await newQueue('lasting', { ratePerKey: '1/1h' })
    await queue.set('h', { rate: '' })
    await queue.set('p', { isPaused: true, weight: 5 })
    await queue.send('rrhp')
    const [rated, held] = await queue.receive()
    await scene.accept('lasting', [rated!])
    await queue.send('h')
    const release = [{ receipt: held!.receipt, delayMs: 2 * HOUR_MS, holdsKey: true }]
    await scene.acknowledge('lasting', { release })
    await queue.bounce()
    assert.deepEqual(await queue.receive(), [])
    assert.deepEqual(
      (await queue.keys('?by=oldest')).map(({ key, limitedBy, settings }: any) => [key, limitedBy, settings]),
      [
        ['r', 'rate', {}],
        ['p', 'paused', { weight: 5 }],
        ['h', 'hold', { rate: '' }],
      ],
    )
    const waiting = scene.take('lasting', 1)
    await queue.untilWaiting(1)
    await scene.advance(HOUR_MS)
    await scene.accept('lasting', await waiting)
    assert.equal(keysOf(await waiting), 'r')
    await scene.advance(HOUR_MS + 5_000)
    assert.equal(keysOf(await scene.take('lasting', 2)), 'hh')
    await until('only the keys with settings take memory', async () => {
      return (await scene.describe('lasting')).ofStatuses!.keys!.count === 2
    })
  })

  test('a faster rate of the queue holds at once after a slow one', async () => {
    const queue = await newQueue('faster', { rate: '1/1d' })
    await queue.send('--')
    assert.equal((await queue.receive()).length, 1)
    await shared.scene.configure('faster', { 'dmq.share.rate': '100/s' })
    await until('the second job begins', async () => (await queue.receive()).length === 1)
  })

  test('a held key is not the oldest available one, and does not mark the queue as limited', async () => {
    const queue = await newQueue('behind', { fair: true })
    await queue.set('p', { isPaused: true })
    await queue.send('p')
    await shared.scene.advance(HOUR_MS)
    const hoursOf = async () => {
      const { oldestAvailableMs, oldestBlockedMs, limitedBy, available, blocked, ofStatuses } =
        await shared.scene.describe('behind')
      const hours = [oldestAvailableMs, oldestBlockedMs!].map(ms => Math.floor(ms / HOUR_MS))
      return [...hours, limitedBy, available, blocked, ofStatuses!.keys!.held]
    }
    assert.deepEqual(await hoursOf(), [0, 0, null, 0, 1, 1])
    await queue.send('a')
    await shared.scene.advance(HOUR_MS)
    assert.deepEqual(await hoursOf(), [1, 0, null, 1, 1, 1])
    await queue.set('p', { isPaused: false })
    assert.deepEqual(await hoursOf(), [1, 0, null, 2, 0, 0])
  })

  test('the Kafka records of a paused key stop no other key, and are taken in beyond its limit of jobs', async () => {
    const queue = await newQueue('intake', { fair: true, maxJobsPerKey: 10 })
    const count = 2 * READY_MAX
    await queue.set('p', { isPaused: true })
    await shared.scene.send(
      'intake',
      Array.from({ length: count }, () => ({ key: 'p', value: 'p' })),
    )
    await shared.scene.send('intake', [{ key: 'a', value: 'a' }])
    assert.equal(keysOf(await shared.scene.take('intake', 1)), 'a')
    assert.partialDeepStrictEqual((await queue.keys('?key=p'))[0], { blocked: 1_000, unread: count - 1_000 })
    assert.equal((await queue.send('p'))[0].error.code, 'KEY_IS_FULL')
  })

  test('jobs whose statuses lack the hashes of their keys, as in release 0.6, keep their limit', async () => {
    const queue = await newQueue('old')
    await queue.send('aab')
    await queue.leader().store.write(transaction => {
      for (const id of ['a0', 'a1', 'b2'])
        transaction.put({ ...transaction.status(id)!, keyHash: undefined, serial: undefined })
    })
    await rewriteOldRows(queue.leader().store)
    await shared.scene.configure('old', { 'dmq.share.max.running.per.key': '1' })
    assert.equal(keysOf(await queue.receive()), 'ab')
  })

  test('jobs whose statuses lack the hashes of their keys keep the pause of their key', async () => {
    const queue = await newQueue('oldPaused')
    await queue.send('ab')
    await queue.leader().store.write(transaction => {
      for (const id of ['a0', 'b1'])
        transaction.put({ ...transaction.status(id)!, keyHash: undefined, serial: undefined })
    })
    await rewriteOldRows(queue.leader().store)
    await queue.set('a', { isPaused: true })
    assert.equal(keysOf(await queue.receive()), 'b')
  })

  test("a key's own rate outlasts a leader, and a repeat of its settings", async () => {
    const queue = await newQueue('ownRate')
    await queue.set('a', { rate: '1/1h' })
    await queue.send('aa')
    assert.equal(keysOf(await queue.receive()), 'a')
    await queue.bounce()
    assert.deepEqual(await queue.receive(), [])
    await queue.set('a', { rate: '1/1h' })
    assert.deepEqual(await queue.receive(), [])
  })

  test('a full key does not end a job scheduler of BullMQ', async () => {
    const queue = await newQueue('scheduler', { maxJobsPerKey: 1 })
    await queue.send('a')
    const add = { id: 'next', key: 'a', value: 'a', delayMs: HOUR_MS, fields: { [NEXT_RUN]: '1' } }
    assert.deepEqual(await queue.change([{ add }]), [{ id: 'next' }])
  })

  test('the children of earlier flows in a bulk count towards the limit of their key', async () => {
    const queue = await newQueue('bulk', { maxJobsPerKey: 7 })
    const flowOf = (id: string) => {
      const descendants = [1, 2].map(i => ({ queue: 'bulk', id: `${id}${i}`, value: id }))
      return { add: { id, key: 'k', value: id, descendants } }
    }
    const results = await queue.change([...'abcd'].map(flowOf))
    assert.deepEqual(
      results.map(({ id, error }: any) => error?.code ?? id),
      ['a', 'b', 'KEY_IS_FULL', 'KEY_IS_FULL'],
    )
  })

  /** A job of the key k with a child and a grandchild. */
  function flowIn(queue: string, id: string) {
    const descendants = [
      { queue, id: `${id}1`, value: id },
      { queue, id: `${id}2`, value: id, under: 0 },
    ]
    return { add: { id, key: 'k', value: id, descendants } }
  }

  const outcomesOf = (results: any[]) => results.map(({ id, error }) => error?.code ?? id)

  test('children on their way count towards the limit of their key, also at the next leader, and only once', async t => {
    const { scene } = shared
    const queue = await newQueue('coming', { maxJobsPerKey: 7 })
    const deaf = t.mock.method(Inbox.prototype, 'take', () => Promise.reject(new NotLeaderOrNotReady()))
    for (const id of 'ab') assert.deepEqual(outcomesOf(await queue.change([flowIn('coming', id)])), [id])
    assert.deepEqual(outcomesOf(await queue.change([flowIn('coming', 'c')])), ['KEY_IS_FULL'])
    await queue.bounce()
    assert.deepEqual(outcomesOf(await queue.send('kk')), ['k0', 'KEY_IS_FULL'])
    assert.deepEqual(await queue.states('a1', 'b1'), [undefined, undefined])

    deaf.mock.restore()
    await queue.until({ a2: 'waiting', b2: 'waiting' })
    await queue.change([{ remove: { id: 'k0' } }])
    assert.deepEqual(outcomesOf(await queue.send('kk')), ['k2', 'KEY_IS_FULL'])
    for (let i = 0; i < 7; i++) await scene.accept('coming', await scene.take('coming', 1))
    await queue.until({ a: 'completed', b: 'completed' })
  })

  test('children that have arrived do not count twice at the next leader', async () => {
    const queue = await newQueue('arrived', { maxJobsPerKey: 4 })
    await queue.change([flowIn('arrived', 'a')])
    await queue.until({ a2: 'waiting' })
    await queue.bounce()
    assert.deepEqual(outcomesOf(await queue.send('kk')), ['k0', 'KEY_IS_FULL'])
  })

  test('descendants that will not come, since a job above them is refused, leave their room to others', async () => {
    const queue = await newQueue('never', { maxJobsPerKey: 3 })
    await queue.add('a1')
    await queue.change([flowIn('never', 'a')])
    await queue.until({ a: 'failed' })
    assert.deepEqual(outcomesOf(await queue.send('kkkk')), ['k0', 'k1', 'k2', 'KEY_IS_FULL'])
  })

  test('a hold and a rate that have ended are not shown, before any upkeep', async t => {
    const queue = await newQueue('ended', { ratePerKey: '1/1h' })
    await queue.send('rhh')
    const [rated, held] = await queue.receive()
    await shared.scene.accept('ended', [rated!])
    const release = [{ receipt: held!.receipt, delayMs: 2 * HOUR_MS, holdsKey: true }]
    await shared.scene.acknowledge('ended', { release })
    const { store } = queue.leader()
    const shown = async () => [
      (await queue.read({ ids: ['h2'] })).jobs[0]!.waitsForKey,
      ...(await Promise.all([...'rh'].map(async key => (await queue.keys(`?key=${key}`))[0].limitedBy))),
    ]
    assert.deepEqual(await shown(), [true, 'rate', 'hold'])
    // Nothing is written, so no row expires and no transaction wakes a key.
    t.mock.method(store, 'writeMany', () => Promise.reject(new NotLeaderOrNotReady()))
    const later = store.queueLog.now + 3 * HOUR_MS
    t.mock.getter(store.queueLog, 'now', () => later)
    assert.deepEqual(await shown(), [undefined, null, null])
  })

  test('order by key holds through an expired lock, and for the records of Kafka', async () => {
    const { scene } = shared
    const queue = await newQueue('ordered', { order: 'key' })
    await scene.send(
      'ordered',
      ['0', '1', '2'].map(value => ({ key: 'a', value })),
    )
    const ran = await scene.take('ordered', 1, { lockMs: 1_000 })
    await until('all are taken in', async () => (await queue.keys('?key=a'))[0].blocked === 2)
    await scene.advance(2_000)
    while (ran.length < 4) {
      ran.push(...(await scene.take('ordered', 1)))
      await scene.accept('ordered', ran.slice(-1))
    }
    assert.equal(ran.map(({ value }) => value).join(''), '0012')
  })

  test("a handler's hold shortens no longer one, ends no pause, and needs its time", async () => {
    const { scene } = shared
    const queue = await newQueue('holds')
    await queue.send('aap')
    const jobs = await queue.receive()
    const hold = (index: number, delayMs?: number) => {
      const release = { receipt: jobs[index]!.receipt, holdsKey: true }
      return scene.acknowledge('holds', { release: [delayMs ? { ...release, delayMs } : release] })
    }
    await assert.rejects(hold(0), /holdsKey needs delayMs/)
    await hold(0, 2 * HOUR_MS)
    const [{ until: end }] = await queue.keys('?key=a')
    await hold(1, HOUR_MS)
    await queue.set('p', { isPaused: true })
    await hold(2, HOUR_MS)
    const [[held], [paused]] = await Promise.all([queue.keys('?key=a'), queue.keys('?key=p')])
    assert.deepEqual([held.until, paused.limitedBy], [end, 'paused'])
  })

  test('settings of a key add to its earlier ones unless they reset those, and order by key refuses maxRunning', async () => {
    const queue = await newQueue('settings', { order: 'key' })
    await queue.set('a', { weight: 2 })
    assert.deepEqual((await queue.set('a', { maxJobs: 3 })).settings, { weight: 2, maxJobs: 3 })
    assert.deepEqual((await queue.set('a', { resets: true, maxJobs: 4 })).settings, { maxJobs: 4 })
    await assert.rejects(queue.set('a', { maxRunning: 2 }), /maxRunning is 2, and order by key/)
  })

  test('a full key lets a job replace another, and a parent get only as many children as its limit', async () => {
    const queue = await newQueue('full', { maxJobsPerKey: 1 })
    const add = { id: 'job', key: 'a', value: 'a', delayMs: HOUR_MS, replaces: ['delayed' as const] }
    for (let i = 0; i < 2; i++) assert.deepEqual(await queue.change([{ add }]), [{ id: 'job' }])
    const descendants = ['x', 'y'].map(id => ({ queue: 'full', id, value: id }))
    const [{ error }] = await queue.change([{ attach: { id: 'job', descendants } }])
    assert.match(error.message, /the flow has 2 jobs with the key "a"/)
  })

  test('a suspect that one worker has no room for goes to the next, and no later job of its key passes it', async () => {
    const { scene } = shared
    const queue = await newQueue('suspects', { fair: true, attempts: 2 })
    await queue.send('ab')
    await scene.take('suspects', 2, { lockMs: 1_000 })
    await scene.advance(2_000)
    await queue.until({ a0: 'waiting', b1: 'waiting' })
    await queue.send('abc')
    const first = await scene.receive('suspects', { worker: 'one', max: 10, waitMs: 0 })
    const second = await scene.receive('suspects', { worker: 'two', max: 10, waitMs: 0 })
    const ids = [first, second]
      .map(jobs =>
        jobs
          .map(({ status }) => status!.id)
          .sort()
          .join(),
      )
      .join(' ')
    assert.match(ids, /^(a0,a2,c4 b1,b3|b1,b3,c4 a0,a2)$/)
  })
})

test('an import is read twice from its topic, however large its batches are and whoever writes between them', async t => {
  await using cluster = await InnerCluster.start()
  await using dmq = connect({ urls: cluster.storage[0]!.url })
  const queue = await dmq.createQueue<number>('import', { fair: true })
  const { broker } = cluster.nodes.running[0]!
  const held = broker.hosted(broker.clusterView.image.topic('import')!.id, 0)!
  const reads = t.mock.method(held, 'readNow')
  const scene = new QueueScene(cluster)
  for (let batch = 0; batch < 4; batch++) {
    await scene.send('import', Array(3_000).fill({ key: 'acme', value: '1'.repeat(15) }))
    await scene.send('import', [{ key: `${batch}`, value: '1' }])
  }
  let count = 0
  await new Promise(resolve =>
    queue.work(() => void (++count === 12_004 && resolve(null)), { concurrency: 100 }),
  )
  const results = await Promise.all(reads.mock.calls.map(({ result }) => result))
  const bytes = results.flatMap((one: any) => one.batches).reduce((sum, { length }) => sum + length, 0)
  t.diagnostic(`${bytes / held.bytes} times`)
  assert.ok(bytes > held.bytes && bytes <= 2.2 * held.bytes, `${bytes} of ${held.bytes} bytes`)
})
