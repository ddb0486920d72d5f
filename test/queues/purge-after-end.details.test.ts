// A purge comes after an attempt has ended by its status, and before the node of its worker has told the topic.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '../../harness/until.ts'
import { sharedScene } from './delivery-scene.ts'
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
})
