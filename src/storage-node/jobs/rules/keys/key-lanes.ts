import { assert } from '../../../../shared/base/assert.ts'
import { Heap } from '../../../../shared/base/heap.ts'
import { lowerBound } from '../../../../shared/base/lower-bound.ts'
import { withinRate } from '../../../attempts/rate-limit.ts'
import { BARRIER_ROWS } from '../barriers.ts'
import { unpacked } from '../table/limit-rows.ts'
import type { List, Place, Row, StatusTable, Watcher } from '../table/status-table.ts'
import { placeOf } from '../table/status-table.ts'
import type { Turn } from '../table/turn.ts'
import { hasMark, MARKS, sequenceOf, timeOf, turnOf } from '../table/turn.ts'
import { KeyWait } from './key-wait.ts'
import {
  endOf,
  freeSlotsOf,
  goesBefore,
  isHeld,
  type KeyRules,
  type KeyStop,
  NO_KEY,
  type OwnLimits,
  rateOf,
  shownStateOf,
  stopOf,
} from './lane.ts'
import { OpenLanes } from './open-lanes.ts'
import {
  aheadOf,
  type Contest,
  countStart,
  countUpTo,
  FIRST_MEAN_MS,
  isCounted,
  join,
  meanWith,
  ownMeanWith,
} from './slot-time.ts'

/** A lane takes about the memory of so many rows. */
const ROWS_PER_LANE = 5

export class Lane {
  readonly keyHash: number
  /** Its jobs that could run, those of them that have come from the topic, and those that its limits let begin. */
  waiting = 0
  takenIn = 0
  available = 0
  /** As users see the lane: see {@link shownStateOf}. */
  unblocked = 0
  limitedBy: KeyStop | null = null
  running = 0
  retrying = 0
  scheduled = 0
  /** Those of its scheduled jobs that sleep, or wait for a signal. */
  suspended = 0
  parents = 0
  /** Its dead jobs that hold it. */
  holders = 0
  /** Its events that are still in the topic, and the first sequence number that each span of them has kept, in rising order. */
  parked = 0
  parkedTurns: readonly number[] | null = null
  /** Those of them that users see as available. */
  parkedStartable = 0
  /** Of its next job. */
  priority = 0
  sequence = 0
  isNextTakenIn = false
  weight = 1
  used = 0
  countedAt = 0
  aheadMs = 0
  /** Of its own last attempts. */
  ownMeanMs = 0
  /** The last one in which it has waited, and the weight that it adds to that now. */
  contest: Contest | null = null
  contestWeight = 0
  heldUntil = 0
  /** The state of its rate as its row has it, since when it has had that, and as its present rate could have left it then. */
  storedAtUs = 0
  storedSince = 0
  allowedAtUs = 0
  own: OwnLimits | null = null
  /** True: its next job waits until the intake has read the records that were written before it. */
  isBehindBarrier = false
  /** True: its next job was sent after parked events, and waits for those. */
  isBehindParked = false
  stop: KeyStop | null = null
  /** When a stop that blocks all its jobs for a while has last begun or ended. */
  stopChangedAt = 0
  /** True: so many of its jobs are in a backoff that its parked events stay where they are. */
  isBackedOff = false
  /** Null: no job waits. */
  wait: KeyWait | null = null
  wakesAt = 0
  place = -1

  constructor(keyHash: number) {
    this.keyHash = keyHash
  }

  get unfinished(): number {
    return this.waiting + this.running + this.retrying + this.scheduled + this.parents
  }
}

/** The lists whose rows make up the lanes. */
const COUNTED: Partial<
  Record<List, 'waiting' | 'running' | 'delayed' | 'parents' | 'holders' | 'parked' | 'own'>
> = {
  ready: 'waiting',
  prioritized: 'waiting',
  active: 'running',
  delayed: 'delayed',
  blocked: 'parents',
  failed: 'holders',
  parked: 'parked',
  keyHolds: 'own',
  keyRates: 'own',
  keySettings: 'own',
}

/** The lanes of all keys. They follow the rows of a table and store nothing else, so a new leader has the same. */
export class KeyLanes implements Watcher {
  readonly rules: KeyRules
  readonly table: StatusTable
  /** Those with a job that may begin. */
  readonly open: OpenLanes<Lane>
  /** By their priorities. */
  readonly contests = new Map<number, Contest>()
  /** Of the last attempts. */
  meanMs = FIRST_MEAN_MS
  /** The sums over all lanes. `openKeys`: those with jobs from the topic that may begin, which `openTakenIn` counts. */
  readonly sums = {
    waiting: 0,
    available: 0,
    unblocked: 0,
    held: 0,
    openKeys: 0,
    openTakenIn: 0,
    behindBarrier: 0,
    parkedStartable: 0,
    parkedBlocked: 0,
  }
  /** The lanes with parked events that have changed since their reader has looked. */
  readonly changedParked = new Set<Lane>()
  /** It grows with each change of a lane. */
  version = 0
  readonly #now: () => number
  readonly #builtAt: number
  readonly #retryingMax: number
  /** The end of the last hold whose row is gone. An earlier leader may have deleted any. */
  #holdEndedAt: number
  readonly #all = new Map<number, Lane>()
  readonly #wakes = new Heap<readonly [at: number, keyHash: number]>([], (a, b) => a[0] < b[0])
  /** The turn of the first barrier, and the lanes that wait for it. A row that is written again leaves for a moment, so only {@link wake} lifts one. */
  #barrier: number
  #hasBarrierLeft = false
  readonly #behindBarrier = new Heap<readonly [sequence: number, keyHash: number]>([], (a, b) => a[0] < b[0])
  /** A row leaves one list before it enters the next, and its lane must keep its turn meanwhile. */
  #emptied: Lane | null = null

  constructor(
    table: StatusTable,
    rules: KeyRules,
    now: () => number,
    retryingMax = Number.POSITIVE_INFINITY,
  ) {
    this.#builtAt = now()
    this.#retryingMax = retryingMax
    this.table = table
    this.rules = rules
    this.#now = now
    this.#holdEndedAt = now()
    this.open = new OpenLanes((a, b) => goesBefore(a, b, rules.isFair))
    this.#barrier = this.#firstBarrier()
    table.watch(this)
  }

  /** False: the jobs of this key may have been blocked, or freed, since then. */
  isSettledSince(keyHash: number, at: number): boolean {
    return Math.max(this.#builtAt, this.#all.get(keyHash)?.stopChangedAt ?? 0) <= at
  }

  get size(): number {
    return this.#all.size
  }

  get rows(): number {
    return ROWS_PER_LANE * this.#all.size
  }

  get all(): Iterable<Lane> {
    return this.#all.values()
  }

  /** No hold has ended later. */
  get lastHoldEnd(): number {
    const ended = this.table.countUpTo('keyHolds', this.#now())
    return Math.max(this.#holdEndedAt, ended && this.table.slice('keyHolds', ended - 1, ended)[0]!.sortKey)
  }

  get(keyHash: number): Lane | undefined {
    return this.#all.get(keyHash)
  }

  #firstBarrier(): number {
    const { list, sortKey } = BARRIER_ROWS
    const [row] = this.table.following(list, { sortKey, sequence: 0 }, 1, false)
    return row?.sortKey === sortKey ? sequenceOf(row.turn) : Number.POSITIVE_INFINITY
  }

  #liftBarriers(): void {
    const waiting = this.#behindBarrier
    this.#hasBarrierLeft = false
    this.#barrier = this.#firstBarrier()
    while (waiting.size > 0 && waiting.first[0] < this.#barrier) {
      const lane = this.#all.get(waiting.first[1])
      waiting.removeFirst()
      if (!lane?.isBehindBarrier) continue
      this.#count(lane, -1)
      lane.isBehindBarrier = false
      this.#settle(lane)
    }
  }

  /** Ends the stops whose time has come. Returns when the next one may end. */
  wake(): number | undefined {
    const now = this.#now()
    this.#dropEmptied()
    if (this.#hasBarrierLeft) this.#liftBarriers()
    while (this.#wakes.size > 0 && this.#wakes.first[0] <= now) {
      const [at, keyHash] = this.#wakes.first
      this.#wakes.removeFirst()
      const lane = this.#all.get(keyHash)
      if (lane?.wakesAt !== at) continue
      lane.wakesAt = 0
      this.#count(lane, -1)
      this.#settle(lane)
    }
    return this.#wakes.size === 0 ? undefined : this.#wakes.first[0]
  }

  /** True for a job that could run but for its key. */
  isBlocked({ list, keyHash = 0, sortKey, turn }: Row): boolean {
    return COUNTED[list] === 'waiting' && isFrom(this.#firstBlocked(keyHash), sortKey, turn)
  }

  /** Returns the same test for many jobs that could run. It holds only until the table changes. */
  blockedTest(): (keyHash: number, sortKey: number, turn: Turn) => boolean {
    const firsts = new Map<number, Place | null>()
    return (keyHash, sortKey, turn) => {
      if (!firsts.has(keyHash)) firsts.set(keyHash, this.#firstBlocked(keyHash))
      return isFrom(firsts.get(keyHash)!, sortKey, turn)
    }
  }

  #firstBlocked(keyHash: number): Place | null {
    const lane = this.#all.get(keyHash)
    if (lane === undefined || lane.unblocked === lane.waiting) return null
    return placeOf(this.table.ofKey(keyHash, lane.unblocked)!)
  }

  changed(list: List, keyHash: number, sortKey: number, turn: Turn, by: 1 | -1): void {
    if (list === BARRIER_ROWS.list && sortKey === BARRIER_ROWS.sortKey) {
      this.#barrier = Math.min(this.#barrier, sequenceOf(turn))
      this.#hasBarrierLeft ||= by < 0
    }
    const kind = COUNTED[list]
    if (kind === undefined || (kind === 'holders' && !hasMark(turn, MARKS.holdsKey))) return
    const lane = this.#laneOf(keyHash)
    const now = this.#now()
    this.#count(lane, -1)
    countUpTo(lane, now)
    if (kind === 'waiting') this.#waitingChanged(lane, list, sortKey, turn, by, now)
    else if (kind === 'parked') countParked(lane, sortKey, sequenceOf(turn), by)
    else if (kind === 'delayed') countDelayed(lane, turn, by)
    else if (kind !== 'own') lane[kind] += by
    else if (list === 'keyHolds') {
      lane.heldUntil = by > 0 ? sortKey : 0
      if (sortKey <= now) this.#holdEndedAt = Math.max(this.#holdEndedAt, sortKey)
    } else if (list === 'keyRates') {
      lane.storedAtUs = by > 0 ? timeOf(turn) : 0
      lane.storedSince = Number.POSITIVE_INFINITY
    } else {
      lane.own = by > 0 ? unpacked(sortKey, turn) : null
      lane.weight = lane.own?.weight ?? 1
    }
    this.#settle(lane, now)
  }

  /** Counts a job that is removed, and whose worker may still run it. */
  runsOn(keyHash: number, by: 1 | -1): void {
    this.changed('active', keyHash, 0, turnOf(0), by)
  }

  /** Counts the running attempts of the first lanes, until the one that is really first is known. The others can wait for their turn. */
  countFirst(now: number): void {
    const { all } = this.open
    while (this.rules.isFair && all.length > 0 && !isCounted(all[0]!, now)) {
      countUpTo(all[0]!, now)
      this.open.put(all[0]!)
    }
  }

  ended(keyHash: number, attemptMs: number, isFinished: boolean): void {
    const lane = this.#all.get(keyHash)
    if (isFinished && lane?.wait) lane.wait.movedAt = this.#now()
    if (lane !== undefined) lane.ownMeanMs = ownMeanWith(lane.ownMeanMs, attemptMs)
    this.meanMs = meanWith(this.meanMs, attemptMs)
  }

  /** To be called for each job that has begun. */
  began(keyHash: number): void {
    const lane = this.#all.get(keyHash)
    if (lane?.contest == null) return
    lane.contest.time = Math.max(lane.contest.time, lane.used)
    countStart(lane)
    if (lane.place >= 0) this.open.put(lane)
  }

  #laneOf(keyHash: number): Lane {
    if (this.#emptied?.keyHash !== keyHash) this.#dropEmptied()
    this.#emptied = null
    const known = this.#all.get(keyHash)
    if (known !== undefined) return known
    const lane = new Lane(keyHash)
    this.#all.set(keyHash, lane)
    return lane
  }

  #dropEmptied(): void {
    if (this.#emptied !== null) this.#all.delete(this.#emptied.keyHash)
    this.#emptied = null
  }

  #waitingChanged(lane: Lane, list: List, priority: number, turn: Turn, by: 1 | -1, now: number): void {
    lane.waiting += by
    assert(lane.waiting >= 0, 'a job leaves only a lane that it has entered')
    if (list === 'ready' && hasMark(turn, MARKS.takenIn)) lane.takenIn += by
    lane.wait ??= new KeyWait(now)
    const sequence = sequenceOf(turn)
    if (lane.waiting === 0) lane.wait = null
    else if (by < 0) {
      if (priority !== lane.priority || sequence !== lane.sequence) return
      lane.wait.firstJobLeft(priority, sequence, now)
      const next = this.table.ofKey(lane.keyHash, 0)!
      setNext(lane, next.sortKey, next.turn)
    } else if (
      lane.waiting === 1 ||
      (priority === lane.priority ? sequence < lane.sequence : priority < lane.priority)
    )
      setNext(lane, priority, turn)
  }

  #count(lane: Lane, by: 1 | -1): void {
    const { waiting, available, unblocked, limitedBy, takenIn, isBehindBarrier, isBehindParked } = lane
    const { sums } = this
    sums.waiting += by * waiting
    sums.available += by * available
    sums.unblocked += by * unblocked
    sums.openTakenIn += by * Math.min(available, unblocked, takenIn)
    if (available > 0 && takenIn > 0) sums.openKeys += by
    if (isBehindBarrier || isBehindParked) sums.behindBarrier += by * waiting
    if (isHeld(limitedBy)) sums.held += by * (waiting - unblocked)
    sums.parkedStartable += by * lane.parkedStartable
    if (waiting > unblocked || lane.stop === 'dead' || lane.isBackedOff)
      sums.parkedBlocked += by * lane.parked
  }

  /** Keeps a lane in the contest of its next job while that may begin. */
  #contend(lane: Lane, now: number): void {
    const { contest: before, contestWeight, priority } = lane
    const weight = lane.available > 0 ? lane.weight : 0
    lane.aheadMs = aheadOf(this.meanMs, lane.ownMeanMs)
    if (weight === contestWeight && (weight === 0 || before!.priority === priority)) return
    this.open.delete(lane)
    lane.contestWeight = weight
    if (contestWeight > 0) before!.weight -= contestWeight
    if (contestWeight > 0 && before!.weight === 0) this.contests.delete(before!.priority)
    if (weight === 0) return

    const contest = this.contests.get(priority) ?? { priority, time: 0, entry: 0, weight: 0 }
    this.contests.set(priority, contest)
    contest.weight += weight
    // During long jobs nothing begins, and the lane must not get credit for that time.
    this.countFirst(now)
    const [first] = this.open.all
    if (first?.contest === contest) contest.time = Math.max(contest.time, first.used)
    countUpTo(lane, now)
    join(contest, lane, this.meanMs, contest !== before)
    lane.contest = contest
  }

  /** Works out all that follows from the counts of a lane. */
  #settle(lane: Lane, now = this.#now()): void {
    const { rules } = this
    this.version += 1
    const isTimed = lane.heldUntil > 0 || lane.storedAtUs > 0

    // The stored state stays whole, since a lane lacks its own rate for a moment when it is built or gets other settings.
    lane.storedSince = Math.min(lane.storedSince, now)
    lane.allowedAtUs = lane.storedAtUs && withinRate(rateOf(rules, lane), lane.storedAtUs, lane.storedSince)
    const stop = stopOf(rules, lane, now)
    // A rate holds its key until it has forgotten all starts. Before that, workers can still make up for their delay.
    const isUntimed = stop === 'running' || stop === 'backoff' || stop === 'wait' || stop === 'dead'
    lane.wait?.holdUntil(
      isUntimed ? Number.POSITIVE_INFINITY : Math.max(lane.heldUntil, lane.allowedAtUs / 1_000),
      now,
    )
    if (isLasting(stop) !== isLasting(lane.stop)) lane.stopChangedAt = now
    lane.stop = stop
    const isBehindBarrier = lane.waiting > 0 && isSentAfter(lane, this.#barrier)
    if (isBehindBarrier && !lane.isBehindBarrier) this.#behindBarrier.add([lane.sequence, lane.keyHash])
    lane.isBehindBarrier = isBehindBarrier
    lane.isBehindParked = rules.isOrdered && lane.waiting > 0 && isSentAfter(lane, lane.parkedTurns?.[0])
    if (lane.parked > 0) this.changedParked.add(lane)
    lane.available =
      stop === null && !isBehindBarrier && !lane.isBehindParked
        ? Math.min(lane.waiting, freeSlotsOf(rules, lane))
        : 0
    const { unblocked, limitedBy } = shownStateOf(rules, lane, stop)
    lane.unblocked = unblocked
    lane.isBackedOff = lane.parked > 0 && lane.keyHash !== NO_KEY && lane.retrying >= this.#retryingMax
    lane.limitedBy = limitedBy ?? (lane.isBackedOff ? 'backoff' : null)
    lane.parkedStartable =
      lane.parked === 0 || lane.isBackedOff
        ? 0
        : shownStateOf(rules, lane, stop, lane.waiting + lane.parked).unblocked - unblocked
    this.#count(lane, 1)

    if (rules.isFair) this.#contend(lane, now)
    if (lane.available > 0) this.open.put(lane)
    else this.open.delete(lane)
    const wakesAt = lane.waiting > 0 ? endOf(stop, rules, lane) : null
    if (wakesAt !== null && (lane.wakesAt === 0 || wakesAt < lane.wakesAt)) {
      lane.wakesAt = wakesAt
      this.#wakes.add([wakesAt, lane.keyHash])
    }
    if (lane.unfinished + lane.holders + lane.parked === 0 && !isTimed && lane.own === null)
      this.#emptied = lane
  }
}

function isLasting(stop: KeyStop | null): boolean {
  return stop !== null && stop !== 'running' && stop !== 'rate'
}

/** A job that was an event is behind those of its partition already. */
function isSentAfter({ keyHash, sequence, isNextTakenIn }: Lane, turn = Number.POSITIVE_INFINITY): boolean {
  return sequence > turn && keyHash !== NO_KEY && !isNextTakenIn
}

function countDelayed(lane: Lane, turn: Turn, by: 1 | -1): void {
  lane[hasMark(turn, MARKS.retrying) ? 'retrying' : 'scheduled'] += by
  if (hasMark(turn, MARKS.suspended)) lane.suspended += by
}

function countParked(lane: Lane, events: number, turn: number, by: 1 | -1): void {
  const turns = lane.parkedTurns ?? []
  const index = lowerBound(turns.length, i => turns[i]! < turn)
  // An array that has grown keeps space for 16 more.
  const after = by > 0 ? turns.toSpliced(index, 0, turn) : turns.toSpliced(index, 1)
  lane.parked += by * events
  lane.parkedTurns = after.length === 0 ? null : after
}

function isFrom(first: Place | null, sortKey: number, turn: Turn): boolean {
  return (
    first !== null &&
    (sortKey === first.sortKey ? sequenceOf(turn) >= first.sequence : sortKey > first.sortKey)
  )
}

function setNext(lane: Lane, priority: number, turn: Turn): void {
  lane.priority = priority
  lane.sequence = sequenceOf(turn)
  lane.isNextTakenIn = hasMark(turn, MARKS.takenIn)
}
