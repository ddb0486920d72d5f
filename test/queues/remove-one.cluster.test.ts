// The removal of one record from a queue's topic, while a worker gives it a status.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { StatusSource } from '../../src/storage-node/jobs/sources/status-source.ts'
import { sharedScene } from './delivery-scene.ts'
import { type Kind, queueIn } from './many-jobs-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

describe('the removal of one job', () => {
  const shared = sharedScene(1)
  let queues = 0
  const newQueue = (kind: Kind, more = {}) => queueIn(shared.scene, `one-${++queues}`, kind, more)

  test('the removal of one record takes the status that a worker has given it meanwhile', async t => {
    const { scene } = shared
    const queue = await newQueue('tracked', { order: 'key', backoff: 'off' })
    await scene.send(queue.name, ['job'])
    const { leaders } = scene.cluster.nodes.running[0]!.jobs
    const change = leaders.change.bind(leaders)
    const removal = t.mock.method(leaders, 'change')
    removal.mock.mockImplementationOnce(async (...given: Parameters<typeof change>) => {
      const [job] = await scene.take(queue.name, 1)
      await scene.acknowledge(queue.name, { release: [{ receipt: job!.receipt }] })
      return change(...given)
    })
    await scene.cluster.dmq('job', 'remove', queue.name, '0-0')
    assert.deepEqual(
      [queue.tracked().store.rowOf('status', '0-0'), await queue.list({ state: 'all' })],
      [undefined, []],
    )
  })

  test('a removal is reported if a worker has failed the job meanwhile, so that its record is finished', async t => {
    const { scene } = shared
    const queue = await newQueue('tracked')
    await scene.send(queue.name, ['job'])
    const { leaders } = scene.cluster.nodes.running[0]!.jobs
    const change = leaders.change.bind(leaders)
    const removal = t.mock.method(leaders, 'change')
    removal.mock.mockImplementationOnce(async (...given: Parameters<typeof change>) => {
      const [job] = await scene.take(queue.name, 1)
      await scene.acknowledge(queue.name, { release: [{ receipt: job!.receipt, delayMs: HOUR_MS }] })
      return change(...given)
    })
    assert.match(await scene.cluster.dmq('job', 'remove', queue.name, '0-0'), /is removed/)
    assert.equal(queue.tracked().store.rowOf('status', '0-0'), undefined)
  })

  test('the removal of one record takes a status whose attempt ends just after it was looked up', async t => {
    const { scene } = shared
    const queue = await newQueue('tracked')
    await scene.send(queue.name, ['job'])
    const { leaders } = scene.cluster.nodes.running[0]!.jobs
    const change = leaders.change.bind(leaders)
    let receipt = ''
    t.mock
      .method(leaders, 'change')
      .mock.mockImplementationOnce(async (...given: Parameters<typeof change>) => {
        receipt = (await scene.take(queue.name, 1))[0]!.receipt
        return change(...given)
      })
    const { act } = StatusSource.prototype
    t.mock.method(StatusSource.prototype, 'act').mock.mockImplementationOnce(async function (
      this: StatusSource,
      ...given: Parameters<typeof act>
    ) {
      await scene.acknowledge(queue.name, { release: [{ receipt, delayMs: HOUR_MS }] })
      return act.apply(this, given)
    })
    const said = await scene.cluster.dmq('job', 'remove', queue.name, '0-0')
    assert.deepEqual(await queue.list({ state: 'all' }), [], JSON.stringify(said))
  })

  test('the removal of one record takes a status that has failed meanwhile', async t => {
    const { scene } = shared
    const queue = await newQueue('tracked', { attempts: 1 })
    await scene.send(queue.name, ['job'])
    const { leaders } = scene.cluster.nodes.running[0]!.jobs
    const change = leaders.change.bind(leaders)
    const removal = t.mock.method(leaders, 'change')
    removal.mock.mockImplementationOnce(async (...given: Parameters<typeof change>) => {
      const jobs = await scene.take(queue.name, 1)
      const changed = await change(...given)
      await queue.fail(jobs)
      assert.deepEqual(await queue.states('0-0'), ['failed'])
      return changed
    })
    assert.match(await scene.cluster.dmq('job', 'remove', queue.name, '0-0'), /is removed/)
    assert.deepEqual(await queue.states('0-0'), [undefined])
  })

  test('a record that is removed while a worker has locked it gets no status', async t => {
    const { scene } = shared
    const queue = await newQueue('tracked')
    await scene.send(queue.name, ['job'])
    const { onTopic } = queue.tracked()
    const begin = onTopic!.begin.bind(onTopic)
    t.mock.method(onTopic!, 'begin', async (...given: Parameters<typeof begin>) => {
      await scene.cluster.dmq('job', 'remove', queue.name, '0-0')
      return begin(...given)
    })
    const received = await scene.receive(queue.name)
    assert.deepEqual([received, queue.tracked().store.rowOf('status', '0-0')], [[], undefined])
  })
})
