import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { ClusterView } from '../../../../src/storage-node/broker/cluster-view.ts'
import { HostedPartition } from '../../../../src/storage-node/broker/hosted-partition.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { FakeClock } from '../../metadata-node/consensus/fake-clock.ts'
import { Machine } from '../../shared/metadata/machine.ts'
import { batchOf } from '../records/batches.ts'
import { openRecords } from '../records/store.ts'
import { appendTo, Brokers, until } from './brokers.ts'

for (const [role, slow] of [
  ['the leader', 1],
  ['a follower', 2],
] as const)
  test(`records that are deleted are gone when the disk of ${role} has written so, and not when it is about to`, async () => {
    await using brokers = new Brokers()
    brokers.createTopic('t')
    const disk = new MemoryDisk()
    for (const id of [1, 2]) await brokers.start(id, asyncDisk(id === slow ? disk : new MemoryDisk()))
    for (let i = 0; i < 10; i++) appendTo(brokers.hosted(1), batchOf())
    await until(
      () => 'all is committed',
      () => brokers.hosted(2).highWatermark === 10,
    )
    const release = disk.hold()
    try {
      const deleting = brokers.hosted(1).deleteBefore(5)
      await until(
        () => 'both know of it',
        () => brokers.hosted(2).start === 5,
      )
      if (role === 'a follower') {
        await deleting
        await brokers.start(1)
      }
      const answered = new Promise<void>(resolve => {
        brokers.answering = async to => {
          if (to === 2) resolve()
        }
      })
      await answered
      let isGone = false
      brokers.hosted(1).whenDeleted(5, () => {
        isGone = true
      })
      assert.equal(isGone, false)
      release()
      await until(
        () => 'they are gone',
        () => isGone,
      )
    } finally {
      release()
    }
  })

test('who is proposed for the ISR may lead next: records are deleted when it has them no more either', async () => {
  const machine = new Machine().withBrokers(1, 2).withTopic('t', [[1, 2]])
  machine.setStatus(2, 'OFFLINE')
  machine.setStatus(2, 'ONLINE')
  const { image } = machine
  const { records } = await openRecords(new MemoryDisk())
  const parts = {
    records,
    brokerId: 1,
    clock: new FakeClock(),
    expiryClock: new FakeClock(),
    truncated() {},
    damaged() {},
  }
  const leader = new HostedPartition(parts, image.partition(0), null)
  leader.follow(image.partition(0), image, true, 0)
  appendTo(leader, batchOf({ count: 5 }))
  await new Promise(resolve => leader.whenCommitted(5, resolve))

  leader.heard({ brokerId: 2, brokerEpoch: image.broker(2)!.brokerEpoch }, 5, 0)
  const clusterView = { image, brokerEpoch: image.broker(1)!.brokerEpoch } as ClusterView
  assert.equal(leader.isrToPropose(clusterView, 1_000, 0)!.members.length, 2)
  await leader.deleteBefore(3)
  let isGone = false
  leader.whenDeleted(3, () => {
    isGone = true
  })
  assert.equal(isGone, false)
  leader.followerBeginsAt(2, 3)
  assert.equal(isGone, true)
})
