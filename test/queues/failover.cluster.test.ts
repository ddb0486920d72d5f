import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { queueLogConfig } from '../../src/shared/metadata/schedule-topic.ts'
import { batch, record } from '../harness/kafka/requests.ts'
import { until } from '../harness/until.ts'
import { receiptsOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

describe('queues while nodes fail', () => {
  const shared = sharedScene(3)

  test('locks, receipts, backoffs and successes outlive a rolling restart, and nothing else comes again', async () => {
    const { scene } = shared
    await scene.create({ name: 'long', partitions: 1, replicationFactor: 3 })
    await scene.produce('long', batch(8))
    const jobs = await scene.take('long', 7)
    const of = (...offsets: number[]) => receiptsOf(offsets.map(offset => jobs[offset]!))
    const release = [
      ...of(1, 5).map(receipt => ({ receipt, delayMs: 0 })),
      { receipt: of(3)[0]!, delayMs: HOUR_MS / 2 },
    ]
    await scene.acknowledge('long', { accept: of(0, 2, 6), release })

    for (const id of [1, 2, 3]) {
      await scene.bounce(id, ['long', 'long.scheduled'])
      await scene.advance(200_000)
      assert.deepEqual(await scene.acknowledge('long', { renew: of(4) }), [])
    }
    const again = await scene.take('long', 3, { worker: 'other' })
    assert.deepEqual([valuesOf(again), await scene.receive('long', { max: 9 })], [['v7', 'v1', 'v5'], []])
    await scene.accept('long', [...again, jobs[4]!])
    await scene.advance(HOUR_MS / 2 - 600_000)
    const [late] = await scene.take('long', 1)
    assert.deepEqual([late!.value, late!.deliveryCount], ['v3', 2])
  })

  test('a new leader ends locks and writes letters though no worker asks', async () => {
    const { scene } = shared
    await scene.create({ name: 'alone', partitions: 1, replicationFactor: 3, attempts: 1 })
    await scene.send('alone', ['forgotten'])
    await scene.take('alone', 1)
    await scene.bounce(await scene.leaderOf('alone.scheduled'), ['alone', 'alone.scheduled', 'dlq.alone'])
    const letters = await until('the letter', async () => {
      await scene.advance(HOUR_MS)
      const all = await scene.records('dlq.alone')
      return all.length > 0 ? all : null
    })
    assert.equal(letters[0]!.value, 'forgotten')
  })

  test('after an unclean election the new records at old offsets are delivered', async () => {
    const { scene } = shared
    const { nodes } = scene.cluster
    const config = { 'unclean.leader.election.enable': 'true', 'min.insync.replicas': '1' }
    await scene.known(scene.write('POST', '/topics', { topicName: 'lossy', assignments: [[2, 3]], config }))
    // The queue's own log outlives the two nodes of the topic.
    const log = { topicName: 'lossy.scheduled', assignments: [[1]], config: queueLogConfig('lossy') }
    await scene.known(scene.write('POST', '/topics', log))
    await scene.create({ name: 'lossy' })
    await scene.send('lossy', ['kept'])
    await scene.cluster.kill(3)
    await until(
      'the follower is out',
      async () => nodes.image.partition(nodes.image.topic('lossy')!.rows[0]!).isr === 1,
    )
    await scene.send('lossy', ['lost', 'lost too'])
    const jobs = await scene.take('lossy', 3)
    await scene.accept('lossy', jobs.slice(0, 2))

    await scene.cluster.kill(2)
    await nodes.start(3)
    await until('the short log leads', async () => nodes.leaderOf('lossy', 0)?.brokerId === 3)
    await nodes.start(2)
    await scene.produce('lossy', batch([record('new'), record('newer')]))
    assert.deepEqual(valuesOf(await scene.take('lossy', 2)), ['new', 'newer'])
    await scene.accept('lossy', jobs.slice(2))
  })
})
