import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shareRulesFrom } from '../../../../src/shared/metadata/share-config.ts'
import { acknowledgeRanges } from '../../../../src/storage-node/queues/acknowledgements.ts'
import { backoffMs } from '../../../../src/storage-node/queues/backoff.ts'
import { JobTally } from '../../../../src/storage-node/queues/job-tally.ts'
import { DEATH_BYTES, DEATHS_MAX } from '../../../../src/storage-node/queues/recent-deaths.ts'
import {
  GRACE_MS,
  SharePartition,
  UNFINISHED_MAX,
} from '../../../../src/storage-node/queues/share-partition.ts'
import { ShareState } from '../../../../src/storage-node/queues/share-state.ts'
import { Chance } from '../../../harness/chance.ts'
import { LETTERS, LOCK_MS, Scene } from './scene.ts'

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
  const scene = new Scene(UNFINISHED_MAX + 5, { 'share.partition.max.record.locks': '10000' })
  assert.equal(scene.take('w', 20_000).length, 10_000)
  assert.deepEqual(scene.take('other'), [])
  for (let offset = 0; offset < UNFINISHED_MAX; offset++) {
    if (offset >= 10_000) scene.take('w')
    scene.say('w', offset, 'release', { delayMs: 9_000 + offset })
  }
  assert.deepEqual(scene.take('w'), [])
  scene.now += 9_000
  assert.deepEqual(scene.take('w', 5), [0])
  scene.say('w', 0, 'accept')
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

test('in a redrive a late accept counts unless another worker holds the job', () => {
  const scene = new Scene(2, {}, { countsLateAcceptances: false })
  scene.take('w', 2)
  scene.now += LOCK_MS
  scene.take('other')
  for (const type of ['accept', 'release', 'giveBack', 'reject'] as const)
    assert.equal(scene.say('w', 0, type), false)
  assert.equal(scene.job(0)!.owner!.name, 'other')
  assert.equal(scene.say('w', 1, 'accept'), true)
  assert.equal(scene.job(1), undefined)
})

test('a late accept finishes the job that another worker holds; other late outcomes leave that worker alone', () => {
  const scene = new Scene(1)
  scene.take('w')
  scene.now += LOCK_MS
  scene.take('other')
  for (const type of ['release', 'giveBack', 'reject'] as const) assert.equal(scene.say('w', 0, type), false)
  assert.equal(scene.job(0)!.owner!.name, 'other')
  assert.deepEqual([scene.say('w', 0, 'accept'), scene.job(0)], [true, undefined])
  assert.deepEqual([scene.say('other', 0, 'renew'), scene.say('other', 0, 'accept')], [false, true])
})

for (const end of ['release', 'reject', 'expiry'] as const)
  test(`after a late accept the key stays blocked until the ${end} of the other attempt, which leaves the job finished`, () => {
    const scene = new Scene(2, { ...LETTERS, 'dmq.share.order': 'key' })
    scene.keys = [7, 7]
    scene.take('w', 2)
    scene.now += LOCK_MS
    assert.deepEqual(scene.take('other', 2), [0])
    assert.equal(scene.say('w', 0, 'accept'), true)
    scene.failOver()
    assert.deepEqual([scene.take('third'), scene.say('other', 0, 'renew')], [[], true])
    if (end === 'expiry') scene.now += LOCK_MS
    else scene.say('other', 0, end)
    assert.deepEqual([scene.take('third', 2), scene.job(0)], [[1], undefined])
  })

test('the accept of a dead job is lost, also once its letter is written and after a redrive; that of a finished job is confirmed', () => {
  const scene = new Scene(2, { ...LETTERS, 'share.delivery.count.limit': '1' })
  scene.take('w', 2)
  scene.say('w', 1, 'accept')
  scene.now += LOCK_MS
  const acceptBoth = () => [0, 1].map(offset => scene.say('w', offset, 'accept'))
  assert.deepEqual(acceptBoth(), [false, true])
  scene.partition.archive(0)
  scene.failOver()
  assert.deepEqual(acceptBoth(), [false, true])
  scene.partition.reopen(0, 0)
  assert.deepEqual([acceptBoth(), scene.take('other')], [[false, true], [0]])
  assert.deepEqual(acceptBoth(), [false, true])
})

test('deaths are remembered within a bound, and a receipt that is older than a forgotten death is lost', () => {
  const scene = new Scene(DEATHS_MAX + 2)
  for (let offset = 0; offset <= DEATHS_MAX; offset++) scene.say('w', scene.take('w')[0]!, 'reject')
  assert.deepEqual([scene.partition.state.deaths.size, scene.say('w', 0, 'accept')], [DEATHS_MAX, false])
  const [last] = scene.take('w')
  assert.deepEqual([scene.say('w', last!, 'accept'), scene.say('w', last!, 'accept')], [true, true])
})

test('an acknowledgement that is repeated changes nothing', () => {
  const scene = new Scene(4, LETTERS)
  scene.take('w', 4)
  const types = ['accept', 'release', 'giveBack', 'reject'] as const
  const sayAll = () => types.map((type, offset) => scene.say('w', offset, type))
  assert.deepEqual(sayAll(), [true, true, true, true])
  scene.partition.takeChange()
  assert.deepEqual([sayAll(), scene.partition.hasChanged], [[true, true, true, true], false])
  assert.deepEqual(
    [1, 2].map(offset => scene.job(offset)!.deliveryCount),
    [1, 0],
  )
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

test('a job dies at its last failed attempt with its reason, and is dropped only where no letters are configured', () => {
  for (const letters of [LETTERS, {}]) {
    const scene = new Scene(1, { ...letters, 'share.delivery.count.limit': '2' })
    for (const reason of ['first', 'x'.repeat(2_000)])
      scene.say('w', scene.take('w')[0]!, 'release', { reason })
    assert.deepEqual(scene.take('w'), [])
    assert.equal(scene.job(0)?.reason, letters === LETTERS ? 'x'.repeat(1_024) : undefined)
  }
})

test('a waiting job dies without another delivery when the limit is lowered below its count', () => {
  const scene = new Scene(1, LETTERS)
  for (const delayMs of [0, 60_000]) scene.say('w', scene.take('w')[0]!, 'release', { delayMs })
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

test('a new leader keeps the locks and backoffs of workers, and gives those of sessions back uncounted', () => {
  const scene = new Scene(5)
  scene.take('w', 4)
  scene.take('m1')
  scene.say('w', 1, 'accept')
  scene.say('w', 2, 'release', { delayMs: 60_000 })
  scene.now += LOCK_MS - 1
  scene.failOver()
  scene.now += GRACE_MS - 1
  assert.deepEqual([scene.take('other', 9), scene.job(4)!.deliveryCount], [[4], 1])
  assert.equal(scene.say('w', 0, 'accept'), true)
  scene.now += 1
  assert.deepEqual(scene.take('other', 9), [3])
  scene.now += 60_000 - LOCK_MS - GRACE_MS + 1
  assert.deepEqual(scene.take('other', 9), [2])
})

test('a leader whose log is shorter delivers those offsets anew, and takes no receipt of before', () => {
  const scene = new Scene(6)
  for (const offset of scene.take('w', 6).slice(0, 5)) scene.say('w', offset, 'accept')
  scene.failOver(3)
  assert.deepEqual(scene.take('other', 9), [3, 4, 5])
  scene.say('other', 5, 'release')
  assert.equal(scene.say('w', 5, 'accept'), false)
})

test('a repeat of a request gets its jobs, which the first call then cannot give back', () => {
  const scene = new Scene(4)
  scene.take('w', 2, 'r1', 'first')
  scene.take('w', 2, 'r2', 'second')
  const owner = { name: 'w', isSession: false, lockMs: LOCK_MS, request: 'r1', call: 'repeat' }
  assert.deepEqual(
    scene.partition.redeliver(owner, scene.now).map(([offset]) => offset),
    [0, 1],
  )
  const givenBack = ['first', 'repeat', 'second'].map(call =>
    scene.partition.giveBack(one => one.call === call, scene.now),
  )
  assert.deepEqual(givenBack, [0, 0, 2])
})

test('deleted records are counted, also those that wait; markers are not', () => {
  const scene = new Scene(100)
  scene.take('w', 3)
  scene.say('w', 0, 'release', { delayMs: 5 })
  scene.partition.skip(0, 10, true)
  scene.partition.skip(10, 12, false)
  assert.deepEqual([scene.partition.state.progress.deleted, scene.take('w')], [8, [12]])
  assert.equal(scene.say('w', 1, 'accept'), true)
})

test('under order by key a job waits for the one before it, also in a backoff and after a failover; a death frees the key', () => {
  const scene = new Scene(6, { ...LETTERS, 'dmq.share.order': 'key' })
  scene.keys = [7, 7, 8, 0, 0, 7]
  assert.deepEqual(scene.take('w', 9), [0, 2, 3, 4])
  scene.say('w', 0, 'release', { delayMs: 100 })
  scene.failOver()
  assert.deepEqual(scene.take('w', 9), [])
  scene.now += 100
  assert.deepEqual(scene.take('w', 9), [0])
  scene.say('w', 0, 'reject')
  assert.deepEqual(scene.take('w', 9), [1])

  scene.partition.archive(0)
  assert.equal(scene.partition.reopen(0, 7), 'reopened')
  scene.failOver()
  assert.deepEqual(scene.take('other', 9), [], 'a redriven job waits for the one that runs')
  scene.partition.setRules(shareRulesFrom({}), scene.now)
  assert.deepEqual(scene.take('other', 9), [0, 5])
})

test('a redriven job goes before the later ones of its key that do not run, also before one in its backoff', () => {
  const scene = new Scene(4, { ...LETTERS, 'dmq.share.order': 'key' })
  scene.keys = [7, 7, 7, 7]
  for (const offset of [0, 1]) {
    scene.take('w', 9)
    scene.say('w', offset, 'reject')
    scene.partition.archive(offset)
  }
  assert.deepEqual(scene.take('w', 9), [2])
  scene.partition.reopen(1, 7)
  assert.deepEqual(scene.take('w', 9), [])
  scene.say('w', 2, 'release', { delayMs: 100 })
  scene.partition.reopen(0, 7)

  const finishOne = () => scene.take('w', 9).filter(offset => scene.say('w', offset, 'accept'))
  assert.deepEqual([finishOne(), finishOne(), finishOne()], [[0], [1], []])
  scene.now += 100
  assert.deepEqual([finishOne(), finishOne()], [[2], [3]])
})

for (const config of [{ 'dmq.share.order': 'key' }, { 'dmq.share.max.running.per.key': '3' }])
  test(`through redrives a worker gets just the jobs that count as available: ${JSON.stringify(config)}`, () => {
    for (let seed = 0; seed < 40; seed++) {
      const chance = new Chance(seed)
      const scene = new Scene(40, { ...LETTERS, ...config })
      scene.keys = Array.from({ length: 40 }, () => chance.between(1, 3))
      const held = scene.take('w', 40)
      const dead: number[] = []
      for (let step = 0; step < 150; step++) {
        for (const offset of held.splice(chance.between(0, held.length), 3))
          scene.say('w', offset, chance.pick(['release', 'reject']), { delayMs: chance.pick([0, 50]) })
        for (const offset of [...scene.partition.dead]) {
          scene.partition.archive(offset)
          dead.push(offset)
        }
        for (const offset of dead.splice(chance.between(0, 2 * dead.length), 3))
          scene.partition.reopen(offset, scene.keys[offset]!)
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

test('jobs that are accepted late are not remembered until the end of their backoff', () => {
  const scene = new Scene(5_001)
  const release = (delayMs: number): number => {
    const [offset] = scene.take('w')
    scene.say('w', offset!, 'release', { delayMs })
    return offset!
  }
  const waiting = release(20_000)
  // The first of them would be the next deadline.
  for (let i = 0; i < 5_000; i++) scene.say('w', release(10_000 + i), 'accept')
  assert(scene.partition.deadline > scene.now + 12_000)
  scene.now += 20_000
  assert.deepEqual(scene.take('w'), [waiting])
})

for (const state of ['acquired', 'available'] as const)
  test(`receipts: one from before a restore does not finish the ${state} job that has its offset now`, () => {
    const scene = new Scene(2)
    scene.failOver()
    scene.take('early')
    scene.failOver()
    const snapshot = scene.stored.whole()
    assert.deepEqual(scene.take('survivor'), [1])

    scene.now += 1
    scene.partition = new SharePartition(new ShareState(snapshot), scene.partition.rules, scene.now)
    scene.partition.takeOver({ leaderEpoch: 9, keptUpTo: 1 }, scene.now)
    assert.deepEqual(scene.take('newcomer'), [1])
    if (state === 'available') scene.say('newcomer', 1, 'release')

    assert.equal(scene.say('survivor', 1, 'accept'), false)
    assert.equal(scene.job(1)?.state, state)
    // The snapshot has this acquisition, and so the same job.
    assert.equal(scene.say('early', 0, 'accept'), true)

    scene.now += 1
    scene.partition.takeOver({ leaderEpoch: 10, keptUpTo: 2 }, scene.now)
    assert.equal(scene.say('survivor', 1, 'accept'), false, 'nor at the next leader')
    assert.equal(scene.job(1)?.state, state)
  })

test('reasons are cut, and left out while those of the unfinished jobs have 2,000,000 characters', () => {
  const scene = new Scene(2_000)
  for (const offset of scene.take('w', 2_000))
    scene.say('w', offset, 'release', { reason: 'x'.repeat(1_500) })
  assert.deepEqual(
    [0, 1_953, 1_954].map(offset => scene.job(offset).reason.length),
    [1_024, 1_024, 0],
  )
})

test('the repeat of a request does not get a job that a late acceptance has finished', () => {
  const scene = new Scene(1, { 'dmq.share.order': 'key' })
  scene.keys = [7]
  scene.take('slow')
  scene.now += LOCK_MS + GRACE_MS
  assert.deepEqual(
    [scene.take('next', 1, 'r'), scene.partition.heldFor({ name: 'next', request: 'r' })],
    [[0], [0]],
  )
  assert.ok(scene.say('slow', 0, 'accept'))
  assert.deepEqual(scene.partition.heldFor({ name: 'next', request: 'r' }), [])
})

test('a new leader offers no job behind its high watermark, so that a waiting fetch does not spin', () => {
  const scene = new Scene(2, { 'share.release.backoff.mode': 'off' })
  scene.take('a', 2)
  scene.say('a', 1, 'release', { delayMs: 0 })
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
