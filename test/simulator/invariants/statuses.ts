import type { JobEvent } from 'dmq-wire/rest/job-read-schemas'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import { excused } from '../excuses.ts'
import { violated } from './violation.ts'

const ENDS: readonly string[] = ['completed', 'failed', 'removed']

/** What the clients have been told of one job. Times are those of the world; infinite: it has not happened. */
type Job = {
  readonly priority: number
  readonly delayMs: number
  readonly attemptsMax: number
  readonly sentAt: number
  addedAt: number
  /** When its completion, or its removal, was confirmed. */
  endedAt: number
  /** True if any purge may have met it. A purge leaves completed jobs. */
  mayBeDropped: boolean
  removal: 'none' | 'asked' | 'confirmed'
  /** True if an operator may have ended its delay. */
  mayBeRetried: boolean
  /** The results with which workers have tried to complete it. */
  readonly successes: Set<string>
  /** That of the attempt whose completion was confirmed. */
  result: string | null
  /** The first completion that was confirmed when the job may have been removed. */
  doubtful: { readonly result: string; readonly at: number } | null
  readonly events: JobEvent[]
}

/** Judges the statuses, results, priorities and events of the jobs of one queue. */
export class StatusInvariants {
  readonly jobs = new Map<string, Job>()
  /** The job of the last event that has told of a failure. */
  lastFailed: string | undefined
  readonly #now: () => number
  /** The purges that may still take effect. */
  readonly #purges = new Set<object>()
  readonly #mayGoOn = new Set<string>()
  /** The run id and the due time of each job's first attempt. */
  readonly #keys = new Map<string, string>()
  /** When a worker first had each run of the repeating job, by the time at which that was due. */
  readonly #runs = new Map<number, number>()

  constructor(now: () => number) {
    this.#now = now
  }

  sending(id: string, facts: Pick<Job, 'priority' | 'delayMs' | 'attemptsMax'>): void {
    const never = Number.POSITIVE_INFINITY
    this.jobs.set(id, {
      ...facts,
      sentAt: this.#now(),
      addedAt: never,
      endedAt: never,
      mayBeDropped: this.#purges.size > 0,
      mayBeRetried: false,
      successes: new Set(),
      removal: 'none',
      result: null,
      doubtful: null,
      events: [],
    })
  }

  added(id: string): void {
    this.jobs.get(id)!.addedAt = this.#now()
  }

  removing(id: string): void {
    const job = this.jobs.get(id)!
    if (job.removal === 'none') job.removal = 'asked'
  }

  /** Returns a function for when the purge is known to be over. */
  purging(): () => void {
    const purge = {}
    this.#purges.add(purge)
    for (const job of this.jobs.values()) job.mayBeDropped ||= job.result === null
    return () => void this.#purges.delete(purge)
  }

  /** For a retry or redrive without a response, which may take effect after the workers have stopped. `id` left out: any job. */
  retriedInDoubt(id?: string): void {
    for (const [one, { events }] of this.jobs)
      if (id === undefined ? events.some(({ event }) => event === 'failed') : one === id)
        this.#mayGoOn.add(one)
  }

  retrying(id: string): void {
    this.jobs.get(id)!.mayBeRetried = true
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
    if (later !== undefined)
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
    job.removal = 'confirmed'
    job.endedAt = Math.min(job.endedAt, this.#now())
  }

  began({ id, attempts }: JobStatus, askedAt: number, skewMs: number): void {
    const { sentAt, delayMs, mayBeRetried, endedAt, attemptsMax, doubtful } = this.jobs.get(id)!
    if (!mayBeRetried && this.#now() < sentAt + delayMs - skewMs)
      violated('Q4', `${id} begins at ${this.#now()}, and is not due before ${sentAt + delayMs}`)
    if (askedAt > endedAt)
      violated('Q15', `${id} begins at ${askedAt}, and was completed or removed by ${endedAt}`)
    if (doubtful !== null && askedAt > doubtful.at) excused('completed-after-removal', true, id)
    if (attempts >= attemptsMax)
      violated('Q15', `${id} begins after ${attempts} of its ${attemptsMax} attempts`)
  }

  completed(id: string, result: string): void {
    const job = this.jobs.get(id)!
    const mayBeRemoved = job.mayBeDropped || job.removal !== 'none'
    const first = job.result ?? job.doubtful?.result ?? result
    if (first !== result && !excused('completed-after-removal', mayBeRemoved, id))
      violated('Q15', `two attempts have completed ${id}: "${first}" and "${result}"`)
    if (mayBeRemoved) job.doubtful ??= { result, at: this.#now() }
    else {
      job.result = result
      job.endedAt = Math.min(job.endedAt, this.#now())
    }
  }

  read(id: string, status: JobStatus | null, askedAt: number): void {
    const { addedAt, endedAt, mayBeDropped, removal, result, doubtful } = this.jobs.get(id)!
    if (status?.state === 'completed') this.#checkSuccess(id, status.result)
    if (status === null) {
      if (askedAt <= addedAt || removal === 'confirmed') return
      if (
        !excused('removal-in-doubt', removal === 'asked', id) &&
        !excused('purge-takes-status', mayBeDropped, id)
      )
        violated('Q15', `${id} was added, and has no status`)
    } else if (askedAt > endedAt && (result === null || status.result !== result))
      violated(
        'Q15',
        `${id} has ended with ${result ?? 'its removal'}, and is ${status.state} with ${status.result}`,
      )
    else if (doubtful !== null && askedAt > doubtful.at && status.result !== doubtful.result)
      excused('completed-after-removal', true, id)
  }

  heard(event: JobEvent): void {
    const { events } = this.jobs.get(event.id ?? '') ?? {}
    if (events === undefined) return
    if (event.event === 'completed') this.#checkSuccess(event.id!, event.result)
    const before = events.at(-1)?.event
    if (event.event === 'failed') this.lastFailed = event.id
    const isRetried = before === 'failed' && event.event === 'waiting'
    const fits =
      before === undefined
        ? event.event === 'added'
        : event.event !== 'added' &&
          (!ENDS.includes(before) || isRetried || (event.event === 'removed' && before !== 'removed'))
    if (!fits)
      violated('Q17', `${event.id} has the event ${event.event} after [${events.map(one => one.event)}]`)
    events.push(event)
  }

  /** For a job that will change no more, when all events are read. */
  checkEnd(id: string, status: JobStatus | null): void {
    const { events, mayBeDropped } = this.jobs.get(id)!
    const last = events.at(-1)
    if (last?.event === (status?.state ?? 'removed') && (last.result ?? null) === (status?.result ?? null))
      return
    const isExcused =
      status === null
        ? excused('gone-without-event', mayBeDropped, id)
        : excused('retry-in-doubt', !ENDS.includes(status.state) && this.#mayGoOn.has(id), id)
    if (!isExcused)
      violated(
        'Q17',
        `${id} is ${status?.state ?? 'removed'} with ${status?.result}, and its last event is ${JSON.stringify(last)}`,
      )
  }

  /** For when all events are read. Those of one transaction have the same first part of their cursors, and its jobs begin together. */
  checkOrder(): void {
    const firsts = [...this.jobs].flatMap(([id, job]) => {
      const first = job.events.find(({ event }) => event === 'active')
      return first === undefined ? [] : { id, ...job, beganIn: Number.parseInt(first.cursor, 10) }
    })
    for (const passing of firsts) {
      const passed = firsts.find(
        ({ beganIn, delayMs, priority, addedAt }) =>
          beganIn > passing.beganIn &&
          delayMs === 0 &&
          priority <= passing.priority &&
          addedAt < passing.sentAt,
      )
      if (passed !== undefined)
        violated(
          'Q16',
          `${passing.id} with priority ${passing.priority} has begun before ${passed.id} with ${passed.priority}, which was added earlier`,
        )
    }
  }
}
