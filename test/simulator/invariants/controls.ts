import { excused } from '../excuses.ts'
import { violated } from './violation.ts'

/** One attempt as its worker has seen it. All times are epoch milliseconds of the world. */
export type Attempt = {
  readonly offset: number
  readonly value: string
  readonly key: string | null
  readonly id: string | null
  readonly runId: string | null
  readonly dueAt: number
  /** When its record was written, by the clock of some node. */
  readonly writtenAt: number
  /** It was acquired between these times. */
  readonly askedAt: number
  readonly gotAt: number
  /** It holds its lock until then at least. */
  heldUntil: number
  /** When its acceptance was first sent. */
  acceptedAt: number
}

/** `slowDuplicate`: the response was so slow that it may be that of a repeat between two nodes. */
type Sent = 'stored' | 'duplicate' | 'slowDuplicate'

export type ControlRules = {
  readonly perSecond: number
  readonly burst: number
  readonly runningMax: number
  readonly runningPerKey: number
  readonly everyMs: number
  readonly windowMs: number
  readonly skewMs: number
}

/** Clocks that are set back and forth give a rate a fresh burst each time. */
const STEADY_SKEW_MS = 10

/** Judges limits, removals, and unique and repeating jobs, by what workers and senders were told. */
export class ControlInvariants {
  readonly attempts: Attempt[] = []
  readonly #rules: ControlRules
  /** By how much the clocks of schedules were behind those of their nodes, in each stretch of time. */
  readonly lags: { readonly from: number; readonly to: number; readonly ms: number }[] = []
  /** By offsets: when the removal was confirmed. */
  readonly #removed = new Map<number, number>()
  /** The due times that the schedule has named for the repeating job whose runs may overlap. */
  readonly #promised = new Set<number>()
  /** By values: what their senders were told. */
  readonly #sent = new Map<string, Sent>()

  constructor(rules: ControlRules) {
    this.#rules = rules
  }

  /** Returns whether a limit is reached with it. */
  began(attempt: Attempt): boolean {
    const { runningMax, runningPerKey, everyMs, skewMs } = this.#rules
    const { offset, value, key, askedAt, gotAt, dueAt } = attempt
    this.attempts.push(attempt)
    if (askedAt > (this.#removed.get(offset) ?? Number.POSITIVE_INFINITY))
      violated(
        'Q11',
        `offset ${offset} begins an attempt at ${gotAt}, and was removed at ${this.#removed.get(offset)}`,
      )
    if (this.#mustNotCome(value)) violated('Q10', `"${value}" was called a duplicate, and has come`)
    if (value.startsWith('repeat') && (dueAt % everyMs !== 0 || gotAt < dueAt - skewMs))
      violated('Q9', `a run that is due at ${dueAt} comes at ${gotAt}`)

    const running = this.attempts.filter(({ heldUntil }) => heldUntil > gotAt)
    const ofKey = running.filter(other => key !== null && other.key === key)
    if (running.length > runningMax || ofKey.length > runningPerKey)
      violated(
        'Q12',
        `the offsets ${running.map(one => `${one.offset} (${one.key})`)} run together at ${gotAt}`,
      )
    this.#checkRate(gotAt)
    return running.length === runningMax || ofKey.length === runningPerKey
  }

  /** All attempts that were asked for since a time were acquired between then and now. */
  #checkRate(now: number): void {
    const { perSecond, burst, skewMs } = this.#rules
    const times = this.attempts
      .slice(-200)
      .map(({ askedAt }) => askedAt)
      .sort((a, b) => b - a)
    const i = times.findIndex((since, i) => i + 1 > burst + (perSecond * (now - since + 2 * skewMs)) / 1_000)
    if (i >= 0 && !excused('rate-by-jumping-clock', skewMs > STEADY_SKEW_MS))
      violated('Q12', `${i + 1} jobs have begun within ${now - times[i]!} ms`)
  }

  removed(offset: number, now: number): void {
    this.#removed.set(offset, Math.min(now, this.#removed.get(offset) ?? now))
  }

  /** Missed times are merged into a late run, so the next one is never further ahead than its interval. */
  promised(dueAt: number, now: number): void {
    const { everyMs, skewMs } = this.#rules
    if (dueAt > now + everyMs + skewMs) violated('Q9', `the next run is at ${dueAt}, and it is ${now}`)
    this.#promised.add(dueAt)
  }

  sent(value: string, result: Sent): void {
    this.#sent.set(value, result)
    if (this.attempts.some(one => one.value === value) && this.#mustNotCome(value))
      violated('Q10', `"${value}" has come, and is called a duplicate`)
  }

  /** For a job that has come. */
  #mustNotCome(value: string): boolean {
    const result = this.#sent.get(value) ?? 'stored'
    return result !== 'stored' && !excused('slow-duplicate-comes', result === 'slowDuplicate', value)
  }

  /** Names a job that has still to come, of those that were due before a time. Null: there is none. */
  missingBefore(time: number): string | null {
    const dueTimes = new Set(this.attempts.filter(({ id }) => id === 'overlapping').map(({ dueAt }) => dueAt))
    const run = this.#promised.values().find(dueAt => dueAt < time && !dueTimes.has(dueAt))
    if (run !== undefined) return `the run of ${run} has not come`
    const values = new Set(this.attempts.map(({ value }) => value))
    const [value] =
      this.#sent.entries().find(([one, result]) => result === 'stored' && !values.has(one)) ?? []
    return value === undefined ? null : `the unique job "${value}" has not come`
  }

  /** Checks the runs of each id, once all have come. Returns how often an id was taken again. */
  checkRuns(): number {
    const { windowMs, skewMs } = this.#rules
    let again = 0
    for (const [id, attempts] of Map.groupBy(this.attempts, one => one.id)) {
      if (id === null) continue
      const runs = [
        ...Map.groupBy(
          attempts.toSorted((a, b) => a.offset - b.offset),
          one => one.runId,
        ).values(),
      ]
      for (const [i, run] of runs.entries()) {
        const [next] = run
        if (run.at(-1)!.offset !== next!.offset)
          violated(
            'Q13',
            `the run ${next!.runId} is at the offsets ${next!.offset} and ${run.at(-1)!.offset}`,
          )
        const before = runs[i - 1]
        if (before === undefined || id === 'overlapping') continue
        const freeAt = id.startsWith('window')
          ? this.#windowStartOf(before[0]!) + windowMs
          : Math.min(...before.map(({ acceptedAt }) => acceptedAt))
        if (next!.writtenAt < freeAt - 2 * skewMs)
          violated(
            id === 'alone' ? 'Q9' : 'Q10',
            `offset ${next!.offset} has the id ${id} at ${next!.writtenAt}, which offset ${before[0]!.offset} takes until ${freeAt}`,
          )
        if (id.startsWith('window'))
          excused('window-by-slow-clock', next!.writtenAt < before[0]!.writtenAt + windowMs - 2 * skewMs)
        if (id !== 'alone') again += 1
      }
    }
    return again
  }

  /** A window opens after the write, by the schedule's clock. That follows a slow controller, and catches up with the next one. */
  #windowStartOf({ writtenAt }: Attempt): number {
    return this.lags
      .filter(({ to }) => to >= writtenAt)
      .reduce((start, { from, ms }) => Math.min(start, Math.max(from, writtenAt) - ms), writtenAt)
  }
}
