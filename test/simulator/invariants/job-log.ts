import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { excused } from '../excuses.ts'
import type { Status } from '../job-internals.ts'
import type { CommittedRecords } from './brokers-outcomes.ts'
import { violated } from './violation.ts'

export type JobLogParts = {
  readonly now: () => number
  /** A lock lasts so long at least, by any clock. */
  readonly lockMs: () => number
  /** Return all that was ever committed in the schedule, and in the topic of dead letters. */
  readonly schedule: () => CommittedRecords
  readonly letters: () => CommittedRecords
}

/** A record of the queue's topic. Times are those of the world; infinite: it has not happened. */
type TopicRecord = {
  isAcknowledged: boolean
  hasRun: boolean
  completedAt: number
  /** The lock of each attempt, by its number. A second job of the record would count from 1 again. */
  readonly locks: Map<number, number | null | undefined>
}

/** Judges the locks and the dead letters of a queue by what its log has committed, and the jobs that it makes of records. */
export class JobLogInvariants {
  readonly #parts: JobLogParts
  /** By their values. */
  readonly #records = new Map<string, TopicRecord>()
  /** By job: the last lock that a worker has got, and has not begun to end. */
  readonly #live = new Map<string, { readonly lock: number; readonly until: number }>()
  /** By job: its committed locks. */
  readonly #locks = new Map<string, Set<number>>()
  /** By job: the turns of its committed deaths that want a dead letter. */
  readonly #deaths = new Map<string, Set<number>>()
  /** By job: how often it may have been retried or removed, each of which may spare it a dead letter. */
  readonly #spared = new Map<string, number>()
  /** The jobs whose last status owes a dead letter. */
  readonly #dying = new Set<string>()
  #wasRedriven = false
  #scheduleSeen = 0
  #wasPurged = false

  constructor(parts: JobLogParts) {
    this.#parts = parts
  }

  #readSchedule(): void {
    const committed = this.#parts.schedule()
    for (; this.#scheduleSeen < committed.length; this.#scheduleSeen++) {
      const { value } = committed[this.#scheduleSeen]!.record
      if (this.#dying.size > 0 && value.includes('"list":')) this.#noteRevival(JSON.parse(value))
      if (!value.includes('"claim":') && !value.includes('"isLetterDue":true')) continue
      const { id, claim, turn, isLetterDue } = JSON.parse(value) as Status
      if (isLetterDue) this.#dying.add(id)
      if (isLetterDue) this.#deaths.set(id, (this.#deaths.get(id) ?? new Set()).add(turn))
      else if (claim !== undefined) this.#locks.set(id, (this.#locks.get(id) ?? new Set()).add(claim.lock))
    }
  }

  #noteRevival({ id, list }: Status): void {
    if (this.#dying.delete(id) && list !== 'failed' && this.#wasRedriven) this.changing(id)
  }

  /** It also takes the jobs whose dead letters are not written yet. */
  redriving(): void {
    this.#readSchedule()
    this.#wasRedriven = true
  }

  /** For each attempt that a worker gets. */
  locked({ id, addedAt, lock }: JobStatus, askedAt: number): void {
    const job = `${id} added at ${addedAt}`
    const before = this.#live.get(job)
    if (before !== undefined && before.lock !== lock && this.#parts.now() < before.until)
      violated('Q20', `${job} gets the lock ${lock}, and its lock ${before.lock} lasts until ${before.until}`)
    this.#readSchedule()
    if (this.#locks.get(id)?.has(lock!) !== true)
      violated('Q20', `a worker has got ${id} with the lock ${lock}, which is not committed`)
    if (lock! > (before?.lock ?? 0))
      this.#live.set(job, { lock: lock!, until: askedAt + this.#parts.lockMs() })
  }

  ending({ id, addedAt, lock }: JobStatus): void {
    const job = `${id} added at ${addedAt}`
    if (this.#live.get(job)?.lock === lock) this.#live.delete(job)
  }

  /** Returns the value for another record. */
  writing(): string {
    const value = `r${this.#records.size}`
    this.#records.set(value, {
      isAcknowledged: false,
      hasRun: false,
      completedAt: Number.POSITIVE_INFINITY,
      locks: new Map(),
    })
    return value
  }

  written(value: string): void {
    this.#records.get(value)!.isAcknowledged = true
  }

  isRecord(value: unknown): value is string {
    return this.#records.has(value as string)
  }

  recordBegan(value: string, { starts, lock }: JobStatus, askedAt: number): void {
    const record = this.#records.get(value)!
    record.hasRun = true
    if (askedAt > record.completedAt)
      violated('Q21', `${value} begins at ${askedAt}, and was completed by ${record.completedAt}`)
    if ((record.locks.get(starts) ?? lock) !== lock)
      violated(
        'Q21',
        `${value} has become two jobs: attempt ${starts} had the lock ${record.locks.get(starts)}, and has ${lock}`,
      )
    record.locks.set(starts, lock)
  }

  recordCompleted(value: string): void {
    const record = this.#records.get(value)!
    record.completedAt = Math.min(record.completedAt, this.#parts.now())
  }

  /** For a retry or a removal, whatever its outcome. */
  changing(id: string): void {
    this.#spared.set(id, (this.#spared.get(id) ?? 0) + 1)
  }

  purging(): void {
    this.#wasPurged = true
  }

  get deathCount(): number {
    this.#readSchedule()
    return this.#deaths.size
  }

  /** Names a rule and what it still waits for; null: nothing. `valueOfJob`: undefined for a job whose value others share. */
  missing(valueOfJob: (id: string) => string | undefined): [invariant: string, text: string] | null {
    const records = [...this.#records].flatMap(([value, { isAcknowledged, hasRun }]) =>
      isAcknowledged && !hasRun ? value : [],
    )
    if (records.length > 0 && !this.#wasPurged)
      return ['Q21', `the record ${records[0]} has not become a job`]
    const jobs = this.#lackingLetters(valueOfJob)
    const owed = jobs.find(({ isSpared }) => !isSpared)
    if (owed !== undefined && !this.#wasPurged)
      return ['Q22', `${owed.id} has died ${owed.deaths} times, and has ${owed.count} dead letters`]

    // The wait ends here, so only now is it known what never came.
    for (const value of records) excused('purge-takes-record', true, value)
    for (const { id, isSpared } of jobs)
      excused(isSpared ? 'change-spares-letter' : 'purge-spares-letter', true, id)
    return null
  }

  #lackingLetters(valueOfJob: (id: string) => string | undefined) {
    this.#readSchedule()
    const letters = Map.groupBy(this.#parts.letters(), ({ record }) => record.value)
    return [...this.#deaths].flatMap(([id, { size: deaths }]) => {
      const value = valueOfJob(id)
      const count = value === undefined ? deaths : (letters.get(value)?.length ?? 0)
      return count < deaths
        ? { id, deaths, count, isSpared: count >= deaths - (this.#spared.get(id) ?? 0) }
        : []
    })
  }
}
