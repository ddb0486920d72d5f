// A purge of dead jobs, beside jobs that die, get their dead letters, or are retried.

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { DeadLetterWriter } from '../../src/storage-node/delivery/letter-writer.ts'
import { until } from '../harness/until.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { named, queueIn } from './many-jobs-scene.ts'

const OF_DEAD = { action: 'purge', state: 'dead' } as const

describe('a purge of dead jobs', () => {
  const shared = sharedScene(1)

  /** Makes a queue with a job that waits for its dead letter. */
  async function withDyingJob(t: TestContext, name: string) {
    const { scene } = shared
    const queue = await queueIn(scene, name)
    const letters = DeadLetterWriter.prototype
    const send = t.mock.method(letters, 'send', async () => 'it is away')
    await queue.send(['dying'])
    const [job] = await scene.take(name, 1)
    await scene.acknowledge(name, { reject: [{ receipt: job!.receipt, reason: 'broken' }] })
    await until('the fault is told', async () => (await scene.describe(name)).letterFault === 'it is away')
    const purge = (body: object) => scene.write('POST', `/queues/${name}/purge`, body)
    return { ...queue, purge, allowLetters: () => send.mock.restore() }
  }

  test('counts a job that waits for its dead letter, which then gets none', async t => {
    const { scene } = shared
    const queue = await withDyingJob(t, 'purged')
    for (const dryRun of [true, false]) assert.equal((await queue.purge({ dead: true, dryRun })).dead, 1)
    queue.allowLetters()
    await scene.advance(10_000)
    await queue.send(['later'])
    await scene.kill('purged', 1)
    assert.deepEqual(valuesOf(await scene.arrived('dlq.purged', 1)), ['later'])
  })

  test('a purge of another state leaves a job that waits for its dead letter', async t => {
    const queue = await withDyingJob(t, 'spared')
    for (const state of ['available', 'retrying', 'scheduled', 'completed']) {
      await queue.purge({ state })
      assert.equal((await shared.scene.describe('spared')).dying, 1, state)
    }
  })

  test('leaves a job that was retried since it began, and one that has died since', async () => {
    const { scene } = shared
    const queue = await queueIn(scene, 'meanwhile')
    await queue.send([...named('dead', 600), 'dies'])
    await scene.kill('meanwhile', 600)
    const { changed } = await queue.changeAll(OF_DEAD, async request => {
      if (request > 1) return
      await scene.kill('meanwhile', 1)
      await scene.write('POST', '/queues/meanwhile/retry', { id: 'dead-7' })
    })
    assert.deepEqual(
      [changed, await queue.list({ state: 'available' }), await queue.list({ state: 'dead' })],
      [599, ['dead-7'], ['dies']],
    )
  })
})
