// A model of one partition, with the real lanes and the pure rules of parking. Events, sends, reads and workers take turns at random.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KeyLanes, Lane } from '../../../../../src/storage-node/jobs/rules/keys/key-lanes.ts'
import type { KeyRules } from '../../../../../src/storage-node/jobs/rules/keys/lane.ts'
import {
  isOverQuota,
  needsKeptTurns,
  readCapacityOf,
  refillOf,
  runsLow,
} from '../../../../../src/storage-node/jobs/rules/keys/parking.ts'
import { StatusTable } from '../../../../../src/storage-node/jobs/rules/table/status-table.ts'
import { MARKS, turnOf } from '../../../../../src/storage-node/jobs/rules/table/turn.ts'
import {
  inTheirOrder,
  nextToServe,
  type Span,
  spanBefore,
  spanFrom,
  spanWith,
} from '../../../../../src/storage-node/jobs/subscription/parking/spans.ts'
import { Chance } from '../../../../harness/chance.ts'

const LIMITS = { jobs: { shared: 6, most: 3 }, retrying: 100, turns: 2 }
const ORIGIN = { partition: 0, replay: null, where: '', keyBy: '' }
const KEYS = [1, 2, 3]
const PLAIN: KeyRules = {
  isFair: false,
  isOrdered: false,
  deadHoldsKey: false,
  runningPerKey: 0,
  ratePerKey: null,
  jobsPerKey: 0,
}
const ORDERED = { ...PLAIN, isOrdered: true, runningPerKey: 1 }

type Item = { readonly keyHash: number; readonly number: number }
type Job = Item & { readonly id: number; readonly turn: number; readonly isEvent: boolean }

class Model {
  readonly table = new StatusTable()
  readonly lanes = new KeyLanes(this.table, ORDERED, () => 0)
  readonly topic: Item[] = []
  readonly written = new Map(KEYS.map(key => [key, 0]))
  readonly done = new Map<number, number[]>(KEYS.map(key => [key, []]))
  readonly spans = new Map<number, Span[]>(KEYS.map(key => [key, []]))
  readonly jobs = new Map<number, Job>()
  readonly running = new Set<Job>()
  /** The numbers that barriers have kept, by offset. */
  readonly kept = new Map<number, number>()
  /** The ends of the barriers that are not lifted, by their turns. */
  readonly barriers = new Map<number, number>()
  cursor = 0
  lastTurn = 0
  unparkedTurn = 0

  get parking() {
    return { rules: ORDERED, limits: LIMITS, keys: this.lanes.size }
  }

  laneOf = (keyHash: number) => this.lanes.get(keyHash) ?? new Lane(keyHash)
  reserve = (count: number) => {
    this.lastTurn += count
    return this.lastTurn - count + 1
  }

  next(keyHash: number): Item {
    const number = this.written.get(keyHash)!
    this.written.set(keyHash, number + 1)
    return { keyHash, number }
  }

  add(item: Item, isEvent: boolean, turn = this.reserve(1)): void {
    assert.ok(!this.jobs.values().some(job => job.turn === turn), 'no two jobs have one sequence number')
    const job = { ...item, id: this.reserve(1), turn, isEvent }
    this.jobs.set(job.id, job)
    this.place(job, 'ready')
  }

  place({ id, turn, isEvent, keyHash }: Job, list: 'ready' | 'active'): void {
    const marks = isEvent && list === 'ready' ? MARKS.takenIn : 0
    this.table.set([id, 0], id, { list, sortKey: 0, turn: turnOf(turn, marks), keyHash })
  }

  store(before: Span | undefined, after: Span | null): void {
    const { serial, keyHash } = (after ?? before)!
    const others = this.spans.get(keyHash)!.filter(span => span.serial !== serial)
    this.spans.set(keyHash, [...others, ...(after ? [after] : [])].sort(inTheirOrder))
    if (after === null) this.table.delete([serial, 1])
    else
      this.table.set([serial, 1], 0, {
        list: 'parked',
        sortKey: after.count,
        turn: turnOf(after.turn),
        keyHash,
      })
  }

  send(keyHash: number): void {
    const before = this.lastTurn
    for (let offset = this.cursor; offset < this.topic.length; offset++)
      if (!this.kept.has(offset)) this.kept.set(offset, this.reserve(1))
    if (this.lastTurn > before) {
      const turn = this.reserve(1)
      this.barriers.set(turn, this.topic.length)
      this.table.set([turn, 2], 0, { list: 'counters', sortKey: 3, turn: turnOf(turn) })
    }
    this.add(this.next(keyHash), false)
  }

  read(): void {
    const offset = this.cursor
    const event = this.topic[offset]
    if (event === undefined) return
    const { keyHash } = event
    const turn = this.kept.get(offset)
    const lane = this.laneOf(keyHash)
    const spans = this.spans.get(keyHash)!
    const wouldPass = lane.unfinished > 0 && turn !== undefined && turn < this.unparkedTurn
    const sends = [...this.jobs.values()].filter(
      job => job.keyHash === keyHash && !job.isEvent && !this.running.has(job),
    )
    const sendAfter = (own: number) => Math.min(...sends.map(job => job.turn).filter(other => other > own))
    const around = { sendAfter, closedUpTo: 0, isMerged: false, turns: LIMITS.turns, reserve: this.reserve }
    if (spans.length === 0 && !wouldPass && !isOverQuota(this.parking, lane, 0)) this.add(event, true, turn)
    else this.store(undefined, spanWith(spans, { origin: ORIGIN, keyHash, offset, turn }, around))
    this.cursor += 1
    for (const [own, end] of this.barriers)
      if (end <= this.cursor && this.barriers.delete(own)) this.table.delete([own, 2])
    this.lanes.wake()
  }

  refill(keyHash: number): void {
    const [span] = this.spans.get(keyHash)!
    const lane = this.laneOf(keyHash)
    if (span === undefined || !runsLow(this.parking, lane)) return
    const isKept = needsKeptTurns(ORDERED, lane)
    const offsets = [...this.topic.keys()].filter(
      offset => offset >= span.next && offset <= span.last && this.topic[offset]!.keyHash === keyHash,
    )
    assert.equal(offsets.length, span.count)
    const taken = offsets.slice(0, refillOf(this.parking, lane, span.turns))
    for (const [i, offset] of taken.entries())
      this.add(this.topic[offset]!, true, isKept ? span.turn + i : undefined)
    this.store(span, spanFrom(span, taken.at(-1)! + 1, taken.length))
    this.unparkedTurn = this.lastTurn
  }

  /** Begins the next job of a key, or ends the one that runs. */
  work(keyHash: number, fails: boolean): void {
    const running = this.running.values().find(job => job.keyHash === keyHash)
    if (running === undefined) {
      if (this.laneOf(keyHash).available === 0) return
      const job = this.jobs.get(this.table.ofKey(keyHash, 0)!.id[0])!
      this.running.add(job)
      return this.place(job, 'active')
    }
    this.running.delete(running)
    if (fails) return this.place(running, 'ready')
    this.done.get(keyHash)!.push(running.number)
    this.jobs.delete(running.id)
    this.table.delete([running.id, 0])
  }
}

test('in any history each event and send runs once, in the order of its key, and few events are jobs at a time', () => {
  for (let seed = 0; seed < 300; seed++) {
    const chance = new Chance(seed)
    const model = new Model()
    const steps = [
      (key: number) => model.topic.push(model.next(key)),
      (key: number) => model.send(key),
      () => model.read(),
      (key: number) => model.refill(key),
      (key: number) => model.work(key, chance.happens(0.2)),
    ]
    const drawn = steps.flatMap(step => Array.from({ length: chance.between(1, 5) }, () => step))
    for (let i = 0; i < 200; i++) {
      chance.pick(drawn)(chance.pick(KEYS))
      for (const key of KEYS) assert.ok(model.laneOf(key).takenIn <= LIMITS.jobs.most + 3, `seed ${seed}`)
    }
    for (let i = 0; i < 1_000; i++) for (const step of steps.slice(2)) step(KEYS[i % KEYS.length]!)
    for (const [key, count] of model.written)
      assert.deepEqual(model.done.get(key), [...Array(count).keys()], `seed ${seed}, key ${key}`)
  }
})

const laneWith = (fields: Partial<Lane>) => Object.assign(new Lane(1), fields)

test('a key is parked in a fair queue or behind a limit, and not where its backlog is simply next', () => {
  const isParked = (rules: KeyRules, fields: Partial<Lane> = {}, keys = 1) =>
    isOverQuota({ rules, limits: LIMITS, keys }, laneWith({ takenIn: 3, ...fields }), 0)
  const fair = { ...PLAIN, isFair: true }
  assert.deepEqual(
    [isParked(PLAIN), isParked(PLAIN, { stop: 'paused' }), isParked(fair), isParked(ORDERED)],
    [false, true, true, true],
  )
  assert.deepEqual(
    [isParked(fair, { running: 1 }), isParked(fair, { takenIn: 1 }), isParked(fair, { takenIn: 1 }, 6)],
    [false, false, true],
  )
  assert.equal(isParked(fair, { takenIn: 0, retrying: 100 }), true)
  assert.deepEqual(
    [1, 6].map(keys => isParked(ORDERED, { takenIn: 0, stop: 'dead' }, keys)),
    [false, true],
  )
})

test('reading pauses by the keys that could begin in a fair queue, and else by the jobs', () => {
  const open = { openKeys: 10, openTakenIn: 1_000 }
  assert.deepEqual(
    [readCapacityOf({ ...PLAIN, isFair: true }, open, 1_000), readCapacityOf(PLAIN, open, 1_000)],
    [9_990, 0],
  )
})

function spansOf(partitions: number[], isMerged = false): Span[] {
  let lastTurn = 0
  const around = {
    sendAfter: () => Number.POSITIVE_INFINITY,
    closedUpTo: 0,
    isMerged,
    turns: 1,
    reserve: () => ++lastTurn,
  }
  const bySerial = new Map<number, Span>()
  for (const [offset, partition] of partitions.entries()) {
    const arrival = { origin: { ...ORIGIN, partition }, keyHash: 1, offset, turn: undefined }
    const span = spanWith([...bySerial.values()], arrival, around)
    bySerial.set(span.serial, span)
  }
  return [...bySerial.values()]
}

test('a key keeps its order when it moves between partitions, and has few spans if it is in all of them', () => {
  assert.deepEqual(
    spansOf([0, 0, 1, 0]).map(({ partition, count }) => [partition, count]),
    [
      [0, 2],
      [1, 1],
      [0, 1],
    ],
  )
  assert.equal(spansOf(Array.from({ length: 1_000 }, (_, i) => i % 3)).length, 8)
})

test('while producers hear of a growth, each move of a key between partitions keeps its place', () => {
  const partitions = Array.from({ length: 20 }, (_, i) => i % 2)
  assert.deepEqual(
    spansOf(partitions, true).map(({ partition }) => partition),
    partitions,
  )
})

test('an event goes before the send that came after it, although a replay has parked one behind that send', () => {
  const around = {
    sendAfter: (turn: number) => (turn < 10 ? 10 : Number.POSITIVE_INFINITY),
    closedUpTo: 0,
    isMerged: false,
    turns: 2,
  }
  const replayed = spanWith(
    [],
    { origin: { ...ORIGIN, replay: 1 }, keyHash: 1, offset: 0, turn: undefined },
    { ...around, reserve: () => 11 },
  )
  const own = spanWith(
    [replayed],
    { origin: ORIGIN, keyHash: 1, offset: 5, turn: 8 },
    { ...around, reserve: () => 13 },
  )
  assert.deepEqual(
    [replayed, own].sort(inTheirOrder).map(({ turn }) => turn),
    [8, 11],
  )
})

test('a cut shortens a span, or ends it', () => {
  const [span] = spansOf([0, 0, 0, 0])
  assert.deepEqual(
    [spanBefore(span!, 4), spanBefore(span!, 2), spanBefore(span!, 0)],
    [span, { ...span, last: 1, count: 2 }, null],
  )
})

test('the key that has waited longest is served next, from the first key near before it', () => {
  const [span] = spansOf([0])
  const keys = [
    [5, 3],
    [45_000, 2],
    [50_000, 1],
  ].map(([next, servedAt]) => ({ span: span!, next: next!, servedAt: servedAt! }))
  assert.equal(nextToServe(keys), keys[1])
})
