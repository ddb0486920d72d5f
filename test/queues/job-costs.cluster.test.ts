// What jobs cost a node, in counts that depend on no machine. Upkeep can only add to a count, so the least of several rounds is taken.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { promiseHooks } from 'node:v8'
import { OpenFiles } from '../../src/storage-node/records/segments/open-files.ts'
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
    const { bytes } = queue.leader().store.queueLog.hosted
    assert.ok(bytes > 200_000 && bytes < 215_000, `${bytes}`)
  })

  test('a job of 100 bytes among 64 writes at most 1,200 bytes of log, from its add to its removal', async () => {
    const queue = await queueWithLeaderIn(shared.scene, 'small')
    await queue.read({})
    const { hosted } = queue.leader().store.queueLog
    const counts: number[] = []
    for (let round = 0; round < 5; round++) {
      const before = hosted.bytes
      await queue.change(Array.from({ length: 64 }, () => ({ add: { value: 'x'.repeat(100), ...GONE } })))
      const [{ taken }] = await queue.change([takeOf(64, `${round}`)])
      await queue.change(endsOf(taken.jobs))
      counts.push((hosted.bytes - before) / 64)
    }
    assert.ok(Math.min(...counts) <= 1_200, `${counts}`)
  })

  test('a lookup in a backlog beyond the caches reads two slices, once each batch has been read', async t => {
    const queue = await queueWithLeaderIn(shared.scene, 'lookups')
    const ids = Array.from({ length: 24_000 }, (_, i) => `job-${i}`)
    for (let first = 0; first < ids.length; first += 200)
      await queue.change(ids.slice(first, first + 200).map(id => ({ add: { id, value: VALUE } })))
    let bytes = 0
    const { use } = OpenFiles.prototype
    t.mock.method(OpenFiles.prototype, 'use', function (this: OpenFiles, path: string, work: any) {
      const read = (file: any, target: Buffer, position: number) => {
        bytes += target.length
        return file.read(target, position)
      }
      return use.call(this, path, file => work({ size: () => file.size(), read: read.bind(null, file) }))
    })
    const counts: number[] = []
    for (let round = 0; round < 4; round++) {
      const wanted = Array.from({ length: 240 }, (_, i) => ids[((i * 77) % 240) * 100 + 25 * round]!)
      bytes = 0
      for (const id of wanted)
        assert.equal((await queue.read({ ids: [id], withData: true })).jobs[0]?.data?.value, VALUE)
      counts.push(bytes / wanted.length)
    }
    assert.ok(Math.min(...counts) > 0 && Math.min(...counts) <= 2 * 8_192, `${counts}`)
  })

  test('an idle queue with a waiting worker begins no transaction, and its upkeep rests', async t => {
    const { scene } = shared
    const queue = await queueWithLeaderIn(scene, 'idle')
    await queue.add('kept')
    await scene.accept('idle', await scene.take('idle', 1))
    await scene.advance(2_000)
    const receiving = scene.receive('idle', { waitMs: 30_000 })
    await queue.untilWaiting(1)
    const { store, history } = queue.leader()
    const [writes, upkeeps] = [t.mock.method(store, 'writeMany'), t.mock.method(history, 'expire')]

    const { promise, resolve } = Promise.withResolvers<void>()
    let seconds = 0
    t.after(scene.cluster.nodes.running[0]!.jobs.receiver.watch(() => ++seconds === 4 && resolve()))
    await promise
    for (let second = 0; second < 15; second++) await scene.advance(1_000)
    // One of each is allowed for a change of the metadata, and for the end of the rest.
    assert.ok(writes.mock.callCount() <= 1, `${writes.mock.callCount()} transactions`)
    assert.ok(upkeeps.mock.callCount() <= 1, `${upkeeps.mock.callCount()} upkeeps`)
    await queue.add('next')
    assert.deepEqual(
      (await receiving).map(({ value }) => value),
      ['next'],
    )
  })

  test('a flow of ten in one queue, among six, takes at most 90 records', async () => {
    const queue = await queueWithLeaderIn(shared.scene, 'flows')
    await queue.read({})
    const { hosted } = queue.leader().store.queueLog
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
      const start = hosted.end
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
      counts.push((hosted.end - start) / 6)
    }
    assert.ok(Math.min(...counts) <= 90, `${counts}`)
  })
})
