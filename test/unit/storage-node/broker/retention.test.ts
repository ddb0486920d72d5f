import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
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
    const held = brokers.held(1)
    const write = (): void => void appendTo(held, batchOf({ timestamp: 1 }))
    for (let i = 0; i < 3; i++) write()
    await until(
      () => 'three are committed',
      () => held.highWatermark === 3,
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
      held: () => [held],
    })
    retention.stop()
    await retention.runDueWork()
    assert.deepEqual([held.start, held.end], [3, 6])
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
    const held = brokers.held(1)
    appendTo(held, batchOf({ timestamp: Date.now() }))
    await until(
      () => 'it is committed',
      () => held.highWatermark === 1,
    )
    const { clusterView } = brokers.broker(1)
    const retention = new Retention({
      everyMs: 30_000,
      isCopying: () => true,
      unfinishedFrom: async () => () => 0,
      startOf: async () => null,
      clusterView,
      clock,
      held: () => [held],
    })
    retention.stop()
    await retention.runDueWork()
    assert.equal(held.end - held.start, kept)
  }
})

test('a change of the metadata has only those topics looked at whose retention has changed', async () => {
  await using brokers = new Brokers()
  for (const name of ['same', 'lowered']) brokers.createTopic(name, 1, { 'retention.ms': '604800000' }, [1])
  await brokers.start(1)
  const all = ['same', 'lowered'].map(name => brokers.held(1, name))
  for (const held of all) appendTo(held, batchOf({ timestamp: 1 }))
  await until(
    () => 'they are committed',
    () => all.every(held => held.highWatermark === 1),
  )
  const { clusterView } = brokers.broker(1)
  const retention = new Retention({
    everyMs: 30_000,
    isCopying: () => true,
    unfinishedFrom: async () => () => 0,
    startOf: async () => null,
    clusterView,
    clock: nodeClock,
    held: () => all,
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
