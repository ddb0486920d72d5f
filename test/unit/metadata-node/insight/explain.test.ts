import assert from 'node:assert/strict'
import { test } from 'node:test'
import { PARTITIONS_KEPT } from '../../../../src/metadata-node/history/entry.ts'
import type { Finding } from '../../../../src/metadata-node/insight/explain/finding.ts'
import { MetadataState } from '../../../../src/metadata-node/node/metadata-state.ts'
import { brokerProcess, type Intent } from '../../shared/metadata/machine.ts'
import { FakeClock } from '../consensus/fake-clock.ts'
import { HistoryMachine, lines } from '../controller/history-machine.ts'

const cluster = () => new HistoryMachine().withBrokers(1, 2, 3)
const codes = (findings: readonly Finding[]): string[] => findings.map(({ code }) => code)

// Partitions.

test('a healthy partition is said to be healthy', () => {
  const machine = cluster().withTopic('orders', [[1, 2, 3]])
  const { code, what, because } = machine.theFinding('orders')
  assert.deepEqual(
    [code, what, because],
    [
      'HEALTHY',
      'orders-0 is healthy: broker 1 leads it in leader epoch 0, and all 3 replicas are in sync',
      [],
    ],
  )
})

test('a partition without a leader: each replica, why it is away, and who brings it back', () => {
  const machine = cluster().withTopic('orders', [[1, 2]])
  const first = machine.lose(2)
  const last = machine.lose(1, 'its process is gone')
  const found = machine.theFinding('orders')
  assert.deepEqual(lines(found), [
    `orders-0 has no leader @${last}`,
    `  broker 1 holds every committed record (ELR), and is away`,
    `    broker 1 is OFFLINE: its process is gone (session timeout) @${last}`,
    `  broker 2 may lack committed records: it is neither in the ISR nor in the ELR`,
    `    broker 2 is OFFLINE: no heartbeat for 6000 ms (session timeout) @${first}`,
    `  unclean.leader.election.enable is false: only a replica that holds every committed record may lead`,
  ])
  assert.equal(found.since, last * 1000)
  assert.match(found.remedy!, /^start broker 1, and it leads again/)
})

test('a replica that is up and may not lead says since when it is behind', () => {
  const machine = cluster().withTopic('orders', [[1, 2]])
  machine.setIsr('orders', [1])
  const behind = machine.index
  const gone = machine.lose(1)
  const replica = machine.theFinding('orders').because.find(({ what }) => what.startsWith('broker 2'))!
  assert.deepEqual(lines(replica), [
    'broker 2 may lack committed records: it is neither in the ISR nor in the ELR',
    `  broker 2 left the ISR of orders-0: orders-0: ISR [1,2] -> [1], said by broker 1 @${behind}`,
  ])
  assert.equal(machine.theFinding('orders').version, gone)
})

test('who came back without its data leaves the ELR; then only who led last may lead', () => {
  const machine = new HistoryMachine()
  machine.accept(brokerProcess(1, 'a'))
  machine.setStatus(1, 'ONLINE')
  machine.withTopic('orders', [[1]])
  machine.lose(1)
  machine.accept(brokerProcess(1, 'b'))
  const found = machine.theFinding('orders')
  assert.deepEqual(lines(found).slice(1, 3), [
    '  broker 1 led last, and nobody else may lead now; it is away',
    `    broker 1 is OFFLINE: starting: it has not caught up with its registration yet @${machine.index}`,
  ])
  assert.match(found.because[0]!.because[0]!.remedy!, /wait until broker 1 has caught up/)
})

test('a replica that is not in sync, though its broker is up: who took it out, and what it waits for', () => {
  const machine = cluster().withTopic('orders', [[1, 2, 3]])
  machine.setIsr('orders', [1, 2])
  assert.deepEqual(lines(machine.theFinding('orders')), [
    `the replica of orders-0 on broker 3 is not in sync @${machine.index}`,
    `  broker 3 left the ISR of orders-0: orders-0: ISR [1,2,3] -> [1,2], said by broker 1 @${machine.index}`,
    '  broker 3 is up; its leader, broker 1, takes it back when it has caught up',
  ])
  machine.setIsr('orders', [1, 2, 3])
  assert.equal(machine.theFinding('orders').code, 'HEALTHY')
})

test('a broker that came back is behind since it went, not since it came back', () => {
  const machine = cluster().withTopic('orders', [[1, 2, 3]])
  const gone = machine.lose(3)
  machine.setStatus(3, 'ONLINE')
  const found = machine.theFinding('orders')
  assert.deepEqual([found.code, found.version], ['NOT_IN_SYNC', gone])
  assert.deepEqual(codes(found.because), ['LEFT_ISR', 'NOT_ELIGIBLE'])
})

test('too few in sync: since when, and whose fault each is', () => {
  const machine = cluster().withTopic('orders', [[1, 2, 3]], { 'min.insync.replicas': '2' })
  const first = machine.lose(3)
  assert.equal(machine.theFinding('orders').code, 'NOT_IN_SYNC')
  machine.setIsr('orders', [1])
  const below = machine.index
  const found = machine.theFinding('orders')
  assert.deepEqual(
    [found.code, found.version, found.because.map(({ version }) => version)],
    ['UNDER_MIN_ISR', below, [below, first]],
  )
  assert.match(
    found.what,
    /has 1 in sync \(\[1\]\), and min\.insync\.replicas is 2: writes with acks=all are refused/,
  )
})

test('a topic with fewer replicas than its minimum needs only those', () => {
  const machine = cluster().withTopic('orders', [[1]])
  assert.equal(machine.theFinding('orders').code, 'HEALTHY')
})

test('led by another than the preferred leader, while that is away, behind, drained, or about to get it back', () => {
  const machine = cluster().withTopic('orders', [[1, 2]])
  const gone = machine.lose(1)
  const led = (): Finding => machine.explained('orders').find(({ code }) => code === 'LED_BY_ANOTHER')!
  assert.deepEqual([led().version, codes(led().because)], [gone, ['BROKER_AWAY']])
  machine.setStatus(1, 'ONLINE')
  assert.deepEqual([led().version, codes(led().because)], [gone, ['NOT_IN_SYNC']])
  machine.setIsr('orders', [1, 2])
  assert.deepEqual([led().version, codes(led().because)], [gone, ['BALANCE_DUE']])
  machine.accept({ type: 'DrainBrokerCommand', brokerId: 1, mode: 'DRAIN' })
  assert.deepEqual(codes(led().because), ['BROKER_DRAINS'])
  assert.match(led().because[0]!.what, /broker 1 is being drained, and leads nothing that others can/)
})

test('a move says where to, since when, and what it waits for', () => {
  const machine = cluster().withTopic('orders', [[1, 2]])
  machine.accept({
    type: 'AlterReplicasCommand',
    cause: 'REBALANCE',
    changes: [{ topic: 'orders', partition: 0, replicas: [1, 3] }],
  })
  const began = machine.index
  assert.deepEqual(lines(machine.theFinding('orders')), [
    `orders-0 moves to [1,3] (rebalance), and waits for [3] @${began}`,
    '  the replica of orders-0 on broker 3 has not caught up yet',
  ])
  const gone = machine.lose(3)
  assert.deepEqual(
    lines(machine.theFinding('orders'))[1],
    `  broker 3 is OFFLINE: no heartbeat for 6000 ms (session timeout) @${gone}`,
  )
})

test('a broker that was removed by force is named as gone', () => {
  const machine = cluster().withTopic('orders', [[1, 2]])
  machine.lose(2)
  machine.accept({
    type: 'UnregisterBrokerCommand',
    brokerId: 2,
    force: true,
    by: 'DELETE /brokers/:brokerId',
  } as Intent)
  const found = machine.theFinding('orders')
  assert.deepEqual(
    lines(found)[1],
    `  broker 2 is not registered any more (DELETE /brokers/:brokerId) @${machine.index}`,
  )
})

test('a broker that was removed is not to be started: what it alone held is given up', () => {
  const machine = cluster()
    .withTopic('alone', [[2]])
    .withTopic('orders', [[2, 1]])
  machine.setIsr('orders', [2])
  const removed = (brokerId: number): void => {
    machine.lose(brokerId)
    machine.accept({ type: 'UnregisterBrokerCommand', brokerId, force: true })
  }
  removed(2)
  const gone = machine.theFinding('alone').remedy!
  assert.match(gone, /^every broker that held alone-0 was removed: delete alone \(dmq topic delete alone\)/)
  machine.lose(1)
  const left = machine.theFinding('orders').remedy!
  assert.match(
    left,
    /^start any broker that holds a replica of orders-0 \(1\); dmq leader elect orders-0 --unclean/,
  )
})

test('what one large loss did to a partition that it does not keep is found by its time', () => {
  const machine = cluster()
  for (let i = 0; i <= PARTITIONS_KEPT; i++) machine.withTopic(`t${i}`, [[1]])
  const lost = machine.lose(1)
  const name = `t${PARTITIONS_KEPT}`
  const { partitions } = machine.metadata.history.entries.at(-1)!
  assert(partitions.every(({ topic }) => topic !== name))
  const found = machine.theFinding(name)
  assert.deepEqual([found.code, found.version, found.since], ['NO_LEADER', lost, lost * 1000])
})

test('without a history only the times of the image are told', () => {
  const machine = new HistoryMachine(new MetadataState(new FakeClock(), { savedHistoryBytes: 0 }))
    .withBrokers(1)
    .withTopic('orders', [[1]])
  const lost = machine.lose(1)
  const bare = new MetadataState(new FakeClock())
  const restoration = bare.restore()
  for (const piece of machine.metadata.capture()) restoration.take(piece)
  restoration.install()
  const found = new HistoryMachine(bare).theFinding('orders')
  assert.deepEqual([found.code, found.version, found.since], ['NO_LEADER', undefined, lost * 1000])
  assert.deepEqual(
    found.because[0]!.because.map(({ version, since }) => [version, since]),
    [[undefined, lost * 1000]],
  )
})

// Brokers.

test('a healthy broker is said to be healthy', () => {
  const machine = cluster().withTopic('orders', [[1, 2]])
  const [found] = machine.explainedBroker(1)
  assert.deepEqual(
    [found!.code, found!.what, found!.version],
    ['HEALTHY', 'broker 1 is healthy: ONLINE, it leads 1 partition and holds 1 replica, in sync', 1],
  )
})

test('a broker that is away says why, and what waits for it', () => {
  const machine = cluster()
    .withTopic('alone', [[1]])
    .withTopic('shared', [
      [1, 2],
      [2, 1],
    ])
  const lost = machine.lose(1)
  assert.deepEqual(
    machine.explainedBroker(1).flatMap(each => lines(each)),
    [
      `broker 1 is OFFLINE: no heartbeat for 6000 ms (session timeout) @${lost}`,
      '1 partition of broker 1 waits for it, and has no leader meanwhile: alone-0',
      '2 replicas on broker 1 are not in sync',
    ],
  )
})

test('a broker that is up names the replicas that are not in sync, and why', () => {
  const machine = cluster().withTopic('orders', [[1, 2]])
  machine.setIsr('orders', [1])
  const [found] = machine.explainedBroker(2)
  assert.equal(found!.what, '1 replica on broker 2 is not in sync')
  assert.deepEqual(lines(found!)[1], `  the replica of orders-0 on broker 2 is not in sync @${machine.index}`)
})

test('a broker that is late is known to the controller alone', () => {
  const machine = cluster()
  const session = { silentMs: 4_000.4, sessionTimeoutMs: 6_000 }
  const what = (heardAgeMs: number | null) =>
    machine.explainedBroker(1, { heardAgeMs, ...session }).map(found => found.what)
  assert.deepEqual(what(4_000.4), [
    'broker 1 is UNREACHABLE: no heartbeat for 4000 ms; OFFLINE in 2000 ms if none comes',
  ])
  assert.deepEqual(what(null), [
    'broker 1 is UNREACHABLE: nothing was heard of it in the 4000 ms since this controller took over; OFFLINE in 2000 ms if none comes',
  ])
  assert.equal(machine.explainedBroker(1, null)[0]!.code, 'HEALTHY')
})

test('a broker that is not drained names what keeps it, and says when it is', () => {
  const machine = cluster()
    .withTopic('alone', [[1]])
    .withTopic('shared', [[1, 2]])
  machine.accept({ type: 'DrainBrokerCommand', brokerId: 1, mode: 'DRAIN' })
  const [found] = machine.explainedBroker(1)
  assert.deepEqual(lines(found!), [
    'broker 1 is stuck draining: it still leads 1 partition',
    '  alone-0: it has no other replica; decommission moves it',
  ])
  assert.equal(found!.since, machine.index * 1000)
  machine.accept({ type: 'DeleteTopicCommand', topicName: 'alone' })
  assert.equal(machine.explainedBroker(1)[0]!.code, 'DRAINED')
})

test('partitions that keep a broker for the same reason are named together', () => {
  const machine = cluster().withTopic('alone', [[1], [1]])
  machine.accept({ type: 'DrainBrokerCommand', brokerId: 1, mode: 'DRAIN' })
  assert.deepEqual(lines(machine.explainedBroker(1)[0]!), [
    'broker 1 is stuck draining: it still leads 2 partitions',
    '  alone-0, alone-1: it has no other replica; decommission moves it',
  ])
})

test('of very many partitions that keep a broker, the first are looked at, and that is said', () => {
  const machine = cluster().withTopic('alone', Array(150).fill([1]))
  machine.accept({ type: 'DrainBrokerCommand', brokerId: 1, mode: 'DRAIN' })
  const { what, because } = machine.explainedBroker(1)[0]!
  assert.match(what, /it still leads 150 partitions$/)
  assert.match(because[0]!.what, /alone-19 and 80 more of the first 100: it has no other replica/)
})

test('a broker that was decommissioned, holds nothing and is away is to be removed, not started', () => {
  const machine = cluster().withTopic('orders', [[1, 2]])
  machine.accept({ type: 'DrainBrokerCommand', brokerId: 2, mode: 'DECOMMISSION' })
  machine.lose(2)
  assert.match(machine.explainedBroker(2)[0]!.remedy!, /^start broker 2|^a heartbeat of broker 2/)
  machine.accept({ type: 'DeleteTopicCommand', topicName: 'orders' })
  assert.equal(machine.explainedBroker(2)[0]!.remedy, 'take it off the list: dmq broker remove 2')
})

test('a partition with one replica is healthy with that', () => {
  const machine = cluster().withTopic('alone', [[1]])
  assert.match(machine.explained('alone')[0]!.what, /^alone-0 is healthy: .*, and it has one replica$/)
})

test('leaderships that will come back are named', () => {
  const machine = cluster().withTopic('orders', [[1, 2]])
  machine.lose(1)
  machine.setStatus(1, 'ONLINE')
  machine.setIsr('orders', [1, 2])
  const [found] = machine.explainedBroker(1)
  assert.equal(found!.code, 'BALANCE_DUE')
  assert.match(found!.what, /1 partition that prefers broker 1 is led by others: orders-0$/)
})
