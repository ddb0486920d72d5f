import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { Invariants } from '../../src/storage-node/jobs/leader/invariants.ts'
import type { Written } from '../../src/storage-node/jobs/store/transaction.ts'
import { sharedScene } from './delivery-scene.ts'
import { queueWithLeaderIn } from './leader-scene.ts'

describe('the store of jobs', () => {
  const shared = sharedScene(1)
  const flowIn = (queue: string) => ({
    add: { id: 'p', value: 'p', descendants: [{ queue, id: 'c', value: 'c' }] },
  })

  test('an operation that has to wait for a record is taken back, and takes effect once', async t => {
    const queue = await queueWithLeaderIn(shared.scene, 'cold')
    await queue.add('a', 'b')
    const { store } = queue.leader()
    t.mock.method(store, 'recentAt', () => undefined)
    t.mock.method(store.queueLog, 'recordAtOnce', () => null)
    const { lastTurn } = await store.counters()
    let runs = 0
    const ended = t.mock.fn()
    const seen = await store.write(transaction => {
      runs += 1
      const turn = transaction.count('lastTurn')
      const event = transaction.emit({ event: 'seen' })
      transaction.effects.add('postponed', 'a')
      transaction.whenEnded(ended)
      transaction.newRows += 1
      for (const id of 'ab')
        transaction.put({ ...transaction.status(id)!, stalls: transaction.status(id)!.stalls + 1 })
      return [turn - lastTurn, event, transaction.effects.length, transaction.newRows]
    })
    assert.deepEqual([runs > 2, seen, ended.mock.callCount()], [true, [1, 0, 1, 1], 1])
    assert.deepEqual(
      (await queue.read({ ids: ['a', 'b'] })).jobs.map(job => job!.stalls),
      [1, 1],
    )
  })

  test('a request whose changes stand or fall together leaves nothing if its last one is refused', async () => {
    const queue = await queueWithLeaderIn(shared.scene, 'whole')
    await queue.add('first')
    const { end } = queue.leader().store.queueLog.hosted
    const changes = [
      { add: { id: 'a', value: 'a' } },
      { note: { name: 'n', value: 'v' } },
      { remove: { id: 'none' } },
    ]
    const { results } = await shared.scene.atStorage('POST', '/queues/whole/tracked/change', {
      changes,
      ifNotes: [],
    })
    assert.deepEqual(
      results.map(({ error }: any) => error.code),
      Array(3).fill('UNKNOWN_JOB'),
    )
    assert.equal(queue.leader().store.queueLog.hosted.end, end)
  })

  test('the data of recent jobs keeps no memory that the rest of the node has used meanwhile', async () => {
    const queue = await queueWithLeaderIn(shared.scene, 'trickle')
    const ids = [...'abcdefghijklmnop']
    for (const id of ids) {
      await queue.change([{ add: { id, key: `key ${id}`, value: id, delayMs: 3_600_000 } }])
      // Other requests use up the block from which Node takes all small buffers.
      for (let i = 0; i < 4; i++) Buffer.allocUnsafe(Buffer.poolSize / 4)
    }
    const { store } = queue.leader()
    const statuses = await Promise.all(ids.map(id => store.statusAt(store.rowOf('status', id))))
    const all = statuses.map(status => store.recentDataAt(status!.dataAt)!)
    const parts = all.flatMap(({ value, headers }) => [value!, headers![0]!.value!])
    assert.deepEqual(
      parts.map(String),
      ids.flatMap(id => [id, `key ${id}`]),
    )
    assert.ok(new Set(parts.map(({ buffer }) => buffer)).size <= 2)
  })

  test('the invariants notice a lock, a lane, a row and a link that differ from the table', async t => {
    const queue = await queueWithLeaderIn(shared.scene, 'checked', { fair: true })
    await queue.change([flowIn('checked'), { add: { id: 'k', value: 'k', key: 'key' } }])
    await shared.scene.take('checked', 1)
    const { store, dispatch } = queue.leader()
    const invariants = new Invariants(store, dispatch.locks)
    const parent = (await store.statusAt(store.rowOf('status', 'p')))!
    const check = (status = parent, newRows = 0) =>
      invariants.check({ statuses: new Map([['p', status]]), newRows } as never as Written)
    check()

    assert.throws(
      () => check({ ...parent, children: { ...parent.children!, open: 2 } }),
      /counts 2 open children, and has 1/,
    )
    const [lane] = store.keys.required.all
    lane!.scheduled += 1
    assert.throws(() => check(), /counts 1 as scheduled, and the table 0/)
    lane!.scheduled -= 1
    const size = t.mock.getter(dispatch.locks, 'size', () => 0)
    assert.throws(() => check(), /0 locks are held, and 1 rows have one/)
    size.mock.restore()
    await queue.add('more')
    assert.throws(() => check(), /1 jobs and links are added, and capacity was taken for 0/)
    check(parent, 1)
  })
})
