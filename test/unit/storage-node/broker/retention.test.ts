import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { Remnants } from '../../../../src/storage-node/broker/cleanup/remnants.ts'
import { Retention } from '../../../../src/storage-node/broker/cleanup/retention.ts'
import { batchOf } from '../records/batches.ts'
import { appendTo, Brokers, until } from './brokers.ts'

test('records that followers lack are kept, however old or many they are', async () => {
  for (const config of [
    { 'retention.ms': '1000' },
    { 'retention.bytes': '0', 'retention.ms': '604800000' },
  ]) {
    await using brokers = new Brokers()
    brokers.createTopic('t', 1, config)
    for (const id of [1, 2]) await brokers.start(id)
    const hosted = brokers.hosted(1)
    const write = (): void => void appendTo(hosted, batchOf({ timestamp: 1 }))
    for (let i = 0; i < 3; i++) write()
    await until(
      () => 'three are committed',
      () => hosted.highWatermark === 3,
    )
    brokers.broker(2).mayCopy(false)
    for (let i = 0; i < 3; i++) write()
    const { clusterView } = brokers.broker(1)
    const retention = new Retention({
      everyMs: 30_000,
      isCopying: () => true,
      unfinishedFrom: async () => () => 0,
      startOf: async () => null,
      clusterView,
      clock: nodeClock,
      hosted: () => [hosted],
    })
    retention.stop()
    await retention.runDueWork()
    assert.deepEqual([hosted.start, hosted.end], [3, 6])
  }
})

test('a clock that is ahead of the controller makes no record old', async () => {
  const YEAR_MS = 365 * 24 * 3_600_000
  const clock = { ...nodeClock, epoch: () => Date.now() + YEAR_MS }
  for (const [clockAheadMs, kept] of [
    [YEAR_MS, 1],
    [0, 0],
  ] as const) {
    await using brokers = new Brokers()
    brokers.clockAheadMs = clockAheadMs
    brokers.createTopic('t', 1, { 'retention.ms': '604800000' }, [1])
    await brokers.start(1)
    const hosted = brokers.hosted(1)
    appendTo(hosted, batchOf({ timestamp: Date.now() }))
    await until(
      () => 'it is committed',
      () => hosted.highWatermark === 1,
    )
    const { clusterView } = brokers.broker(1)
    const retention = new Retention({
      everyMs: 30_000,
      isCopying: () => true,
      unfinishedFrom: async () => () => 0,
      startOf: async () => null,
      clusterView,
      clock,
      hosted: () => [hosted],
    })
    retention.stop()
    await retention.runDueWork()
    assert.equal(hosted.end - hosted.start, kept)
  }
})

test('a change of the metadata has only those topics looked at whose retention has changed', async () => {
  await using brokers = new Brokers()
  for (const name of ['same', 'lowered']) brokers.createTopic(name, 1, { 'retention.ms': '604800000' }, [1])
  await brokers.start(1)
  const all = ['same', 'lowered'].map(name => brokers.hosted(1, name))
  for (const hosted of all) appendTo(hosted, batchOf({ timestamp: 1 }))
  await until(
    () => 'they are committed',
    () => all.every(hosted => hosted.highWatermark === 1),
  )
  const { clusterView } = brokers.broker(1)
  const retention = new Retention({
    everyMs: 30_000,
    isCopying: () => true,
    unfinishedFrom: async () => () => 0,
    startOf: async () => null,
    clusterView,
    clock: nodeClock,
    hosted: () => all,
  })
  retention.stop()
  await retention.runDueWork('changed')
  brokers.machine.accept({
    type: 'UpdateTopicConfigCommand',
    topicName: 'lowered',
    config: { 'retention.ms': '1000' },
  })
  await retention.runDueWork('changed')
  assert.deepEqual(
    all.map(({ start }) => start),
    [0, 1],
  )
})

const DAY_MS = 24 * 3_600_000
/** The time at which the logs of {@link Brokers} get their records. */
const ARRIVAL = 1_000_000
const later = (ms: number) => ({ ...nodeClock, epoch: () => ARRIVAL + 7 * DAY_MS + ms })

test('an old event stays for the whole retention after its arrival: in memory, in a segment, and after a restart', async () => {
  await using brokers = new Brokers()
  brokers.machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': 22 } })
  brokers.createTopic('t', 1, { 'retention.ms': `${7 * DAY_MS}` }, [1])
  await brokers.start(1)
  appendTo(brokers.hosted(1), batchOf({ timestamp: 1 }))
  const keptAfter = async (ms: number) => {
    const hosted = brokers.hosted(1)
    await until(
      () => 'it is committed',
      () => hosted.highWatermark === 1,
    )
    const { clusterView } = brokers.broker(1)
    const retention = new Retention({
      everyMs: 30_000,
      isCopying: () => true,
      unfinishedFrom: async () => () => 0,
      startOf: async () => null,
      clusterView,
      clock: later(ms),
      hosted: () => [hosted],
    })
    retention.stop()
    await retention.runDueWork()
    return hosted.end - hosted.start
  }
  assert.equal(await keptAfter(0), 1)
  await brokers.start(1)
  assert.equal(brokers.hosted(1).log.segments.all.length, 1)
  assert.deepEqual([await keptAfter(0), await keptAfter(1)], [1, 0])
})

test('deleted records leave the disk after a day, although their segment has records that stay', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t', 1, { 'retention.ms': '-1' }, [1])
  await brokers.start(1)
  for (let i = 0; i < 10; i++) appendTo(brokers.hosted(1), batchOf({ timestamp: 1 }))
  await until(
    () => 'they are committed',
    () => brokers.hosted(1).highWatermark === 10,
  )
  await brokers.start(1)
  const hosted = brokers.hosted(1)
  const { bytes, arrivedAt } = hosted.log.segments.all[0]!
  await hosted.deleteBefore(6)

  let now = 0
  const remnants = new Remnants({
    clock: { ...nodeClock, monotonic: () => now },
    hosted: () => [hosted],
    rewrites: brokers.records(1).rewrites,
    hasSpace: () => true,
  })
  remnants.stop()
  const segmentsAt = async (ms: number) => {
    now = ms
    await remnants.runDueWork()
    return hosted.log.segments.all.map(one => [one.base, one.bytes, one.arrivedAt])
  }
  for (const ms of [0, DAY_MS - 1]) assert.deepEqual(await segmentsAt(ms), [[0, bytes, arrivedAt]])
  assert.deepEqual(await segmentsAt(DAY_MS), [[6, (bytes / 10) * 4, arrivedAt]])

  await brokers.start(1)
  const again = brokers.hosted(1)
  assert.deepEqual([again.start, again.end, again.log.segments.all[0]!.base], [6, 10, 6])
})
