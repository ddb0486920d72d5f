import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type LogEnds, Replica } from '../../../../src/storage-node/partition/replica.ts'
import { Machine } from '../../shared/metadata/machine.ts'

const LAG_MS = 30_000

/** The leader of a partition with replicas on 1, 2 and 3: its log, and the present metadata. */
class Leader {
  readonly machine = new Machine().withBrokers(1, 2, 3)
  readonly log = { start: 0, end: 0, durableEnd: 0 }
  readonly replica: Replica
  now = 0

  constructor(minIsr = 2, log: Partial<LogEnds> = {}) {
    this.machine.withTopic('t', [[1, 2, 3]], { 'min.insync.replicas': String(minIsr) })
    Object.assign(this.log, log)
    this.replica = new Replica(1, this.machine.image.partition(0), this.log)
    this.learns()
  }

  /** Gives the newest metadata to the leader. */
  learns(serves = true): void {
    const { image } = this.machine
    this.replica.follow(image.partition(0), image, serves, this.now)
  }

  /** Appends records up to `end`. All but the last `notSynced` are synced. */
  append(end: number, notSynced = 0): void {
    this.replica.beforeAppend(this.now)
    this.log.end = end
    this.log.durableEnd = end - notSynced
    this.replica.advance()
  }

  followerAt(brokerId: number, offset: number, brokerEpoch = this.epochOf(brokerId)): number {
    this.replica.heard({ brokerId, brokerEpoch }, offset, this.now)
    this.replica.advance()
    return this.replica.highWatermark
  }

  epochOf(brokerId: number): number {
    return this.machine.image.broker(brokerId)!.brokerEpoch
  }

  /** Returns the ISR that the leader proposes; null if it proposes no change. */
  proposes(): number[] | null {
    const proposal = this.replica.isrToPropose(this.machine.image, this.epochOf(1), LAG_MS, this.now)
    return proposal?.members.map(({ brokerId }) => brokerId) ?? null
  }

  /** Returns a leader without broker 3 in the ISR. The metadata and the leader both know that. */
  static ofTwo(): Leader {
    const leader = new Leader()
    leader.machine.setStatus(3, 'OFFLINE')
    leader.machine.setStatus(3, 'ONLINE')
    leader.learns()
    return leader
  }
}

test('committed is what all in-sync replicas have synced, the leader too', () => {
  const leader = new Leader()
  leader.append(10, 3)
  assert.equal(leader.followerAt(2, 10), 0)
  assert.equal(leader.followerAt(3, 5), 5)
  assert.equal(leader.followerAt(3, 10), 7)
  leader.append(10)
  assert.equal(leader.replica.highWatermark, 10)
})

test('below its minimum the ISR commits nothing, and what was committed stays so', () => {
  const leader = new Leader()
  leader.append(4)
  leader.followerAt(2, 4)
  leader.followerAt(3, 4)
  for (const brokerId of [2, 3]) leader.machine.setStatus(brokerId, 'OFFLINE')
  leader.learns()
  leader.append(9)
  assert.deepEqual([leader.replica.isCommitting, leader.replica.highWatermark], [false, 4])
})

test('a member that is proposed counts from then on, until the metadata says what has become of it', () => {
  const leader = Leader.ofTwo()
  leader.append(5)
  assert.equal(leader.followerAt(2, 5), 5)
  leader.followerAt(3, 5)
  assert.deepEqual(leader.proposes(), [1, 2, 3])
  leader.append(8)
  assert.equal(leader.followerAt(2, 8), 5, 'the controller may have taken 3 in already')
  // The leader would leave out broker 2 by now, but it does not know yet what became of its first proposal.
  leader.append(9)
  leader.now += LAG_MS + 1
  assert.deepEqual(leader.proposes(), [1, 2, 3])
  leader.machine.accept(leader.machine.inSync('t', [1, 2, 3]))
  leader.learns()
  assert.equal(leader.replica.proposal, null)
  assert.equal(leader.followerAt(3, 8), 8)
})

test('a proposal that names a process which is gone is over, and holds up nothing any more', () => {
  const leader = Leader.ofTwo()
  leader.append(5)
  leader.followerAt(2, 5)
  leader.followerAt(3, 5)
  assert.deepEqual(leader.proposes(), [1, 2, 3])
  leader.append(8)
  leader.followerAt(2, 8)
  leader.machine.accept({ ...registrationOf(3), incarnationId: 'another process' })
  assert.equal(leader.proposes(), null)
  leader.replica.advance()
  assert.equal(leader.replica.highWatermark, 8)
})

test('who has fetched as an earlier process is not taken in', () => {
  const leader = Leader.ofTwo()
  const before = leader.epochOf(3)
  leader.machine.accept({ ...registrationOf(3), incarnationId: 'another process' })
  leader.machine.setStatus(3, 'ONLINE')
  leader.learns()
  leader.followerAt(3, 0, before)
  assert.equal(leader.proposes(), null)
  leader.followerAt(3, 0)
  assert.deepEqual(leader.proposes(), [1, 2, 3])
})

test("a late request of a member's earlier process keeps nobody out", () => {
  const leader = Leader.ofTwo()
  leader.followerAt(2, 0)
  leader.followerAt(2, 0, leader.epochOf(2) - 1)
  leader.followerAt(3, 0)
  assert.deepEqual(leader.proposes(), [1, 2, 3])
})

test('who comes back joins when it has what is committed, and what there was when the leader began', () => {
  const leader = new Leader(2, { end: 7, durableEnd: 7 })
  leader.machine.setStatus(3, 'OFFLINE')
  leader.machine.setStatus(3, 'ONLINE')
  leader.learns()
  leader.followerAt(3, 6)
  assert.equal(leader.proposes(), null)
  leader.append(9)
  leader.followerAt(3, 7)
  assert.deepEqual(leader.proposes(), [1, 2, 3])
})

test('a member leaves when it has lagged for long; one that is a step behind, or has nothing to copy, stays', () => {
  const leader = new Leader()
  leader.append(5)
  for (let i = 0; i < 4; i++) {
    leader.now += LAG_MS / 2
    // Each time, broker 2 reaches the end that the log had the time before.
    leader.followerAt(2, leader.log.end)
    leader.append(leader.log.end + 5)
  }
  assert.deepEqual(leader.proposes(), [1, 2])

  const idle = new Leader()
  idle.now += 10 * LAG_MS
  assert.equal(idle.proposes(), null)
})

/** Returns a leader whose followers have all five records, and have had nothing to say for long. */
function quietLeader(): Leader {
  const leader = new Leader()
  leader.append(5)
  for (const brokerId of [2, 3]) leader.followerAt(brokerId, 5)
  leader.now += 10 * LAG_MS
  return leader
}

test('ISR: after a quiet time, the lag of a follower counts from the first record that it lacks', () => {
  const leader = quietLeader()
  leader.append(6)
  assert.equal(leader.proposes(), null)

  leader.now += LAG_MS
  leader.followerAt(2, 6)
  leader.append(7)
  assert.equal(leader.proposes(), null)
  leader.now += 1
  assert.deepEqual(leader.proposes(), [1, 2])
})

test('ISR: the first record of an old partition puts no follower out', () => {
  const leader = new Leader()
  leader.now += 10 * LAG_MS
  leader.append(1)
  assert.equal(leader.proposes(), null)
})

test('ISR: a follower that joins at the high watermark has the whole lag time to reach the end of the log', () => {
  const leader = Leader.ofTwo()
  leader.append(9)
  leader.followerAt(2, 5)
  leader.followerAt(3, 1)
  leader.now += LAG_MS
  leader.followerAt(3, 5)
  assert.deepEqual(leader.proposes(), [1, 2, 3])
  leader.machine.accept(leader.machine.inSync('t', [1, 2, 3]))
  leader.learns()
  leader.followerAt(2, 9)
  leader.now += LAG_MS
  assert.equal(leader.proposes(), null)
  leader.now += 1
  assert.deepEqual(leader.proposes(), [1, 2])
})

test('ISR: a silent follower that has left stays out until it fetches, though it is at the high watermark', () => {
  const leader = quietLeader()
  leader.append(6)
  leader.now += LAG_MS + 1
  assert.deepEqual(leader.proposes(), [1])
  leader.machine.accept(leader.machine.inSync('t', [1]))
  leader.learns()
  assert.equal(leader.proposes(), null)
  leader.followerAt(2, 5)
  assert.deepEqual(leader.proposes(), [1, 2])
})

test('a new leader does not know yet what consumers were shown, until all in sync have told', () => {
  const leader = new Leader(2, { end: 7, durableEnd: 7 })
  assert.equal(leader.replica.knowsCommitted, false)
  leader.followerAt(2, 7)
  leader.followerAt(3, 7)
  assert.equal(leader.replica.knowsCommitted, true)
})

test('it leads in the epoch that it knows of, and not while another process of its broker is registered', () => {
  const leader = new Leader()
  assert.equal(leader.replica.isLeader, true)
  leader.learns(false)
  assert.equal(leader.replica.isLeader, false)
  leader.learns()
  leader.machine.setStatus(1, 'OFFLINE')
  leader.learns()
  assert.equal(leader.replica.isLeader, false)
})

test('a follower knows what the leader says is committed as far as it has synced it, and forgets what it cuts off', () => {
  const leader = new Leader()
  leader.learns(false)
  Object.assign(leader.log, { end: 9, durableEnd: 4 })
  leader.replica.learned(7)
  leader.replica.advance()
  assert.equal(leader.replica.highWatermark, 4)
  leader.log.durableEnd = 9
  leader.replica.advance()
  assert.equal(leader.replica.highWatermark, 7)
  Object.assign(leader.log, { end: 3, durableEnd: 3 })
  leader.replica.truncate()
  // The old high watermark does not commit the records that replace those that were cut off.
  Object.assign(leader.log, { end: 5, durableEnd: 5 })
  assert.equal(leader.replica.advance(), false)
  assert.equal(leader.replica.highWatermark, 3)
})

function registrationOf(brokerId: number) {
  return {
    type: 'RegisterBrokerCommand',
    brokerId,
    host: 'localhost',
    port: 9_000,
    rack: null,
    resources: {},
    listeners: [],
    pairedMetadataServiceId: null,
    previousBrokerEpoch: null,
  } as const
}

test('a replica that has led by an unclean election forgets what others had committed', () => {
  const leader = new Leader()
  leader.learns(false)
  leader.replica.learned(100)
  leader.learns()
  leader.append(5)
  assert.equal(leader.replica.highWatermark, 0)
  leader.learns(false)
  leader.replica.advance()
  assert.equal(leader.replica.highWatermark, 0, 'nobody else has its records')
})

test('deleted records were committed, also for a replica that has never had them', () => {
  const leader = new Leader(2, { start: 50, end: 50, durableEnd: 50 })
  assert.deepEqual([leader.replica.highWatermark, leader.replica.knowsCommitted], [50, true])
  leader.append(60)
  assert.equal(leader.followerAt(2, 60), 50)
  assert.equal(leader.followerAt(3, 55), 55)
})
