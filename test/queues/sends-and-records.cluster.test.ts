// Order by key in a queue, between the jobs that are sent to it and the records of its topic.

import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { inspectEvents } from '../../src/shared/protocol/peers/messages.ts'
import { UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { BARRIER_ROWS } from '../../src/storage-node/jobs/rules/barriers.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { queueIn } from './many-jobs-scene.ts'

describe('sends and records of one key', () => {
  const shared = sharedScene(2)
  const ordered = (name: string, more = {}) =>
    queueIn(shared.scene, name, { order: 'key', replicationFactor: 2, ...more })

  async function run(queue: string, count: number): Promise<unknown[]> {
    const values = []
    while (values.length < count) {
      const jobs = await shared.scene.take(queue, 1)
      values.push(...valuesOf(jobs))
      await shared.scene.accept(queue, jobs)
    }
    return values
  }

  test('run in the order of their acknowledgements, also at another leader, and leave no barrier', async () => {
    const queue = await ordered('mixed', { partitions: 3 })
    await queue.write(['1', '2'], 'k')
    await queue.send(['3'], 'k')
    await queue.write(['4'], 'k')
    await queue.send(['5', '6'], 'k')
    await queue.write(['7'], 'k')
    await shared.scene.bounce(await shared.scene.leaderOf('mixed.scheduled'), ['mixed', 'mixed.scheduled'])
    assert.deepEqual(await run('mixed', 7), [...'1234567'])
    const { table } = queue.leader().store
    assert.equal(
      table.countUpTo('counters', BARRIER_ROWS.sortKey),
      table.countUpTo('counters', BARRIER_ROWS.sortKey - 1),
    )
  })

  test('a send is taken while the topic has no leader, and waits for the records there', async t => {
    const queue = await ordered('away')
    await queue.write(['1'], 'k')
    await queue.send(['2'], 'k')
    await queue.write(['3'], 'k')
    const { peerClient } = queue.leader().store.broker
    const askLeaders = peerClient.askLeaders.bind(peerClient)
    const away = t.mock.method(peerClient, 'askLeaders', async (items: any[], call: any) =>
      call.message === inspectEvents ? items.map(() => UNKNOWN) : askLeaders(items, call),
    )
    await queue.send(['4'], 'k')
    await queue.send(['5'], 'k')
    await queue.leader().dispatch.subscription.look()
    away.mock.restore()
    assert.deepEqual(await run('away', 5), [...'12345'])
  })

  test('a send does not wait for records that are purged', async () => {
    const queue = await ordered('purged')
    await queue.write(['gone'], 'other')
    await queue.send(['stays'], 'k')
    await queue.changeAll({ action: 'purge', state: 'unfinished', filter: { key: 'other' } })
    assert.deepEqual(await run('purged', 1), ['stays'])
  })

  test('a send waits for a record that has come while the first answer after an outage was on its way', async t => {
    const queue = await ordered('back')
    await queue.write(['1'], 'k')
    await queue.send(['2'], 'k')
    const { peerClient } = queue.leader().store.broker
    const askLeaders = peerClient.askLeaders.bind(peerClient)
    const [answered, arrives] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    let isAway = true
    t.mock.method(peerClient, 'askLeaders', async (items: any[], call: any) => {
      if (call.message !== inspectEvents || items[0]?.next !== -1) return askLeaders(items, call)
      if (isAway) return items.map(() => UNKNOWN)
      const results = await askLeaders(items, call)
      answered.resolve()
      await arrives.promise
      return results
    })
    await queue.send(['other'], 'other')
    await queue.change([{ remove: { id: 'other' } }])
    isAway = false
    await answered.promise
    await queue.write(['3'], 'k')
    await queue.send(['4'], 'k')
    arrives.resolve()
    assert.deepEqual(await run('back', 4), [...'1234'])
  })
})
