import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { DmqError } from 'dmq-wire/base/errors'
import { membersOf } from '../../../../../src/shared/metadata/replication.ts'
import { SESSION_MS, Stage } from '../stage.ts'

const isCode = (code: string) => (error: unknown) => error instanceof DmqError && error.code === code

describe('a broker starts', () => {
  test('fenced, until a heartbeat shows that it has applied its own registration', async () => {
    const stage = new Stage()
    await stage.register(1, 'a')
    assert.equal(stage.status(1), 'OFFLINE')
    await stage.beat(1, { metadataVersion: stage.epoch(1) - 1 })
    assert.equal(stage.status(1), 'OFFLINE')
    await stage.beat(1, { metadataVersion: stage.epoch(1) })
    assert.equal(stage.status(1), 'ONLINE')
  })

  test('and is caught up with its registration even while the metadata runs away from it', async () => {
    const stage = await new Stage().withBrokers(2)
    await stage.register(1, 'a')
    const epoch = stage.epoch(1)
    await stage.withTopic('t', [[2]])
    await stage.beat(1, { metadataVersion: epoch })
    assert.equal(stage.status(1), 'ONLINE')
  })

  test('a second process with its id is refused while the first one answers, and not when that is gone', async () => {
    const stage = await new Stage().withBrokers(1)
    await assert.rejects(stage.register(1, 'another'), isCode('DUPLICATE_BROKER'))
    stage.found.set(1, 'refused')
    assert.equal(await stage.register(1, 'a third'), true)
  })

  test('a process that was refused at the address of the first is admitted only when it answers there itself', async () => {
    const stage = await new Stage().withBrokers(1)
    await assert.rejects(stage.register(1, 'another'), isCode('DUPLICATE_BROKER'))
    stage.found.set(1, 'refused')
    await assert.rejects(stage.register(1, 'another'), isCode('DUPLICATE_BROKER'))
    stage.found.set(1, 'another')
    assert.equal(await stage.register(1, 'another'), true)
  })

  test('without records of some partitions it leaves their ISRs, and below level 12 of metadata.version those of all', async () => {
    for (const [level, eligible] of [
      [12, [[], [1]]],
      [11, [[], []]],
    ] as const) {
      const stage = await new Stage().withBrokers(1, 2)
      await stage.proposer.propose({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': level } })
      await stage.withTopic(
        't',
        [
          [1, 2],
          [1, 2],
        ],
        { 'min.insync.replicas': '2' },
      )
      stage.found.set(1, 'refused')
      const damaged = [{ topicId: 'id of t', partition: 0 }]
      await stage.register(1, 'next', stage.epoch(1), { damaged })
      const { image } = stage.metadata
      const elrs = image.partitionsOf(image.topic('t')!).map(({ replicas, elr }) => membersOf(replicas, elr))
      assert.deepEqual(elrs, eligible, `level ${level}`)
    }
  })

  test('with an empty disk does not lead because it led last, unless nobody else has a replica', async () => {
    for (const { level, leaders } of [
      { level: 12, leaders: [1, 1] },
      { level: 13, leaders: [null, 1] },
    ]) {
      const stage = await new Stage().withBrokers(1, 2)
      await stage.proposer.propose({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': level } })
      await stage.withTopic('t', [[1, 2]])
      await stage.withTopic('alone', [[1]])
      await stage.beat(2, { wantFence: true })
      await stage.beat(1, { wantFence: true })
      await stage.beat(2)
      assert.equal(stage.partition('t').leader, null, 'broker 2 lacks what was written without it')

      await stage.register(1, 'with an empty disk')
      await stage.beat(1)
      assert.deepEqual([stage.partition('t').leader, stage.partition('alone').leader], leaders)
    }
  })

  test('the length of its journal is known to the next controller, and after an attempt that failed', async () => {
    const stage = await new Stage().withBrokers(1, 2)
    await stage.proposer.propose({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': 13 } })
    await stage.withTopic('t', [[2, 1]], { 'min.insync.replicas': '2' })
    await stage.beat(1, { resources: { journalFrames: 9 } })
    await stage.beat(1, { wantFence: true })
    assert.equal(stage.metadata.image.broker(1)!.resources.journalFrames, 9)

    await stage.beat(1, { resources: { journalFrames: 12 } })
    stage.found.set(1, 'refused')
    const again = () => stage.register(1, 'next', stage.epoch(1), { resources: { journalFrames: 11 } })
    const { submit } = stage.proposer
    stage.proposer.submit = () => Promise.reject(new DmqError('OVERLOADED', 'not now'))
    await assert.rejects(again())
    stage.proposer.submit = submit
    await again()
    assert.deepEqual(stage.partition('t').elr, [])
  })

  test('with a journal that was longer once has lost records, whatever epoch its disk knows', async () => {
    for (const { journalFrames, elr } of [
      { journalFrames: 8, elr: [] },
      { journalFrames: 9, elr: [1] },
    ]) {
      const stage = await new Stage().withBrokers(1, 2)
      await stage.withTopic('t', [[2, 1]], { 'min.insync.replicas': '2' })
      await stage.beat(1, { resources: { journalFrames: 9 } })
      stage.found.set(1, 'refused')
      await stage.register(1, 'next', stage.epoch(1), { resources: { journalFrames } })
      assert.deepEqual(stage.partition('t').elr, elr)
    }
  })

  test('the same process registers again as often as it likes, and keeps its epoch', async () => {
    const stage = await new Stage().withBrokers(1)
    const epoch = stage.epoch(1)
    assert.equal(await stage.register(1, 'process 1'), false)
    assert.deepEqual([stage.epoch(1), stage.status(1)], [epoch, 'ONLINE'])
  })
})

describe('a broker dies', () => {
  test('in silence: it is late at half its session, and fenced at the end of it', async () => {
    const stage = await new Stage().withBrokers(1, 2)
    await stage.pass(SESSION_MS / 2 + 1_000, 2)
    assert.equal(stage.status(1), 'ONLINE')
    assert.equal(stage.brokers.isUnreachable(stage.metadata.image.broker(1)!), true)
    assert.equal(stage.brokers.isUnreachable(stage.metadata.image.broker(2)!), false)
    await stage.pass(SESSION_MS / 2, 2)
    assert.deepEqual([stage.status(1), stage.status(2)], ['OFFLINE', 'ONLINE'])
    assert.match(stage.metadata.image.broker(1)!.statusReason, /no heartbeat for 6000 ms/)
  })

  test('or not quite: it is counted each time that it is late, until it is heard or fenced', async () => {
    const stage = await new Stage().withBrokers(1, 2)
    assert.deepEqual([stage.brokers.unreachable(), stage.late], [[], []])
    await stage.pass(SESSION_MS / 2 + 1_000, 2)
    assert.deepEqual([stage.brokers.unreachable(), stage.late], [[1], [1]])
    await stage.beat(1)
    assert.deepEqual(stage.brokers.unreachable(), [])
    await stage.pass(SESSION_MS / 2 + 1_000, 2)
    assert.deepEqual([stage.brokers.unreachable(), stage.late], [[1], [1, 1]])
    await stage.pass(SESSION_MS / 2, 2)
    assert.deepEqual([stage.status(1), stage.brokers.unreachable(), stage.late], ['OFFLINE', [], [1, 1]])
  })

  test('with its connection, when its address refuses: fenced at once', async () => {
    const stage = await (await new Stage().withBrokers(1, 2, 3)).withTopic('t', [[1, 2, 3]])
    stage.found.set(1, 'refused')
    stage.brokers.connectionLost(1, stage.epoch(1))
    await stage.clock.pass(100)
    assert.equal(stage.status(1), 'OFFLINE')
    assert.match(stage.metadata.image.broker(1)!.statusReason, /its process is gone/)
    assert.equal(stage.partition('t').leader, 2)
  })

  test('with its connection, when another process answers there: fenced at once', async () => {
    const stage = await new Stage().withBrokers(1, 2, 3)
    stage.found.set(1, 'somebody else')
    stage.brokers.connectionLost(1, stage.epoch(1))
    await stage.clock.pass(100)
    assert.match(stage.metadata.image.broker(1)!.statusReason, /another process answers/)
  })

  for (const found of ['silent', 'process 1'])
    test(`not yet, when its connection is lost and what answers is ${found}`, async () => {
      const stage = await new Stage().withBrokers(1, 2, 3)
      stage.found.set(1, found)
      stage.brokers.connectionLost(1, stage.epoch(1))
      await stage.clock.pass(2_000)
      assert.equal(stage.status(1), 'ONLINE')
    })

  test('at the second look, when the first met a process that was still ending', async () => {
    const stage = await new Stage().withBrokers(1, 2, 3)
    stage.found.set(1, 'silent')
    stage.brokers.connectionLost(1, stage.epoch(1))
    await stage.clock.pass(100)
    stage.found.set(1, 'refused')
    await stage.clock.pass(2_000)
    assert.match(stage.metadata.image.broker(1)!.statusReason, /its process is gone/)
  })

  test('right after its last heartbeat, and just after another one: both are fenced at once', async () => {
    const stage = await new Stage().withBrokers(1, 2, 3, 4)
    for (const brokerId of [1, 2]) {
      await stage.beat(brokerId)
      stage.found.set(brokerId, 'refused')
      stage.brokers.connectionLost(brokerId, stage.epoch(brokerId))
      await stage.clock.pass(10)
    }
    await stage.clock.pass(100)
    assert.deepEqual([stage.status(1), stage.status(2)], ['OFFLINE', 'OFFLINE'])
  })

  test('not at all, when the lost connection was of an earlier incarnation', async () => {
    const stage = await new Stage().withBrokers(1, 2, 3)
    stage.found.set(1, 'refused')
    stage.brokers.connectionLost(1, stage.epoch(1) - 1)
    await stage.clock.pass(100)
    assert.equal(stage.status(1), 'ONLINE')
  })

  test('not at all, when it was heard again after its connection broke', async () => {
    const stage = await new Stage().withBrokers(1, 2, 3)
    stage.found.set(1, 'refused')
    stage.brokers.connectionLost(1, stage.epoch(1))
    await stage.clock.pass(10)
    await stage.beat(1)
    await stage.clock.pass(100)
    assert.equal(stage.status(1), 'ONLINE')
  })

  test('most of them at the same moment: the controller suspects itself, and waits for their sessions', async () => {
    const stage = await new Stage().withBrokers(1, 2, 3)
    for (const brokerId of [1, 2]) {
      stage.found.set(brokerId, 'refused')
      stage.brokers.connectionLost(brokerId, stage.epoch(brokerId))
    }
    await stage.clock.pass(2_000)
    assert.deepEqual([stage.status(1), stage.status(2), stage.eventLines], ['ONLINE', 'ONLINE', ['manyLost']])
    await stage.pass(SESSION_MS, 3)
    assert.deepEqual(
      [1, 2, 3].map(id => stage.status(id)),
      ['OFFLINE', 'OFFLINE', 'ONLINE'],
    )
  })

  test('one after the other, when the first is back: each is fenced at once', async () => {
    const stage = await new Stage().withBrokers(1, 2, 3)
    for (const brokerId of [1, 2]) {
      stage.found.set(brokerId, 'refused')
      stage.brokers.connectionLost(brokerId, stage.epoch(brokerId))
      await stage.clock.pass(100)
      assert.equal(stage.status(brokerId), 'OFFLINE')
      await stage.beat(brokerId)
    }
    assert.deepEqual(stage.eventLines, [])
  })

  test('a rack of them, a third of all: each is fenced at once', async () => {
    const stage = await new Stage().withBrokers(1, 2, 3, 4, 5, 6)
    for (const brokerId of [1, 2]) {
      stage.found.set(brokerId, 'refused')
      stage.brokers.connectionLost(brokerId, stage.epoch(brokerId))
    }
    await stage.clock.pass(100)
    assert.deepEqual(
      [1, 2, 3].map(id => stage.status(id)),
      ['OFFLINE', 'OFFLINE', 'ONLINE'],
    )
  })
})

describe('a new controller', () => {
  async function takenOver(found: Record<number, string>): Promise<Stage> {
    const old = await new Stage().withBrokers(1, 2, 3)
    const pieces = [...old.metadata.capture()]
    return new Stage(stage => {
      const restoration = stage.metadata.restore()
      for (const piece of pieces) restoration.take(piece)
      restoration.install()
      for (const [brokerId, process] of Object.entries(found)) stage.found.set(Number(brokerId), process)
    })
  }

  test('gives every broker a full session', async () => {
    const stage = await takenOver({})
    await stage.clock.pass(SESSION_MS - 500)
    assert.deepEqual(
      [1, 2, 3].map(id => stage.status(id)),
      ['ONLINE', 'ONLINE', 'ONLINE'],
    )
    await stage.clock.pass(1_000)
    assert.deepEqual(
      [1, 2, 3].map(id => stage.status(id)),
      ['OFFLINE', 'OFFLINE', 'OFFLINE'],
    )
  })

  test('finds who died together with the one before, long before that session is over', async () => {
    const stage = await takenOver({ 1: 'refused', 2: 'process 2', 3: 'process 3' })
    await stage.clock.pass(2_000)
    assert.deepEqual(
      [1, 2, 3].map(id => stage.status(id)),
      ['OFFLINE', 'ONLINE', 'ONLINE'],
    )
  })

  test('believes a sign of life more than an address that refuses', async () => {
    const stage = await takenOver({ 1: 'refused', 2: 'process 2', 3: 'process 3' })
    await stage.clock.pass(500)
    await stage.beat(1)
    await stage.clock.pass(2_000)
    assert.equal(stage.status(1), 'ONLINE')
  })
})

describe('a broker stops', () => {
  test('it leads nothing and leaves every ISR at once, and ends when those who lead instead know', async () => {
    const stage = await (await new Stage().withBrokers(1, 2, 3)).withTopic('t', [[1, 2, 3]])
    for (const id of [2, 3]) await stage.beat(id)
    assert.equal((await stage.beat(1, { wantShutdown: true })).mayStop, false)
    assert.equal(stage.status(1), 'SHUTTING_DOWN')
    assert.deepEqual([stage.partition('t').leader, stage.partition('t').isr], [2, [2, 3]])
    await stage.beat(2)
    assert.equal((await stage.beat(1, { wantShutdown: true })).mayStop, false, 'broker 3 does not know yet')
    stage.versions.set(3, stage.metadata.image.version)
    assert.equal((await stage.beat(1, { wantShutdown: true })).mayStop, true)
    assert.equal(stage.status(1), 'OFFLINE')
  })

  test('and does not wait for ever for one that hangs', async () => {
    const stage = await new Stage().withBrokers(1, 2)
    await stage.beat(1, { wantShutdown: true })
    let mayStop = false
    for (let ms = 0; ms <= SESSION_MS + 1_000 && !mayStop; ms += 500) {
      await stage.clock.pass(500)
      mayStop = (await stage.beat(1, { wantShutdown: true })).mayStop
    }
    assert.equal(mayStop, true)
  })

  test('one that came back in between waits for what its second shutdown changed', async () => {
    const stage = await (await new Stage().withBrokers(1, 2)).withTopic('t', [[1, 2]])
    const { version } = stage.metadata.image
    assert.equal((await stage.beat(1, { wantShutdown: true })).mayStop, false)
    for (let i = 0; i < 8; i++) {
      await stage.beat(2, { metadataVersion: version })
      await stage.pass(1_000)
    }
    assert.equal(stage.status(1), 'OFFLINE')
    await stage.beat(1)
    await stage.beat(2)
    assert.equal(stage.status(1), 'ONLINE')
    assert.equal((await stage.beat(1, { wantShutdown: true })).mayStop, false)
    await stage.beat(2)
    assert.equal((await stage.beat(1, { wantShutdown: true })).mayStop, true)
  })

  test('one that ends without waiting is OFFLINE when its session ends', async () => {
    const stage = await new Stage().withBrokers(1, 2)
    await stage.beat(1, { wantShutdown: true })
    await stage.pass(SESSION_MS + 1_000, 2)
    assert.deepEqual(
      [stage.status(1), stage.metadata.image.broker(1)!.statusReason],
      ['OFFLINE', 'it stopped'],
    )
  })

  test('one that asks to be fenced is fenced', async () => {
    const stage = await new Stage().withBrokers(1)
    assert.equal((await stage.beat(1, { wantFence: true })).broker.status, 'OFFLINE')
  })
})

test('an end of the leadership ends all of it', async () => {
  const stage = await new Stage().withBrokers(1, 2)
  stage.brokers.end()
  stage.proposer.end()
  await stage.clock.pass(3 * SESSION_MS)
  assert.equal(stage.status(1), 'ONLINE')
  await assert.rejects(stage.register(3, 'c'), isCode('NOT_CONTROLLER'))
  assert.equal(stage.clock.timers, 0)
})
