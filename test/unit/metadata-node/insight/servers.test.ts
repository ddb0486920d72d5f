import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planOf } from '../../../../src/metadata-node/insight/plan/plan.ts'
import { commandsFor } from '../../../../src/metadata-node/insight/plan/planned.ts'
import { judgeServers } from '../../../../src/metadata-node/insight/servers/servers.ts'
import { Chance } from '../../../harness/chance.ts'
import { plainBroker, raised } from '../../shared/metadata/machine.ts'
import { HistoryMachine } from '../controller/history-machine.ts'
import { ReadyClock } from './ready-clock.ts'

const voter = (id: number, more: object = {}) => ({
  id,
  uuid: `disk-${id}`,
  match: 5_000,
  next: 5_001,
  known: true,
  contactAgeMs: 0,
  ...more,
})

/** Broker n is on the machine of metadata node n. Broker 11 shares that of broker 1. */
function cluster(...brokerIds: number[]): HistoryMachine {
  const machine = new HistoryMachine()
  machine.accept(raised(17))
  for (const id of brokerIds)
    machine.accept(
      plainBroker(id, {
        host: `host${id % 10}`,
        pairedMetadataServiceId: 1,
        ...(id > 10 && { hostId: id % 10 }),
      }),
    )
  return machine
}

function judged({ image }: HistoryMachine, voters = [voter(1), voter(2), voter(3)], more: object = {}) {
  const status = { voters, last: { index: 5_000, term: 1 }, newcomers: [] }
  const urlOf = (id: number) => `http://host${id}:9091`
  return judgeServers({ image, status, wanted: [1, 2, 3], urlOf, silentMs: 750, late: [], ...more })
}
const states = ({ servers }: ReturnType<typeof judged>) =>
  servers.map(({ state, canStop }) => `${state}${canStop ? '' : ', needed'}`)

test('three sound servers can each be lost, and no second one while the first is down, late or behind', () => {
  const machine = cluster(1, 2, 3).withTopic('t', [[1, 2, 3]])
  assert.deepEqual(
    [judged(machine).verdict, judged(machine).advice],
    ['The cluster can do without any one server', null],
  )
  assert.deepEqual(states(judged(machine, undefined, { late: [3] })), ['UP, needed', 'UP, needed', 'DOWN'])

  machine.setIsr('t', [1, 2])
  assert.deepEqual(states(judged(machine)), ['UP, needed', 'UP, needed', 'BEHIND'])
  assert.deepEqual(judged(machine).servers[0]!.obstacles, [
    {
      what: '1 partition would have too few replicas in sync for writes with acks=all (t-0)',
      isLasting: false,
    },
  ])
  machine.lose(3)
  assert.equal(judged(machine).servers[2]!.trouble, 'broker 3 is OFFLINE')
})

test('a voter that is silent, far behind or outside makes the other two needed, but not a server without a voter', () => {
  for (const [third, state, text] of [
    [[voter(3, { contactAgeMs: 800 })], 'DOWN', 'it has 3 voters, and metadata node 3 is away'],
    [[voter(3, { match: 100 })], 'BEHIND', 'it has 3 voters, and metadata node 3 is behind'],
    [[], 'BEHIND', 'it has 2 voters, and metadata node 3 is not a voter'],
  ] as const) {
    const view = judged(cluster(1, 2, 3, 4), [voter(1), voter(2), ...third])
    assert.deepEqual(states(view), ['UP, needed', 'UP, needed', state, 'UP'])
    assert.deepEqual(view.servers[1]!.obstacles, [
      { what: `the quorum cannot do without the metadata node of its machine: ${text}`, isLasting: false },
    ])
  }
})

test('a voter whose machine is not known may be on any', () => {
  const urlOf = (id: number) => `http://10.0.0.${id}:9091`
  assert.deepEqual(states(judged(cluster(1), undefined, { urlOf })), ['UP', 'UP', 'UP', 'UP'])
  const view = judged(cluster(1), [voter(1), voter(2), voter(3, { known: false })], { urlOf })
  assert.deepEqual(states(view), ['UP, needed', 'UP, needed', 'UP, needed', 'DOWN'])
})

test('too few replicas or voters are lasting obstacles, and topics are named once there is room for more', () => {
  const machine = cluster(1).withTopic('single', [[1]])
  const alone = judged(machine, [voter(1)], { wanted: [1], urlOf: () => 'http://localhost:9091' })
  assert.deepEqual(
    [alone.verdict, alone.advice],
    ['The cluster has one server, and cannot do without it', null],
  )
  assert.deepEqual(
    alone.servers[0]!.obstacles.map(({ isLasting }) => isLasting),
    [true, true],
  )

  for (const id of [2, 3]) machine.accept(plainBroker(id, { host: `host${id}` }))
  const { verdict, advice } = judged(machine)
  assert.equal(
    verdict,
    'The cluster cannot do without the server of broker 1: 1 partition would have no leader (single-0)',
  )
  assert.equal(advice, '1 topic could have more replicas: single. To give each 3: dmq topic raise-replicas')
})

test('the partitions at stake are those that the plan of the loss finds, in random clusters', async () => {
  const IDS = [1, 2, 3, 4, 11, 12]
  let harmed = 0
  for (let seed = 0; seed < 30; seed++) {
    const chance = new Chance(seed)
    const machine = cluster(...IDS)
    for (let topic = 0; topic < 6; topic++) {
      const count = chance.between(1, 4)
      const lists = [0, 1, 2].map(() => chance.shuffled(IDS).slice(0, count))
      machine.withTopic(
        `t${topic}`,
        lists,
        chance.happens(0.5) ? {} : { 'min.insync.replicas': `${chance.between(1, count)}` },
      )
      // Members that leave an ISR below its minimum stay eligible, and a plan counts on them. The judge does not.
      if (
        count === 4 &&
        chance.happens(0.5) &&
        !machine.image.topic(`t${topic}`)!.config['min.insync.replicas']
      )
        machine.setIsr(`t${topic}`, lists[0]!.slice(0, chance.between(2, 3)))
    }
    for (const { brokerIds, obstacles } of judged(machine).servers) {
      const { outcome } = await planOf({ metadata: machine.metadata, clock: new ReadyClock() }, image =>
        commandsFor(image, { action: 'lose-host', brokerId: brokerIds[0]! }, () => assert.fail()),
      )
      const counted = (kind: RegExp) =>
        obstacles
          .filter(({ what }) => kind.test(what))
          .reduce((sum, { what }) => sum + Number.parseInt(what, 10), 0)
      assert.deepEqual(
        [counted(/no leader/), counted(/too few/)],
        [outcome.leaderless.count, outcome.underMinIsr.count],
        `seed ${seed}`,
      )
      harmed += obstacles.length
    }
  }
  assert.ok(harmed > 100)
})
