import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import type { NewRecord } from '../../src/shared/protocol/kafka/records.ts'
import { batch } from '../harness/kafka/requests.ts'
import { until } from '../harness/until.ts'
import { sharedScene, valuesOf } from './delivery-scene.ts'
import { HOUR_MS } from './queue-scene.ts'

const BATCH = 10_000

describe('schedules at their limits', () => {
  const shared = sharedScene(1)

  async function fill(topic: string, count: number, recordOf: (i: number) => NewRecord): Promise<void> {
    for (let first = 0; first < count; first += BATCH) {
      const records = Array.from({ length: BATCH }, (_, i) => recordOf(first + i))
      assert.equal((await shared.scene.produce(topic, batch(records))).errorCode, 0)
    }
  }

  test('a million delayed records are due at once while their target is away: other topics are served, and then all arrive', async () => {
    const { scene } = shared
    const { nodes } = scene.cluster
    for (const name of ['flood', 'calm']) await scene.create({ name, partitions: 1 })
    const headers = [
      { name: 'dmq-deliver-at', value: Buffer.from(`${Math.floor(nodes.expiryClock.epoch()) + HOUR_MS}`) },
    ]
    await fill('flood.scheduled', 1_000_000, i => ({
      key: Buffer.from(`${i}`),
      value: Buffer.from('v'),
      headers,
    }))
    const { queueLog } = nodes.running[0]!.jobs.schedules.of(nodes.leaderOf('flood.scheduled', 0)!)!
    assert(queueLog.jobs.size === 1_000_000 && queueLog.jobs.bytes < 100 * 2 ** 20)

    await scene.known(scene.write('DELETE', '/topics/flood'))
    await scene.advance(HOUR_MS + 60_000)
    await scene.known(
      scene.write('POST', '/topics', { topicName: 'flood', numPartitions: 1, replicationFactor: 1 }),
    )
    await scene.send('calm', ['meanwhile'])
    assert.deepEqual(valuesOf(await scene.take('calm', 1)), ['meanwhile'])
    for (let left = 900_000; left >= 0; left -= 100_000)
      await until(`${left} jobs are left`, async () => queueLog.jobs.size <= left)
    // An append that takes too long is repeated.
    assert(nodes.leaderOf('flood', 0)!.highWatermark >= 1_000_000)
  })
})
