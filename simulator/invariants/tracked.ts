import type { JobEvent } from '../../src/shared/protocol/rest/tracked-read-schemas.ts'
import type { JobStatus } from '../../src/shared/protocol/rest/tracked-schemas.ts'
import { violated } from './violation.ts'

const ENDS: readonly string[] = ['completed', 'failed', 'removed']

/** What the clients have been told of one job. Times are those of the world; infinite: it has not happened. */
type Job = {
  readonly priority: number
  readonly isDelayed: boolean
  readonly attemptsMax: number
  readonly sentAt: number
  addedAt: number
  /** When its completion, or its removal, was confirmed. */
  endedAt: number
  mayBeRemoved: boolean
  /** True if a purge of dead jobs may have met it. */
  mayBePurged: boolean
  /** The results with which workers have tried to complete it. */
  readonly successes: Set<string>
  /** That of the attempt whose completion was confirmed. */
  result: string | null
  readonly events: JobEvent[]
}

/** Judges the statuses, results, priorities and events of the tracked jobs of one queue. */
export class TrackedInvariants {
  readonly jobs = new Map<string, Job>()
  /** The job of the last event that has told of a failure. */
  lastFailed: string | undefined
  readonly #now: () => number
  /** The purges that may still take effect. */
  readonly #purges = new Set<{ readonly takesDead: boolean }>()
  /** True once the queue may have dropped records, and the schedule statuses, without an event. */
  #isDisturbed = false
  readonly #mayGoOn = new Set<string>()
  /** The run id and the due time of each job's first attempt. */
  readonly #keys = new Map<string, string>()
  /** When a worker first had each run of the repeating job, by the time at which that was due. */
  readonly #runs = new Map<number, number>()

  constructor(now: () => number) {
    this.#now = now
  }

  sending(id: string, facts: Pick<Job, 'priority' | 'isDelayed' | 'attemptsMax'>): void {
    const never = Number.POSITIVE_INFINITY
    this.jobs.set(id, {
      ...facts,
      sentAt: this.#now(),
      addedAt: never,
      endedAt: never,
      mayBeRemoved: this.#purges.size > 0,
      mayBePurged: this.#purges.values().some(({ takesDead }) => takesDead),
      successes: new Set(),
      result: null,
      events: [],
    })
  }

  added(id: string): void {
    this.jobs.get(id)!.addedAt = this.#now()
  }

  removing(id: string): void {
    this.jobs.get(id)!.mayBeRemoved = true
  }

  /** Returns a function for when the purge is known to be over. */
  purging(takesDead: boolean): () => void {
    this.disturbing()
    const purge = { takesDead }
    this.#purges.add(purge)
    for (const job of this.jobs.values()) {
      job.mayBeRemoved = true
      job.mayBePurged ||= takesDead
    }
    return () => void this.#purges.delete(purge)
  }

  /** For a retry or redrive without a response, which may take effect after the workers have stopped. `id` left out: any job. */
  retriedInDoubt(id?: string): void {
    for (const [one, { events }] of this.jobs)
      if (id === undefined ? events.some(({ event }) => event === 'failed') : one === id)
        this.#mayGoOn.add(one)
  }

  disturbing(): void {
    this.#isDisturbed = true
  }

  /** `job`: names it among all that have had its id. */
  keyed(job: string, runId: string, dueAt: string): void {
    const [first = `${runId} due at ${dueAt}`] = [this.#keys.get(job)]
    if (first !== `${runId} due at ${dueAt}`)
      violated('Q19', `${job} was ${first}, and is ${runId} due at ${dueAt}`)
    this.#keys.set(job, first)
  }

  /** For an attempt at a run of the repeating job, which skips while its last run is unfinished. */
  runBegan(dueAt: number, askedAt: number): void {
    const later = this.#runs.entries().find(([due, beganAt]) => due > dueAt && beganAt < askedAt)
    if (later !== undefined && !this.#isDisturbed)
      violated('Q19', `the run due at ${dueAt} has an attempt after the one due at ${later[0]} has begun`)
    if (!this.#runs.has(dueAt)) this.#runs.set(dueAt, this.#now())
  }

  completing(id: string, result: string): void {
    this.jobs.get(id)!.successes.add(result)
  }

  #checkSuccess(id: string, result: string | null | undefined): void {
    if (!this.jobs.get(id)!.successes.has(result ?? ''))
      violated('Q18', `${id} is completed with ${result}, and no worker has said so`)
  }

  removed(id: string): void {
    const job = this.jobs.get(id)!
    job.endedAt = Math.min(job.endedAt, this.#now())
  }

  began({ id, attempts }: JobStatus, askedAt: number): void {
    const { endedAt, attemptsMax } = this.jobs.get(id)!
    if (askedAt > endedAt)
      violated('Q15', `${id} begins at ${askedAt}, and was completed or removed by ${endedAt}`)
    if (attempts >= attemptsMax)
      violated('Q15', `${id} begins after ${attempts} of its ${attemptsMax} attempts`)
  }

  completed(id: string, result: string): void {
    const job = this.jobs.get(id)!
    // A worker is not told that its job was removed.
    if (job.mayBeRemoved) return
    if (job.result !== null && job.result !== result)
      violated('Q15', `two attempts have completed ${id}: "${job.result}" and "${result}"`)
    job.result = result
    job.endedAt = Math.min(job.endedAt, this.#now())
  }

  read(id: string, status: JobStatus | null, askedAt: number): void {
    const { addedAt, endedAt, mayBeRemoved, result } = this.jobs.get(id)!
    if (status?.state === 'completed') this.#checkSuccess(id, status.result)
    if (status === null) {
      if (askedAt > addedAt && !mayBeRemoved) violated('Q15', `${id} was added, and has no status`)
    } else if (askedAt > endedAt && (result === null || status.result !== result))
      violated(
        'Q15',
        `${id} has ended with ${result ?? 'its removal'}, and is ${status.state} with ${status.result}`,
      )
  }

  heard(event: JobEvent): void {
    const { events, mayBePurged } = this.jobs.get(event.id ?? '') ?? {}
    if (events === undefined) return
    if (event.event === 'completed') this.#checkSuccess(event.id!, event.result)
    const before = events.at(-1)?.event
    if (event.event === 'failed') this.lastFailed = event.id
    // A purge takes the status before the dead letter. A retry in between adds a direct job again, or reopens a record, whose worker
    // begins a new status.
    const beginsAnew = before === 'failed' && mayBePurged && ['added', 'active'].includes(event.event)
    const isRetried = before === 'failed' && event.event === 'waiting'
    const fits =
      before === undefined
        ? event.event === 'added'
        : beginsAnew ||
          (event.event !== 'added' &&
            (!ENDS.includes(before) || isRetried || (event.event === 'removed' && before !== 'removed')))
    if (!fits)
      violated('Q17', `${event.id} has the event ${event.event} after [${events.map(one => one.event)}]`)
    events.push(event)
  }

  /** For a job that will change no more, when all events are read. */
  checkEnd(id: string, status: JobStatus | null): void {
    if (status !== null && !ENDS.includes(status.state) && this.#mayGoOn.has(id)) return
    // A purge emits no events.
    if (status === null && this.#isDisturbed) return
    const last = this.jobs.get(id)!.events.at(-1)
    if (last?.event !== (status?.state ?? 'removed') || (last.result ?? null) !== (status?.result ?? null))
      violated(
        'Q17',
        `${id} is ${status?.state ?? 'removed'} with ${status?.result}, and its last event is ${JSON.stringify(last)}`,
      )
  }

  /** `ids`: of the records of the queue, in their order. */
  checkOrder(ids: readonly string[]): void {
    const firsts = [...new Set(ids)].flatMap(id => (this.jobs.has(id) ? [{ id, ...this.jobs.get(id)! }] : []))
    for (const [i, passing] of firsts.entries()) {
      const passed = firsts
        .slice(i + 1)
        .find(job => !job.isDelayed && job.priority <= passing.priority && job.addedAt < passing.sentAt)
      if (passed !== undefined)
        violated(
          'Q16',
          `${passing.id} with priority ${passing.priority} has reached the queue before ${passed.id} with ${passed.priority}, which was added earlier`,
        )
    }
  }
}
