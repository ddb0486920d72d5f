import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { DmqError } from 'dmq-wire/base/errors'
import type { Intent as ControllerIntent } from '../../../../src/metadata-node/controller/proposer.ts'
import { type Plan, planOf } from '../../../../src/metadata-node/insight/plan/plan.ts'
import { commandsFor, notesOn, type Planned } from '../../../../src/metadata-node/insight/plan/planned.ts'
import type { MetadataState } from '../../../../src/metadata-node/node/metadata-state.ts'
import { renderImage, renderTopic } from '../../../../src/shared/protocol/rest/metadata-json.ts'
import { newTopic, plainBroker } from '../../shared/metadata/machine.ts'
import { HistoryMachine } from '../controller/history-machine.ts'
import { ReadyClock } from './ready-clock.ts'

const NO_PLACEMENT = (): ControllerIntent => assert.fail('nothing is to be placed')

function planned(
  machine: HistoryMachine,
  what: Planned,
  clock = new ReadyClock(),
  metadata: MetadataState = machine.metadata,
): Promise<Plan> {
  return planOf({ metadata, clock }, image => commandsFor(image, what, NO_PLACEMENT))
}

function racks(): HistoryMachine {
  const machine = new HistoryMachine()
  for (const [brokerId, rack] of [
    [1, 'a'],
    [2, 'a'],
    [3, 'b'],
    [4, 'b'],
  ] as const)
    machine.accept(plainBroker(brokerId, { rack }))
  return machine
}

test('the loss of a broker: what changes, who leads, what is short; and nothing is done', async () => {
  const machine = racks()
    .withTopic('alone', [[1]])
    .withTopic(
      'orders',
      [
        [1, 3],
        [3, 1],
        [2, 4],
      ],
      { 'min.insync.replicas': '2' },
    )
  const before = renderImage(machine.image)
  const { version, refused, outcome } = await planned(machine, { action: 'lose-broker', brokerId: 1 })
  assert.deepEqual(renderImage(machine.image), before)
  assert.deepEqual([version, refused], [machine.index, []])
  assert.equal(outcome.changed.count, 3)
  assert.equal(outcome.newLeaders, 1)
  assert.deepEqual([outcome.leaderless.count, outcome.leaderless.first], [1, ['alone-0']])
  assert.deepEqual(outcome.underMinIsr.first, ['orders-0', 'orders-1'])
  assert.deepEqual(
    outcome.brokers.map(({ brokerId, before, after }) => [brokerId, before.leaders, after.leaders]),
    [
      [1, 2, 0],
      [2, 1, 1],
      [3, 1, 2],
      [4, 0, 0],
    ],
  )
  const orders = outcome.changed.first.find(({ topic, partition }) => topic === 'orders' && partition === 0)!
  assert.deepEqual([orders.before!.leader, orders.after!.leader, orders.after!.isr], [1, 3, [3]])
})

test('what is planned is what happens', async () => {
  for (const rack of ['a', 'b']) {
    const machine = racks().withTopic(
      'orders',
      [
        [1, 2],
        [1, 3],
        [2, 1],
        [3, 2],
        [4, 1],
        [2, 3],
      ],
      { 'min.insync.replicas': '2' },
    )
    const { outcome } = await planned(machine, { action: 'lose-rack', rack })
    for (const { brokerId } of machine.image.brokers().filter(broker => broker.rack === rack))
      machine.lose(brokerId)
    const after = renderTopic(machine.image, machine.image.topic('orders')!).partitions
    for (const { partition, after: expected } of outcome.changed.first) {
      const { leader, isr, elr, leaderEpoch, partitionEpoch, replicas } = after[partition]!
      // The epochs are the same if the brokers are lost in one command or in several: each partition changes once for each broker.
      assert.deepEqual(expected, { leader, isr, elr, leaderEpoch, partitionEpoch, replicas })
    }
    assert.deepEqual(
      [...outcome.leaderless.first].sort(),
      after.filter(({ leader }) => leader === null).map(({ id }) => `orders-${id}`),
    )
    const counts = machine.image.replicaCounts()
    for (const { brokerId, after: load } of outcome.brokers)
      assert.equal(load.leaders, counts.get(brokerId)?.leaders ?? 0)
  }
})

test('a drain hands over what others can lead', async () => {
  const machine = racks()
    .withTopic('alone', [[1]])
    .withTopic('orders', [[1, 3]])
  const { outcome } = await planned(machine, { action: 'drain', brokerId: 1 })
  assert.deepEqual([outcome.changed.count, outcome.newLeaders, outcome.leaderless.count], [1, 1, 0])
})

test('a move counts where it goes', async () => {
  const machine = racks().withTopic('orders', [[1, 3]])
  const changes = [
    { topic: 'orders', partition: 0, replicas: [2, 3] },
    { topic: 'orders', partition: 9, replicas: [2, 3] },
  ]
  const { outcome, refused } = await planned(machine, { action: 'reassign', changes })
  assert.deepEqual(
    refused.map(({ rejected }) => rejected),
    ['UNKNOWN_PARTITION'],
  )
  assert.deepEqual(outcome.changed.first[0]!.after!.replicas, [2, 3])
  assert.deepEqual(
    outcome.brokers.map(({ after }) => after.replicas),
    [0, 1, 1, 0],
  )
})

test('a new topic is counted with its partitions', async () => {
  const machine = racks()
  const place = () =>
    newTopic('orders', [
      [1, 2],
      [2, 3],
    ]) as ControllerIntent
  const topic = { topicName: 'orders', config: {}, numPartitions: 2, replicationFactor: 2 }
  const { outcome } = await planOf({ metadata: machine.metadata, clock: new ReadyClock() }, image =>
    commandsFor(image, { action: 'create-topic', topic }, place),
  )
  assert.equal(machine.image.topic('orders'), undefined)
  assert.deepEqual([outcome.changed.count, outcome.newLeaders, outcome.leaderless.count], [2, 0, 0])
  assert.deepEqual(
    outcome.changed.first.map(({ before, after }) => [before, after!.leader]),
    [
      [null, 1],
      [null, 2],
    ],
  )
  assert.deepEqual(
    outcome.brokers.map(({ after }) => [after.leaders, after.replicas]),
    [
      [1, 1],
      [1, 2],
      [0, 1],
      [0, 0],
    ],
  )
})

test('a plan is refused with the error that the operation would get', async () => {
  const machine = racks().withTopic('orders', [[1, 2]])
  const cases: [Planned, string][] = [
    [{ action: 'remove-broker', brokerId: 1, force: true }, 'BROKER_HAS_REPLICAS'],
    [{ action: 'remove-broker', brokerId: 9, force: false }, 'UNKNOWN_BROKER'],
    [{ action: 'lose-broker', brokerId: 9 }, 'UNKNOWN_BROKER'],
    [{ action: 'drain', brokerId: 9 }, 'UNKNOWN_BROKER'],
  ]
  for (const [what, code] of cases)
    await assert.rejects(planned(machine, what), (error: DmqError) => error.code === code)
  await assert.rejects(planned(machine, { action: 'lose-rack', rack: 'z' }), {
    code: 'UNKNOWN_RACK',
    message: 'no broker is in rack "z": the racks are "a", "b"',
  })
  machine.lose(1)
  const { outcome } = await planned(machine, { action: 'remove-broker', brokerId: 1, force: true })
  assert.equal(outcome.changed.count, 0)
})

test('a large plan lets others go on; when the metadata changed meanwhile it is made anew, and given up at last', async () => {
  const many = Array<number[]>(9_000).fill([1, 2])
  const machine = racks().withTopic('orders', many)
  const clock = new ReadyClock()
  let turns = 0
  clock.between = () => {
    // The first pause comes before the plan begins.
    if (++turns === 2) machine.withTopic('meanwhile', [[1, 2]])
  }
  const { version, outcome } = await planned(machine, { action: 'lose-rack', rack: 'a' }, clock)
  assert.equal(version, machine.index)
  assert.equal(outcome.leaderless.count, 9_001)
  assert(turns > 3)
  clock.between = () => void machine.withTopic(`t${machine.index}`, [[1, 2]])
  await assert.rejects(
    planned(machine, { action: 'lose-rack', rack: 'a' }, clock),
    (error: DmqError) => error.code === 'OVERLOADED',
  )
})

test('what changes while the outcome is counted is no part of it', async () => {
  const machine = racks().withTopic('orders', Array<number[]>(9_000).fill([1, 2]))
  const expected = await planned(machine, { action: 'lose-broker', brokerId: 1 })
  const clock = new ReadyClock()
  let turns = 0
  clock.between = () => {
    // The first pause comes before the plan begins, the second one before the counting.
    if (++turns === 2) machine.accept({ type: 'DeleteTopicCommand', topicName: 'orders' })
  }
  assert.deepEqual(await planned(machine, { action: 'lose-broker', brokerId: 1 }, clock), expected)
  assert.equal(machine.image.topic('orders'), undefined)
})

test('a loss that has happened is said to have, and changes nothing', async () => {
  const machine = racks().withTopic('orders', [[1, 3]])
  const lost = { action: 'lose-broker', brokerId: 1 } as const
  assert.deepEqual(notesOn(machine.image, lost), [])
  machine.lose(1)
  const note =
    'broker 1 is OFFLINE already (no heartbeat for 6000 ms): what its loss means has happened, so it would change nothing more'
  assert.deepEqual(notesOn(machine.image, lost), [note])
  assert.deepEqual(notesOn(machine.image, { action: 'lose-rack', rack: 'a' }), [note])
  assert.deepEqual(notesOn(machine.image, { action: 'lose-rack', rack: 'b' }), [])
  assert.deepEqual(notesOn(machine.image, { action: 'drain', brokerId: 1 }), [])
  assert.equal((await planned(machine, lost)).outcome.changed.count, 0)
})
