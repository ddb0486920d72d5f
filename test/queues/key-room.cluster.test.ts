// The limit for the jobs of a key, for children whose roots are in another queue.

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import type { Change } from 'dmq-wire/rest/job-change-schemas'
import { timeoutOf } from '../../src/shared/io/clock.ts'
import { Inbox } from '../../src/storage-node/jobs/flows/inbox.ts'
import { KeyCapacity, WAIT_MS } from '../../src/storage-node/jobs/flows/key-capacity.ts'
import { Staging } from '../../src/storage-node/jobs/flows/staging.ts'
import { NotLeaderOrNotReady } from '../../src/storage-node/jobs/log/not-ready.ts'
import { ExpectedChildren, HELD_MS } from '../../src/storage-node/jobs/store/keys/expected-children.ts'
import { until } from '../harness/until.ts'
import { sharedScene } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'

const FULL = 'KEY_IS_FULL'
const outcomesOf = (results: any[]) => results.map(({ id, error }) => error?.code ?? id)
const notNow = () => Promise.reject(new NotLeaderOrNotReady())

describe('the room of a key for the children of other queues', () => {
  const shared = sharedScene(1)

  async function newQueues(name: string, settings: object, ofUpper = {}) {
    const { scene } = shared
    const upper = await queueWithLeaderIn(scene, `${name}-up`, ofUpper)
    const lower = await queueWithLeaderIn(scene, name, settings)
    // Both have leaders that are ready after this.
    for (const queue of [upper, lower]) await queue.states('none')
    const below = (id: string, count: number) =>
      Array.from({ length: count }, (_, i) => ({ queue: name, id: `${id}${i}`, value: id }))
    const flowOf = (id: string, count = 2) => ({
      add: { id, key: 'k', value: id, descendants: below(id, count) },
    })
    async function sendAll(changes: Change[]): Promise<string[]> {
      const outcomes: string[] = []
      while (outcomes.length < changes.length)
        outcomes.push(...outcomesOf(await upper.change(changes.slice(outcomes.length))))
      return outcomes
    }
    let jobs = 0
    return {
      upper,
      lower,
      below,
      flowOf,
      /** One flow with two children for each letter. */
      send: (ids: string) => sendAll([...ids].map(id => flowOf(id))),
      sendAll,
      /** Takes room, and stores no flow. */
      take: (...changes: Change[]) => upper.leader().flows.keyCapacity.take({ body: { changes } }),
      /** Resolves with how many more jobs the key has taken. */
      async fill() {
        const adds = Array.from({ length: 10 }, () => ({ add: { id: `own${jobs++}`, key: 'k', value: '' } }))
        return outcomesOf(await lower.change(adds)).filter(outcome => outcome !== FULL).length
      },
      limitKey: (maxJobs: number) => scene.write('POST', `/queues/${name}/keys`, { key: 'k', maxJobs }),
    }
  }

  /** Lets the requests for room at a queue wait, and their senders give up. Returns a function that lets them go on. */
  function silence(t: TestContext, queue: Awaited<ReturnType<typeof queueWithLeaderIn>>): () => void {
    const { keys, broker } = queue.leader().store
    const { promise, resolve } = Promise.withResolvers<void>()
    const load = t.mock.method(keys.expected, 'load', () => promise)
    const waits = Object.values(WAIT_MS).map(ms => timeoutOf(broker.clock, ms))
    const timer = broker.timeouts.timer.bind(broker.timeouts)
    const hasty = t.mock.method(broker.timeouts, 'timer', (ms: number, callback: () => unknown) =>
      timer(waits.includes(ms) ? 0 : ms, callback),
    )
    return () => {
      for (const { mock } of [load, hasty]) mock.restore()
      resolve()
    }
  }

  test('a flow is refused if its children do not fit, and nothing of it is stored', async () => {
    const { upper, lower, flowOf, send } = await newQueues('full', { maxJobsPerKey: 5 })
    assert.deepEqual(await send('abc'), ['a', 'b', FULL])
    await lower.until({ a1: 'waiting', b1: 'waiting' })
    const [{ error }] = await upper.change([flowOf('d')])
    assert.match(error.message, /^the key "k" has 4 unfinished jobs in full, and may have 5/)
    assert.deepEqual(
      [await upper.states('c', 'd'), await lower.states('c0', 'd0')].flat(),
      Array(4).fill(undefined),
    )

    await shared.scene.accept('full', await shared.scene.take('full', 1))
    assert.deepEqual(await send('cd'), ['c', FULL])
  })

  test('children on their way count once, and a flow that is sent twice is not refused', async t => {
    const { upper, lower, flowOf, send, fill } = await newQueues('twice', { maxJobsPerKey: 5 })
    const deaf = t.mock.method(Inbox.prototype, 'take', notNow)
    assert.deepEqual(await send('aab'), ['a', 'a', 'b'])
    assert.deepEqual(await send('ac'), ['a', FULL])
    assert.equal(await fill(), 1)
    deaf.mock.restore()
    await lower.until({ a1: 'waiting', b1: 'waiting' })
    await shared.scene.accept('twice', await shared.scene.take('twice', 3))
    assert.equal(await fill(), 3)
    assert.deepEqual(await upper.change([flowOf('a')]), [{ id: 'a', duplicateOf: 'id' }])
  })

  test('a flow that is refused, a duplicate or a repeat leaves its room to others', async () => {
    const { scene } = shared
    const { upper, lower, flowOf, send, fill } = await newQueues(
      'back',
      { maxJobsPerKey: 6 },
      { maxJobsPerKey: 2 },
    )
    const request = { client: { id: 'sender', request: 1 }, changes: [flowOf('a')] }
    const ask = async () => (await scene.atStorage('POST', '/queues/back-up/tracked/change', request)).results
    const first = await ask()
    await lower.until({ a1: 'waiting' })
    await scene.accept('back', await scene.take('back', 2))
    assert.deepEqual(await ask(), [{ id: 'a', runId: first[0].runId }])
    assert.deepEqual(await send('bac'), ['b', 'a', FULL])
    assert.deepEqual(await upper.states('c'), [undefined])
    assert.equal(await fill(), 4)
  })

  test('room for children that never come is held only for a time', async t => {
    const { send, fill } = await newQueues('lapses', { maxJobsPerKey: 3 })
    t.mock.method(Inbox.prototype, 'take', notNow)
    await send('a')
    assert.equal(await fill(), 1)
    await shared.scene.advance(HELD_MS)
    assert.equal(await fill(), 2)
  })

  test("a key's own limit holds, upwards and without one of the queue", async () => {
    const limited = await newQueues('raised', { maxJobsPerKey: 1 })
    assert.match((await limited.upper.change([limited.flowOf('a')]))[0].error.message, /^the flow has 2 jobs/)
    await limited.limitKey(2)
    assert.deepEqual(await limited.send('ab'), ['a', FULL])
    const unlimited = await newQueues('unlimited', {})
    await unlimited.limitKey(4)
    assert.deepEqual(await unlimited.send('abc'), ['a', 'b', FULL])
  })

  test('the children that a job gets later pass a full key, unless they alone exceed its limit', async () => {
    const { upper, lower, below, fill } = await newQueues('later', { maxJobsPerKey: 2 })
    await upper.change([{ add: { id: 'a', key: 'k', value: 'a' } }])
    await fill()
    const attach = async (count: number) =>
      outcomesOf(await upper.change([{ attach: { id: 'a', descendants: below('a', count) } }]))
    assert.deepEqual([await attach(3), await attach(2)], [[FULL], ['a']])
    await lower.until({ a0: 'waiting', a1: 'waiting' })
  })

  test('a flow waits for the leader of a queue with a limit, and not for that of another', async t => {
    const limited = await newQueues('away', { maxJobsPerKey: 1 })
    const unlimited = await newQueues('open', {})
    const away = [limited, unlimited].map(({ lower }) => lower.leader().store.keys.expected)
    let isAway = true
    const { get } = Object.getOwnPropertyDescriptor(ExpectedChildren.prototype, 'hasLimits')!
    const asked = t.mock.getter(ExpectedChildren.prototype, 'hasLimits', function (this: ExpectedChildren) {
      if (isAway && away.includes(this)) throw new NotLeaderOrNotReady()
      return get!.call(this)
    })
    const sending = limited.send('a')
    await until(
      'it has asked again',
      async () => asked.mock.calls.filter(call => call.this === away[0]).length > 1,
    )
    assert.deepEqual(await unlimited.send('a'), ['a'])
    isAway = false
    assert.deepEqual(await sending, [FULL])
  })

  test('a flow is not refused for the room of an earlier one of its request that is not added', async () => {
    const { upper, lower, send } = await newQueues('behind', { maxJobsPerKey: 2 })
    await upper.add('a')
    assert.deepEqual(await send('abc'), ['a', 'b', FULL])
    await lower.until({ a0: undefined, b0: 'waiting', b1: 'waiting' })
  })

  test('flows that a full key refuses share one response, and hold no room in their other queues', async () => {
    const roomy = await newQueues('roomy', { maxJobsPerKey: 2 })
    const { upper, below, fill } = await newQueues('tight', { maxJobsPerKey: 1 })
    await fill()
    const flows = [...'abc'].map(id => ({
      add: { id, key: 'k', value: id, descendants: [...roomy.below(id, 1), ...below(id, 1)] },
    }))
    assert.deepEqual(outcomesOf(await upper.change(flows)), [FULL, FULL, FULL])
    assert.equal(await roomy.fill(), 2)
  })

  test('no room is asked for a flow that is invalid, or for children in the queue of their root', async t => {
    const limit = { maxJobsPerKey: 9 }
    const { upper, lower, below, sendAll } = await newQueues('unasked', limit, limit)
    const holds = [upper, lower].map(queue => t.mock.method(queue.leader().store.keys.expected, 'hold'))
    const flows = ['missing', 'unasked-up'].map(queue => ({
      add: {
        id: queue,
        key: 'k',
        value: '',
        descendants: [...below(queue, 1), { queue, id: 'c', value: '' }],
      },
    }))
    assert.deepEqual(await sendAll(flows), ['UNKNOWN_GROUP', 'unasked-up'])
    assert.deepEqual(
      holds.map(({ mock }) => mock.callCount()),
      [0, 1],
    )
  })

  test('a queue that cannot commit takes no room', async t => {
    const { upper, flowOf, take, fill } = await newQueues('stuck', { maxJobsPerKey: 2 })
    t.mock.getter(upper.leader().store, 'isCommitting', () => false)
    await assert.rejects(take(flowOf('a')), NotLeaderOrNotReady)
    assert.equal(await fill(), 2)
  })

  test('a flow that a leader does not answer leaves no room held, there or in its other queues', async t => {
    const quick = await newQueues('quick', { maxJobsPerKey: 2 })
    const { lower, below, take, fill } = await newQueues('slow', { maxJobsPerKey: 2 })
    const goOn = silence(t, lower)
    const descendants = [...quick.below('a', 2), ...below('a', 2)]
    await assert.rejects(take({ add: { id: 'a', key: 'k', value: '', descendants } }), NotLeaderOrNotReady)
    goOn()
    assert.deepEqual([await quick.fill(), await fill()], [2, 2])
  })

  test('the children that a job gets later do not wait for a silent leader', async t => {
    const { upper, lower, below, take } = await newQueues('silent', { maxJobsPerKey: 2 })
    await upper.change([{ add: { id: 'a', key: 'k', value: 'a' } }])
    t.after(silence(t, lower))
    assert.deepEqual((await take({ attach: { id: 'a', descendants: below('a', 1) } })).faults, {})
  })

  test('the queues of a flow are asked at once', async () => {
    const first = await newQueues('first', {})
    const { upper, below } = await newQueues('second', {})
    let open = 0
    let openMax = 0
    const keyCapacity = new KeyCapacity(upper.leader().store, async () => {
      openMax = Math.max(openMax, ++open)
      await null
      open -= 1
      return [null]
    })
    const descendants = [...first.below('a', 1), ...below('a', 1)]
    await keyCapacity.take({ body: { changes: [{ add: { id: 'a', key: 'k', value: '', descendants } }] } })
    assert.equal(openMax, 2)
  })

  test('a queue that is created anew gets room of its own', async () => {
    const { scene } = shared
    const { flowOf, take, fill } = await newQueues('anew', { maxJobsPerKey: 5 })
    await take(flowOf('a'))
    await scene.known(scene.write('DELETE', '/queues/anew-up'))
    const upper = await queueWithLeaderIn(scene, 'anew-up')
    await upper.add('loaded')
    await upper.leader().flows.keyCapacity.take({ body: { changes: [flowOf('b')] } })
    assert.equal(await fill(), 1)
  })

  test('a child whose id is taken leaves its room, and that of its descendants', async () => {
    const { upper, lower, below, sendAll, fill } = await newQueues('taken', { maxJobsPerKey: 3 })
    await lower.add('a0')
    const descendants = [...below('a', 1), ...below('b', 2).map(child => ({ ...child, under: 0 }))]
    await sendAll([{ add: { id: 'a', key: 'k', value: '', descendants } }])
    await upper.until({ a: 'failed' })
    assert.equal(await fill(), 3)
  })

  test('a key counts as one, whether it is given as text or in Base64', async () => {
    const { below, sendAll } = await newQueues('forms', { maxJobsPerKey: 3 })
    const others = below('b', 2).map(child => ({ ...child, key: { base64: btoa('k') } }))
    const descendants = [...below('a', 2), ...others]
    assert.deepEqual(await sendAll([{ add: { id: 'a', key: 'k', value: '', descendants } }]), [FULL])
  })

  test('a large flow is judged whole, and is not staged if it is refused', async t => {
    const { lower, flowOf, sendAll } = await newQueues('large', { maxJobsPerKey: 402 })
    const staged = t.mock.method(Staging.prototype, 'with')
    const flows = [flowOf('a', 400), flowOf('b', 400), flowOf('c')]
    assert.deepEqual(await sendAll(flows), ['a', FULL, 'c'])
    assert.equal(staged.mock.callCount(), 1)
    await lower.until({ a399: 'waiting', b0: undefined, c1: 'waiting' })
  })

  test('the repeat of a flow whose children have arrived needs no room', async () => {
    const { lower, flowOf, send, take } = await newQueues('arrived', { maxJobsPerKey: 2 })
    await send('a')
    await lower.until({ a0: 'waiting', a1: 'waiting' })
    assert.deepEqual((await take(flowOf('a'))).faults, {})
  })

  test('room that is given back late is not that of a later child with the same id', async () => {
    const { lower, flowOf, send, take, fill } = await newQueues('reused', { maxJobsPerKey: 3 })
    const early = await take(flowOf('a'))
    await send('a')
    await lower.until({ a0: 'waiting', a1: 'waiting' })
    await shared.scene.accept('reused', await shared.scene.take('reused', 2))
    await shared.scene.advance(HELD_MS / 2)
    await take(flowOf('a'))
    await shared.scene.advance(HELD_MS / 2)
    await early.settle([])
    assert.equal(await fill(), 1)
  })

  test('children whose room has lapsed need room again', async () => {
    const { lower, flowOf, take } = await newQueues('again', { maxJobsPerKey: 3 })
    await take(flowOf('a'))
    await shared.scene.advance(HELD_MS)
    await lower.change([{ add: { id: 'own', key: 'k', value: '' } }])
    assert.equal((await take(flowOf('a', 3))).faults[0]?.code, FULL)
  })

  test('a new leader counts the children of its own flows before it gives room', async t => {
    const { scene } = shared
    const { upper, lower, flowOf, send } = await newQueues('loads', { maxJobsPerKey: 4 })
    t.mock.method(Inbox.prototype, 'take', notNow)
    await lower.change([flowOf('a')])
    await scene.bounce(1, ['loads.scheduled', 'loads-up.scheduled'])
    await upper.add('loaded')
    assert.deepEqual(await send('b'), [FULL])
  })
})
