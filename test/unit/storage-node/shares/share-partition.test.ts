import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shareRulesFrom } from '../../../../src/shared/metadata/share-config.ts'
import { backoffMs } from '../../../../src/storage-node/attempts/backoff.ts'
import { acknowledgeRanges } from '../../../../src/storage-node/shares/acknowledgements.ts'
import { JobTally } from '../../../../src/storage-node/shares/job-tally.ts'
import { DEATH_BYTES } from '../../../../src/storage-node/shares/recent-deaths.ts'
import { GRACE_MS, UNFINISHED_MAX } from '../../../../src/storage-node/shares/share-partition.ts'
import { Chance } from '../../../harness/chance.ts'
import { backoffOf, LETTERS, LOCK_MS, Scene } from './scene.ts'

test('a stuck job holds up no other, and what is done behind it takes no memory', () => {
  const scene = new Scene(50_001)
  scene.take('stuck')
  for (let taken = scene.take('w', 500); taken.length > 0; taken = scene.take('w', 500))
    for (const offset of taken) scene.say('w', offset, 'accept')
  const { state } = scene.partition
  assert.deepEqual(
    [state.start, state.progress.nextOffset, state.jobs.size, state.lagAt(50_003)],
    [0, 50_001, 1, 3],
  )
})

test('an acquisition is stored as one range', () => {
  const scene = new Scene(500)
  scene.take('w', 500)
  assert.deepEqual(
    scene.partition.takeChange().ranges.map(({ first, count }) => [first, count]),
    [[0, 500]],
  )
  assert.equal(scene.partition.hasChanged, false)
})

test('the limit of locks counts locks, and no new record is met beyond the limit of unfinished jobs', () => {
  const scene = new Scene(UNFINISHED_MAX + 5, {
    ...backoffOf(9_000),
    'share.partition.max.record.locks': '10000',
  })
  assert.equal(scene.take('w', 20_000).length, 10_000)
  assert.deepEqual(scene.take('other'), [])
  for (let offset = 0; offset < UNFINISHED_MAX; offset++) {
    if (offset >= 10_000) scene.take('w')
    scene.say('w', offset, 'release')
  }
  assert.deepEqual(scene.take('w'), [])
  scene.now += 1.2 * 9_000
  assert.deepEqual(scene.take('w'), [0])
  scene.say('w', 0, 'accept')
  assert.equal(scene.partition.offer(scene.end).ordinary, 10_000)
  for (let offset = 1; offset < UNFINISHED_MAX; offset++) scene.say('w', scene.take('w')[0]!, 'release')
  assert.deepEqual(scene.take('w', 5), [UNFINISHED_MAX])
})

test('a lock ends after its time unless it is renewed, and that attempt counts', () => {
  const scene = new Scene(2)
  scene.take('w', 2)
  scene.now += LOCK_MS - 1
  assert.equal(scene.say('w', 1, 'renew'), true)
  assert.deepEqual(scene.take('other'), [])
  scene.now += 1
  assert.deepEqual(scene.take('other', 2), [0])
  assert.equal(scene.job(0)!.deliveryCount, 2)
  assert.equal(scene.say('w', 0, 'renew'), false)
})

test('backoffs double up to their limit, with up to a fifth more, and differ between neighbours', () => {
  const backoff = { mode: 'exponential', firstMs: 1_000, maxMs: 5_000 } as const
  for (const [count, least] of [
    [1, 1_000],
    [2, 2_000],
    [3, 4_000],
    [4, 5_000],
    [1_000, 5_000],
  ] as const) {
    const all = Array.from({ length: 50 }, (_, offset) => backoffMs(backoff, count, offset))
    assert(Math.min(...all) >= least && Math.max(...all) <= 1.2 * least && new Set(all).size > 40, `${all}`)
  }
  assert.equal(backoffMs({ ...backoff, mode: 'off' }, 3, 0), 0)
  assert(backoffMs({ ...backoff, mode: 'fixed' }, 9, 0) <= 1_200)
})

test('a job dies at its last failed attempt, and is dropped only where no letters are configured', () => {
  for (const letters of [LETTERS, {}]) {
    const scene = new Scene(1, { ...letters, 'share.delivery.count.limit': '2' })
    for (let attempt = 0; attempt < 2; attempt++) scene.say('w', scene.take('w')[0]!, 'release')
    assert.deepEqual(scene.take('w'), [])
    assert.equal(scene.job(0)?.state, letters === LETTERS ? 'dead' : undefined)
  }
})

test('a waiting job dies without another delivery when the limit is lowered below its count', () => {
  const scene = new Scene(1, LETTERS)
  for (let attempt = 0; attempt < 2; attempt++) scene.say('w', scene.take('w')[0]!, 'release')
  scene.partition.setRules(shareRulesFrom({ ...LETTERS, 'share.delivery.count.limit': '2' }), scene.now)
  assert.deepEqual([...scene.partition.dead], [0])
})

test('a record that kills every worker dies alone', () => {
  for (const limit of [2, 3, 5]) {
    const scene = new Scene(10, { ...LETTERS, 'share.delivery.count.limit': `${limit}` })
    for (let life = 0; life < 100; life++) {
      // It asks twice before it begins, as a worker with free places does.
      const taken = [...scene.take(`w${life}`, 10), ...scene.take(`w${life}`, 10)]
      if (taken.includes(4)) scene.now += LOCK_MS
      else for (const offset of taken) scene.say(`w${life}`, offset, 'accept')
    }
    assert.deepEqual([[...scene.partition.state.jobs.keys()], [...scene.partition.dead]], [[4], [4]])
  }
})

test('after one crash its jobs run side by side again', () => {
  const scene = new Scene(100)
  scene.take('crashed', 100)
  scene.now += LOCK_MS
  assert.equal(scene.take('w', 100).length, 100)
})

test('the more often jobs have lost their worker, the fewer of them a worker gets, but new jobs come beside them', () => {
  const scene = new Scene(20, { 'share.delivery.count.limit': '10' })
  const taken = [0, 1, 2, 3, 4, 5].map(life => {
    scene.now += LOCK_MS
    return scene.take(`w${life}`, 50).length
  })
  assert.deepEqual(taken.slice(0, 3), [20, 20, 8])
  assert.deepEqual([scene.job(0).deliveryCount, scene.take('w5', 50)], [6, []])
  scene.end = 22
  assert.deepEqual(scene.take('w5', 50), [20, 21])
})

test("a member's acknowledgements are applied all or none, and those before the start offset pass", () => {
  const scene = new Scene(6)
  scene.take('m1', 4)
  scene.take('m2', 2)
  const say = (...ranges: [number, number][]) =>
    acknowledgeRanges(
      scene.partition,
      { name: 'm1', isSession: true },
      ranges.map(([first, last]) => ({ first, last, outcomes: [{ type: 'accept' }] })),
      scene.now,
    )
  assert.deepEqual([say([0, 1], [3, 4]), scene.partition.state.start], [4, 0])
  assert.deepEqual([say([0, 1]), say([0, 2]), scene.partition.state.start], [null, null, 3])
  assert.equal(say([6, 2 ** 50]), 6)
})

test('a new leader keeps backoffs and the locks of an older release, and gives those of sessions back uncounted', () => {
  const scene = new Scene(5, backoffOf(40_000))
  scene.take('w', 4)
  scene.take('m1')
  scene.say('w', 1, 'accept')
  scene.say('w', 2, 'release')
  scene.now += LOCK_MS - 1
  scene.failOver()
  scene.now += GRACE_MS - 1
  assert.deepEqual([scene.take('other', 9), scene.job(4)!.deliveryCount], [[4], 1])
  assert.equal(scene.say('w', 0, 'accept'), true)
  scene.now += 1
  assert.deepEqual(scene.take('other', 9), [3])
  scene.now += 1.2 * 40_000 - LOCK_MS - GRACE_MS + 1
  assert.deepEqual(scene.take('other', 9), [2])
})

test('a leader whose log is shorter delivers those offsets anew, and takes no acknowledgement of before', () => {
  const scene = new Scene(6)
  for (const offset of scene.take('w', 6).slice(0, 5)) scene.say('w', offset, 'accept')
  scene.failOver(3)
  assert.deepEqual(scene.take('other', 9), [3, 4, 5])
  scene.say('other', 5, 'release')
  assert.equal(scene.say('w', 5, 'accept'), false)
})

test('deleted records are counted, also those that wait; markers are not', () => {
  const scene = new Scene(100)
  scene.take('w', 3)
  scene.say('w', 0, 'release')
  scene.partition.skip(0, 10, true)
  scene.partition.skip(10, 12, false)
  assert.deepEqual([scene.partition.state.progress.deleted, scene.take('w')], [8, [12]])
  assert.equal(scene.say('w', 1, 'accept'), true)
})

test('under order by key a job waits for the one before it, also in a backoff and after a failover; a death frees the key', () => {
  const scene = new Scene(6, { ...LETTERS, ...backoffOf(100), 'dmq.share.order': 'key' })
  scene.keys = [7, 7, 8, 0, 0, 7]
  assert.deepEqual(scene.take('w', 9), [0, 2, 3, 4])
  scene.say('w', 0, 'release')
  scene.failOver()
  assert.deepEqual(scene.take('w', 9), [])
  scene.now += 120
  assert.deepEqual(scene.take('w', 9), [0])
  scene.say('w', 0, 'reject')
  assert.deepEqual(scene.take('w', 9), [1])

  scene.partition.setRules(shareRulesFrom({}), scene.now)
  assert.deepEqual(scene.take('other', 9), [5])
})

for (const config of [{ 'dmq.share.order': 'key' }, { 'dmq.share.max.running.per.key': '3' }])
  test(`a worker gets just the jobs that count as available: ${JSON.stringify(config)}`, () => {
    for (let seed = 0; seed < 40; seed++) {
      const chance = new Chance(seed)
      const scene = new Scene(40, { ...LETTERS, ...backoffOf(50), ...config })
      scene.keys = Array.from({ length: 40 }, () => chance.between(1, 3))
      const held = scene.take('w', 40)
      for (let step = 0; step < 150; step++) {
        for (const offset of held.splice(chance.between(0, held.length), 3))
          scene.say('w', offset, chance.pick(['release', 'reject']))
        for (const offset of [...scene.partition.dead]) scene.partition.archive(offset)
        if (chance.happens(0.05)) scene.failOver()
        scene.now += 10

        const { state, rules } = scene.partition
        const counted = JobTally.at(state, { rules, now: scene.now, logStart: 0 }).list(['available'], 0, 40)
        const taken = scene.take('w', 40)
        assert.deepEqual(taken, counted, `seed ${seed}, step ${step}`)
        held.push(...taken)
      }
    }
  })

test('whatever happens, the changes give the coordinator the state of the leader, and every job ends', () => {
  for (let seed = 0; seed < 40; seed++) {
    const chance = new Chance(seed)
    const order = chance.pick(['key', 'none'])
    const scene = new Scene(60, {
      ...LETTERS,
      'dmq.share.order': order,
      'share.release.backoff.mode': 'fixed',
    })
    scene.keys = Array.from({ length: 60 }, () => (order === 'key' ? chance.between(0, 4) : 0))
    const held: [string, number][] = []
    for (let step = 0; scene.partition.state.lagAt(60) > 0; step++) {
      assert(step < 20_000, `seed ${seed}: jobs are left`)
      const name = chance.pick(['w1', 'w2', 'm1'])
      held.push(...scene.take(name, chance.between(1, 4)).map((offset): [string, number] => [name, offset]))
      for (const [who, offset] of held.splice(chance.between(0, held.length), 2))
        scene.say(who, offset, chance.pick(['accept', 'release', 'giveBack', 'reject', 'renew']))
      for (const offset of scene.partition.dead) if (chance.happens(0.5)) scene.partition.archive(offset)
      scene.now += chance.exponential(4_000)

      const running = [...scene.partition.state.jobs].flatMap(
        ([at, { state }]) => (state === 'acquired' && scene.keys[at]) || [],
      )
      assert.equal(new Set(running).size, running.length, `seed ${seed}: a key has two locks`)
      if (chance.happens(0.3)) continue
      scene.stored.apply(scene.partition.takeChange())
      assert.deepEqual(scene.stored.whole(), scene.partition.state.whole(), `seed ${seed}`)
      if (chance.happens(0.1)) scene.failOver()
    }
    assert.equal(scene.partition.state.bytes, DEATH_BYTES * scene.partition.state.deaths.size)
  }
})

test('a new leader offers no job behind its high watermark, so that a waiting fetch does not spin', () => {
  const scene = new Scene(2, { 'share.release.backoff.mode': 'off' })
  scene.take('a', 2)
  scene.say('a', 1, 'release')
  scene.now += LOCK_MS
  scene.partition.expireTimers(scene.now)
  scene.failOver()
  const offers = [0, 1, 2].map(end => scene.partition.offer(end))
  assert.deepEqual(
    offers.map(({ suspects, ordinary }) => [suspects, ordinary]),
    [
      [0, 0],
      [1, 0],
      [1, 1],
    ],
  )
})
