// Calls of a queue that come late, at once, or in vain.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { NotLeaderOrNotReady } from '../../src/storage-node/jobs/log/not-ready.ts'
import { until } from '../harness/until.ts'
import { sharedScene } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const taking = (worker: string, max: number, call: string) => ({
  take: { worker, request: '1', max, lockMs: 0 },
  call,
  wakes: -1,
  waitMs: 0,
  ageMs: 0,
})

describe('races in a queue', () => {
  const shared = sharedScene(1)

  test('a call gives back what only it has got, and nothing that its repeat has got too', async () => {
    const { scene } = shared
    const queue = await queueWithLeaderIn(scene, 'late')
    await queue.add('a')
    const { dispatch } = queue.leader()
    await dispatch.take(taking('w', 1, 'lost'))
    await dispatch.giveBack('w', 'lost')
    assert.deepEqual(await queue.states('a'), ['waiting'])

    const jobs = await scene.receive('late', { requestId: '1', isRepeat: true })
    await dispatch.take(taking('w', 1, 'late'))
    await dispatch.giveBack('w', 'late')
    assert.deepEqual(await queue.states('a'), ['active'])
    await scene.accept('late', jobs)
  })

  test('repeats that come at once stay within the size of a batch', async t => {
    const queue = await queueWithLeaderIn(shared.scene, 'large')
    const fields = { f: 'x'.repeat(5_000) }
    for (const worker of 'abc')
      await queue.change(
        Array.from({ length: 100 }, (_, i) => ({ add: { id: `${worker}${i}`, value: 'v', fields } })),
      )
    const { dispatch, store } = queue.leader()
    for (const worker of 'abc') await dispatch.take(taking(worker, 100, 'first'))
    const appends = t.mock.method(store.queueLog.hosted, 'appendAsLeader')
    const all = await Promise.all([...'abc'].map(worker => dispatch.take(taking(worker, 100, 'repeat'))))
    assert.deepEqual(
      all.map((taken: any) => taken.jobs.length),
      [100, 100, 100],
    )
    assert.deepEqual(
      appends.mock.calls.filter(({ arguments: [batch] }) => batch.length > store.batchBytesMax),
      [],
    )
  })

  test('a thousand suspects for which no worker has room do not keep the leader busy', async t => {
    const { scene } = shared
    const queue = await queueWithLeaderIn(scene, 'suspects', { attempts: 2 })
    for (const part of 'abc') await queue.add(...Array.from({ length: 400 }, (_, i) => `${part}${i}`))
    await scene.take('suspects', 1_200)
    await scene.advance(2 * HOUR_MS)
    await until('all locks have expired', async () => (await queue.read({})).counts.active === 0)
    const { dispatch, store } = queue.leader()
    assert.equal((await scene.receive('suspects', { max: 1_000 })).length, 1)

    const write = store.writeMany.bind(store)
    let writes = 0
    // A loop without a turn would hang this test too.
    t.mock.method(store, 'writeMany', (...args: Parameters<typeof write>) =>
      ++writes > 50 ? Promise.reject(new NotLeaderOrNotReady()) : write(...args),
    )
    const leaving = new AbortController()
    const waiting = ['2', '3'].map(request =>
      dispatch.take({
        ...taking('w', 1_000, request),
        take: { worker: 'w', request, max: 1_000, lockMs: 0 },
        waitMs: 1_000,
        left: leaving.signal,
      }),
    )
    await nextTurn()
    await queue.add('one more')
    leaving.abort()
    await Promise.all(waiting)
    assert.ok(writes < 50, `${writes} transactions`)
  })
})
