import { Heap } from '../../shared/base/heap.ts'
import type { ShareRules } from '../../shared/metadata/share-config.ts'
import { NO_LIMIT } from '../attempts/suspects.ts'
import { isFinal, type Job, suspectLimitOf, timeOf } from './job.ts'
import type { ShareState } from './share-state.ts'
import { placeIn, SortedOffsets } from './sorted-offsets.ts'

export const STANDINGS = ['available', 'running', 'waiting', 'blocked', 'dying', 'deleted'] as const
/** The state of a job as an operator sees it. */
export type Standing = (typeof STANDINGS)[number]

/** `now`: epoch milliseconds. `logStart`: the records before it are deleted. */
export type Moment = { readonly rules: ShareRules; readonly now: number; readonly logStart: number }

/** The most jobs that wait for one, and the offset of that one. */
export type LongestLine = { readonly offset: number; readonly jobs: number }

/** Fewer jobs are quickly judged again, so their tally is not kept. */
const KEPT_FROM = 64
/** Subtracted from the offset of an acquired job in a line. Running jobs head the line of their key, even if an earlier one was redriven. */
const AHEAD = 2 ** 52

const tallies = new WeakMap<ShareState, JobTally>()

/**
 * The stored jobs of a partition by their standings, as its leader would judge them now. A leader stores nothing when a backoff ends,
 * and a partition that nobody fetches from may have no leader that has loaded it.
 *
 * The work is done when an operator looks, and only for the jobs that have changed, are new, or have passed a deadline since the last
 * look. A job that begins and ends between two looks costs nothing.
 */
export class JobTally {
  readonly of: Readonly<Record<Standing, SortedOffsets>> = {
    available: new SortedOffsets(),
    running: new SortedOffsets(),
    waiting: new SortedOffsets(),
    blocked: new SortedOffsets(),
    dying: new SortedOffsets(),
    deleted: new SortedOffsets(),
  }
  /** Jobs that are kept apart from others, since their workers have died. */
  readonly isolated = new SortedOffsets()
  readonly #state: ShareState
  #moment: Moment
  /** The jobs before this offset were judged. */
  #judgedUpTo = 0
  /** Those of them that have changed since, each with the key that it had. */
  readonly #changed = new Map<number, number>()
  /** The ends of locks and backoffs. An entry stays when its job changes. */
  readonly #deadlines = new Heap<{ readonly at: number; readonly offset: number }>([], (a, b) => a.at < b.at)
  /** The jobs of each key, in the order in which they run. */
  readonly #lines = new Map<number, number[]>()
  /** Undefined: a line has changed since it was found. */
  #longestLine: LongestLine | null | undefined = null
  /** The lines with more jobs than may run. */
  readonly #longLines = new Set<readonly number[]>()

  /** Returns the tally of a state at a moment. It holds until the state changes, or this is called again. */
  static at(state: ShareState, moment: Moment): JobTally {
    let tally = tallies.get(state) ?? new JobTally(state, moment)
    if (!tally.#leadsTo(moment)) tally = new JobTally(state, moment)
    tally.#advanceTo(moment)
    if (state.jobs.size < KEPT_FROM) tally.#discard()
    else tally.#keep()
    return tally
  }

  private constructor(state: ShareState, moment: Moment) {
    this.#state = state
    this.#moment = moment
  }

  #leadsTo({ rules, now }: Moment): boolean {
    const before = this.#moment.rules
    return (
      now >= this.#moment.now &&
      rules.deliveriesMax === before.deliveriesMax &&
      rules.runningPerKey === before.runningPerKey &&
      this.#deadlines.size <= 2 * this.#state.jobs.size
    )
  }

  #keep(): void {
    const state = this.#state
    // With more changes a new tally is as cheap. And this one must not outlast its jobs if nobody looks again.
    const changesMax = state.jobs.size / 2
    tallies.set(state, this)
    state.watch(this.#judgedUpTo, offset => {
      if (!this.#changed.has(offset)) this.#changed.set(offset, state.keyOf(offset))
      if (this.#changed.size > changesMax) this.#discard()
    })
  }

  #discard(): void {
    tallies.delete(this.#state)
    this.#state.unwatch()
  }

  standingOf(offset: number): Standing {
    return STANDINGS.find(standing => this.of[standing].has(offset))!
  }

  /** Returns the lowest offsets with one of these standings, from an offset on. */
  list(standings: readonly Standing[], from: number, max: number): number[] {
    const found = standings.flatMap(standing => this.of[standing].from(from).take(max).toArray())
    return found.sort((a, b) => a - b).slice(0, max)
  }

  /** {@link ShareState.start} */
  get start(): number {
    return this.list(STANDINGS, 0, 1)[0] ?? this.#state.progress.nextOffset
  }

  /** Of equal lines it is the one with the earliest head. Null: no job waits for another. */
  get longestLine(): LongestLine | null {
    if (this.#longestLine !== undefined) return this.#longestLine
    let longest: LongestLine | null = null
    for (const line of this.#longLines) {
      const offset = offsetAt(line[0]!)
      const jobs = line.length - this.#moment.rules.runningPerKey
      if (longest === null || (jobs - longest.jobs || longest.offset - offset) > 0) longest = { offset, jobs }
    }
    this.#longestLine = longest
    return longest
  }

  #advanceTo(moment: Moment): void {
    const state = this.#state
    const logStarts = [this.#moment.logStart, moment.logStart]
    this.#moment = moment
    for (const [offset, key] of this.#changed) {
      this.#remove(offset, key)
      this.#add(offset)
    }
    this.#changed.clear()

    for (const offset of this.#judgedIn(Math.min(...logStarts), Math.max(...logStarts)))
      this.#judgeAgain(offset)
    while (this.#deadlines.size > 0 && this.#deadlines.first.at <= moment.now) {
      const { at, offset } = this.#deadlines.first
      const job = state.jobs.get(offset)
      this.#deadlines.removeFirst()
      if (job !== undefined && timeOf(job) === at) this.#judgeAgain(offset)
    }

    const { nextOffset } = state.progress
    for (const offset of state.offsetsIn(this.#judgedUpTo, nextOffset)) this.#add(offset)
    this.#judgedUpTo = nextOffset
  }

  #judgedIn(from: number, end: number): number[] {
    const offsets: number[] = []
    for (const standing of STANDINGS)
      for (const offset of this.of[standing].from(from)) {
        if (offset >= end) break
        offsets.push(offset)
      }
    return offsets
  }

  #judgeAgain(offset: number): void {
    this.#remove(offset, this.#state.keyOf(offset))
    this.#add(offset)
  }

  #add(offset: number): void {
    const job = this.#state.jobs.get(offset)
    if (job === undefined) return
    const { rules, now } = this.#moment
    const standing = standingAlone(offset, job, this.#moment)
    this.of[standing].add(offset)
    if (standing === 'dying') return
    if ((suspectLimitOf(job, rules) ?? NO_LIMIT) < NO_LIMIT) this.isolated.add(offset)
    if (timeOf(job) > now) this.#deadlines.add({ at: timeOf(job), offset })
    const key = this.#state.keyOf(offset)
    if (key !== 0 && rules.runningPerKey > 0 && standing !== 'deleted')
      this.#joinLine(key, job.state === 'acquired' ? offset - AHEAD : offset)
  }

  #remove(offset: number, key: number): void {
    for (const standing of STANDINGS) if (this.of[standing].delete(offset)) break
    this.isolated.delete(offset)
    const line = this.#lines.get(key)
    if (line === undefined) return
    for (const rank of [offset - AHEAD, offset]) {
      const at = placeIn(line, rank)
      if (line[at] === rank) line.splice(at, 1)
    }
    if (line.length === 0) this.#lines.delete(key)
    this.#lineChanged(line)
  }

  #joinLine(key: number, rank: number): void {
    const line = this.#lines.get(key)
    if (line === undefined) return void this.#lines.set(key, [rank])
    const at = placeIn(line, rank)
    line.splice(at, 0, rank)
    this.#noteBlocked(line, at)
    this.#lineChanged(line)
  }

  /** A job that joins or leaves moves the others by one place. So only the last that may run, and the first that may not, can change. */
  #lineChanged(line: readonly number[]): void {
    const { runningPerKey } = this.#moment.rules
    this.#noteBlocked(line, runningPerKey - 1)
    this.#noteBlocked(line, runningPerKey)
    if (this.#longLines.delete(line) || line.length > runningPerKey) this.#longestLine = undefined
    if (line.length > runningPerKey) this.#longLines.add(line)
  }

  /** A job in a backoff stays in that state behind another with its key, since a purge and a retry take it as that. */
  #noteBlocked(line: readonly number[], at: number): void {
    if (at >= line.length) return
    const offset = offsetAt(line[at]!)
    const { available, blocked } = this.of
    const [from, to] = at < this.#moment.rules.runningPerKey ? [blocked, available] : [available, blocked]
    if (from.delete(offset)) to.add(offset)
  }
}

function offsetAt(rank: number): number {
  return rank < 0 ? rank + AHEAD : rank
}

/** Returns the standing of a job without regard to its key. */
function standingAlone(offset: number, job: Job, { rules, now, logStart }: Moment): Standing {
  if (job.state === 'acquired' && (job.lockExpiresAt > now || isFinal(job.cause))) return 'running'
  if (job.state === 'dead' || job.deliveryCount >= rules.deliveriesMax) return 'dying'
  if (offset < logStart) return 'deleted'
  return job.state === 'available' && job.dueAt > now ? 'waiting' : 'available'
}
