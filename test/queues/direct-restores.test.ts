// A direct queue whose schedule was set back to an earlier moment than its share group.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { until } from '../../harness/until.ts'
import { TAKEN_IN_MAX } from '../../src/storage-node/delivery/direct/intake.ts'
import { IntakeRow } from '../../src/storage-node/delivery/direct/intake-row.ts'
import { findLost } from '../../src/storage-node/delivery/direct/lost-jobs.ts'
import { NotNow } from '../../src/storage-node/delivery/schedule/not-now.ts'
import { ConsumerEnds } from '../../src/storage-node/queues/consumer-ends.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { directQueueIn } from './direct-scene.ts'

const numbers = (count: number) => Array.from({ length: count }, (_, i) => `${i}`)

test('a group remembers what the latest schedule has taken in, through its stored changes', () => {
  const [ends, copy] = [new ConsumerEnds(), new ConsumerEnds()]
  ends.addTakenIn('deleted', { first: 0, end: 5 })
  copy.apply(ends.asChange(false))
  ends.addTakenIn('new', { first: 7, end: 9 })
  copy.apply(ends.asChange(false))
  assert.deepEqual([copy.takenInBy('deleted'), copy.takenInBy('new')], [[], [{ first: 7, end: 9 }]])
  copy.cut(8)
  assert.deepEqual(copy.takenInBy('new'), [{ first: 7, end: 8 }])
})

describe('a direct queue whose schedule is restored', () => {
  const shared = sharedScene(1)

  async function newQueue(name: string) {
    const { scene } = shared
    const queue = await directQueueIn(scene, name)
    const store = () => queue.tracked().store
    /** Runs so many jobs, of which nothing is kept. */
    const run = async (count: number) => {
      const jobs = await scene.take(name, count)
      const ends = jobs.map(({ status }) => ({
        end: { id: status!.id, lock: status!.lock!, outcome: 'completed' as const, keep: { count: 0 } },
      }))
      while (ends.length > 0) await queue.change(ends.splice(0, 500))
      await scene.drained(name)
      await until('the intake is at rest', async () => (await IntakeRow.load(store())).entries.length === 0)
      return valuesOf(jobs)
    }
    /** Resolves with a function that sets the schedule back to now. Finished jobs have left nothing in it but this row. */
    const snapshot = async () => {
      const row = await store().valueAt<object>(store().rowOf('intake'))
      return async () => {
        await store().write(transaction =>
          row === undefined
            ? transaction.deleteRow('intake', '')
            : transaction.addRow('intake', '', row, { list: 'counters', sortKey: 1, turn: 0 }),
        )
        await store().confirmed(-1)
        await scene.bounce(1, [name, `${name}.scheduled`])
      }
    }
    return { ...queue, store, run, snapshot, send: (values: string[]) => scene.send(name, values) }
  }

  test('the records that were taken in since become jobs again, first and once; the earlier and the purged ones do not', async () => {
    const { scene } = shared
    const queue = await newQueue('set-back')
    await queue.send(['earlier'])
    await queue.run(1)
    const restore = await queue.snapshot()
    await queue.send(['a'])
    await queue.run(1)

    // A new leader takes nothing in until a worker asks.
    await scene.bounce(1, ['set-back', 'set-back.scheduled'])
    await queue.send(['purged'])
    await scene.write('POST', '/queues/set-back/purge', { state: 'available' })
    const lost = numbers(1_200)
    await queue.send(lost)
    await queue.run(lost.length)

    await restore()
    await queue.send(['later'])
    assert.deepEqual(await queue.run(lost.length + 2), ['a', ...lost, 'later'])
    await scene.bounce(1, ['set-back', 'set-back.scheduled'])
    await queue.send(['last'])
    assert.deepEqual(await queue.run(1), ['last'])
  })

  test('one that has lost everything gets the last records again, and not all that the topic has', async () => {
    const queue = await newQueue('emptied')
    await queue.read({})
    const restore = await queue.snapshot()
    const values = numbers(TAKEN_IN_MAX + 5)
    await queue.send(values)
    await queue.run(values.length)
    await restore()
    assert.deepEqual(await queue.run(TAKEN_IN_MAX), values.slice(5))
  })

  test('a deposed leader, which is behind its group too, finds nothing to take in again', async t => {
    const queue = await newQueue('deposed')
    await queue.send(['a'])
    await queue.run(1)
    const store = queue.store()
    const old = await IntakeRow.load(store)
    await queue.send(['b'])
    await queue.run(1)
    const find = () => findLost(store, store.target!, old, TAKEN_IN_MAX)
    assert.deepEqual(await find(), [{ topicId: store.target!.id, partition: 0, first: 1, end: 2 }])
    t.mock.method(store, 'confirmed', () => Promise.reject(new NotNow()))
    await assert.rejects(find(), NotNow)
  })
})
