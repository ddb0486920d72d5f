// A leader whose metadata is behind its schedule cannot name a batch of tracked jobs, and so could not settle it.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '../../harness/until.ts'
import { PendingBatches } from '../../src/storage-node/delivery/schedule/pending-batches.ts'
import { TargetWriter } from '../../src/storage-node/delivery/schedule/target-writer.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { directQueueIn } from './direct-scene.ts'

describe('a batch of tracked jobs', () => {
  const shared = sharedScene(1)
  const newQueue = (name: string) => directQueueIn(shared.scene, name, { direct: false, track: true })

  test('is not sent until it can get a name', async t => {
    const queue = await newQueue('behind')
    const nameBatch = t.mock.method(TargetWriter.prototype, 'nameBatch')
    nameBatch.mock.mockImplementationOnce(async () => ({ state: null }))
    const send = t.mock.method(TargetWriter.prototype, 'send')
    await queue.add('a')
    await until('it is sent', async () => {
      await shared.scene.advance(1_000)
      return send.mock.callCount() > 0
    })
    assert.equal(send.mock.calls[0]!.arguments[3]?.kind, 'batch')
    assert.deepEqual(valuesOf(await shared.scene.take('behind', 1)), ['a'])
  })

  test('that is stored without a name does not stop its queue', async () => {
    const { scene } = shared
    const queue = await newQueue('stored')
    await queue.add('a')
    await scene.accept('stored', await scene.take('stored', 1))
    const { store } = queue.tracked()
    await until('no batch is on its way', async () => store.table.count('batches') === 0)
    const batch = { partition: 0, state: null, runs: [] }

    await store.write(transaction => transaction.setRow('batch', 0, batch, { list: 'batches', sortKey: 0 }))
    await store.caughtUp()
    assert.equal(store.table.count('batches'), 1)
    await scene.bounce(1, ['stored', 'stored.scheduled'])
    await queue.add('b')
    await until('it is forgotten', async () => {
      await scene.advance(1_000)
      return queue.tracked().store.table.count('batches') === 0
    })
    assert.deepEqual(valuesOf(await scene.take('stored', 1)), ['b'])
  })

  for (const hasArrived of [true, false])
    test(`that is in doubt without a name is sent again, and its job runs once; arrived: ${hasArrived}`, async t => {
      const { scene } = shared
      const name = `in-doubt-${hasArrived}`
      const queue = await newQueue(name)
      const { add } = PendingBatches.prototype
      t.mock.method(PendingBatches.prototype, 'add').mock.mockImplementationOnce(function (
        this: unknown,
        batch,
      ) {
        return add.call(this, Object.assign(batch, { state: null }))
      })
      const { send } = TargetWriter.prototype
      t.mock.method(TargetWriter.prototype, 'send').mock.mockImplementationOnce(async function (
        this: TargetWriter,
        ...[topic, partition, records]
      ) {
        if (hasArrived) await send.call(this, topic, partition, records, null)
        return { kind: 'inDoubt', message: 'its response is lost' }
      })
      await queue.add('a')
      await until('it is sent again', async () => {
        await scene.advance(300)
        return (await scene.records(name)).length === (hasArrived ? 2 : 1)
      })
      await queue.add('b')
      const jobs = await scene.take(name, 2)
      assert.deepEqual(valuesOf(jobs), ['a', 'b'])
      await scene.accept(name, jobs)
      await queue.until({ a: 'completed', b: 'completed' })
    })
})
