// Lists of several states, while their jobs move between the states.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { sharedScene } from './delivery-scene.ts'
import { named, queueIn } from './many-jobs-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

describe('a list of several states', () => {
  const shared = sharedScene(1)
  let queues = 0
  const newQueue = (more = {}) => queueIn(shared.scene, `list-${++queues}`, { attempts: 100, ...more })
  const assertOnce = (listed: string[], all: string[]) => assert.deepEqual(listed.toSorted(), all.toSorted())

  for (const way of ['send', 'write'] as const)
    test(`shows each job once while they fail and come again: ${way}`, async () => {
      const queue = await newQueue()
      const ids = named('a', 40)
      await queue[way](ids)
      await queue.untilPhases({ available: ids.length })
      const listed = await queue.list({ state: 'unfinished', limit: 6 }, async page => {
        await shared.scene.advance(HOUR_MS / 2)
        await queue.fail(page % 2 === 0 ? 3 : 17)
      })
      assertOnce(listed, ids)
    })

  test('shows each job once while they die', async () => {
    const queue = await newQueue()
    const ids = named('a', 40)
    await queue.send(ids)
    await shared.scene.kill(queue.name, 4)
    assertOnce(
      await queue.list({ state: 'all', limit: 5 }, page =>
        shared.scene.kill(queue.name, page === 2 ? 15 : 2),
      ),
      ids,
    )
  })

  test('shows each delayed job once while they become due', async () => {
    const { scene } = shared
    const queue = await newQueue()
    const ids = named('a', 20)
    for (const [i, id] of ids.entries()) await queue.add([id], { delayMs: i < 12 ? HOUR_MS : 100 * HOUR_MS })
    const listed = await queue.list({ state: 'unfinished', limit: 4 }, async page => {
      if (page > 1) return
      await scene.advance(2 * HOUR_MS)
      await queue.untilPhases({ scheduled: 8 })
      await queue.fail(7)
    })
    assertOnce(listed, ids)
  })

  test('shows each job once while they succeed, and shows only the unfinished ones if it is asked so', async () => {
    const { scene } = shared
    const queue = await newQueue()
    const ids = named('a', 40)
    await queue.send(ids)
    const finish = async (count: number) => scene.accept(queue.name, await scene.take(queue.name, count))
    await finish(3)
    assertOnce(await queue.list({ state: 'all', limit: 5 }, page => finish(page === 2 ? 14 : 1)), ids)
    const { available } = await queue.phases()
    const left = await queue.list({ state: 'unfinished', limit: 2 }, async page => page === 2 && finish(6))
    assert.equal(left.length, available - 2, 'two have succeeded ahead of it')
  })

  test('a page that is asked for again has the same jobs, and so have those behind it', async () => {
    const queue = await newQueue()
    await queue.send(named('a', 9))
    const first = await queue.page({ limit: 3 })
    const idsAfter = async (after: string | null) => {
      const { jobs, next } = await queue.page({ limit: 3, after })
      return { ids: jobs.map(({ id }) => id), next }
    }
    const second = await idsAfter(first.next)
    await idsAfter(second.next)
    assert.deepEqual((await idsAfter(first.next)).ids, ['a-3', 'a-4', 'a-5'])
    assert.deepEqual((await idsAfter(second.next)).ids, ['a-6', 'a-7', 'a-8'])
  })

  test('a first page makes the leader select no more jobs than it shows', async () => {
    const queue = await newQueue()
    await queue.send(named('a', 50))
    const { table } = queue.leader().store
    const idsIn = table.idsIn.bind(table)
    let selected = 0
    table.idsIn = (...given) => {
      const ids = idsIn(...given)
      selected += ids.length / 2
      return ids
    }
    assert.equal((await queue.page({ limit: 10 })).jobs.length, 10)
    assert.equal(selected, 11)
  })
})
