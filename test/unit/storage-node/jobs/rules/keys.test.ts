import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shareRulesFrom } from '../../../../../src/shared/metadata/share-config.ts'
import { Choice } from '../../../../../src/storage-node/jobs/rules/keys/choice.ts'
import { KeyLanes } from '../../../../../src/storage-node/jobs/rules/keys/key-lanes.ts'
import { PAUSED } from '../../../../../src/storage-node/jobs/rules/keys/lane.ts'
import { packed, unpacked } from '../../../../../src/storage-node/jobs/rules/table/limit-rows.ts'
import { type List, StatusTable } from '../../../../../src/storage-node/jobs/rules/table/status-table.ts'
import { MARKS, turnOf } from '../../../../../src/storage-node/jobs/rules/table/turn.ts'
import { Chance } from '../../../../harness/chance.ts'

const FAIR = { 'dmq.share.fair': 'true' }

type Job = {
  id: number
  key: number
  priority: number
  turn: number
  list: List
  isRetry?: boolean
  since?: number
}

/** A table with lanes, which hands out jobs as a leader does. */
function newQueue(config: Record<string, string>) {
  const table = new StatusTable()
  const clock = { now: 1_000_000 }
  const rules = shareRulesFrom(config)
  const jobs = new Map<number, Job>()
  let offset = 0
  const queue = {
    table,
    clock,
    jobs,
    lanes: new KeyLanes(table, rules, () => clock.now),
    rebuild: () => {
      queue.lanes = new KeyLanes(table, rules, () => clock.now)
    },
    put(job: Job, list: List = job.priority > 0 ? 'prioritized' : 'ready'): Job {
      Object.assign(job, { list, turn: ++offset })
      jobs.set(job.id, job)
      const turn = turnOf(job.turn, list === 'delayed' && job.isRetry ? MARKS.retrying : 0)
      const sortKey = list === 'prioritized' ? job.priority : 0
      table.set([job.id, 0], offset, { list, sortKey, turn, keyHash: job.key })
      return job
    },
    add: (key: number, priority = 0, list?: List) =>
      queue.put({ id: offset + 1, key, priority } as Job, list),
    finish({ id, key, since = clock.now }: Job) {
      jobs.delete(id)
      table.delete([id, 0])
      queue.lanes.ended(key, clock.now - since, true)
    },
    ofKey(list: 'keyHolds' | 'keyRates' | 'keySettings', key: number, placing: object | null) {
      const id = [1e9 * list.length + key + (list === 'keyRates' ? 5e8 : 0), 1] as const
      if (placing === null) table.delete([...id])
      else table.set([...id], ++offset, { list, sortKey: 0, keyHash: key, ...placing })
    },
    take(count: number): Job[] {
      queue.lanes.wake()
      const choice = new Choice(queue.lanes, clock.now)
      const chosen = []
      while (chosen.length < count && choice.next !== undefined) chosen.push(choice.take())
      for (const { row, allowedAtUs } of chosen) {
        queue.put(jobs.get(row.id[0])!, 'active').since = clock.now
        if (allowedAtUs > 0) queue.ofKey('keyRates', row.keyHash!, { turn: allowedAtUs })
      }
      for (const { row } of chosen) queue.lanes.began(row.keyHash!)
      return chosen.map(({ row }) => jobs.get(row.id[0])!)
    },
  }
  return queue
}

const keysOf = (jobs: readonly Job[]) => jobs.map(({ key }) => key).join('')
const times = (count: number, act: () => unknown) => Array.from({ length: count }, act)

test('behind 100,000 jobs of one key, the job of another gets the next free slot', () => {
  for (const slots of [1, 8]) {
    const queue = newQueue(FAIR)
    times(100_000, () => queue.add(1))
    const running = queue.take(slots)
    assert.equal(keysOf(running), '1'.repeat(slots))
    queue.add(2)
    queue.finish(running[0]!)
    assert.equal(keysOf(queue.take(1)), '2')
  }
})

/** Keeps a backlog for the keys in `msOf`, and the slots full. Returns the part of the slot time that each key has had, and its most slots. */
function work(
  queue: ReturnType<typeof newQueue>,
  slots: number,
  msOf: (key: number) => number,
  forMs: number,
  ends = new Map<Job, number>(),
) {
  const chance = new Chance(1)
  const [shares, most] = [new Map<number, number>(), new Map<number, number>()]
  for (const end = queue.clock.now + forMs; queue.clock.now < end;) {
    for (const job of queue.take(slots - ends.size)) {
      ends.set(job, queue.clock.now + Math.ceil((msOf(job.key) * chance.between(50, 150)) / 100))
      queue.add(job.key)
      most.set(job.key, Math.max(most.get(job.key) ?? 0, queue.lanes.get(job.key)!.running))
    }
    const ms = Math.min(end, ...ends.values()) - queue.clock.now
    queue.clock.now += ms
    for (const [job, at] of ends) {
      shares.set(job.key, (shares.get(job.key) ?? 0) + ms / slots / forMs)
      if (at <= queue.clock.now && ends.delete(job)) queue.finish(job)
    }
  }
  return { shares, most, ends }
}

for (const [others, slots] of [
  [3, 20],
  [20, 60],
  [20, 20],
  [40, 20],
  [1, 2],
] as const)
  for (const [slow, which] of [
    [0, 'no key is'],
    [1, 'it is'],
    [2, 'another is'],
  ] as const)
    test(`the weight 10 beside ${others} keys has its share of ${slots} slots, if ${which} a hundred times slower`, () => {
      const queue = newQueue(FAIR)
      queue.ofKey('keySettings', 1, packed({ weight: 10 }))
      for (let key = 1; key <= others + 1; key++) times(slots + 1, () => queue.add(key))
      const { shares } = work(
        queue,
        slots,
        key => (key === slow ? 1_000 : 10),
        (slow === 0 ? 40_000 : 400_000) / slots,
      )
      for (const key of [1, others + 1]) {
        const ofExpected = shares.get(key)! / ((key === 1 ? 10 : 1) / (10 + others))
        assert.ok(Math.abs(ofExpected - 1) < 0.1, `the key ${key} has had ${ofExpected} of its share`)
      }
    })

test('a key that was idle has saved up nothing, and its slow jobs do not fill the slots', () => {
  const queue = newQueue(FAIR)
  const msOf = (key: number) => (key === 2 ? 1_000 : 10)
  times(20, () => queue.add(1))
  const { ends } = work(queue, 10, msOf, 3_000)
  times(20, () => queue.add(2))
  const { shares, most } = work(queue, 10, msOf, 12_000, ends)
  assert.ok(
    Math.abs(shares.get(2)! - 0.5) < 0.05 && most.get(2)! <= 7,
    `${shares.get(2)}, ${most.get(2)} slots`,
  )
})

test('a key owes nothing for a long job during which no other key has waited', () => {
  const queue = newQueue(FAIR)
  queue.add(1)
  const [long] = queue.take(1)
  queue.clock.now += 3_600_000
  for (const key of [2, 1]) times(9, () => queue.add(key))
  queue.finish(long!)
  assert.ok(work(queue, 4, () => 10, 500).shares.get(1)! > 0.45)
})

test("a small customer's job is among the next beside a heavy key, and a stream of new keys starves no backlog", () => {
  const queue = newQueue(FAIR)
  queue.ofKey('keySettings', 1, packed({ weight: 1_000 }))
  for (let key = 1; key <= 50; key++) times(30, () => queue.add(key))
  work(queue, 1, () => 10, 5_000).ends.forEach((_, job) => void queue.finish(job))
  const next = (own = queue) => {
    const [job] = own.take(1)
    own.clock.now += 10
    own.finish(job!)
    return job!.key
  }
  queue.add(99)
  assert.ok(times(3, () => next()).includes(99))

  const flooded = newQueue(FAIR)
  let key = 1
  times(100, () => flooded.add(1))
  times(10, () => flooded.add(++key))
  const keys = times(440, () => next(flooded) === 1 || !flooded.add(++key))
  assert.ok(keys.filter(Boolean).length >= 15)
})

test('a key at its rate has lost no time, one without workers all but its intervals, and none once it is at its rate again', () => {
  const queue = newQueue({ 'dmq.share.rate.per.key': '10/s' })
  times(2_000, () => queue.add(1))
  const lostAfter = (starts: number, gapMs: number) => {
    times(starts, () => {
      queue.finish(queue.take(1)[0]!)
      queue.clock.now += gapMs
    })
    return queue.lanes.get(1)!.wait!.lostMsAt(queue.clock.now)
  }
  assert.deepEqual([lostAfter(100, 125), lostAfter(10, 1_125), lostAfter(600, 105)], [0, 10_000, 0])
})

test('weights 3 and 1 share four slots so, and take turns so at one', () => {
  const queue = newQueue(FAIR)
  queue.ofKey('keySettings', 1, packed({ weight: 3 }))
  for (const key of [1, 2]) times(500, () => queue.add(key))
  const running = queue.take(4)
  assert.equal(keysOf(running.toSorted((a, b) => a.key - b.key)), '1112')
  for (const job of running) queue.finish(job)
  const starts = times(400, () => {
    const [job] = queue.take(1)
    queue.finish(job!)
    return job!.key
  })
  assert.ok(Math.abs(starts.filter(key => key === 1).length - 300) <= 1)
})

test('a key that sends one job at a time, and one that was paused for long, get no more than their turns', () => {
  const queue = newQueue(FAIR)
  for (const key of [1, 3]) times(300, () => queue.add(key))
  queue.ofKey('keyHolds', 3, { sortKey: PAUSED })
  const run = (count: number) =>
    times(count, () => {
      if (queue.lanes.get(2)?.waiting !== 1) queue.add(2)
      const [job] = queue.take(1)
      queue.finish(job!)
      return job!.key
    }).join('')
  assert.doesNotMatch(run(100), /22|111|3/)
  queue.ofKey('keyHolds', 3, null)
  assert.doesNotMatch(run(30), /333|22/)
})

test('a key takes no memory when its jobs, its hold and its rate are gone', () => {
  const queue = newQueue({ ...FAIR, 'dmq.share.rate.per.key': '1/s' })
  for (let key = 1; key <= 50; key++) queue.add(key)
  for (const job of queue.take(50)) queue.finish(job)
  assert.equal(queue.lanes.size, 50)
  for (let key = 1; key <= 50; key++) queue.ofKey('keyRates', key, null)
  queue.lanes.wake()
  assert.deepEqual([queue.lanes.size, queue.lanes.rows], [0, 0])
})

test('a faster rate holds at once for a key that has used a slow one', () => {
  const queue = newQueue({ 'dmq.share.rate.per.key': '1/1d' })
  times(3, () => queue.add(1))
  assert.equal(queue.take(3).length, 1)
  queue.ofKey('keySettings', 1, packed({ weight: 1, intervalUs: 1e6 }))
  queue.clock.now += 1_000
  assert.equal(queue.take(3).length, 1)
})

for (const rate of ['', '100/s'])
  test(`a key's own rate holds at a new leader, and through a change of its weight, if its queue has the rate '${rate}'`, () => {
    const queue = newQueue({ 'dmq.share.rate.per.key': rate })
    queue.ofKey('keySettings', 1, packed({ weight: 1, intervalUs: 60e6 }))
    times(3, () => queue.add(1))
    assert.equal(queue.take(3).length, 1)
    const takenAfter = (ms: number) => {
      queue.clock.now += ms
      return queue.take(3).length
    }
    queue.rebuild()
    assert.equal(takenAfter(1_000), 0)
    queue.ofKey('keySettings', 1, packed({ weight: 2, intervalUs: 60e6 }))
    assert.deepEqual([takenAfter(58_999), takenAfter(1)], [0, 1])
  })

test('a clock that is set back stops a key for no longer than its rate', () => {
  const queue = newQueue({ 'dmq.share.rate.per.key': '1/s' })
  queue.add(1)
  queue.take(1)
  queue.clock.now -= 500_000
  queue.add(1)
  queue.clock.now += 1_000
  assert.equal(queue.take(1).length, 1)
})

test('the limits of a key fit into the two numbers of its row', () => {
  const none = { weight: 1, maxRunning: undefined, maxJobs: undefined, intervalUs: undefined }
  const most = { weight: 1_000, maxRunning: 1_000, maxJobs: 1e7, intervalUs: 9_999 * 864e8 }
  for (const limits of [
    none,
    most,
    { weight: 7, maxRunning: 0, maxJobs: 0, intervalUs: 0 },
    { ...none, maxJobs: 1 },
  ]) {
    const { sortKey, turn } = packed(limits)
    assert.deepEqual(unpacked(sortKey, turn), limits)
  }
})

for (const [name, config] of Object.entries({
  fair: FAIR,
  'fair, with limits': { ...FAIR, 'dmq.share.max.running.per.key': '2', 'dmq.share.rate.per.key': '2/s' },
  'with a limit alone': { 'dmq.share.max.running.per.key': '3' },
  'ordered and fair': { ...FAIR, 'dmq.share.order': 'key' },
}))
  test(`${name}: each choice is that of a plain model, with priorities, retries, delays, parents and holds`, () => {
    for (let seed = 1; seed <= 8; seed++) compareWithModel(config, new Chance(seed))
  })

function compareWithModel(config: Record<string, string>, chance: Chance): void {
  const queue = newQueue(config)
  const { isFair, isOrdered, runningPerKey, ratePerKey } = shareRulesFrom(config)
  const keys = Array.from({ length: 12 }, () => ({ weight: 1, max: runningPerKey, heldUntil: 0, beganAt: 0 }))
  const all = (key: number, ...lists: List[]) =>
    [...queue.jobs.values()].filter(job => job.key === key && lists.includes(job.list))
  const waitingOf = (key: number, without: readonly Job[] = []) =>
    all(key, 'ready', 'prioritized')
      .filter(job => !without.includes(job))
      .sort((a, b) => a.priority - b.priority || a.turn - b.turn)
  /** The jobs of a key that could begin now, beside `more` that have just begun. */
  const slotsOf = (
    key: number,
    more: number,
    isRateUsed = queue.clock.now < keys[key]!.beganAt + 500,
  ): number => {
    const { max, heldUntil } = keys[key]!
    if (key === 0) return Number.POSITIVE_INFINITY
    if (heldUntil > queue.clock.now || (isOrdered && all(key, 'delayed').some(job => job.isRetry))) return 0
    if (ratePerKey !== null && (more > 0 || isRateUsed)) return 0
    return ((isOrdered ? 1 : max) || Number.POSITIVE_INFINITY) - all(key, 'active').length - more
  }

  function take(count: number): void {
    const before = new Map([...queue.jobs].map(([id, job]) => [id, { ...job }]))
    const taken = queue.take(count)
    const after = taken.map(job => ({ ...job }))
    // The model looks at the state before the choice.
    for (const job of taken) Object.assign(job, before.get(job.id))
    for (let i = 0; i < count && i <= taken.length; i++) {
      const earlier = taken.slice(0, i)
      const candidates = [...keys.keys()].flatMap(key => {
        const more = earlier.filter(job => job.key === key).length
        const [job] = slotsOf(key, more) > 0 ? waitingOf(key, earlier) : []
        return job === undefined ? [] : { job }
      })
      const urgent = candidates.filter(({ job }) =>
        candidates.every(other => job.priority <= other.job.priority),
      )
      const best = urgent.filter(({ job }) => isFair || urgent.every(other => job.turn <= other.job.turn))
      assert.ok(i === taken.length ? best.length === 0 : best.some(({ job }) => job === taken[i]))
    }
    for (const [i, job] of taken.entries()) {
      Object.assign(job, after[i])
      keys[job.key]!.beganAt = queue.clock.now
    }
  }

  for (let step = 0; step < 600; step++) {
    const key = chance.between(0, keys.length - 1)
    const pick = (...lists: List[]) => all(key, ...lists)[0]
    const [running, later, waiting] = [
      pick('active'),
      pick('delayed', 'blocked'),
      pick('ready', 'prioritized'),
    ]
    const priority = isOrdered ? 0 : chance.pick([0, 0, 0, 1, 2])
    chance.pick([
      () => times(chance.between(1, 4), () => queue.add(key, priority)),
      () => times(chance.between(1, 4), () => queue.add(key, priority)),
      () => queue.add(key, priority, chance.pick(['delayed', 'blocked'] as const)),
      () => take(chance.between(1, 6)),
      () => running && queue.finish(running),
      () => running && queue.finish(running),
      () =>
        running &&
        queue.put(Object.assign(running, { isRetry: true }), chance.pick(['delayed', 'blocked'] as const)),
      () => later && queue.put(later),
      () => waiting && queue.finish(waiting),
      () => (queue.clock.now += chance.between(0, 400)),
      () => {
        if (key === 0) return
        keys[key]!.heldUntil = chance.pick([0, 0, queue.clock.now + 300, PAUSED])
        queue.ofKey('keyHolds', key, keys[key]!.heldUntil === 0 ? null : { sortKey: keys[key]!.heldUntil })
      },
      () => {
        if (key === 0) return
        const own = { weight: chance.between(1, 4), maxRunning: chance.pick([undefined, 0, 5]) }
        Object.assign(keys[key]!, { weight: own.weight, max: own.maxRunning ?? runningPerKey })
        queue.ofKey('keySettings', key, packed(own))
      },
      () => chance.happens(0.1) && queue.rebuild(),
      () => chance.happens(0.1) && queue.table.deleteBefore(0),
    ])()

    queue.lanes.wake()
    const available = [...keys.keys()].flatMap(one => waitingOf(one).slice(0, Math.max(0, slotsOf(one, 0))))
    assert.equal(queue.lanes.sums.available, available.length)
    // Of a key with a rate, only the next job is shown as available, also between two starts.
    const shown = Math.min(
      slotsOf(key, 0, false),
      ratePerKey === null || key === 0 ? Number.POSITIVE_INFINITY : 1,
    )
    for (const [i, job] of waitingOf(key).entries())
      assert.equal(queue.lanes.isBlocked(queue.table.get([job.id, 0])!), i >= shown)
  }
}

test('the backlog of a key with a rate keeps its state from one start to the next', () => {
  const queue = newQueue({ 'dmq.share.rate.per.key': '10/s' })
  times(300, () => queue.add(1))
  for (let ms = 0, started = 0; ms < 1_000; ms += 25) {
    queue.clock.now += 25
    queue.lanes.wake()
    if (ms % 200 === 0) started += queue.take(5).length
    const { unblocked, held } = queue.lanes.sums
    assert.deepEqual([unblocked, held, queue.lanes.get(1)!.limitedBy], [1, 299 - started, 'rate'])
  }
})

test('no job of a key is available while it waits for a slow rate', () => {
  const queue = newQueue({ 'dmq.share.rate.per.key': '1/1h' })
  times(3, () => queue.add(1))
  const unblocked = [queue.lanes.sums.unblocked]
  queue.take(1)
  unblocked.push(queue.lanes.sums.unblocked)
  queue.clock.now += 3_600_000
  queue.lanes.wake()
  assert.deepEqual([...unblocked, queue.lanes.sums.unblocked], [1, 0, 1])
})

test('the lanes lose the jobs whose records are deleted', () => {
  const queue = newQueue(FAIR)
  const [, kept] = [queue.add(1), queue.add(1), queue.add(2)]
  queue.table.deleteBefore(kept!.turn)
  assert.deepEqual([queue.lanes.sums.waiting, queue.take(1)], [2, [kept]])
})

test('a key does not move while the same jobs come again and again, but when one finishes or a new one begins', () => {
  const queue = newQueue(FAIR)
  times(9, () => queue.add(1))
  const stillMs = () => queue.clock.now - queue.lanes.get(1)!.wait!.movedAt
  for (let round = 1; round <= 3; round++) {
    for (const { id } of queue.take(3))
      queue.table.set([id, 0], id, { list: 'ready', sortKey: 0, turn: turnOf(id), keyHash: 1 })
    queue.clock.now += 1_000
  }
  assert.equal(stillMs(), 3_000)
  queue.finish(queue.take(3)[0]!)
  assert.equal(stillMs(), 0)
  queue.clock.now += 1_000
  queue.take(1)
  assert.equal(stillMs(), 0)
})

test('a key that comes during long jobs gets no credit for their time', () => {
  const queue = newQueue(FAIR)
  times(9, () => queue.add(1))
  const long = queue.take(4)
  queue.clock.now += 3_600_000
  times(9, () => queue.add(2))
  for (const job of long) queue.finish(job)
  assert.ok(work(queue, 4, () => 10, 500).shares.get(1)! > 0.45)
})

test('keys that have come and gone without a start do not put off the next one', () => {
  const queue = newQueue(FAIR)
  times(9, () => queue.add(1))
  for (let key = 3; key < 1_000; key++) queue.table.delete([queue.add(key).id, 0])
  queue.add(2)
  assert.match(keysOf(queue.take(3)), /2/)
})

test('one attempt of an hour hardly changes what is expected of the next', () => {
  const queue = newQueue(FAIR)
  times(100, () => queue.lanes.ended(1, 10, true))
  queue.lanes.ended(1, 3_600_000, true)
  assert.ok(queue.lanes.meanMs < 30)
})

test('a long pause of a key excuses no lack of workers after it', () => {
  const queue = newQueue(FAIR)
  queue.add(1)
  queue.ofKey('keyHolds', 1, { sortKey: PAUSED })
  queue.clock.now += 86_400_000
  queue.ofKey('keyHolds', 1, null)
  assert.equal(queue.lanes.get(1)!.wait!.lostMsAt(queue.clock.now + 60_000), 59_000)
})
