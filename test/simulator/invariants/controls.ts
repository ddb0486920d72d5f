import { excused } from '../excuses.ts'
import { violated } from './violation.ts'

/** One attempt as its worker has seen it. All times are epoch milliseconds of the world. */
export type Attempt = {
  readonly value: string
  /** The id with which its job was sent, or the name of its repeating job; null: it is an event. */
  readonly id: string | null
  readonly runId: string
  readonly dueAt: number
  /** When its job was added, by the clock of its queue. */
  readonly addedAt: number
  /** It was acquired between these times. */
  readonly askedAt: number
  readonly gotAt: number
  /** When its acceptance was first sent. */
  acceptedAt: number
}

/** `slowDuplicate`: the response was so slow that it may be that of a repeat between two nodes. */
type Sent = 'stored' | 'duplicate' | 'slowDuplicate'

export type ControlRules = { readonly everyMs: number; readonly windowMs: number; readonly skewMs: number }

const isRun = ({ value }: Attempt): boolean => value.startsWith('repeat')

/** Judges removals, and unique and repeating jobs, by what workers and senders were told. */
export class ControlInvariants {
  readonly attempts: Attempt[] = []
  readonly #rules: ControlRules
  /** By run ids: when the removal was confirmed. */
  readonly #removed = new Map<string, number>()
  /** The due times that the schedule has named for the repeating job whose runs may overlap. */
  readonly #promised = new Set<number>()
  /** By values: what their senders were told. */
  readonly #sent = new Map<string, Sent>()

  constructor(rules: ControlRules) {
    this.#rules = rules
  }

  began(attempt: Attempt): void {
    const { everyMs, skewMs } = this.#rules
    const { id, runId, value, askedAt, gotAt, dueAt, addedAt } = attempt
    const removedAt = this.#removed.get(runId) ?? Number.POSITIVE_INFINITY
    if (askedAt > removedAt)
      violated('Q11', `${runId} begins an attempt at ${gotAt}, and was removed at ${removedAt}`)
    if (this.#mustNotCome(value)) violated('Q10', `"${value}" was called a duplicate, and has come`)
    if (isRun(attempt) && (dueAt % everyMs !== 0 || gotAt < dueAt - skewMs))
      violated('Q9', `a run that is due at ${dueAt} comes at ${gotAt}`)

    const first = this.attempts.find(
      other => other.id === id && (isRun(attempt) ? other.dueAt === dueAt : other.value === value),
    )
    if (first !== undefined && (first.runId !== runId || first.addedAt !== addedAt))
      violated(
        'Q13',
        `"${value}" is ${first.runId} added at ${first.addedAt}, and ${runId} added at ${addedAt}`,
      )
    this.attempts.push(attempt)
  }

  removed(runId: string, now: number): void {
    this.#removed.set(runId, Math.min(now, this.#removed.get(runId) ?? now))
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

  /**
   * Checks the jobs of each id, once all have come. Returns how often an id was taken again. `offsetOf`: of a unique job in the queue's
   * log. `lagMs`: the most by which the queue's clock has been behind that of the world, on which acceptances are timed.
   */
  checkRuns(offsetOf: (value: string) => number, lagMs: number): number {
    const { windowMs, skewMs } = this.#rules
    const rankOf = (attempt: Attempt): number => (isRun(attempt) ? attempt.dueAt : offsetOf(attempt.value))
    let again = 0
    for (const [id, attempts] of Map.groupBy(this.attempts, one => one.id)) {
      if (id === null || id === 'overlapping') continue
      const jobs = [...Map.groupBy(attempts, rankOf)].sort(([a], [b]) => a - b).map(([, job]) => job)
      for (const [i, before] of jobs.slice(0, -1).entries()) {
        const [first, next] = [before[0]!, jobs[i + 1]![0]!]
        const freeAt = id.startsWith('window')
          ? first.addedAt + windowMs
          : Math.min(...before.map(({ acceptedAt }) => acceptedAt)) - lagMs
        if (next.addedAt < freeAt - 2 * skewMs)
          violated(
            id === 'alone' ? 'Q9' : 'Q10',
            `${next.runId} has the id ${id} at ${next.addedAt}, which ${first.runId} takes until ${freeAt}`,
          )
        if (id !== 'alone') again += 1
      }
    }
    return again
  }
}
