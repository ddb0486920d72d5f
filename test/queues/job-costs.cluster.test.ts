// What jobs cost a node, in counts that depend on no machine. Upkeep can only add to a count, so the least of several rounds is taken.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { promiseHooks } from 'node:v8'
import { sharedScene } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'

const VALUE = 'x'.repeat(1_000)
const GONE = { keepCompleted: { count: 0 } }
const takeOf = (max: number, request: string) => ({ take: { worker: 'w', request, max, lockMs: 0 } })
const endsOf = (jobs: any[]) =>
  jobs.map(({ status: { id, lock } }) => ({ end: { id, lock, outcome: 'completed' as const } }))

describe('the cost of jobs', () => {
  const shared = sharedScene(1)

  test('a job among 64 makes at most 5 promises, with those of its client here', async () => {
    const queue = await queueWithLeaderIn(shared.scene, 'many')
    const adds = Array.from({ length: 64 }, () => ({ add: { value: VALUE, ...GONE } }))
    const counts: number[] = []
    let running: any[] = []
    for (let round = 0; round < 20; round++) {
      let promises = 0
      const stop = promiseHooks.onInit(() => void promises++)
      const results = await queue
        .change([...adds, ...endsOf(running), takeOf(64, `${round}`)])
        .finally(() => stop())
      running = results.at(-1).taken.jobs
      assert.equal(running.length, 64)
      if (round > 0) counts.push(promises / 64)
    }
    assert.ok(Math.min(...counts) <= 5, `${counts}`)
  })

  test('a value is written once, through locks, progress, a retry and the end', async () => {
    const queue = await queueWithLeaderIn(shared.scene, 'once', { backoff: 'off' })
    await queue.change([{ add: { id: 'a', value: 'x'.repeat(200_000) } }])
    for (const outcome of ['retried', 'completed'] as const) {
      const { lock } = (await shared.scene.take('once', 1))[0]!.status!
      await queue.change([{ update: { id: 'a', lock: lock!, progress: '1' } }])
      await queue.change([{ end: { id: 'a', lock: lock!, outcome } }])
    }
    await queue.until({ a: 'completed' })
    const { bytes } = queue.leader().store.schedule.held
    assert.ok(bytes > 200_000 && bytes < 215_000, `${bytes}`)
  })

  test('a flow of ten in one queue, among six, takes at most 90 records', async () => {
    const queue = await queueWithLeaderIn(shared.scene, 'flows')
    await queue.read({})
    const { held } = queue.leader().store.schedule
    const flowOf = (id: string) => {
      const descendants = Array.from({ length: 10 }, (_, i) => ({
        queue: 'flows',
        id: `${id}-${i}`,
        value: VALUE,
        ...GONE,
      }))
      return { add: { id, value: VALUE, descendants, ...GONE } }
    }
    const counts: number[] = []
    for (let round = 0; round < 5; round++) {
      const start = held.end
      await queue.change([...'abcdef'].map(name => flowOf(`${name}${round}`)))
      const [{ taken: children }] = await queue.change([takeOf(60, `children ${round}`)])
      const { taken: parents } = (
        await queue.change([...endsOf(children.jobs), takeOf(6, `parents ${round}`)])
      ).at(-1)
      assert.deepEqual(
        [children.jobs.length, parents.jobs.length],
        [60, 6],
        'the parents are locked in the commit that ends their children',
      )
      await queue.change(endsOf(parents.jobs))
      counts.push((held.end - start) / 6)
    }
    assert.ok(Math.min(...counts) <= 90, `${counts}`)
  })
})
