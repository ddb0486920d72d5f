// A purge comes after an attempt has ended by its status, and before the node of its worker has told the topic.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '../harness/until.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { callAt, interceptCall } from './leader-calls.ts'
import { queueIn } from './many-jobs-scene.ts'

const CASES = [
  ['has completed', 'tracked', {}, 'completed', 1],
  ['has completed, in a queue that does not track all jobs', 'plain', {}, 'completed', 1],
  ['has completed, and is not kept', 'tracked', { keepCompleted: { count: 0 } }, 'completed', 1],
  ['has failed, and waits for its retry', 'tracked', {}, 'released', 2],
] as const

describe('purges on a topic', () => {
  const shared = sharedScene(1)

  for (const [i, [what, kind, options, outcome, unfinished]] of CASES.entries())
    test(`a purge does not count the last record of a job that ${what}`, async () => {
      const { scene } = shared
      const queue = await queueIn(scene, `ends-${i}`, kind)
      await queue.add(['ends'], options)
      await queue.add(['waits'])
      await until(
        'both are in the topic',
        async () => (await scene.describe(queue.name)).tracked!.unsent === 0,
      )
      const { id, lock } = (await scene.take(queue.name, 1))[0]!.status!
      await callAt(queue.tracked(), 'change', { body: { changes: [{ end: { id, lock: lock!, outcome } }] } })
      const { changed } = await queue.changeAll({ action: 'purge', state: 'unfinished' })
      assert.equal(changed, unfinished)
    })

  test('nor that of a job whose worker has acknowledged its receipt', async t => {
    const { scene } = shared
    const queue = await queueIn(scene, 'receipts', 'tracked')
    await scene.send(queue.name, ['ends', 'waits'])
    let changed: number | undefined
    interceptCall(t, scene.cluster.nodes.running[0]!.jobs.tracked, 'end', async send => {
      const ended = await send()
      changed = (await queue.changeAll({ action: 'purge', state: 'unfinished' })).changed
      return ended
    })
    await scene.acknowledge(queue.name, { accept: [(await scene.take(queue.name, 1))[0]!.receipt] })
    assert.equal(changed, 1)
  })

  test('a purge of all jobs counts one that has just died once, and gives it no dead letter', async t => {
    const { scene } = shared
    const queue = await queueIn(scene, 'dying', 'tracked')
    await queue.add(['purged'])
    let changed: number | undefined
    interceptCall(t, scene.cluster.nodes.running[0]!.jobs.tracked, 'end', async send => {
      const ended = await send()
      changed = (await queue.changeAll({ action: 'purge', state: 'all' })).changed
      return ended
    })
    await scene.acknowledge(queue.name, {
      reject: [{ receipt: (await scene.take(queue.name, 1))[0]!.receipt }],
    })
    await queue.add(['later'])
    await scene.kill(queue.name, 1)
    assert.deepEqual([changed, valuesOf(await scene.arrived('dlq.dying', 1))], [1, ['later']])
    assert.equal(scene.cluster.nodes.leaderOf('dlq.dying', 0)!.end, 1)
  })
})
