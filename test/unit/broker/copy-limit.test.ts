import assert from 'node:assert/strict'
import { test } from 'node:test'
import { CopyLimit } from '../../../src/broker/replication/copy-limit.ts'
import { FEATURES } from '../../../src/metadata/features.ts'
import { FakeClock } from '../consensus/fake-clock.ts'
import { Machine } from '../metadata/machine.ts'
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
    const moved = brokers.held(leader, `moved-from-${leader}`)
    for (let i = 0; i < PIECES; i++) appendTo(moved, Buffer.from(PIECE))
    await until(
      () => 'it is committed',
      () => moved.highWatermark === PIECES,
    )
  }
  const copied = (): number[] => [1, 2].map(leader => brokers.held(3, `moved-from-${leader}`).end)
  const areCopied = (...ends: number[]): Promise<void> =>
    until(
      () => `${ends} pieces are copied, not ${copied()}\n${brokers.faults.join('\n')}`,
      () => copied().join() === ends.join(),
    )
  /** Copies so many other batches that all pieces would have arrived meanwhile without the limit. */
  const othersAreCopied = async (): Promise<void> => {
    for (let i = 0; i < 4 * PIECES; i++)
      for (const leader of [1, 2]) {
        const { end } = brokers.held(leader, `followed-from-${leader}`)
        appendTo(brokers.held(leader, `followed-from-${leader}`), batchOf())
        await until(
          () => `${end + 1} other batches are copied from ${leader}`,
          () => brokers.held(3, `followed-from-${leader}`).durableEnd === end + 1,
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
    'the leader that began anew may give more, and the follower takes no more',
  )

  await brokers.start(3)
  await areCopied(1, 2)
  await othersAreCopied()
  assert.deepEqual(
    copied(),
    [1, 2],
    'the follower that began anew may take more, and one leader gives no more',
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
