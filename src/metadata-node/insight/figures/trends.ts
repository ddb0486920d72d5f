import type { TrendsView } from '../../../shared/protocol/rest/figure-schemas.ts'
import type { Flow, Round } from './round.ts'
import { NO_ROUND } from './round.ts'
import { NO_TIMES } from './time-tally.ts'

export const POINT_MS = 15_000
type Range = { readonly pointMs: number; readonly keptMs: number }
const HOUR: Range = { pointMs: POINT_MS, keptMs: 3_600_000 }
export const DAY: Range = { pointMs: 24 * HOUR.pointMs, keptMs: 24 * HOUR.keptMs }
const POINTS = HOUR.keptMs / HOUR.pointMs + 2
/** Of topics, of groups, and of queues. Each takes 6 KB, and that of a queue 15. */
const TRACKS_MAX = 2_000
/** The trend of a lag is taken over this time. */
const SLOPE_MS = 120_000

/** A {@link Row} for each point, in a ring. NaN: not known. */
type Track = { readonly values: Float64Array; readonly columns: number; usedAt: number }
/** Of a flow: `written`, `bytes` and `readBytes`. Of a group: `lag` and `lagMs`. Of a queue: `lag`, `finished`, `failed`, and its sums of times. */
type Row = readonly (number | null)[]
type Tracks = Map<string | number, Track>

/** The last hour or day of the cluster, of each broker, and of the topics, groups and queues in which something happens. */
export class Trends {
  /** The newest point follows each round, until it is `pointMs` after the one before. */
  readonly #times: number[] = []
  #point = -1
  readonly #nodes: Tracks = new Map()
  readonly #topics: Tracks = new Map()
  readonly #groups: Tracks = new Map()
  readonly #queues: Tracks = new Map()
  #last = NO_ROUND
  readonly #range: Range

  constructor(range = HOUR) {
    this.#range = range
  }

  add(round: Round): void {
    const { time, cluster, brokers, topics, groups, queues, jobTimes } = round
    const { pointMs, keptMs } = this.#range
    const before = this.#times.at(-2)
    const last = this.#times.at(-1)
    if (before === undefined || last! - before >= pointMs || time! - last! >= pointMs) this.#nextPoint()
    this.#times[this.#times.length - 1] = time!

    for (const tracks of [this.#nodes, this.#topics, this.#groups, this.#queues])
      for (const [key, track] of tracks) {
        this.#set(track, [])
        if (time! - track.usedAt > keptMs) tracks.delete(key)
      }
    this.#put(this.#nodes, 'cluster', rowOf(cluster), true)
    for (const [id, flow] of brokers) this.#put(this.#nodes, id, rowOf(flow), true)
    for (const [id, flow] of topics) {
      // The counters of a topic that the last round lacked begin at 0. Its size then is not known.
      const old = this.#last.topics.get(id)
      const hasMoved =
        flow.written !== (old?.written ?? 0) ||
        flow.readBytes !== (old?.readBytes ?? 0) ||
        (old !== undefined && old.bytes !== flow.bytes)
      if (hasMoved || this.#topics.has(id))
        this.#put(this.#topics, id, rowOf(flow), hasMoved, rowOf(old ?? NO_ROUND.cluster))
    }
    for (const { name, lag, lagMs, members } of groups)
      this.#put(this.#groups, name, [lag, lagMs], members > 0 || (lag ?? 0) > 0)
    for (const { name, lag, isComplete, finished = null, failed = null } of queues) {
      const { waits, waitMs, runs, runMs } = jobTimes.get(name) ?? NO_TIMES
      const row = [isComplete ? lag : null, finished, failed, waits, waitMs, runs, runMs]
      this.#put(this.#queues, name, row, true, [null, null, null, 0, 0, 0, 0])
    }
    this.#last = round
  }

  ofNode(brokerId: number | 'cluster'): TrendsView {
    return this.#flow(this.#nodes.get(brokerId))
  }

  /** A topic without a track has not changed, if there was space for one. */
  ofTopic(topicId: string): TrendsView {
    const now = this.#topics.size < TRACKS_MAX ? this.#last.topics.get(topicId) : undefined
    return this.#flow(this.#topics.get(topicId) ?? (now && trackOf(rowOf(now))))
  }

  ofGroup(name: string): TrendsView {
    const track = this.#groups.get(name)
    return { times: [...this.#times], lag: this.#column(track, 0), lagMs: this.#column(track, 1) }
  }

  ofQueue(name: string): TrendsView {
    const track = this.#queues.get(name)
    const rates = (column: number): (number | null)[] => this.#rates(this.#column(track, column))
    return {
      times: [...this.#times],
      lag: this.#column(track, 0),
      finishedRate: rates(1),
      failedRate: rates(2),
      waitMs: meansOf(rates(4), rates(3)),
      runMs: meansOf(rates(6), rates(5)),
    }
  }

  /** Returns the records a second by which the lag of a group has grown lately. */
  lagRate(name: string): number | null {
    const track = this.#groups.get(name)
    if (track === undefined) return null
    const last = this.#times.length - 1
    let first = last
    while (
      first > 0 &&
      this.#times[last]! - this.#times[first]! < SLOPE_MS &&
      this.#at(track, first - 1, 0) !== null
    )
      first -= 1
    const from = this.#at(track, first, 0)
    const to = this.#at(track, last, 0)
    const ms = this.#times[last]! - this.#times[first]!
    return from === null || to === null || ms <= 0 ? null : (1_000 * (to - from)) / ms
  }

  #nextPoint(): void {
    this.#point += 1
    this.#times.push(0)
    if (this.#times.length > POINTS) this.#times.shift()
    while (this.#times.length > 2 && this.#times.at(-2)! - this.#times[0]! > this.#range.keptMs)
      this.#times.shift()
  }

  /** `past`: the values of a new track before this point. */
  #put(tracks: Tracks, key: string | number, row: Row, isUsed: boolean, past: Row = []): void {
    if (isUsed && !tracks.has(key) && tracks.size < TRACKS_MAX)
      tracks.set(key, trackOf(row.map((_, i) => past[i] ?? null)))
    const track = tracks.get(key)
    if (track === undefined) return
    this.#set(track, row)
    if (isUsed) track.usedAt = this.#times.at(-1)!
  }

  #set({ values, columns }: Track, row: Row): void {
    for (let column = 0; column < columns; column++)
      values[columns * (this.#point % POINTS) + column] = row[column] ?? Number.NaN
  }

  /** `i`: a position in the times. */
  #at(track: Track | undefined, i: number, column: number): number | null {
    const value =
      track?.values[track.columns * ((this.#point - (this.#times.length - 1 - i)) % POINTS) + column]
    return value === undefined || Number.isNaN(value) ? null : value
  }

  #column(track: Track | undefined, column: number): (number | null)[] {
    return this.#times.map((_, i) => this.#at(track, i, column))
  }

  #flow(track: Track | undefined): TrendsView {
    return {
      times: [...this.#times],
      rate: this.#rates(this.#column(track, 0)),
      bytes: this.#column(track, 1),
      readRate: this.#rates(this.#column(track, 2)),
    }
  }

  /** Turns a counter into its growth in a second. */
  #rates(counts: readonly (number | null)[]): (number | null)[] {
    return counts.map((count, i) => {
      const before = counts[i - 1] ?? null
      const ms = this.#times[i]! - (this.#times[i - 1] ?? 0)
      return count === null || before === null || count < before || ms <= 0
        ? null
        : (1_000 * (count - before)) / ms
    })
  }
}

function meansOf(sums: Row, counts: Row): (number | null)[] {
  return sums.map((sum, i) => (sum === null || !counts[i] ? null : sum / counts[i]))
}

function rowOf({ written, bytes, readBytes }: Flow): Row {
  return [written, bytes, readBytes]
}

function trackOf(row: Row): Track {
  return {
    values: new Float64Array(row.length * POINTS).map((_, i) => row[i % row.length] ?? Number.NaN),
    columns: row.length,
    usedAt: 0,
  }
}
