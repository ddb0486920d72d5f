import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DmqError } from 'dmq-wire/base/errors'
import { placePartitions } from '../../../../../src/metadata-node/controller/placement/place-partitions.ts'
import type { BrokerLoad } from '../../../../../src/metadata-node/controller/placement/view.ts'
import fc from '../../../../harness/fast-check.ts'
import { type BrokerGiven, countsOf, crowding, loadsOf, someBrokers } from './views.ts'

const SEED = { seed: 20_261_121 }

const someRequest = fc.record({ partitions: fc.nat(60), seed: fc.nat(10_000), more: fc.nat(30) })

test('leaders and replicas of a topic spread over the brokers within one of each other', () => {
  for (let brokers = 1; brokers <= 8; brokers++)
    for (let replicationFactor = 1; replicationFactor <= brokers; replicationFactor++)
      for (let partitions = 1; partitions <= 3 * brokers; partitions++)
        for (let seed = 0; seed < brokers; seed++) {
          const lists = placePartitions(empty(brokers), { partitions, replicationFactor, seed })
          const what = `${partitions} partitions by ${replicationFactor} on ${brokers} brokers, seed ${seed}`
          assertWithinOne(firsts(lists), brokers, `leaders: ${what}`)
          assertWithinOne(lists.flat(), brokers, `replicas: ${what}`)
        }
})

for (const racks of ['none', 'some', 'all'] as const) {
  test(`every partition gets so many brokers that take replicas, as far apart as they can be: ${racks} with racks`, async () => {
    await fc.assert(
      fc.property(someBrokers(12, racks), someRequest, (given, { partitions, seed, more }) => {
        const brokers = loadsOf(given, [])
        const takers = brokers.filter(({ unavailable }) => unavailable === null)
        fc.pre(takers.length > 0)
        const replicationFactor = 1 + (more % takers.length)
        const lists = placePartitions({ brokers }, { partitions, replicationFactor, seed })
        assert.equal(lists.length, partitions)
        const least = leastCrowding(takers, replicationFactor)
        for (const list of lists) {
          assert.equal(list.length, replicationFactor)
          assert.equal(new Set(list).size, replicationFactor)
          assert(list.every(id => takers.some(({ brokerId }) => brokerId === id)))
          assert.equal(crowding(list, brokers), least, `${list}`)
        }
      }),
      SEED,
    )
  })
}

test('with racks, and whatever lies there, no other placement as far apart would be more even: in the topic, then in the cluster', async () => {
  await fc.assert(
    fc.property(
      someBrokers(9, 'some', false),
      someRequest,
      fc.nat(6),
      (given, { partitions, seed, more }, spread) => {
        const brokers = loadsOf(given, []).map(broker => ({
          ...broker,
          replicas: 100 + ((seed * broker.brokerId) % (spread + 1)),
        }))
        const replicationFactor = 1 + (more % brokers.length)
        const lists = placePartitions({ brokers }, { partitions, replicationFactor, seed })
        const counts = countsOf(lists.flat())
        const loads = brokers.map(({ brokerId, replicas }) => replicas + (counts.get(brokerId) ?? 0))
        const racks = brokers.map(({ rack, brokerId }) => rack ?? `own ${brokerId}`)
        for (const [one, from] of brokers.entries())
          for (const [other, to] of brokers.entries()) {
            const isMovable = lists.some(list => {
              const inRack = (rack: string) =>
                list.filter(id => racks[brokers.findIndex(b => b.brokerId === id)] === rack).length
              const keeps = racks[one] === racks[other] || inRack(racks[other]!) < inRack(racks[one]!)
              return list.includes(from.brokerId) && !list.includes(to.brokerId) && keeps
            })
            if (!isMovable) continue
            const ahead = counts.get(from.brokerId)! - (counts.get(to.brokerId) ?? 0)
            assert(ahead <= 1, `${from.brokerId} has ${ahead} more of the topic than ${to.brokerId}`)
            if (ahead === 1)
              assert(loads[one]! - loads[other]! <= 1, `${from.brokerId} ${to.brokerId}: ${loads}`)
          }
      },
    ),
    SEED,
  )
})

test('equal racks hold equally many, and equally many leaders', () => {
  for (const replicationFactor of [1, 2, 3, 4, 5])
    for (const partitions of [1, 7, 30, 100]) {
      const brokers = loadsOf(inRacks('aaabbbccc'), [])
      const lists = placePartitions({ brokers }, { partitions, replicationFactor, seed: partitions })
      const racks = (ids: readonly number[]) => ids.map(id => Math.floor(id / 3))
      assertWithinOne(racks(lists.flat()), 3, `replicas of ${partitions} by ${replicationFactor}`)
      assertWithinOne(racks(firsts(lists)), 3, `leaders of ${partitions} by ${replicationFactor}`)
    }
})

test('a rack of one broker holds a replica of every partition when each rack must', () => {
  const brokers = loadsOf(inRacks('abbbbb'), [])
  const lists = placePartitions({ brokers }, { partitions: 50, replicationFactor: 2, seed: 1 })
  assert.deepEqual(
    [...countsOf(lists.flat())].sort(([a], [b]) => a - b),
    [0, 1, 2, 3, 4, 5].map(id => [id, id === 0 ? 50 : 10]),
  )
})

test('a broker without a rack is a rack of its own', () => {
  const brokers = loadsOf([{ brokerId: 0 }, { brokerId: 1 }, ...inRacks('aaa', 2)], [])
  const lists = placePartitions({ brokers }, { partitions: 20, replicationFactor: 3, seed: 1 })
  for (const list of lists) assert.equal(list.filter(id => id >= 2).length, 1, `${list}`)
})

test('what lies there already counts: after small topics and large ones all stand even', () => {
  const held: number[][] = []
  for (const [seed, partitions] of [1, 1, 5, 1, 2, 40, 1, 3, 7, 1].entries())
    held.push(
      ...placePartitions({ brokers: loadsOf(numbered(7), held) }, { partitions, replicationFactor: 3, seed }),
    )
  assertWithinOne(held.flat(), 7, 'replicas')
  assertWithinOne(firsts(held), 7, 'leaders')
})

test('placement: a topic is even whatever else the brokers hold, and the least loaded gets what is left over', () => {
  const brokers = loadsOf(numbered(5), []).map(broker => ({
    ...broker,
    replicas: broker.brokerId === 4 ? 0 : 1_000,
    leaders: broker.brokerId === 4 ? 0 : 500,
  }))
  const lists = placePartitions({ brokers }, { partitions: 51, replicationFactor: 1, seed: 0 })
  assert.deepEqual(countsOn(lists.flat(), 5), [10, 10, 10, 10, 11])
})

test('placement: leaders of a topic are even beside a broker that leads other partitions, also with disks of nearly one size', () => {
  const quiet = Array.from({ length: 10 }, () => [0])
  for (const weights of [
    [1, 1, 1],
    [0.99, 1.02, 0.99],
  ]) {
    const brokers = loadsOf(
      weights.map((weight, brokerId) => ({ brokerId, weight })),
      quiet,
    )
    const lists = placePartitions({ brokers }, { partitions: 6, replicationFactor: 3, seed: 0 })
    assert.deepEqual(countsOn(firsts(lists), 3), [2, 2, 2])
  }
})

test('placement: topics of one partition do not pile up on a slightly larger disk', () => {
  const given = [0.99, 1.02, 0.99].map((weight, brokerId) => ({ brokerId, weight }))
  const held: number[][] = []
  for (let seed = 0; seed < 30; seed++)
    held.push(
      ...placePartitions({ brokers: loadsOf(given, held) }, { partitions: 1, replicationFactor: 1, seed }),
    )
  assertWithinOne(held.flat(), 3, 'replicas')
})

test('placement: added partitions even out the topic with those that it has', () => {
  const existing = [
    [0, 1],
    [0, 1],
  ]
  const brokers = loadsOf(numbered(3), [...existing, ...Array.from({ length: 20 }, () => [2])])
  const added = placePartitions({ brokers }, { partitions: 4, replicationFactor: 2, seed: 0, existing })
  assert.deepEqual(countsOn([...existing, ...added].flat(), 3), [4, 4, 4])
  assert.deepEqual(countsOn(firsts([...existing, ...added]), 3), [2, 2, 2])
})

test('brokers hold in proportion to their weights', () => {
  const brokers = loadsOf(
    [{ brokerId: 1, weight: 2 }, { brokerId: 2 }, { brokerId: 3 }, { brokerId: 4, weight: 2 }],
    [],
  )
  const lists = placePartitions({ brokers }, { partitions: 60, replicationFactor: 2, seed: 3 })
  const counts = (ids: readonly number[]) => [1, 2, 3, 4].map(id => countsOf(ids).get(id))
  assert.deepEqual(counts(lists.flat()), [40, 20, 20, 40])
  assert.deepEqual(counts(firsts(lists)), [20, 10, 10, 20])
})

test('shares of large and small brokers are rounded alike', () => {
  const brokers = loadsOf([{ brokerId: 1, weight: 10 }, { brokerId: 2 }], [])
  for (const seed of [0, 1, 2, 3, 4, 5]) {
    const lists = placePartitions({ brokers }, { partitions: 5, replicationFactor: 1, seed })
    assert.deepEqual(lists.flat(), [1, 1, 1, 1, 1])
  }
})

test('the same request on the same brokers gives the same lists, and another seed gives others', () => {
  const place = (seed: number) => placePartitions(empty(5), { partitions: 17, replicationFactor: 3, seed })
  assert.deepEqual(place(4), place(4))
  assert.notDeepEqual(place(4), place(5))
})

for (const [what, sizes] of [
  ['one topic of 120 partitions', [120]],
  ['120 topics of one partition', Array<number>(120).fill(1)],
  ['40 topics of three partitions', Array<number>(40).fill(3)],
] as const) {
  for (const replicationFactor of [2, 3, 5]) {
    test(`what a lost broker led does not all fall to one other: ${what}, replication factor ${replicationFactor}`, () => {
      const lists: number[][] = []
      for (const partitions of sizes) {
        const brokers = loadsOf(numbered(5), lists)
        lists.push(...placePartitions({ brokers }, { partitions, replicationFactor, seed: lists.length }))
      }
      for (let lost = 0; lost < 5; lost++) {
        const heirs = lists.filter(([leader]) => leader === lost).map(([, next]) => next!)
        const most = Math.max(...countsOf(heirs).values())
        assert(most <= heirs.length * 0.6, `one broker inherits ${most} of ${heirs.length} from ${lost}`)
      }
    })
  }
}

test('too few brokers are an error that says what is needed, what there is and what to do', () => {
  const given: BrokerGiven[] = [
    { brokerId: 1 },
    { brokerId: 2, unavailable: 'OFFLINE' },
    { brokerId: 5 },
    { brokerId: 7, unavailable: 'DRAINING' },
    { brokerId: 9, unavailable: 'OFFLINE' },
  ]
  assert.throws(
    () => placePartitions({ brokers: loadsOf(given, []) }, { partitions: 1, replicationFactor: 3, seed: 0 }),
    (error: unknown) => {
      assert(error instanceof DmqError)
      assert.equal(error.code, 'NOT_ENOUGH_BROKERS')
      assert.equal(
        error.message,
        'replication factor 3 needs 3 brokers that take new replicas, there are 2 (1, 5); OFFLINE: 2, 9; DRAINING: 7. ' +
          'Start more brokers or ask for fewer replicas.',
      )
      assert.deepEqual(error.details, { replicationFactor: 3, available: [1, 5], unavailable: [2, 7, 9] })
      return true
    },
  )
  assert.throws(
    () => placePartitions({ brokers: [] }, { partitions: 1, replicationFactor: 1, seed: 0 }),
    /needs 1 broker that takes new replicas, there are 0\./,
  )
})

test('without any broker the error says that there are none', () => {
  const place = () => placePartitions({ brokers: [] }, { partitions: 1, replicationFactor: 1, seed: 0 })
  assert.throws(place, /there are 0\. Start/)
})

function numbered(count: number): BrokerGiven[] {
  return Array.from({ length: count }, (_, brokerId) => ({ brokerId }))
}

function empty(count: number): { readonly brokers: BrokerLoad[] } {
  return { brokers: loadsOf(numbered(count), []) }
}

/** Returns brokers with their racks: one letter for each broker. */
function inRacks(racks: string, first = 0): BrokerGiven[] {
  return [...racks].map((rack, i) => ({ brokerId: first + i, rack }))
}

function firsts(lists: readonly number[][]): number[] {
  return lists.map(list => list[0]!)
}

/** Returns the least crowding of any choice of `replicas` brokers. It takes a broker of the least crowded rack each time. */
function leastCrowding(brokers: readonly BrokerLoad[], replicas: number): number {
  const chosen: number[] = []
  for (let i = 0; i < replicas; i++) {
    const others = brokers.map(({ brokerId }) => brokerId).filter(id => !chosen.includes(id))
    chosen.push(
      others.sort((a, b) => crowding([...chosen, a], brokers) - crowding([...chosen, b], brokers))[0]!,
    )
  }
  return crowding(chosen, brokers)
}

function countsOn(ids: readonly number[], places: number): number[] {
  return Array.from({ length: places }, (_, id) => countsOf(ids).get(id) ?? 0)
}

function assertWithinOne(ids: readonly number[], places: number, what: string): void {
  const counts = countsOn(ids, places)
  assert(Math.max(...counts) - Math.min(...counts) <= 1, `${what}: ${counts.join(' ')}`)
}
