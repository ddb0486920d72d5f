import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planDecommission } from '../../../../../src/metadata-node/controller/placement/decommission.ts'
import { placePartitions } from '../../../../../src/metadata-node/controller/placement/place-partitions.ts'
import { planRebalance } from '../../../../../src/metadata-node/controller/placement/rebalance.ts'
import { withReplicationFactor } from '../../../../../src/metadata-node/controller/placement/replication-factor.ts'
import type { BrokerLoad } from '../../../../../src/metadata-node/controller/placement/view.ts'
import { countHosts, hostIdOf } from '../../../../../src/shared/base/hosts.ts'
import type { Partition } from '../../../../../src/shared/metadata/table/partition-table.ts'
import fc from '../../../../harness/fast-check.ts'
import { applied, type BrokerGiven, countsOf, loadsOf, viewOf } from './views.ts'

const RUNS = { seed: 20_261_229, numRuns: 150 }
const ALL = { movesMax: Number.MAX_SAFE_INTEGER }

/** Host n has the brokers n, 100 + n, and so on. Its first one names no host, as under `dmq server`. */
function onHosts(sizes: readonly number[], racks: readonly (string | null)[] = []): BrokerGiven[] {
  return sizes.flatMap((length, host) =>
    Array.from({ length }, (_, i) => ({
      brokerId: 100 * i + host,
      rack: racks[host] ?? null,
      ...(i === 0 ? {} : { hostId: host }),
    })),
  )
}

const someBrokers = fc
  .array(fc.tuple(fc.integer({ min: 1, max: 3 }), fc.constantFrom('a', 'b', null)), {
    minLength: 1,
    maxLength: 5,
  })
  .map(hosts =>
    onHosts(
      hosts.map(([size]) => size),
      hosts.map(([, rack]) => rack),
    ),
  )
  .chain(brokers =>
    fc.tuple(
      ...brokers.map(broker =>
        fc
          .record({
            weight: fc.constantFrom(1, 1, 3),
            unavailable: fc.constantFrom(null, null, null, null, 'OFFLINE' as const),
          })
          .map(state => ({ ...broker, ...state })),
      ),
    ),
  )

/** Its lists may have several replicas on a host, as an operator's own can. */
const someCluster = someBrokers.chain(brokers => {
  const ids = brokers.map(({ brokerId }) => brokerId)
  const lists = fc.array(fc.shuffledSubarray(ids, { minLength: 1, maxLength: Math.min(4, ids.length) }), {
    maxLength: 20,
  })
  return fc.record({ brokers: fc.constant(brokers), topics: fc.record({ one: lists, other: lists }) })
})

const parseHosts = (list: readonly number[]): number[] => [...new Set(list.map(brokerId => brokerId % 100))]
const takersOf = (brokers: readonly BrokerGiven[]): BrokerGiven[] =>
  brokers.filter(({ unavailable }) => unavailable == null)

/** Fails if a replica could go to a free host in a rack that has two replicas less. */
function assertSpreadOverRacks(list: readonly number[], brokers: readonly BrokerLoad[]): void {
  const rackOf = (id: number): string =>
    brokers.find(({ brokerId }) => brokerId === id)!.rack ?? `own ${id % 100}`
  const inRackOf = (id: number): number => list.filter(other => rackOf(other) === rackOf(id)).length
  const free = takersOf(brokers).filter(broker => !parseHosts(list).includes(hostIdOf(broker)))
  for (const { brokerId } of free) assert(Math.max(...list.map(inRackOf)) < inRackOf(brokerId) + 2, `${list}`)
}

test('hosts: new partitions have each replica on another host, spread over the racks', async () => {
  await fc.assert(
    fc.property(someBrokers, fc.nat(40), fc.nat(1_000), (given, partitions, seed) => {
      const brokers = loadsOf(given, [])
      const takers = takersOf(brokers)
      const place = (replicationFactor: number) =>
        placePartitions({ brokers }, { partitions, replicationFactor, seed })
      assert.throws(() => place(countHosts(takers) + 1), { code: 'NOT_ENOUGH_BROKERS' })
      for (let factor = 1; factor <= countHosts(takers); factor++)
        for (const list of place(factor)) {
          assert.deepEqual([list.length, parseHosts(list).length], [factor, factor])
          assert(list.every(id => takers.some(({ brokerId }) => brokerId === id)))
          assertSpreadOverRacks(list, brokers)
        }
    }),
    RUNS,
  )
})

test('hosts: on equal hosts, replicas and leaders of all brokers are within one of each other, and added partitions keep apart', async () => {
  const number = (min: number, max: number) => fc.integer({ min, max })
  await fc.assert(
    fc.property(
      number(3, 5),
      number(2, 3),
      number(1, 3),
      number(1, 30),
      fc.nat(1_000),
      (hosts, size, replicationFactor, partitions, seed) => {
        const given = onHosts(Array(hosts).fill(size))
        const request = { partitions, replicationFactor, seed }
        const existing = placePartitions({ brokers: loadsOf(given, []) }, request)
        const added = placePartitions({ brokers: loadsOf(given, existing) }, { ...request, existing })
        for (const ids of [existing.flat(), existing.map(([leader]) => leader!)]) {
          const counts = given.map(({ brokerId }) => countsOf(ids).get(brokerId) ?? 0)
          assert(Math.max(...counts) - Math.min(...counts) <= 1, `${counts}`)
        }
        assert(added.every(list => parseHosts(list).length === replicationFactor))
      },
    ),
    RUNS,
  )
})

test('hosts: a rebalance separates replicas where a host is free, joins none, and leaves nothing to do', async () => {
  await fc.assert(
    fc.property(someCluster, ({ brokers, topics }) => {
      const { moves } = planRebalance(viewOf(brokers, topics), ALL)
      for (const { from, to } of moves)
        assert(parseHosts(to).length >= parseHosts(from).length, `${from} to ${to}`)
      const after = applied(topics, moves)
      const takers = takersOf(brokers)
      for (const list of Object.values(after).flat()) {
        const couldLeave = takers.some(
          ({ brokerId: id }) =>
            list.includes(id) && list.some(other => other !== id && other % 100 === id % 100),
        )
        if (couldLeave)
          assert(
            takers.every(broker => parseHosts(list).includes(hostIdOf(broker))),
            `${list}`,
          )
      }
      assert.deepEqual(planRebalance(viewOf(brokers, after), ALL).moves, [])
    }),
    RUNS,
  )
})

test('hosts: a rebalance gives the second broker of each host half of its replicas, and names a crowded host', () => {
  const brokers = onHosts([2, 2, 2])
  const topics = { t: Array.from({ length: 6 }, () => [0, 1, 2]) }
  const after = applied(topics, planRebalance(viewOf(brokers, topics)).moves).t!
  assert.deepEqual([...countsOf(after.flat()).values()], [3, 3, 3, 3, 3, 3])
  const [move] = planRebalance(viewOf(brokers, { t: [[0, 100, 1]] })).moves
  assert.deepEqual([parseHosts(move!.to).length, move!.reason], [3, 'host 0 holds 2 of its 3 replicas'])
})

test('hosts: a decommission joins no replicas, and is stuck only if no other host is free and its own has no broker left', async () => {
  await fc.assert(
    fc.property(someCluster, fc.nat(), ({ brokers, topics }, pick) => {
      const leaving = brokers[pick % brokers.length]!.brokerId
      const { moves, stuck } = planDecommission(viewOf(brokers, topics), leaving, 1_000)
      for (const { from, to } of moves)
        assert(!to.includes(leaving) && parseHosts(to).length >= parseHosts(from).length, `${from} to ${to}`)
      for (const { topic, partition } of stuck) {
        const list = topics[topic as 'one'][partition]!
        const unused = takersOf(brokers)
          .filter(({ brokerId }) => !list.includes(brokerId))
          .map(hostIdOf)
        assert(
          unused.every(host => host !== leaving % 100 && parseHosts(list).includes(host)),
          `${list}`,
        )
      }
    }),
    RUNS,
  )
})

test('hosts: another replication factor has each replica on another host, or is refused', async () => {
  await fc.assert(
    fc.property(someCluster, fc.integer({ min: 1, max: 4 }), ({ brokers, topics }, factor) => {
      const partitions = topics.one.map(replicas => ({ replicas, isr: 1 }) as unknown as Partition)
      const change = () => withReplicationFactor(viewOf(brokers, topics), partitions, factor)
      const takers = takersOf(brokers).map(({ brokerId }) => brokerId)
      if (topics.one.some(list => parseHosts([...list, ...takers]).length < factor))
        assert.throws(change, { code: 'NOT_ENOUGH_BROKERS' })
      else
        for (const list of change())
          assert.deepEqual([list.length, parseHosts(list).length], [factor, factor])
    }),
    RUNS,
  )
})

test('hosts: too few are an error that speaks of machines, though there are brokers enough', () => {
  const view = viewOf(onHosts([2, 2]), {})
  assert.throws(
    () => placePartitions(view, { partitions: 1, replicationFactor: 3, seed: 0 }),
    /needs 3 hosts, .* \(0, 1, 100, 101\) are on 2 hosts\. Start brokers on more machines/,
  )
  assert.throws(
    () => withReplicationFactor(view, [{ replicas: [0, 1], isr: 3 } as unknown as Partition], 3),
    /needs 3 hosts/,
  )
  const { stuck } = planDecommission(viewOf(onHosts([1, 2]), { t: [[0, 1]] }), 0, 1)
  assert.match(stuck[0]!.obstacle.text, /its 2 replicas need 2 hosts/)
})
