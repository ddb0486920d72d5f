import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { DmqError } from 'dmq-wire/base/errors'
import { ReplicaMoves } from '../../../../../src/metadata-node/controller/moves/replica-moves.ts'
import { movesUnderWay, Stage, WRITE } from '../stage.ts'

const isCode = (code: string) => (error: unknown) => error instanceof DmqError && error.code === code

const KEYED = { ...WRITE, idempotency: { key: 'a key', request: 'a request' } }

async function staged(brokers: number[], assignments: number[][]) {
  const stage = await (await new Stage().withBrokers(...brokers)).withTopic('t', assignments)
  return { stage, moves: new ReplicaMoves(stage) }
}

describe('more replicas', () => {
  test('come last, spread over the brokers that hold least; the topic counts as what it will be', async () => {
    const { stage, moves } = await staged([1, 2, 3, 4], [[1], [2]])
    await moves.setReplicationFactor('t', 2, WRITE)
    assert.deepEqual(
      [0, 1].map(id => stage.partition('t', id).reassignment?.target),
      [
        [1, 3],
        [2, 4],
      ],
    )
    assert.equal(stage.metadata.image.topic('t')!.replicationFactor, 2)
    assert.deepEqual([stage.partition('t').leader, stage.partition('t').isr], [1, [1]])
  })

  test('than there are brokers are refused, and nothing is begun', async () => {
    const { stage, moves } = await staged([1, 2], [[1]])
    await assert.rejects(moves.setReplicationFactor('t', 3, WRITE), isCode('NOT_ENOUGH_BROKERS'))
    assert.deepEqual(movesUnderWay(stage.metadata.image), [])
  })

  test('are refused with what was asked for, who may hold them, and who may not', async () => {
    const { stage, moves } = await staged([1, 2, 3, 4], [[1], [2]])
    await stage.brokers.drain(3, 'DRAIN', WRITE)
    await stage.beat(4, { wantFence: true })
    await assert.rejects(moves.setReplicationFactor('t', 9, WRITE), {
      message:
        'replication factor 9 needs 9 brokers that take new replicas, or hold one already; there are 2 (1, 2); ' +
        'others may not (OFFLINE: 4; DRAINING: 3). Start more brokers, or ask for fewer replicas.',
    })
  })
})

describe('fewer replicas', () => {
  test('are those at the front, at once', async () => {
    const { stage, moves } = await staged([1, 2, 3], [[1, 2, 3]])
    await moves.setReplicationFactor('t', 2, WRITE)
    assert.deepEqual(
      [stage.partition('t').replicas, stage.partition('t').isr],
      [
        [1, 2],
        [1, 2],
      ],
    )
  })

  test('are those that are in sync, before those at the front', async () => {
    const { stage, moves } = await staged([1, 2, 3], [[1, 2, 3]])
    await stage.beat(1, { wantFence: true })
    await moves.setReplicationFactor('t', 2, WRITE)
    assert.deepEqual([stage.partition('t').replicas, stage.partition('t').leader], [[2, 3], 2])
  })
})

test('of brokers that were removed none counts as one of those that stay', async () => {
  const { stage, moves } = await staged([1, 2, 3, 4], [[1, 2, 3]])
  for (const brokerId of [1, 2]) await stage.beat(brokerId, { wantFence: true })
  await stage.brokers.unregister(1, true, WRITE)
  await stage.beat(2)
  assert.deepEqual(stage.partition('t').isr, [3])
  await moves.setReplicationFactor('t', 2, WRITE)
  assert.deepEqual(stage.partition('t').replicas, [2, 3])
})

test('a result for each tells a move from nothing to do, to who repeats the request as well', async () => {
  const { moves } = await staged([1, 2, 3], [[1], [2], [1]])
  const changes = [
    { topic: 't', partition: 0, replicas: [3] },
    { topic: 't', partition: 1, replicas: [2] },
    { topic: 't', partition: 7, replicas: [2] },
  ]
  const alterOutcomes = async () =>
    (await moves.alter(changes, KEYED)).map(({ rejection, unchanged }) => [rejection?.rejected, unchanged])
  const expected = [
    [undefined, false],
    [undefined, true],
    ['UNKNOWN_PARTITION', false],
  ]
  assert.deepEqual(await alterOutcomes(), expected)
  assert.deepEqual(await alterOutcomes(), expected)
  const [again] = await moves.alter(changes.slice(0, 1), WRITE)
  assert.deepEqual(again, { rejection: null, unchanged: true })
})

test('while an operator moves a partition of it, the topic keeps its replicas', async () => {
  const { moves } = await staged([1, 2, 3], [[1], [1]])
  await moves.alter([{ topic: 't', partition: 1, replicas: [2] }], WRITE)
  await assert.rejects(moves.setReplicationFactor('t', 2, WRITE), isCode('REASSIGNMENT_IN_PROGRESS'))
  await assert.rejects(moves.setReplicationFactor('nosuch', 2, WRITE), isCode('UNKNOWN_TOPIC'))
})

test('a move says what it waits for', async () => {
  const { stage, moves } = await staged([1, 2, 3], [[1]])
  await stage.beat(3, { wantFence: true })
  await moves.alter([{ topic: 't', partition: 0, replicas: [2, 3] }], WRITE)
  const [move] = movesUnderWay(stage.metadata.image)
  assert.deepEqual([move!.addingReplicas, move!.removingReplicas, move!.cause], [[2, 3], [1], 'MANUAL'])
  assert.deepEqual(move!.waitsFor, [
    'the replica on broker 2 has not caught up yet',
    'broker 3 is OFFLINE: it asked to be fenced',
  ])
})

describe('replicas of a topic', () => {
  test('on brokers that were removed give way to new ones', async () => {
    const stage = await (await new Stage().withBrokers(1, 2, 3, 4)).withTopic('t', [[1, 2]])
    await stage.pass(8_000, 1, 3, 4)
    await stage.brokers.unregister(2, true, WRITE)
    await new ReplicaMoves(stage).setReplicationFactor('t', 3, WRITE)
    assert.deepEqual(stage.metadata.image.reassignments()[0]!.partition.reassignment!.target, [1, 3, 4])
  })

  test('stay as they are where one partition cannot be changed', async () => {
    const topic = [
      [1, 2],
      [3, 4],
    ]
    const stage = await (await new Stage().withBrokers(1, 2, 3, 4)).withTopic('t', topic)
    await stage.pass(8_000, 1, 2)
    const done = new ReplicaMoves(stage).setReplicationFactor('t', 1, WRITE)
    await assert.rejects(done, { code: 'NOT_ENOUGH_BROKERS' })
    assert.deepEqual(stage.partition('t', 0).replicas, [1, 2])
    assert.equal(stage.metadata.image.topic('t')!.replicationFactor, 2)
  })
})

test('all partitions get fewer replicas or none, also when brokers go while a large topic is looked at', async () => {
  const lists = Array.from({ length: 2_500 }, (_, i) => (i === 0 ? [3, 4] : [1, 2]))
  const { stage, moves } = await staged([1, 2, 3, 4], lists)
  let turns = 0
  stage.clock.afterPending = callback => {
    turns += 1
    if (turns === 1) for (const brokerId of [3, 4]) void stage.beat(brokerId, { wantFence: true })
    setImmediate(callback)
  }

  await assert.rejects(moves.setReplicationFactor('t', 1, WRITE), isCode('NOT_ENOUGH_BROKERS'))
  assert.equal(lists.filter((_, i) => stage.partition('t', i).replicas.length === 1).length, 0)
})

test('a long list that broke off in the middle goes on when it is repeated with its key', async () => {
  const count = 2_500
  const { stage, moves } = await staged(
    [1, 2],
    Array.from({ length: count }, () => [1]),
  )
  const changes = Array.from({ length: count }, (_, partition) => ({ topic: 't', partition, replicas: [2] }))
  const submit = stage.proposer.submit.bind(stage.proposer)
  let commands = 0
  stage.proposer.submit = (write, decide) =>
    ++commands === 2 ? Promise.reject(new DmqError('OVERLOADED', 'not now')) : submit(write, decide)

  await assert.rejects(moves.alter(changes, KEYED), isCode('OVERLOADED'))
  const { moves: under } = stage.metadata.image
  assert.equal(under.count, 1_000)
  const results = await moves.alter(changes, KEYED)
  assert.ok(results.length === count && results.every(({ rejection }) => rejection === null))
  assert.equal(under.count, count)
})

test('more replicas for a large topic come in several commands, and a repeat with its key does the rest', async () => {
  const count = 2_500
  const { stage, moves } = await staged(
    [1, 2],
    Array.from({ length: count }, () => [1]),
  )
  stage.clock.afterPending = callback => void setImmediate(callback)
  const submit = stage.proposer.submit.bind(stage.proposer)
  let commands = 0
  stage.proposer.submit = (write, decide) =>
    ++commands === 2 ? Promise.reject(new DmqError('OVERLOADED', 'not now')) : submit(write, decide)

  await assert.rejects(moves.setReplicationFactor('t', 2, KEYED), isCode('OVERLOADED'))
  assert.equal(stage.metadata.image.moves.count, 1_000)
  await moves.setReplicationFactor('t', 2, KEYED)
  assert.equal(stage.metadata.image.moves.count, count)
})

test('a partition that is named twice is moved as it was named first, however far apart', async () => {
  const { stage, moves } = await staged(
    [1, 2, 3],
    Array.from({ length: 1_500 }, () => [1]),
  )
  const changes = Array.from({ length: 1_500 }, (_, partition) => ({ topic: 't', partition, replicas: [2] }))
  const results = await moves.alter([...changes, { topic: 't', partition: 0, replicas: [3] }], WRITE)
  assert.equal(results.at(-1)?.rejection?.rejected, 'INVALID_REQUEST')
  assert.deepEqual(stage.partition('t').reassignment?.target, [2])
})
