import assert from 'node:assert/strict'
import { test } from 'node:test'
import { offsetRecord } from '../../../../../src/storage-node/coordinators/groups/stored-groups.ts'
import { settle } from '../../../metadata-node/consensus/fake-clock.ts'
import { durable } from '../../records/store.ts'
import { Coordinator, committed, NOBODY } from './coordinator.ts'

const DAY_MS = 24 * 3_600_000

test('the next coordinator knows the members, and all that was committed', async () => {
  const one = await Coordinator.start()
  const memberId = await one.joined('readers')
  const caller = { memberId, instanceId: null, generation: 1 }
  assert.equal(await one.commit('readers', 17, 0, caller), null)
  assert.equal(await one.commit('nobody is in', 5), null)
  await one.next()
  assert.deepEqual(one.offsets, { readers: 17, 'nobody is in': 5 })
  assert.equal(one.shard.heartbeat('readers', caller), null)
  assert.equal(await one.shard.forget('readers', [{ topic: 'read', partition: 0 }]), null)
  assert.equal(await one.shard.delete('nobody is in'), null)
  await one.next()
  assert.deepEqual(one.offsets, { readers: undefined })
})

test('nothing is answered before all in-sync replicas have it', async () => {
  const one = await Coordinator.start([1, 2])
  const answers: (string | null)[] = []
  const committing = one.commit('g', 17).then(answer => answers.push(answer))
  await durable(one.hosted.log)
  await settle()
  assert.deepEqual([answers, one.offsets], [[], { g: undefined }])
  const { brokerEpoch } = one.machine.image.broker(2)!
  one.hosted.heard({ brokerId: 2, brokerEpoch }, one.hosted.end, 0)
  await committing
  assert.deepEqual([answers, one.offsets], [[null], { g: 17 }])
})

test('a group that somebody has only asked for is none', async () => {
  const { shard } = await Coordinator.start()
  const stranger = { memberId: 'x', instanceId: null, generation: 3 }
  assert.equal(await shard.commit('g', stranger, [committed(1)]), 'GROUP_ID_NOT_FOUND')
  assert.equal(await shard.forget('g', [{ topic: 'read', partition: 0 }]), null)
  const asks = { ...stranger, protocolType: null, protocol: null, assignments: [] }
  assert.equal((await shard.sync('g', asks))?.error, 'UNKNOWN_MEMBER_ID')
  assert.equal(shard.heartbeat('g', stranger), 'UNKNOWN_MEMBER_ID')
  assert.deepEqual([...shard.groups], [])
})

test('a group that is deleted while it commits is another one afterwards', async () => {
  const one = await Coordinator.start()
  await one.commit('g', 1)
  const before = one.commit('g', 2)
  const deleted = one.shard.delete('g')
  assert.deepEqual(one.offsets, {})
  const after = one.commit('g', 3, 1)
  assert.deepEqual(await Promise.all([before, deleted, after]), [null, null, null])
  assert.deepEqual(one.offsets, { g: undefined })
  await one.next()
  assert.deepEqual(one.offsets, { g: undefined })
})

test('the log is written anew before it grows long, and says the same', async () => {
  const one = await Coordinator.start()
  const memberId = await one.joined('readers')
  const metadata = 'm'.repeat(2_000)
  for (let offset = 0; offset < 1_000; offset++) {
    const offsets = [{ ...committed(offset, offset % 3), metadata }]
    const commits = ['a', 'b'].map(id => one.shard.commit(id, NOBODY, offsets))
    assert.deepEqual(await Promise.all(commits), [null, null])
  }
  const { start, end, bytes } = one.hosted
  assert.ok(start > 1_000 && bytes < 1_200_000, `${bytes} bytes from ${start} to ${end}`)
  const before = one.offsets
  await one.next()
  assert.deepEqual(one.offsets, before)
  assert.equal(one.shard.heartbeat('readers', { memberId, instanceId: null, generation: 1 }), null)
})

test('whoever waits hears that another node coordinates the group', async () => {
  const one = await Coordinator.start()
  await one.joined('g')
  const waits = one.joined('g', { newMemberId: 'b' }).catch(() => 'nobody answers for the group')
  one.shard.log.resign()
  assert.equal(await waits, 'nobody answers for the group')
  assert.equal(await one.commit('another', 1), 'NOT_COORDINATOR')
})

test('what cannot be committed is refused, and forgotten', async () => {
  const one = await Coordinator.start()
  const { shard } = one
  one.hosted.replica.resign()
  assert.equal(await one.commit('g', 1), 'COORDINATOR_NOT_AVAILABLE')
  assert.deepEqual([...shard.groups], [])
})

test('a group is forgotten a week after its last member and its last commit', async () => {
  const one = await Coordinator.start()
  const time = one.clock.epoch()
  await one.shard.commit('idle', NOBODY, [{ ...committed(1), time }])
  const member = { memberId: await one.joined('busy'), instanceId: null, generation: 1 }
  await one.shard.commit('busy', member, [{ ...committed(2), time }])
  const leftAfter = (days: number): string[] => {
    one.clock.aheadMs = days * DAY_MS
    one.shard.sweep(one.clock.epoch())
    return Object.keys(one.offsets)
  }
  assert.deepEqual(leftAfter(6), ['idle', 'busy'])
  assert.deepEqual(leftAfter(8), ['busy'], 'it has a member')
  // The coordinator can write nothing while the last member leaves.
  Object.defineProperty(one.hosted.replica, 'isCommitting', { value: false, configurable: true })
  assert.equal(one.shard.leave('busy', member), null)
  Reflect.deleteProperty(one.hosted.replica, 'isCommitting')
  assert.deepEqual(leftAfter(8), ['busy'])
  assert.deepEqual(leftAfter(14), ['busy'])
  assert.deepEqual(leftAfter(16), [])
})

test('offsets of topics that no member reads are forgotten after a week, and the others are not', async () => {
  const one = await Coordinator.start()
  const protocols = [{ name: 'range', metadata: subscribed('read') }]
  const member = { memberId: await one.joined('g', { protocols }), instanceId: null, generation: 1 }
  const time = one.clock.epoch()
  await one.shard.commit('g', member, [
    { ...committed(5), time },
    { ...committed(7), topic: 'left', time },
  ])
  const topicsAfter = (days: number) => {
    one.clock.aheadMs = days * DAY_MS
    one.shard.sweep(one.clock.epoch())
    return one.shard.group('g')!.written.offsets.topics
  }
  assert.deepEqual(topicsAfter(6), ['read', 'left'])
  assert.deepEqual(topicsAfter(8), ['read'])
})

test('an old offset stays while it lies within its log, and goes with its group once retention has passed it', async () => {
  const one = await Coordinator.start()
  await one.shard.commit('idle', NOBODY, [{ ...committed(5, 0), time: one.clock.epoch() }])
  one.clock.aheadMs = 400 * DAY_MS
  const leftWith = (logStart: number) => {
    one.logStart = logStart
    one.shard.sweep(one.clock.epoch())
    return [...(one.shard.group('idle')?.written.offsets ?? [])].map(({ offset }) => offset)
  }
  assert.deepEqual([leftWith(0), leftWith(5), leftWith(6)], [[5], [5], []])
})

test('what a consumer without a group commits is forgotten a week later, each partition by itself', async () => {
  const one = await Coordinator.start()
  const time = one.clock.epoch()
  await one.shard.commit('simple', NOBODY, [
    { ...committed(1, 0), time },
    { ...committed(2, 1), time: time + 5 * DAY_MS },
    { ...committed(3, 2), time, expiresAt: time + 20 * DAY_MS },
  ])
  // The next coordinator knows the times too.
  await one.next()
  const leftAfter = (days: number) => {
    one.clock.aheadMs = days * DAY_MS
    one.shard.sweep(one.clock.epoch())
    return one.shard.group('simple')?.written.offsets.partitionsOf('read')
  }
  assert.deepEqual([6, 8, 13, 21].map(leftAfter), [[0, 1, 2], [1, 2], [2], undefined])
})

test('members keep their time, however long the next coordinator reads', async () => {
  const one = await Coordinator.start()
  const caller = { memberId: await one.joined('readers'), instanceId: null, generation: 1 }
  await one.next(11_000)
  await one.clock.pass(1)
  assert.equal(one.shard.heartbeat('readers', caller), null)
})

test('a group that cannot be deleted now is there as before', async () => {
  const one = await Coordinator.start()
  await one.commit('g', 17)
  one.hosted.replica.resign()
  assert.equal(await one.shard.delete('g'), 'COORDINATOR_NOT_AVAILABLE')
  assert.deepEqual(one.offsets, { g: 17 })
})

test('an id that nobody has come back with leaves no group', async () => {
  const one = await Coordinator.start()
  assert.equal(await one.joined('asked', { asksForId: true }), 'MEMBER_ID_REQUIRED')
  await one.clock.pass(10_001)
  assert.deepEqual([...one.shard.groups], [])
})

test('offsets of topics that are gone go too, although the group lives on', async () => {
  const one = await Coordinator.start()
  await one.joined('g')
  await one.shard.commit('g', NOBODY, [])
  const caller = { memberId: 'a', instanceId: null, generation: 1 }
  await one.shard.commit('g', caller, [committed(5), { ...committed(7), topic: 'deleted' }])
  one.deletedTopics.add('deleted')
  one.shard.sweep(one.clock.epoch())
  await one.next()
  assert.deepEqual(one.shard.group('g')!.committed.offsets.topics, ['read'])
})

/** The subscription of a member, as Kafka's consumers write it. */
function subscribed(topic: string): Buffer {
  const name = Buffer.from(topic)
  return Buffer.concat([
    Buffer.from([0, 0, 0, 0, 0, 1, 0, name.length]),
    name,
    Buffer.from([255, 255, 255, 255]),
  ])
}

const PRODUCER = { producerId: 7, producerEpoch: 0 }

test('what is committed in a transaction counts when that is committed, also for the next coordinator', async () => {
  for (const [isCommitted, offset] of [
    [true, 9],
    [false, 1],
  ] as const) {
    const one = await Coordinator.start()
    await one.commit('g', 1)
    assert.equal(await one.shard.commitInTransaction('g', NOBODY, PRODUCER, [committed(9)]), null)
    await one.next()
    assert.deepEqual([one.offsets, one.isPending('g')], [{ g: 1 }, true])
    assert.equal(await one.shard.endTransaction({ ...PRODUCER, isCommitted, coordinatorEpoch: 0 }), true)
    assert.deepEqual([one.offsets, one.isPending('g')], [{ g: offset }, false])
    await one.next()
    assert.deepEqual([one.offsets, one.isPending('g')], [{ g: offset }, false])
  }
})

test('an offset that is committed outside of a transaction replaces the one that an open transaction has committed before', async () => {
  for (const isLoaded of [false, true]) {
    const one = await Coordinator.start()
    await one.shard.commitInTransaction('g', NOBODY, PRODUCER, [committed(9), committed(9, 1)])
    await one.commit('g', 1)
    if (isLoaded) await one.next()
    assert.equal(one.isPending('g'), true)
    await one.shard.endTransaction({ ...PRODUCER, isCommitted: true, coordinatorEpoch: 0 })
    assert.deepEqual(one.offsets, { g: 1 })
    await one.next()
    const { offsets } = one.shard.group('g')!.committed
    assert.deepEqual(
      Array.from(offsets, ({ offset }) => offset),
      [1, 9],
    )
  }
})

test('an offset that is repeated, since the log is written anew, does not replace that of an open transaction', async () => {
  const one = await Coordinator.start()
  await one.commit('g', 1)
  await one.shard.commitInTransaction('g', NOBODY, PRODUCER, [committed(9)])
  // Another node takes over when the log has been rewritten this far.
  void one.shard.log.write({ records: [offsetRecord('g', committed(1), committed(1))], transaction: null })
  await one.next()
  await one.shard.endTransaction({ ...PRODUCER, isCommitted: true, coordinatorEpoch: 0 })
  assert.deepEqual(one.offsets, { g: 9 })
})

test('a log that is written anew keeps what an open transaction has committed', async () => {
  const one = await Coordinator.start()
  await one.shard.commitInTransaction('pending', NOBODY, PRODUCER, [committed(9)])
  const offsets = [{ ...committed(1), metadata: 'm'.repeat(4_000) }]
  while (one.hosted.start === 0) await one.shard.commit('g', NOBODY, offsets)
  await one.next()
  await one.shard.endTransaction({ ...PRODUCER, isCommitted: true, coordinatorEpoch: 0 })
  assert.deepEqual(one.offsets, { g: 1, pending: 9 })
})

test('whoever commits in transactions alone leaves no log that grows for ever, be it much at a time', async () => {
  const one = await Coordinator.start()
  const offsets = [{ ...committed(1), metadata: 'm'.repeat(4_000) }]
  const end = { ...PRODUCER, isCommitted: true, coordinatorEpoch: 0 }
  while (one.hosted.start === 0) {
    await one.shard.commitInTransaction('g', NOBODY, PRODUCER, offsets)
    await one.shard.endTransaction(end)
    assert.ok(one.hosted.end < 2_000)
  }
  const many = Array.from({ length: 150_000 }, (_, partition) => ({
    ...committed(5, partition),
    metadata: '',
  }))
  assert.equal(await one.shard.commitInTransaction('many', NOBODY, PRODUCER, many), null)
  assert.equal(await one.shard.commitInTransaction('none', NOBODY, PRODUCER, []), null)
  await one.next()
  await one.shard.endTransaction(end)
  assert.deepEqual(one.offsets, { g: 1, many: 5 })
})
