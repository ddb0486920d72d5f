import assert from 'node:assert/strict'
import { test } from 'node:test'
import { rulesOfPartition } from '../../../../src/shared/metadata/queue-limits.ts'
import { shareRulesFrom } from '../../../../src/shared/metadata/share-config.ts'
import { Census } from '../../../../src/storage-node/shares/census.ts'
import { Chance } from '../../../harness/chance.ts'
import { backoffOf, Scene } from './scene.ts'

const censusOf = ({ partition, now }: Scene) =>
  new Census(partition.state, { rules: partition.rules, now, logStart: 0 })

test('a rate has a burst of 100 ms, and one job at least', () => {
  const burstOf = (rate: string, burst = '0') =>
    shareRulesFrom({ 'dmq.share.rate': rate, 'dmq.share.rate.burst': burst }).rate!.burst
  assert.deepEqual(
    [burstOf('1000/s'), burstOf('100/1m'), burstOf('3/7d'), burstOf('100/1m', '100')],
    [100, 1, 1, 100],
  )
})

test('no span has more deliveries than its share of the rate and a burst, through changes of leader; and the rate is reached', () => {
  const chance = new Chance(1)
  const scene = new Scene(10_000, { 'dmq.share.rate': '30/1s', 'dmq.share.rate.burst': '4' })
  const times: number[] = []
  for (const end = scene.now + 20_000; scene.now < end; scene.now += chance.between(0, 40)) {
    if (chance.happens(0.1)) scene.failOver()
    for (const offset of scene.take('w', 10)) {
      times.push(scene.now)
      scene.say('w', offset, chance.pick(['accept', 'giveBack']))
    }
  }
  for (const [i, from] of times.entries())
    for (let j = i; j < times.length; j++) assert.ok(j - i + 1 <= 4 + (30 * (times[j]! - from)) / 1_000)
  assert.ok(times.length >= 600, `${times.length}`)
})

test('a partition wakes when its rate allows the next job, and waiting writes nothing', () => {
  const scene = new Scene(5, { 'dmq.share.rate': '1/1m' })
  scene.say('w', scene.take('w', 5)[0]!, 'accept')
  scene.partition.takeChange()
  assert.equal(scene.partition.deadline > scene.now, true)
  scene.now += 59_999
  assert.deepEqual(scene.take('w'), [])
  assert.deepEqual(
    [scene.partition.deadline, scene.partition.hasChanged, censusOf(scene).limitedBy],
    [scene.now + 1, false, 'rate'],
  )
  scene.now += 1
  assert.deepEqual(scene.take('w', 5), [1])
  scene.now += 120_000
  assert.equal(censusOf(scene).limitedBy, null)
})

test('a faster rate, or a clock that is set back, does not wait for what the old one has used', () => {
  const scene = new Scene(5, { 'dmq.share.rate': '1/1d' })
  scene.take('w')
  scene.partition.setRules(shareRulesFrom({ 'dmq.share.rate': '1/s' }), scene.now)
  scene.now += 1_000
  assert.deepEqual(scene.take('w', 5), [1])
  scene.now -= 500_000
  assert.deepEqual(scene.take('w', 5), [])
  scene.now += 1_000
  assert.deepEqual(scene.take('w', 5), [2])
})

test('the limit of running jobs counts those of all workers', () => {
  const scene = new Scene(9, { 'dmq.share.max.running': '2' })
  assert.deepEqual([scene.take('w'), scene.take('member', 5), scene.take('other')], [[0], [1], []])
  assert.equal(censusOf(scene).limitedBy, 'running')
  scene.say('w', 0, 'accept')
  assert.deepEqual(scene.take('other', 5), [2])
})

test('the first jobs of each key run, and one in a backoff keeps its place', () => {
  const scene = new Scene(7, { ...backoffOf(5_000), 'dmq.share.max.running.per.key': '2' })
  scene.keys = [1, 1, 1, 1, 2, 0, 1]
  assert.deepEqual(scene.take('w', 9), [0, 1, 4, 5])
  scene.say('w', 0, 'release')
  scene.failOver()
  assert.deepEqual(scene.take('w', 9), [])
  const { counts, longestLine } = censusOf(scene)
  assert.deepEqual([counts.blocked, counts.waiting, longestLine?.jobs], [3, 1, 3])
  scene.say('w', 1, 'accept')
  assert.deepEqual(scene.take('w', 9), [2])
})

test('a limited share group that has got several partitions shares its limits among them', () => {
  const whole = shareRulesFrom({ 'dmq.share.rate': '100/s', 'dmq.share.max.running': '7' })
  const parts = [0, 1, 2].map(partition => rulesOfPartition(whole, 3, partition))
  assert.deepEqual(
    parts.map(({ runningMax, rate }) => [runningMax, rate!.intervalUs, rate!.burst]),
    [
      [3, 30_000, 4],
      [2, 30_000, 3],
      [2, 30_000, 3],
    ],
  )
})
