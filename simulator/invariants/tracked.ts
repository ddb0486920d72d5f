import type { JobEvent, JobStatus } from '../../src/shared/protocol/rest/tracked-schemas.ts'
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
  /** That of the attempt whose completion was confirmed. */
  result: string | null
  readonly events: JobEvent[]
}

/** Judges the statuses, results, priorities and events of the tracked jobs of one queue with one partition. */
export class TrackedInvariants {
  readonly jobs = new Map<string, Job>()
  readonly #now: () => number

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
      mayBeRemoved: false,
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
    if (status === null) {
      if (askedAt > addedAt && !mayBeRemoved) violated('Q15', `${id} was added, and has no status`)
    } else if (askedAt > endedAt && (result === null || status.result !== result))
      violated(
        'Q15',
        `${id} has ended with ${result ?? 'its removal'}, and is ${status.state} with ${status.result}`,
      )
  }

  heard(event: JobEvent): void {
    const { events } = this.jobs.get(event.id ?? '') ?? {}
    if (events === undefined) return
    const before = events.at(-1)?.event
    const fits =
      before === undefined
        ? event.event === 'added'
        : event.event !== 'added' &&
          (!ENDS.includes(before) || (event.event === 'removed' && before !== 'removed'))
    if (!fits)
      violated('Q17', `${event.id} has the event ${event.event} after [${events.map(one => one.event)}]`)
    events.push(event)
  }

  /** For a job that will change no more, when all events are read. */
  checkEnd(id: string, status: JobStatus | null): void {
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
