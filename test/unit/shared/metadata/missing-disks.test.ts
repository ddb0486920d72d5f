import assert from 'node:assert/strict'
import { test } from 'node:test'
import { brokerProcess, Machine, raised } from './machine.ts'

/** A disk, as a process names it: the epoch under which it served last, and the length of its journal. */
type Disk = { epoch: number | null; frames: number }

/** Brokers 1, 2 and 3 with journals. Topic `one` is on broker 1 alone, and `three` on all. */
class Cluster extends Machine {
  readonly disks: Record<number, Disk> = {}
  #processes = 0

  constructor(level = 16, config = {}) {
    super()
    this.accept(raised(level))
    for (const id of [1, 2, 3]) this.start(id, { epoch: null, frames: 10 })
    this.withTopic('one', [[1]], config).withTopic('three', [[1, 2, 3]], { 'min.insync.replicas': '2' })
  }

  registration(id: number, { epoch, frames }: Disk, more = {}) {
    const process = brokerProcess(id, `process ${++this.#processes}`, epoch)
    return { ...process, resources: { journalFrames: frames }, ...more }
  }

  /** Starts a process on a disk, which then knows its epoch. */
  start(id: number, disk: Disk, more = {}): Disk {
    if (this.image.isActive(id)) this.setStatus(id, 'OFFLINE')
    this.accept(this.registration(id, disk, more))
    this.setStatus(id, 'ONLINE')
    disk.epoch = this.image.broker(id)!.brokerEpoch
    this.disks[id] = disk
    return disk
  }

  /** Starts a process on an empty folder. Returns the disk that it lacks. */
  startEmpty(id: number): Disk {
    const missing = this.disks[id]!
    this.start(id, { epoch: null, frames: 1 })
    return missing
  }

  giveUp(topic: string): void {
    this.accept({
      type: 'ElectLeadersCommand',
      electionType: 'UNCLEAN',
      partitions: [{ topic, partition: 0 }],
    })
  }

  isMissing(id: number): boolean {
    return this.image.broker(id)!.diskMissingSince !== undefined
  }
}

test('missing disk: a partition whose only copy is missing has no leader until the disk is back', () => {
  const cluster = new Cluster()
  const disk = cluster.startEmpty(1)
  assert.deepEqual(
    [cluster.led('one').leader, cluster.led('three').leader, cluster.isMissing(1)],
    [null, 2, true],
  )

  cluster.start(1, disk)
  assert.deepEqual([cluster.led('one').leader, cluster.isMissing(1)], [1, false])
  assert.deepEqual(cluster.led('three').isr, [2, 3], 'that partition has gone on, so the disk must catch up')
  assert.equal(cluster.image.broker(1)!.strayLogs, undefined)
})

test('missing disk: is known again after a move was begun and cancelled meanwhile', () => {
  const cluster = new Cluster()
  const disk = cluster.startEmpty(1)
  for (const replicas of [[2], null])
    cluster.accept({
      type: 'AlterReplicasCommand',
      cause: 'MANUAL',
      changes: [{ topic: 'one', partition: 0, replicas }],
    })

  cluster.start(1, disk)
  assert.equal(cluster.led('one').leader, 1)
})

test('missing disk: below level 16 the partition is led again, and is empty', () => {
  const cluster = new Cluster(15)
  cluster.startEmpty(1)
  assert.deepEqual([cluster.led('one').leader, cluster.isMissing(1)], [1, false])
})

test('missing disk: when all were missing, any disk that had every record leads again, and no other', () => {
  const cluster = new Cluster()
  for (const id of [1, 2, 3]) cluster.setStatus(id, 'OFFLINE')
  const [first, second] = [1, 2, 3].map(id => {
    const disk = cluster.disks[id]!
    cluster.accept(cluster.registration(id, { epoch: null, frames: 1 }))
    return disk
  })
  for (const id of [1, 2, 3]) cluster.setStatus(id, 'ONLINE')

  cluster.start(1, first!)
  assert.equal(cluster.led('three').leader, null, 'records may have been committed without broker 1')
  cluster.start(2, second!)
  assert.equal(cluster.led('three').leader, 2)
})

test('missing disk: is known after several starts on empty folders, and an old copy of it is not', () => {
  const cluster = new Cluster()
  const older = { ...cluster.disks[1]! }
  cluster.start(1, cluster.disks[1]!)
  const disk = cluster.startEmpty(1)
  for (let i = 0; i < 6; i++) cluster.startEmpty(1)
  cluster.start(1, cluster.disks[1]!)

  for (const copy of [older, { epoch: disk.epoch, frames: 9 }]) {
    cluster.start(1, copy)
    assert.equal(cluster.led('one').leader, null)
  }
  cluster.start(1, disk)
  assert.equal(cluster.led('one').leader, 1)
})

test('missing disk: a copy is too short by the last heartbeat, not only by the last registration', () => {
  const cluster = new Cluster()
  const disk = cluster.disks[1]!
  cluster.start(1, { epoch: null, frames: 1 }, { lastJournalFrames: 50 })
  cluster.start(1, { ...disk, frames: 49 })
  assert.equal(cluster.led('one').leader, null)
})

test('missing disk: is known by its incarnation if its last registration got no answer', () => {
  const cluster = new Cluster()
  cluster.setStatus(1, 'OFFLINE')
  cluster.accept(cluster.registration(1, cluster.disks[1]!, { incarnationId: 'unanswered' }))
  const disk = cluster.startEmpty(1)
  cluster.start(1, disk, { incarnationId: 'unanswered' })
  assert.equal(cluster.led('one').leader, 1)
})

test('missing disk: a partition that it brings back damaged does not lead', () => {
  const cluster = new Cluster()
  cluster.start(1, cluster.startEmpty(1), { damaged: [{ topicId: 'id of one', partition: 0 }] })
  assert.equal(cluster.led('one').leader, null)
})

test('missing disk: the logs of a partition that was given up are stray, and the records written meanwhile are waited for', () => {
  const cluster = new Cluster()
  const disk = cluster.startEmpty(1)
  const interim = cluster.disks[1]!
  cluster.giveUp('one')
  assert.equal(cluster.led('one').leader, 1)

  cluster.start(1, disk)
  assert.deepEqual(cluster.image.broker(1)!.strayLogs, { 'id of one': [0] })
  assert.deepEqual([cluster.led('one').leader, cluster.isMissing(1)], [null, true])
  cluster.start(1, interim)
  assert.deepEqual([cluster.led('one').leader, cluster.image.broker(1)!.strayLogs], [1, undefined])
})

test('missing disk: with unclean elections the partition goes on by itself, and its old log is stray', () => {
  const cluster = new Cluster(16, { 'unclean.leader.election.enable': 'true' })
  const disk = cluster.startEmpty(1)
  assert.equal(cluster.led('one').leader, 1)
  cluster.start(1, disk)
  assert.deepEqual(cluster.image.broker(1)!.strayLogs, { 'id of one': [0] })
})

test('missing disk: is missed no more when all replicas on the new one are in sync', () => {
  const cluster = new Cluster()
  cluster.startEmpty(1)
  cluster.giveUp('one')
  cluster.ignore({ type: 'NoteRefillCommand', brokerId: 1 })
  cluster.accept(cluster.inSync('three', [1, 2, 3]))
  cluster.accept({ type: 'NoteRefillCommand', brokerId: 1 })
  assert.equal(cluster.isMissing(1), false)
})

test('missing disk: a disk that is newer than the metadata is not missing', () => {
  const cluster = new Cluster()
  cluster.start(1, { epoch: 1_000, frames: 20 })
  assert.deepEqual([cluster.led('one').leader, cluster.isMissing(1)], [1, false])
})

test('registration: one that was sent before the present one is refused, with the epoch to name', () => {
  const cluster = new Cluster()
  const late = cluster.registration(1, cluster.disks[1]!, { replacesEpoch: cluster.disks[1]!.epoch })
  const { epoch } = cluster.start(1, cluster.disks[1]!)
  assert.deepEqual(cluster.refuse(late, 'STALE_BROKER_EPOCH').details, { brokerId: 1, brokerEpoch: epoch })
})
