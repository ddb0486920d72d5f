import assert from 'node:assert/strict'
import { test } from 'node:test'
import { historyDiff } from '../../../../src/metadata-node/history/history-diff.ts'
import { Elections } from '../../../../src/metadata-node/insight/elections.ts'
import { explainCluster } from '../../../../src/metadata-node/insight/explain/explain-cluster.ts'
import { NO_ROUND } from '../../../../src/metadata-node/insight/figures/round.ts'
import { raised } from '../../shared/metadata/machine.ts'
import { HistoryMachine } from '../controller/history-machine.ts'

const NOW = 10_000_000
const member = (id: number, lastContactMs = 0) => ({
  id,
  url: null,
  isVoter: true,
  matchIndex: 1,
  lag: 0,
  lastContactMs,
})
const nodes = (...ids: number[]): any[] => ids.map(id => ({ id, host: `host${id}`, port: 9091 }))
const QUORUM = {
  nodeId: 1,
  term: 2,
  controllerId: 1,
  commitIndex: 1,
  members: [1, 2, 3].map(id => member(id)),
  diverged: [],
}

function explained({ image, metadata: { history } }: HistoryMachine, more: object = {}) {
  const brokers: any[] = image
    .brokers()
    .map(broker => ({ ...broker, ...image.countsOf(broker.brokerId), health: null }))
  return explainCluster({
    image,
    history,
    now: NOW,
    quorum: QUORUM,
    configured: nodes(1, 2, 3),
    lostAt: null,
    brokers,
    round: NO_ROUND,
    ...more,
  })
}
const cluster = () => new HistoryMachine().withBrokers(1, 2, 3)

test('the verdict is the worst finding, and each partition counts once', () => {
  const machine = cluster().withTopic('safe', [[1, 2, 3]])
  assert.deepEqual(explained(machine), {
    state: 'SERVED',
    verdict: 'Everything is served',
    since: null,
    cluster: { state: 'SERVED', verdict: 'Everything is served', since: null },
    findings: [],
  })
  machine.lose(3)
  assert.equal(explained(machine).verdict, 'Everything is served, but broker 3 is OFFLINE')

  machine
    .withTopic('strict', [[1, 2]], { 'min.insync.replicas': '2' })
    .withTopic('single', Array(7).fill([2]))
  const lost = machine.lose(2)
  const { state, verdict, since, findings } = explained(machine)
  assert.deepEqual(
    [state, verdict, since],
    ['BROKEN', '7 partitions cannot be read or written', 1_000 * lost],
  )
  assert.deepEqual(
    findings.map(({ state, what }) => `${state} ${what.replace(/OFFLINE.*/, 'OFFLINE')}`),
    [
      'BROKEN 7 partitions cannot be read or written: single-0, single-1, single-2, single-3, single-4 and 2 more',
      'BROKEN 1 partition refuses writes with acks=all: strict-0',
      'AT_RISK broker 2 is OFFLINE',
      'AT_RISK broker 3 is OFFLINE',
      'AT_RISK 1 partition lacks a replica: safe-0',
    ],
  )
  assert.match(findings[0]!.remedy!, /^start broker 2/)
})

test('the quorum: a voter that is away, a node out of step, no controller, and no broker', () => {
  const whats = (more: object, machine = cluster()) =>
    explained(machine, more).findings.map(({ what }) => what)
  const quorum = { ...QUORUM, members: [member(1), member(2), member(3, 9_000)], diverged: ['broker 2'] }
  assert.deepEqual(whats({ quorum }), [
    'metadata node 3 does not answer: if one more fails, nothing can be changed',
    "broker 2 is out of step: its metadata has another state hash than the controller's",
  ])
  const alone = { quorum: { ...QUORUM, controllerId: null }, round: { ...NO_ROUND, silent: [2] } }
  assert.deepEqual(
    whats(alone).map(what => what.split(':')[0]),
    ['nothing can be changed, because there is no controller', 'broker 2 does not answer'],
  )
  assert.deepEqual(whats({}, new HistoryMachine()), ['no storage node has registered'])
})

test('a group that lags is a finding, unless it was given up long ago', () => {
  const group = (name: string, members: number, lagMs: number, committedAt: number) => ({
    name,
    state: '',
    topics: [],
    lag: 5,
    members,
    lagMs,
    committedAt,
  })
  const groups = [
    group('quick', 1, 59_000, NOW),
    group('slow', 1, 61_000, 0),
    group('stopped', 0, 600_000, NOW - 600_000),
    group('old', 0, NOW, 0),
  ]
  assert.deepEqual(
    explained(cluster(), { round: { ...NO_ROUND, groups } }).findings.map(({ about }) => about.name),
    ['stopped', 'slow'],
  )
})

test('the verdict counts the groups that lag', () => {
  const groups = ['a', 'b'].map(name => ({
    name,
    state: '',
    topics: [],
    lag: 5,
    members: 1,
    lagMs: 61_000,
    committedAt: 0,
  }))
  assert.equal(
    explained(cluster(), { round: { ...NO_ROUND, groups } }).verdict,
    'Everything is served, but 2 groups lag',
  )
})

test('dead jobs are a finding, behind those of a queue that stands still', () => {
  const calm = {
    isPaused: false,
    oldestAvailableMs: 0,
    letterFault: null,
    schedule: null,
    dead: 0,
    topics: [],
    letterTopic: null,
  }
  const withQueues = (...queues: object[]) =>
    explained(cluster(), { round: { ...NO_ROUND, queues: queues.map(queue => ({ ...calm, ...queue })) } })
  assert.equal(withQueues({ name: 'fine' }, { name: 'unknown', dead: null }).state, 'SERVED')

  const mails = { name: 'mails', dead: 3 }
  const { state, verdict, findings } = withQueues(mails)
  assert.deepEqual([state, verdict], ['AT_RISK', 'Everything is served, but the queue mails has 3 dead jobs'])
  assert.deepEqual(withQueues(mails).cluster, {
    state: 'SERVED',
    verdict: 'Everything is served',
    since: null,
  })
  assert.deepEqual(
    [3, 2].map(usualDead => withQueues({ ...mails, usualDead }).state),
    ['SERVED', 'AT_RISK'],
  )
  const names = ['a', 'b', 'c', 'd']
  assert.deepEqual(
    withQueues(...names.map(name => ({ name, dead: 1_000 }))).findings.map(
      ({ what, about, commands, because }) => [what, about.names, commands, because[0]!.what],
    ),
    [
      [
        '4 queues have dead jobs',
        names,
        ['dmq queue list', 'dmq explain queue a'],
        'the queue a has 1,000 dead jobs',
      ],
    ],
  )
  assert.match(findings[0]!.remedy!, /dmq job list mails --state dead.*dmq queue redrive mails/)
  const slow = { name: 'slow', oldestAvailableMs: 3_600_000, available: 1, running: 0 }
  assert.match(withQueues(mails, slow).verdict, /the queue slow is behind/)

  const long = { name: 'long', oldestRunningMs: 3_600_000 }
  assert.equal(withQueues(long).state, 'SERVED')
  const skipping = { schedule: { skipping: ['hourly'], fault: null, lateMs: 0 } }
  for (const harm of [{ blocked: 2 }, { limitedBy: 'running', available: 2 }, skipping]) {
    assert.match(withQueues({ ...long, ...harm }).verdict, /a job of long has run for/)
    assert.equal(withQueues({ ...long, ...harm, oldestRunningMs: 60_000 }).state, 'SERVED')
  }
  assert.match(
    withQueues({ name: 'keyed', blocked: 2, oldestBlockedMs: 3_600_000 }).verdict,
    /a key of keyed has kept its jobs waiting/,
  )
})

test('an election has its pause from the last sign of life; a controller that is heard again makes none', () => {
  const elections = new Elections()
  const see = (time: number, role: string, term: number, leader: number | null, heardAt: number | null) =>
    elections.changed({ role, term, leader }, { time, heardAt, version: term })
  see(0, 'FOLLOWER', 1, 2, null)
  see(1_000, 'CANDIDATE', 1, null, 500)
  see(1_100, 'FOLLOWER', 1, 2, 500)
  assert.deepEqual([elections.all.length, elections.lostAt], [1, null])
  see(5_000, 'FOLLOWER', 1, null, 4_900)
  see(5_020, 'CANDIDATE', 2, null, 4_900)
  assert.equal(elections.lostAt, 5_000)
  see(5_050, 'LEADER', 2, 1, 4_900)
  assert.deepEqual(elections.all[1], {
    term: 2,
    leader: 1,
    before: 2,
    lastHeardAt: 4_900,
    lostAt: 5_000,
    campaignAt: 5_020,
    electedAt: 5_050,
    pauseMs: 150,
    version: 2,
  })
})

test('a difference leaves out what was changed back, and says when the history has only a part', () => {
  const machine = cluster().withTopic('orders', [[1, 2]])
  const diff = (from: number): any => {
    const steps = historyDiff(machine.metadata.history, from, machine.index)
    for (let step = steps.next(); ; step = steps.next()) if (step.done) return step.value
  }
  const from = machine.index
  machine.lose(2)
  assert.deepEqual(
    diff(from).partitions.map(({ before, after }: any) => [before.isr, after.isr]),
    [[[1, 2], [1]]],
  )
  machine.setStatus(2, 'ONLINE')
  machine.setIsr('orders', [1, 2])
  assert.deepEqual(diff(from), { brokers: [], partitions: [], others: [], complete: true })
  machine.withTopic('large', Array(1_001).fill([3, 1])).lose(3)
  assert.deepEqual([diff(from).complete, diff(from).others.length], [false, 1])
})

test('a quorum with fewer voters than are configured is at risk, and so is one of two; a replaced voter is not missed', () => {
  const withVoters = (ids: number[], configured: number[]) =>
    explained(cluster(), {
      quorum: { ...QUORUM, members: ids.map(id => member(id)) },
      configured: nodes(...configured),
    })
  const { state, verdict, findings } = withVoters([1], [1, 2, 3])
  assert.deepEqual(
    [state, verdict],
    ['AT_RISK', 'Everything is served, but the quorum has only 1 voter of 3'],
  )
  assert.match(findings[0]!.what, /if it fails, nothing can be changed. Metadata nodes outside it: 2, 3/)
  assert.match(findings[0]!.remedy!, /dmq quorum add 2 --url http:\/\/host2:9091/)
  assert.match(withVoters([1, 2, 3], [1, 2, 3, 4, 5]).findings[0]!.what, /only 3 voters of 5: 1 may fail/)
  assert.equal(withVoters([1, 2], [1, 2]).verdict, 'Everything is served, but the quorum has 2 voters')
  assert.match(withVoters([1, 2, 3], [1]).verdict, /but metadata node 1 knows only of itself$/)
  assert.deepEqual([withVoters([1, 2, 4], [1, 2, 3]).state, withVoters([1], [1]).state], ['SERVED', 'SERVED'])
})

test('nothing is called served while a broker that leads partitions has fallen silent', () => {
  const machine = cluster().withTopic('t', [[1, 2]])
  const verdictWithout = (silent: number) => {
    const brokers = machine.image.brokers().map(broker => ({
      ...broker,
      ...machine.image.countsOf(broker.brokerId),
      ...(broker.brokerId === silent && { status: 'UNREACHABLE' }),
    }))
    return explained(machine, { brokers }).verdict
  }
  assert.deepEqual(
    [verdictWithout(1), verdictWithout(2)],
    ['Broker 1 is UNREACHABLE', 'Everything is served, but broker 2 is UNREACHABLE'],
  )
})

const MISSING = { kind: 'missing', brokerId: 1, from: 0, to: 10, deletedBy: 1 }

function recovered(machine: HistoryMachine): HistoryMachine {
  machine.accept(raised(20))
  machine.accept({ type: 'RaiseLeaderEpochsCommand', firstEpoch: 5_000 })
  return machine
}

test('records that are missing after dmq recover are looked for on brokers that do not run, and in no snapshot', () => {
  const machine = recovered(cluster().withTopic('t', [[1]]))
  machine.lose(3)
  const [first] = explained(machine, { recoveries: new Map([['t-0', MISSING]]) }).findings
  assert.match(first!.remedy!, /^if it was moved, start broker 3, .*dmq leader elect t-0 --unclean$/)
  assert.doesNotMatch(JSON.stringify(first), /snapshot/)
})

test('missing records are named although the first partition without a leader has another cause', () => {
  const machine = recovered(cluster().withTopic('t', [[2], [1]]))
  machine.accept({
    type: 'ElectLeadersCommand',
    electionType: 'UNCLEAN',
    partitions: [{ topic: 't', partition: 0 }],
  })
  machine.lose(2)
  const { findings } = explained(machine, { recoveries: new Map([['t-1', MISSING]]) })
  assert.match(JSON.stringify(findings), /offsets 0 to 9 of t-1/)
})

test('a running broker that holds up the partitions of a recovery is named', () => {
  const recoveries = new Map([['t-0', { kind: 'waits', silent: [3], blank: [] }]])
  const { findings } = explained(recovered(cluster().withTopic('t', [[1]])), { recoveries })
  assert.match(JSON.stringify(findings), /broker 3 has not told of its logs yet/)
})

test('a broker that refuses to tell of its logs is named with its reason', () => {
  const faults = new Map([[3, 'Set the clocks of both machines.']])
  const recoveries = new Map([['t-0', { kind: 'waits', silent: [3], blank: [], faults }]])
  const { findings } = explained(recovered(cluster().withTopic('t', [[1]])), { recoveries })
  assert.match(JSON.stringify(findings), /broker 3 has not told of its logs yet: Set the clocks/)
})
