import assert from 'node:assert/strict'
import { mock, test } from 'node:test'
import { FEATURES } from '../../../../src/shared/metadata/features.ts'
import { CopyLimit } from '../../../../src/storage-node/broker/replication/copy-limit.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { batchOf } from '../records/batches.ts'
import { appendTo, Brokers, until } from './brokers.ts'

/** A batch larger than the part of a partition that fits into one answer: each is copied on its own. */
const PIECE = batchOf({ payload: Buffer.alloc(1_100_000) })
const PIECES = 4

test('moves copy no more than they may, of one leader and to one follower, and hold up no other copies', async () => {
  const machine = new Machine().withBrokers(1, 2, 3)
  machine.accept({
    type: 'UpdateFeaturesCommand',
    levels: { 'metadata.version': FEATURES['metadata.version'].max },
  })
  await using brokers = new Brokers(machine)
  const limit = (moveBytesPerSecond: number | null): void => {
    machine.accept({ type: 'ThrottleMovesCommand', moveBytesPerSecond })
    brokers.changed()
  }
  for (const leader of [1, 2]) {
    brokers.createTopic(`moved-from-${leader}`, 1, {}, [leader])
    brokers.createTopic(`followed-from-${leader}`, 1, {}, [leader, 3])
    await brokers.start(leader)
    const moved = brokers.hosted(leader, `moved-from-${leader}`)
    for (let i = 0; i < PIECES; i++) appendTo(moved, Buffer.from(PIECE))
    await until(
      () => 'it is committed',
      () => moved.highWatermark === PIECES,
    )
  }
  const copied = (): number[] => [1, 2].map(leader => brokers.hosted(3, `moved-from-${leader}`).end)
  const areCopied = (...ends: number[]): Promise<void> =>
    until(
      () => `${ends} pieces are copied, not ${copied()}\n${brokers.faults.join('\n')}`,
      () => copied().join() === ends.join(),
    )
  /** Copies so many other batches that all pieces would have arrived meanwhile without the limit. */
  const othersAreCopied = async (): Promise<void> => {
    for (let i = 0; i < 4 * PIECES; i++)
      for (const leader of [1, 2]) {
        const { end } = brokers.hosted(leader, `followed-from-${leader}`)
        appendTo(brokers.hosted(leader, `followed-from-${leader}`), batchOf())
        await until(
          () => `${end + 1} other batches are copied from ${leader}`,
          () => brokers.hosted(3, `followed-from-${leader}`).durableEnd === end + 1,
        )
      }
  }

  limit(1)
  const changes = [1, 2].map(leader => ({ topic: `moved-from-${leader}`, partition: 0, replicas: [3] }))
  machine.accept({ type: 'AlterReplicasCommand', cause: 'MANUAL', changes })
  await brokers.start(3)
  await areCopied(1, 1)
  await othersAreCopied()
  assert.deepEqual(copied(), [1, 1])

  await brokers.start(2)
  await othersAreCopied()
  assert.deepEqual(
    copied(),
    [1, 1],
    'the leader that began again may give more, and the follower takes no more',
  )

  await brokers.start(3)
  await areCopied(1, 2)
  await othersAreCopied()
  assert.deepEqual(
    copied(),
    [1, 2],
    'the follower that began again may take more, and one leader gives no more',
  )

  limit(null)
  await areCopied(PIECES, PIECES)
})

test('what is copied for moves is within the limit over time, and a second of it is saved', async () => {
  const clock = new FakeClock()
  const limit = new CopyLimit(clock)
  limit.set(1_000)
  limit.count(1_000)
  assert.equal(limit.isReached, false)
  limit.count(500)
  assert.equal(limit.isReached, true)
  const woken: number[] = []
  const wake = (): void => {
    woken.push(clock.now)
    if (limit.isReached) limit.awaitFree(wake)
  }
  limit.awaitFree(wake)
  limit.awaitFree(wake)
  await clock.pass(5_000)
  assert.deepEqual([limit.isReached, woken], [false, [500]])

  // One batch may need a longer pause than a timer allows.
  limit.count(200_000)
  limit.awaitFree(wake)
  await clock.pass(200_000)
  assert.equal(woken.at(-1), 5_000 - 1_000 + 200_000)
})

test('fetches that a leader reads for at the same time share its limit', async () => {
  const machine = new Machine().withBrokers(1, 2, 3)
  machine.accept({
    type: 'UpdateFeaturesCommand',
    levels: { 'metadata.version': FEATURES['metadata.version'].max },
  })
  await using brokers = new Brokers(machine)
  brokers.createTopic('t', 1, {}, [1])
  brokers.createTopic('followed', 1, {}, [1, 2, 3])
  for (const brokerId of [1, 2, 3]) await brokers.start(brokerId)
  const moved = brokers.hosted(1)
  for (let i = 0; i < PIECES; i++) appendTo(moved, Buffer.from(PIECE))
  await until(
    () => 'it is committed',
    () => moved.highWatermark === PIECES,
  )

  // The disk answers only when both followers have asked.
  const read = moved.read.bind(moved)
  const heard = mock.method(moved, 'heard')
  mock.method(moved, 'read', async (wanted: Parameters<typeof read>[0]) => {
    await until(
      () => 'both have asked',
      () => new Set(heard.mock.calls.map(call => call.arguments[0].brokerId)).size === 2,
    )
    return read(wanted)
  })
  machine.accept({ type: 'ThrottleMovesCommand', moveBytesPerSecond: 1 })
  const changes = [{ topic: 't', partition: 0, replicas: [1, 2, 3] }]
  machine.accept({ type: 'AlterReplicasCommand', cause: 'MANUAL', changes })
  brokers.changed()

  const copied = (): number => brokers.hosted(2).end + brokers.hosted(3).end
  await until(
    () => 'a piece is copied',
    () => copied() > 0,
  )
  const followed = brokers.hosted(1, 'followed')
  for (let i = 0; i < PIECES; i++) {
    appendTo(followed, batchOf())
    await until(
      () => 'both have copied another batch',
      () => followed.highWatermark === followed.end,
    )
  }
  assert.equal(copied(), 1)
})

test('a copy that is smaller than what was reserved for it lets the next one begin earlier', async () => {
  const clock = new FakeClock()
  const limit = new CopyLimit(clock)
  const woken: number[] = []
  limit.set(1_000)
  const settle = limit.reserve(1_000_000)
  assert.equal(limit.isReached, true)
  limit.awaitFree(() => woken.push(clock.now))
  settle(1_500)
  await clock.pass(5_000)
  assert.deepEqual([limit.isReached, woken], [false, [500]])
})

test('what was reserved under one limit is not given back under the next', () => {
  const limit = new CopyLimit(new FakeClock())
  limit.set(1_000)
  const settle = limit.reserve(1_000_000)
  limit.set(2_000)
  limit.count(3_000)
  settle(0)
  assert.equal(limit.isReached, true)
})

test('a throttled move takes no larger answers than a member of the ISR', async () => {
  const machine = new Machine().withBrokers(1, 2)
  machine.accept({
    type: 'UpdateFeaturesCommand',
    levels: { 'metadata.version': FEATURES['metadata.version'].max },
  })
  await using brokers = new Brokers(machine)
  brokers.limits = { fetchPartitionBytes: batchOf().length }
  brokers.createTopic('t', 1, {}, [1])
  await brokers.start(1)
  for (let i = 0; i < 10; i++) appendTo(brokers.hosted(1), batchOf())
  await until(
    () => 'it is committed',
    () => brokers.hosted(1).highWatermark === brokers.hosted(1).end,
  )

  machine.accept({ type: 'ThrottleMovesCommand', moveBytesPerSecond: 1 })
  machine.accept({
    type: 'AlterReplicasCommand',
    cause: 'MANUAL',
    changes: [{ topic: 't', partition: 0, replicas: [2] }],
  })
  await brokers.start(2)
  await until(
    () => 'the first answer is copied',
    () => brokers.hosted(2).end > 0,
  )
  assert.equal(brokers.hosted(2).end, 1)
})
