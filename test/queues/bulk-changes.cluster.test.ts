// Purges, bulk retries and bulk removals, while their jobs move between the states.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { DeadLetterWriter } from '../../src/storage-node/delivery/letter-writer.ts'
import { Transaction } from '../../src/storage-node/jobs/store/transaction.ts'
import { ask } from '../harness/http.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { DeliveryScene, sharedScene, valuesOf } from './delivery-scene.ts'
import { named, queueIn } from './many-jobs-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const OF_KEY = { action: 'purge', state: 'unfinished', filter: { key: 'gone' } } as const

describe('changes of many jobs', () => {
  const shared = sharedScene(1)
  let queues = 0
  const newQueue = (more = {}) => queueIn(shared.scene, `many-${++queues}`, more)

  test('a purge of a key takes each of its jobs, whatever states they pass through', async () => {
    const { scene } = shared
    const queue = await newQueue()
    await queue.send(named('gone', 700), 'gone')
    await queue.send(named('kept', 3), 'kept')
    await queue.fail(20)
    const running = await scene.take(queue.name, 20)
    const move = async () => {
      await scene.advance(HOUR_MS / 2)
      await queue.fail(running.slice(2))
      await scene.accept(queue.name, running.slice(0, 2))
      await queue.fail(30)
    }
    const { changed } = await queue.changeAll(OF_KEY, async request => request === 1 && move())
    assert.equal(changed, 698, 'two have succeeded first')
    await scene.advance(HOUR_MS / 2)
    assert.deepEqual(await queue.list({ state: 'unfinished' }), named('kept', 3))
  })

  for (const state of ['unfinished', 'available'] as const)
    test(`a purge of the ${state} jobs counts each that it drops once`, async () => {
      const queue = await newQueue()
      await queue.send(named('sent', 12))
      await queue.fail(2)
      await shared.scene.take(queue.name, 3)
      await queue.write(named('written', 5))
      await queue.add(['later'], { delayMs: HOUR_MS })
      const change = { action: 'purge', state } as const
      const counts =
        state === 'available' ? { jobs: 12, scheduled: 0, dead: 0 } : { jobs: 17, scheduled: 1, dead: 0 }
      await queue.untilPhases({ available: 12 })
      assert.deepEqual((await queue.changeAll({ ...change, dryRun: true })).counts, counts)
      assert.deepEqual((await queue.changeAll(change)).counts, counts)
      assert.equal((await queue.changeAll(change)).changed, 0)
      await queue.untilPhases({ available: 0, retrying: state === 'available' ? 2 : 0 })
    })

  test('one request takes the jobs of all states, also the dead ones', async () => {
    const queue = await newQueue()
    await queue.send(['dead', 'retrying', 'available'], 'gone')
    await shared.scene.kill(queue.name, 1)
    await queue.fail(1)
    await queue.send(['kept'], 'kept')
    const change = { action: 'remove', state: 'all', filter: { key: 'gone' } } as const
    for (const dryRun of [true, false])
      assert.deepEqual((await queue.changeAll({ ...change, dryRun })).counts, {
        jobs: 2,
        scheduled: 0,
        dead: 1,
        completed: 0,
      })
    assert.deepEqual(await queue.list({ state: 'all' }), ['kept'])
  })

  test('a purge takes the jobs of a sender whose clock is ahead', async () => {
    const queue = await newQueue()
    await shared.scene.send(
      queue.name,
      named('a', 3).map(value => ({
        value,
        timestamp: Math.round(shared.scene.cluster.nodes.expiryClock.epoch()) + HOUR_MS / 2,
      })),
    )
    await queue.fail(1)
    assert.equal((await queue.changeAll({ action: 'purge', state: 'unfinished' })).changed, 3)
    assert.equal((await shared.scene.describe(queue.name)).lag, 0)
  })

  test('a request whose response was lost counts its jobs when it is repeated', async () => {
    const queue = await newQueue()
    await queue.send(named('gone', 700), 'gone')
    const { next, left, changed } = await queue.ask(OF_KEY)
    assert.deepEqual([changed, left], [0, 700])
    const lost = await queue.ask({ ...OF_KEY, after: next! })
    assert.notEqual(lost.changed, 0)
    let sum = 0
    for (let after = next; after !== null;) {
      const page = await queue.ask({ ...OF_KEY, after })
      sum += page.changed
      after = page.next
    }
    assert.equal(sum, 700)
  })

  test('a removal of the available jobs of a key leaves those that become available by it', async () => {
    const queue = await newQueue({ maxRunningPerKey: 2 })
    await queue.send(named('a', 700), 'a')
    assert.equal((await queue.changeAll({ action: 'remove', state: 'available' })).changed, 2)
    assert.equal((await queue.changeAll({ action: 'remove', state: 'blocked' })).changed, 696)
    assert.deepEqual(await queue.list({}), ['a-2', 'a-3'])
  })

  test('a bulk retry leaves a job that has failed again since it began', async () => {
    const queue = await newQueue()
    await queue.send(named('a', 600))
    await queue.fail(600)
    const { changed } = await queue.changeAll({ action: 'retry', state: 'retrying' }, async request => {
      if (request > 1) return
      await queue.change([{ move: { id: 'a-599' } }])
      await queue.fail(1)
    })
    assert.deepEqual([changed, await queue.list({ state: 'retrying' })], [599, ['a-599']])
  })

  test('a purge frees the ids of its time, and not that of a job which was sent since it began', async () => {
    const queue = await newQueue()
    const unique = (id: string) => queue.change([{ add: { id, value: id, reserves: HOUR_MS } }])
    await queue.send(named('a', 600))
    await Promise.all(['old', 'again'].map(unique))
    await queue.changeAll({ action: 'purge', state: 'unfinished' }, async request => {
      if (request > 1) return
      await queue.change([
        { remove: { id: 'again' } },
        { add: { id: 'again', value: '1', reserves: 'no' } },
        { remove: { id: 'again' } },
      ])
      await unique('again')
    })
    await shared.scene.accept(queue.name, await shared.scene.take(queue.name, 1))
    const results = [...(await unique('old')), ...(await unique('again'))]
    assert.deepEqual(
      results.map(({ duplicateOf }) => duplicateOf),
      [undefined, 'id'],
    )
  })

  test('a purge of the unfinished jobs lets a dead one get its dead letter', async t => {
    const { scene } = shared
    const queue = await newQueue()
    const letters = DeadLetterWriter.prototype
    const allowed = Promise.withResolvers<void>()
    const { send } = letters
    t.mock.method(letters, 'send', function (this: DeadLetterWriter, ...given: Parameters<typeof send>) {
      return allowed.promise.then(() => send.apply(this, given))
    })
    await queue.send(['dead', 'dropped'])
    const [job] = await scene.take(queue.name, 1)
    await scene.acknowledge(queue.name, { reject: [{ receipt: job!.receipt, reason: 'broken' }] })
    assert.equal((await queue.changeAll({ action: 'purge', state: 'unfinished' })).changed, 1)
    allowed.resolve()
    assert.deepEqual(await queue.list({ state: 'all' }), ['dead'])
    assert.deepEqual(valuesOf(await scene.arrived(`dlq.${queue.name}`, 1)), ['dead'])
  })

  test('two redrives with filters that take turns each get all their jobs', async () => {
    const { scene } = shared
    const queue = await newQueue()
    for (const [i, key] of [...'abab'].entries()) await queue.send(named(`${i}`, 600), key)
    await scene.kill(queue.name, 2_400)
    const runs = ['a', 'b'].map(key => ({ key, next: undefined as object | null | undefined, reopened: 0 }))
    while (runs.some(({ next }) => next !== null))
      for (const run of runs.filter(({ next }) => next !== null)) {
        const step = await scene.write('POST', `/queues/${queue.name}/redrive`, {
          filter: { key: run.key },
          next: run.next,
        })
        Object.assign(run, { next: step.next, reopened: run.reopened + step.reopened })
      }
    assert.deepEqual(
      runs.map(({ reopened }) => reopened),
      [1_200, 1_200],
    )
  })

  test('queues that share a dead-letter queue count and purge only their own dead jobs', async () => {
    const { scene } = shared
    const first = await newQueue()
    const second = await newQueue()
    await scene.configure(second.name, { 'errors.deadletterqueue.topic.name': `dlq.${first.name}` })
    const dead = async () => [(await first.phases()).dead, (await second.phases()).dead]
    for (const [queue, count] of [
      [first, 2],
      [second, 3],
      [first, 2],
    ] as const) {
      await queue.send(named(`${queues++}`, count))
      await scene.kill(queue.name, count)
    }
    assert.deepEqual(await dead(), [4, 3])
    await scene.write('POST', `/queues/${first.name}/remove`, {
      id: (await first.list({ state: 'dead' }))[0],
    })
    assert.deepEqual(await dead(), [3, 3])
    assert.equal((await second.changeAll({ action: 'purge', state: 'dead' })).changed, 3)
    assert.deepEqual(await dead(), [3, 0])
  })

  test('jobs whose ids are taken while they wait for their dead letters get one each', async t => {
    const { scene } = shared
    const queue = await newQueue()
    const letters = DeadLetterWriter.prototype
    const [made, allowed] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    const { send } = letters
    t.mock.method(
      letters,
      'send',
      async function (this: DeadLetterWriter, ...given: Parameters<typeof send>) {
        const fault = await send.apply(this, given)
        made.resolve()
        return allowed.promise.then(() => fault)
      },
    )
    for (const value of ['first', 'second', 'third']) {
      await queue.add(['same'], { value, replaces: ['failed'] })
      const [job] = await scene.take(queue.name, 1)
      await scene.acknowledge(queue.name, { reject: [{ receipt: job!.receipt, reason: 'broken' }] })
      await made.promise
    }
    allowed.resolve()
    await until('no dead letter is due', async () => (await scene.describe(queue.name)).dying === 0)
    assert.deepEqual(valuesOf(await scene.records(`dlq.${queue.name}`)).sort(), ['first', 'second', 'third'])
  })

  test('a preview names the parents and the children of the jobs that it would drop', async () => {
    const { scene } = shared
    const [upper, lower] = [await newQueue(), await newQueue()]
    await upper.add(['parent'], {
      descendants: named('child', 2).map(id => ({ queue: lower.name, id, value: id })),
    })
    await lower.untilPhases({ available: 2 })
    const preview = async (queue: typeof upper) =>
      (await queue.changeAll({ action: 'purge', state: 'unfinished', dryRun: true })).flows
    const ofChildren = {
      relatives: [{ queue: upper.name, relation: 'parent', jobs: 2, ids: ['parent'] }],
      isWhole: true,
    }
    assert.deepEqual(await preview(lower), ofChildren)
    assert.deepEqual((await preview(upper))!.relatives, [
      { queue: lower.name, relation: 'child', jobs: 1, ids: [] },
    ])
    assert.deepEqual(
      (await scene.write('DELETE', `/queues/${lower.name}?validateOnly=true`)).flows,
      ofChildren,
    )
    for (const command of ['purge', 'delete'])
      assert.match(
        await scene.cluster.dmq('queue', command, lower.name),
        /2 of the jobs have a parent in many-\d+, such as parent\./,
      )
    assert.equal((await lower.phases()).available, 2)
  })

  test('a job that does not fit into its transaction is counted once among the relatives', async t => {
    const [upper, lower] = [await newQueue(), await newQueue()]
    await upper.add(['parent'], {
      descendants: named('child', 3).map(id => ({ queue: lower.name, id, value: id })),
    })
    await lower.untilPhases({ available: 3 })
    const { keepIfItFits } = Transaction.prototype
    let undone = 0
    t.mock.method(Transaction.prototype, 'keepIfItFits', function (this: Transaction, since: any) {
      if (this.store !== lower.leader().store || since.isEmpty || undone > 0)
        return keepIfItFits.call(this, since)
      undone += 1
      this.rollBack(since)
      return false
    })
    const { changed, flows } = await lower.changeAll({ action: 'remove', state: 'unfinished' })
    assert.deepEqual([undone, changed, flows!.relatives[0]!.jobs], [1, 3, 3])
  })

  test('a cursor that is not one is refused', async () => {
    const queue = await newQueue()
    await assert.rejects(
      queue.ask({ ...OF_KEY, after: '1700000000.abc' }),
      /after is not the `next` of this change/,
    )
  })
})

test('a purge survives the loss of its leader, and counts each job once', async t => {
  await using cluster = await InnerCluster.start(3)
  const scene = new DeliveryScene(cluster)
  const queue = await queueIn(scene, 'mails')
  await queue.send(named('gone', 900), 'gone')
  const topics = ['mails', 'mails.scheduled', 'dlq.mails']
  const leader = await scene.leaderOf('mails.scheduled')
  const { next } = await queue.ask(OF_KEY)
  await queue.send(['sent since'], 'gone')

  // The leader stores its first write, and dies before it can tell of that.
  const store = queue.leader().store
  const stored = Promise.withResolvers<void>()

  const committed = store.committed.bind(store)
  t.mock.method(store, 'committed', async (...args: Parameters<typeof committed>) => {
    const result = await committed(...args)
    if (store.table.count('ready') === 901) return result
    stored.resolve()
    await new Promise(() => {})
  })
  void ask('POST', `${cluster.url}/api/v1/metadata/queues/mails/change-jobs`, {
    ...OF_KEY,
    after: next,
  }).catch(() => {})
  await stored.promise
  await scene.bounce(leader, topics)

  let sum = 0
  for (let after = next; after !== null;) {
    const page = await queue.ask({ ...OF_KEY, after })
    sum += page.changed
    after = page.next
  }
  assert.deepEqual([sum, await queue.list({})], [900, ['sent since']])

  await queue.send(named('listed', 5))
  const first = await queue.page({ limit: 2 })
  await scene.bounce(await scene.leaderOf('mails.scheduled'), topics)
  await assert.rejects(queue.page({ after: first.next }), /cannot go on without missing or repeating some/)
})
