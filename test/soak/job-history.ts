// What workers write down, and the rules that it is checked by. Times are milliseconds of the machine's monotonic clock,
// which all processes share.

import { appendFileSync, readFileSync } from 'node:fs'

/** A queue, and its topic. */
export const QUEUE = 'soaked'
/** A share group on that topic. */
export const GROUP = 'sharing'
export const LOCK_MS = 5_000

/** A job with its number. `place`: its run id in a queue, and its partition and offset in a share group. */
export type Delivery = { readonly place: string; readonly job: number; readonly attempt: number }

/**
 * `delivered`: `at` is when the request began. `accepting`: the acceptance is about to be sent. `accepted`: it was answered at
 * `at`; `isHeld`: the lock cannot have ended before.
 */
export type JobEvent = Delivery & {
  readonly kind: 'delivered' | 'accepting' | 'accepted'
  readonly at: number
  readonly isHeld?: boolean
}

export function timeOf(nanoseconds = process.hrtime.bigint()): number {
  return Number(nanoseconds / 1_000n) / 1_000
}

/** A job's number decides what workers do with it. */
export function outcomeOf({ job, attempt }: Omit<Delivery, 'place'>): 'accept' | 'release' | 'reject' {
  if (job % 100 === 1) return 'reject'
  return job % 100 === 2 || (job % 20 === 3 && attempt === 1) ? 'release' : 'accept'
}

/** Writes at once, since the process may be killed at any time. */
export function note(file: string, events: readonly JobEvent[]): void {
  if (events.length > 0) appendFileSync(file, `\n${JSON.stringify(events)}.`)
}

/** A line without its full stop was cut off by a kill. */
export function eventsIn(file: string): JobEvent[] {
  const lines = readFileSync(file, 'utf8').split('\n')
  return lines.filter(line => line.endsWith('].')).flatMap(line => JSON.parse(line.slice(0, -1)))
}

export type History = {
  /** The jobs whose sends were acknowledged. */
  readonly sent: readonly { readonly job: number }[]
  readonly events: readonly JobEvent[]
  /** The jobs with a dead letter. */
  readonly dead: ReadonlySet<number>
}

export function violationsIn({ sent, events, dead }: History): string[] {
  const byJob = Map.groupBy(events, ({ job }) => job)
  return sent.flatMap(({ job }) => {
    const own = byJob.get(job) ?? []
    const places = new Set(own.map(({ place }) => place))
    // A worker that was killed never heard the answer to its acceptance.
    const isFinished = dead.has(job) || own.some(({ kind }) => kind === 'accepting')
    const again = own.find(one => one.kind === 'accepted' && own.some(other => comesAfter(other, one)))
    const faults = [
      !isFinished && 'is neither accepted nor has a dead letter',
      places.size > 1 && 'was stored twice',
      again !== undefined && 'came again after its acceptance was answered',
    ]
    return faults.filter(Boolean).map(fault => `job ${job} ${fault}: ${JSON.stringify(own)}`)
  })
}

/** A request that began earlier may have waited, so its attempt is looked at too. */
function comesAfter(delivery: JobEvent, accepted: JobEvent): boolean {
  if (delivery.kind !== 'delivered' || delivery.place !== accepted.place) return false
  return delivery.at > accepted.at || (accepted.isHeld === true && delivery.attempt > accepted.attempt)
}
