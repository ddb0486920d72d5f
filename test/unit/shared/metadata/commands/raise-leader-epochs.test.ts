import assert from 'node:assert/strict'
import { test } from 'node:test'
import { awaitsReplicas } from '../../../../../src/shared/metadata/recovery.ts'
import { Machine, moved } from '../machine.ts'

test('after a recovery no leader epoch is given out twice, and all else stays', () => {
  const machine = new Machine()
    .withBrokers(1, 2, 3)
    .withTopic('t', [
      [1, 2],
      [2, 3],
    ])
    .withTopic('u', [[3]])
  machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': 7 } })
  machine.accept(moved('t', [2, 3]))
  const before = machine.partition('t')
  machine.accept({ type: 'RaiseLeaderEpochsCommand', leap: 1_000 })
  const after = machine.partition('t')
  assert.deepEqual(
    { ...after, modifiedAt: 0 },
    {
      ...before,
      modifiedAt: 0,
      leaderEpoch: before.leaderEpoch + 1_000,
      partitionEpoch: before.partitionEpoch + 1_000,
    },
  )
  assert.deepEqual(
    [machine.partition('t', 1), machine.partition('u')].map(({ leaderEpoch }) => leaderEpoch),
    [1_000, 1_000],
  )
})

test('recovered ISRs are not trusted: nobody leads, unless the topic allows that records are lost', () => {
  const machine = new Machine()
    .withBrokers(1, 2)
    .withTopic('t', [[1, 2]])
    .withTopic('careless', [[1, 2]], { 'unclean.leader.election.enable': 'true' })
  machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': 14 } })
  machine.accept({ type: 'RaiseLeaderEpochsCommand', firstEpoch: 5_000 })
  const { leader, lastKnownLeader, isr, leaderEpoch } = machine.partition('t')
  assert.deepEqual([leader, lastKnownLeader, isr, leaderEpoch], [null, null, [], 5_000])
  assert.equal(machine.partition('careless').leader, 1)
  assert.ok(awaitsReplicas(machine.image, machine.image.partition(0)))
  machine.setStatus(2, 'OFFLINE')
  const refused = machine.apply({
    type: 'ElectLeadersCommand',
    electionType: 'UNCLEAN',
    partitions: [{ topic: 't', partition: 0, leader: 2 }],
  })
  assert('results' in refused && refused.results !== undefined)
  assert.equal(refused.results[0]?.rejected, 'ELIGIBLE_LEADERS_NOT_AVAILABLE')
  assert.equal(machine.partition('t').leader, null, 'a replica with a shorter log does not take its place')
  machine.setStatus(2, 'ONLINE')
  assert.equal(machine.partition('t').leader, null, 'a broker that comes back does not lead by itself')

  machine.accept({
    type: 'ElectLeadersCommand',
    electionType: 'UNCLEAN',
    partitions: [{ topic: 't', partition: 0, leader: 2 }],
  })
  assert.deepEqual([machine.partition('t').leader, machine.partition('t').leaderEpoch], [2, 5_001])
  assert.equal(awaitsReplicas(machine.image, machine.image.partition(0)), false)
})

test('from level 19 on, a partition still waits for its longest log when a move has begun', () => {
  const waits = [18, 19].map(level => {
    const machine = new Machine().withBrokers(1, 2, 3).withTopic('t', [[1, 2]])
    machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': level } })
    machine.accept({ type: 'RaiseLeaderEpochsCommand', firstEpoch: 5_000 })
    machine.accept(moved('t', [2, 3]))
    assert.deepEqual(machine.partition('t').replicas.toSorted(), [1, 2, 3])
    return awaitsReplicas(machine.image, machine.image.partition(0))
  })
  assert.deepEqual(waits, [false, true])
})

test('whoever recovers the same backup again gets later epochs', () => {
  const machine = new Machine().withBrokers(1).withTopic('t', [[1]])
  machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': 14 } })
  const epochs = [5_000, 6_000, 10].map(firstEpoch => {
    machine.accept({ type: 'RaiseLeaderEpochsCommand', firstEpoch })
    return machine.partition('t').leaderEpoch
  })
  assert.deepEqual(epochs, [5_000, 6_000, 6_001])
})

test('in a clone, a topic that allows unclean elections waits for its longest log too', () => {
  const machine = new Machine().withBrokers(1, 2, 3).withTopic(
    'careless',
    [
      [1, 2],
      [1, 2],
    ],
    { 'unclean.leader.election.enable': 'true' },
  )
  machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': 20 } })
  machine.accept({ type: 'RaiseLeaderEpochsCommand', firstEpoch: 5_000, allWait: true })
  machine.accept(moved('careless', [2, 3]))
  machine.accept({
    type: 'UpdateTopicConfigCommand',
    topicName: 'careless',
    config: { 'min.insync.replicas': '2' },
  })
  for (const status of ['OFFLINE', 'ONLINE'] as const) machine.setStatus(2, status)
  assert.deepEqual(
    [0, 1].map(id => machine.partition('careless', id).leader),
    [null, null],
  )

  machine.accept({
    type: 'ElectLeadersCommand',
    electionType: 'UNCLEAN',
    partitions: [{ topic: 'careless', partition: 1, leader: 2 }],
  })
  machine.setStatus(2, 'OFFLINE')
  assert.equal(machine.partition('careless', 1).leader, 1, 'afterwards its config holds again')
})
