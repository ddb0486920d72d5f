import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { NewRecord } from '../../src/shared/protocol/kafka/records.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batch } from '../harness/kafka/requests.ts'
import { type Acknowledgement, ShareConsumer } from '../harness/kafka/share-consumer.ts'
import { until } from '../harness/until.ts'
import { receiptsOf, sharedScene, valuesOf } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const BATCH = 10_000

describe('queues at their limits', () => {
  const shared = sharedScene(1)

  async function fill(topic: string, count: number, recordOf: (i: number) => NewRecord): Promise<void> {
    for (let first = 0; first < count; first += BATCH) {
      const records = Array.from({ length: BATCH }, (_, i) => recordOf(first + i))
      assert.equal((await shared.scene.produce(topic, batch(records))).errorCode, 0)
    }
  }

  /** Accepts so many jobs as a share consumer. Resolves with the first and the last offset. */
  async function acceptAll(name: string, count: number): Promise<number[]> {
    const { cluster } = shared.scene
    const place = { topicId: cluster.nodes.image.topic(name)!.id, partition: 0 }
    const [client, consumer] = [await RawClient.connect(cluster.kafkaPorts[0]!), new ShareConsumer(name)]
    let [done, lowest, highest] = [0, Number.POSITIVE_INFINITY, -1]
    let accepted: Acknowledgement[] = []
    while (done < count) {
      const maxRecords = Math.min(1_500, count - done)
      const ranges = await until(`jobs of ${name}`, async () => {
        const answer = await consumer.fetch(client, [place], accepted.splice(0), { maxRecords })
        const found = answer.responses[0]?.partitions[0]?.acquiredRecords ?? []
        return found.length > 0 ? found : null
      })
      accepted = ranges.flatMap(({ firstOffset, lastOffset }) =>
        Array.from({ length: lastOffset - firstOffset + 1 }, (_, i) => ({
          ...place,
          offset: firstOffset + i,
          type: 'accept' as const,
        })),
      )
      done += accepted.length
      lowest = Math.min(lowest, accepted[0]!.offset)
      highest = Math.max(highest, accepted.at(-1)!.offset)
    }
    await consumer.acknowledge(client, accepted, true)
    client.close()
    return [lowest, highest]
  }

  test('a million jobs pass one that runs and 50,000 that wait, and none of them returns after a restart', async () => {
    const { scene } = shared
    await scene.createOnTopic({ name: 'busy', partitions: 1, lockMs: 12 * HOUR_MS })
    await fill('busy', 1_060_000, () => ({ key: null, value: Buffer.from('v') }))
    const running = await scene.take('busy', 1)
    for (let i = 0; i < 50; i++) {
      const release = receiptsOf(await scene.take('busy', 1_000)).map(receipt => ({
        receipt,
        delayMs: 2 * HOUR_MS,
      }))
      await scene.acknowledge('busy', { release })
    }
    assert.deepEqual(await acceptAll('busy', 1_009_999), [50_001, 1_059_999])

    await scene.bounce(1, ['busy'])
    assert.deepEqual(await scene.receive('busy', { max: 10 }), [])
    await scene.advance(2 * HOUR_MS)
    assert.deepEqual(await acceptAll('busy', 50_000), [1, 50_000])
    await scene.accept('busy', running)
    await scene.drained('busy')
  })

  test('a key with 200,000 jobs fills its partition, and everything goes on once it moves', async () => {
    const { scene } = shared
    await scene.createOnTopic({ name: 'hot', partitions: 1, order: 'key' })
    await fill('hot', 200_000, () => ({ key: Buffer.from('whale'), value: Buffer.from('v') }))
    await scene.send('hot', [{ key: 'minnow', value: 'last' }])
    const head = await scene.take('hot', 1)
    const { longestLine } = await until('the partition is full', async () => {
      assert.deepEqual(await scene.receive('hot'), [])
      const [partition] = (await scene.describe('hot')).partitions
      return partition!.unfinished === 100_000 ? partition : null
    })
    assert.deepEqual(longestLine, { offset: 0, jobs: 99_999 })
    assert.match(await scene.cluster.dmq('explain', 'group', 'hot'), /whale/)

    await scene.accept('hot', head)
    const next = await scene.take('hot', 1)
    assert.equal(next[0]!.offset, 1)
    await scene.accept('hot', next)
    await scene.configure('hot', { 'dmq.share.order': 'none' })
    assert.deepEqual(await acceptAll('hot', 199_998), [2, 199_999])
    assert.deepEqual(valuesOf(await scene.take('hot', 1)), ['last'])
  })

  test('a million jobs are due at once while their target is away: other topics are served, and then all arrive', async () => {
    const { scene } = shared
    const { nodes } = scene.cluster
    for (const name of ['flood', 'calm']) await scene.createOnTopic({ name, partitions: 1 })
    const headers = [
      { name: 'dmq-deliver-at', value: Buffer.from(`${Math.floor(nodes.expiryClock.epoch()) + HOUR_MS}`) },
    ]
    await fill('flood.scheduled', 1_000_000, i => ({
      key: Buffer.from(`${i}`),
      value: Buffer.from('v'),
      headers,
    }))
    const { schedule } = nodes.running[0]!.jobs.schedules.of(nodes.leaderOf('flood.scheduled', 0)!)!
    assert(schedule.jobs.size === 1_000_000 && schedule.jobs.bytes < 100 * 2 ** 20)

    await scene.known(scene.write('DELETE', '/topics/flood'))
    await scene.advance(HOUR_MS + 60_000)
    await scene.known(
      scene.write('POST', '/topics', { topicName: 'flood', numPartitions: 1, replicationFactor: 1 }),
    )
    await scene.send('calm', ['meanwhile'])
    assert.deepEqual(valuesOf(await scene.take('calm', 1)), ['meanwhile'])
    for (let left = 900_000; left >= 0; left -= 100_000)
      await until(`${left} jobs are left`, async () => schedule.jobs.size <= left)
    // An append that takes too long is repeated.
    assert(nodes.leaderOf('flood', 0)!.highWatermark >= 1_000_000)
  })
})
