// The limit for the jobs of a key, for children whose roots are in another queue.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '../../harness/until.ts'
import { Inbox } from '../../src/storage-node/delivery/flows/inbox.ts'
import { NotNow } from '../../src/storage-node/delivery/schedule/not-now.ts'
import { ExpectedChildren, HELD_MS } from '../../src/storage-node/delivery/tracked/keys/expected-children.ts'
import { sharedScene } from './delivery-scene.ts'
import { directQueueIn } from './direct-scene.ts'

const FULL = 'KEY_IS_FULL'
const outcomesOf = (results: any[]) => results.map(({ id, error }) => error?.code ?? id)
const notNow = () => Promise.reject(new NotNow())

describe('the room of a key for the children of other queues', () => {
  const shared = sharedScene(1)

  async function newQueues(name: string, settings: object, ofUpper = {}) {
    const { scene } = shared
    const upper = await directQueueIn(scene, `${name}-up`, ofUpper)
    const lower = await directQueueIn(scene, name, settings)
    const below = (id: string, count: number) =>
      Array.from({ length: count }, (_, i) => ({ queue: name, id: `${id}${i}`, value: id }))
    const flowOf = (id: string, count = 2) => ({
      add: { id, key: 'k', value: id, descendants: below(id, count) },
    })
    let jobs = 0
    return {
      upper,
      lower,
      below,
      flowOf,
      /** One flow with two children for each letter. */
      send: async (ids: string) => outcomesOf(await upper.change([...ids].map(id => flowOf(id)))),
      /** Resolves with how many more jobs the key has taken. */
      async fill() {
        const adds = Array.from({ length: 10 }, () => ({ add: { id: `own${jobs++}`, key: 'k', value: '' } }))
        return outcomesOf(await lower.change(adds)).filter(outcome => outcome !== FULL).length
      },
      limitKey: (maxJobs: number) => scene.write('POST', `/queues/${name}/keys`, { key: 'k', maxJobs }),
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
    await ask()
    await lower.until({ a1: 'waiting' })
    await scene.accept('back', await scene.take('back', 2))
    assert.deepEqual(await ask(), [{ id: 'a' }])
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
    const plain = await newQueues('plain', {})
    await plain.limitKey(4)
    assert.deepEqual(await plain.send('abc'), ['a', 'b', FULL])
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
    const plain = await newQueues('open', {})
    const away = [limited, plain].map(({ lower }) => lower.tracked().store.keys.expected)
    let isAway = true
    const { get } = Object.getOwnPropertyDescriptor(ExpectedChildren.prototype, 'hasLimits')!
    const asked = t.mock.getter(ExpectedChildren.prototype, 'hasLimits', function (this: ExpectedChildren) {
      if (isAway && away.includes(this)) throw new NotNow()
      return get!.call(this)
    })
    const sending = limited.send('a')
    await until(
      'it has asked again',
      async () => asked.mock.calls.filter(call => call.this === away[0]).length > 1,
    )
    assert.deepEqual(await plain.send('a'), ['a'])
    isAway = false
    assert.deepEqual(await sending, [FULL])
  })
})
