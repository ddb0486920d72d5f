import assert from 'node:assert/strict'
import { test } from 'node:test'
import { placeWithAbsentHosts } from '../../../../../src/metadata-node/controller/placement/absent-hosts.ts'
import type { BrokerLoad } from '../../../../../src/metadata-node/controller/placement/view.ts'

const broker = (brokerId: number, more: Partial<BrokerLoad> = {}): BrokerLoad => ({
  brokerId,
  rack: null,
  weight: 1,
  replicas: 0,
  leaders: 0,
  unavailable: null,
  ...more,
})
const DOWN = { unavailable: 'OFFLINE' } as const
const place = (brokers: BrokerLoad[], partitions = 4) =>
  placeWithAbsentHosts(brokers, { partitions, replicationFactor: 3, seed: 0 })
const lastOnes = (lists: number[][]) => lists.map(list => list.at(-1))

test('no host that is down gets a replica while enough others run', () => {
  assert.ok(
    !place([broker(1), broker(2), broker(3), broker(4, DOWN)])
      .flat()
      .includes(4),
  )
})

test('absent hosts come last in a list, and share the missing replicas', () => {
  const brokers = [broker(1), broker(2), broker(3, DOWN), broker(4, { unavailable: 'DRAINING' })]
  assert.deepEqual(lastOnes(place(brokers)), [3, 4, 3, 4])
})

test('an absent host in a rack without a replica goes first', () => {
  const brokers = [1, 2, 3, 4].map(id => broker(id, { rack: id === 4 ? 'b' : 'a', ...(id > 2 && DOWN) }))
  assert.deepEqual(lastOnes(place(brokers)), [4, 4, 4, 4])
})

test('no host gets two replicas, whether it is present or absent', () => {
  const brokers = [
    broker(1),
    broker(2, { hostId: 1, ...DOWN }),
    broker(3, DOWN),
    broker(4, { hostId: 3, ...DOWN }),
  ]
  assert.throws(() => place(brokers), { code: 'NOT_ENOUGH_BROKERS' })
  assert.deepEqual(place([...brokers, broker(5, DOWN)], 2), [
    [1, 3, 5],
    [1, 4, 5],
  ])
})

test('a full disk gets no replica, and one broker must run', () => {
  assert.throws(
    () => place([broker(1), broker(2), broker(3, { unavailable: 'DISK_FULL' })]),
    /out of disk: 3/,
  )
  assert.throws(() => place([1, 2, 3].map(id => broker(id, DOWN))), { code: 'NOT_ENOUGH_BROKERS' })
})
