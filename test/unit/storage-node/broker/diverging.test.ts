import assert from 'node:assert/strict'
import { test } from 'node:test'
import { lastOffsetOf, leaderEpochOf } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../src/shared/protocol/kafka/records.ts'
import { batchOf } from '../records/batches.ts'
import { contentOf } from '../records/store.ts'
import { appendTo, Brokers, until } from './brokers.ts'

/** A broker that leads alone, and the number of records that it takes meanwhile. */
type Leadership = readonly [leader: 1 | 2, records: number]

const COMMITTED = 3

function write(brokers: Brokers, leader: number, count: number): void {
  for (let i = 0; i < count; i++) appendTo(brokers.hosted(leader), batchOf({ payload: `${leader}.${i}` }))
}

/** Gives two brokers the same committed records. Then they lead in turn, each while the other is away. */
async function parted(leaderships: readonly Leadership[]): Promise<Brokers> {
  const brokers = new Brokers()
  brokers.createTopic('t', 1, { 'min.insync.replicas': '2' })
  for (const id of [1, 2]) await brokers.start(id)
  write(brokers, 1, COMMITTED)
  await until(
    () => 'both know what is committed',
    () => [1, 2].every(id => brokers.hosted(id).highWatermark === COMMITTED),
  )
  brokers.setStatus(2, 'OFFLINE')

  for (const [leader, records] of leaderships) {
    const other = 3 - leader
    if (brokers.machine.image.isActive(other)) brokers.setStatus(other, 'OFFLINE')
    if (!brokers.machine.image.isActive(leader)) brokers.setStatus(leader, 'ONLINE')
    write(brokers, leader, records)
    await until(
      () => `${leader} has synced what it took`,
      () => brokers.hosted(leader).durableEnd === brokers.hosted(leader).end,
    )
  }

  return brokers
}

/** `from`: the offset from which on the batches are compared. */
async function assertSame(brokers: Brokers, start = 0, from = start): Promise<Buffer[]> {
  await until(
    () =>
      `both have the same, and know it: ${[1, 2].map(id => [brokers.hosted(id).end, brokers.hosted(id).highWatermark])}`,
    () => {
      const [one, two] = [brokers.hosted(1), brokers.hosted(2)]
      return (
        one.end === two.end &&
        [one, two].every(hosted => hosted.highWatermark === one.end && hosted.start === start)
      )
    },
  )
  const batchesOf = async (id: number) =>
    (await contentOf(brokers.hosted(id).log)).filter(batch => lastOffsetOf(batch) >= from)
  const content = await batchesOf(1)
  assert.deepEqual(await batchesOf(2), content)
  return content
}

const HISTORIES: Readonly<Record<string, readonly Leadership[]>> = {
  'one, the other and the first again have led, and all wrote': [
    [1, 2],
    [2, 3],
    [1, 1],
  ],
  'the last leaders wrote nothing': [
    [1, 2],
    [2, 0],
    [1, 0],
    [2, 0],
  ],
  'the last one missed an epoch of the other': [
    [1, 2],
    [2, 1],
    [1, 0],
    [2, 4],
    [1, 3],
  ],
}

for (const [what, leaderships] of Object.entries(HISTORIES))
  test(`logs that have parted become one, and keep what was committed: ${what}`, async () => {
    await using brokers = await parted(leaderships)
    const leader = leaderships.at(-1)![0]
    const expected = await contentOf(brokers.hosted(leader).log)
    brokers.setStatus(3 - leader, 'ONLINE')
    assert.deepEqual(await assertSame(brokers), expected)
    assert.deepEqual(
      expected.slice(0, COMMITTED).map(batch => leaderEpochOf(batch)),
      Array(COMMITTED).fill(0),
    )
  })

test('a follower whose log has parted, and ends before that of its leader begins, begins anew there', async () => {
  await using brokers = await parted([
    [1, 2],
    [2, 9],
  ])
  await brokers.hosted(2).deleteBefore(8)
  brokers.setStatus(1, 'ONLINE')
  assert.equal((await assertSame(brokers, 8)).length, COMMITTED + 9 - 8)
})

test('an unclean election gives up records that a replica has compacted: it has those that come in their place', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t', 1, { 'unclean.leader.election.enable': 'true' })
  for (const id of [1, 2]) await brokers.start(id)
  const large = batchWith([{ key: Buffer.from('key'), value: Buffer.alloc(900) }], { timestamp: 1 })
  const append = async (leader: number, end: number): Promise<void> => {
    while (brokers.hosted(leader).end < end) appendTo(brokers.hosted(leader), Buffer.from(large))
    await until(
      () => `${end} are committed`,
      () => brokers.hosted(leader).highWatermark === end,
    )
  }
  await append(1, 5)
  await brokers.stop(2)
  await append(1, 30)
  // A restart brings all records into segments.
  await brokers.start(1)
  const rules = { before: 30, olderThan: Number.POSITIVE_INFINITY, deletedBefore: 0, dirtyRatio: 0 }
  await brokers.hosted(1).log.compaction.run(rules, async () => {})
  brokers.setStatus(1, 'OFFLINE')
  brokers.setStatus(2, 'ONLINE')
  await brokers.start(2)
  await append(2, 9)
  brokers.setStatus(1, 'ONLINE')
  assert.equal((await assertSame(brokers, 0, 5)).length, 4)
})
