// A *mailbox* has the signals with one name that no job has taken yet, the oldest first.

import { limitFault } from 'dmq-wire/base/durable-limits'
import type { Status } from './status.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000

/** A run id names a job that exists. An id or a key may get its job later. */
export type Addressee = { readonly runId: string } | { readonly id: string } | { readonly keyHash: number }

/** `until`: no job that is added later gets it. One that was there by then does, however long that takes. `turn`: a later signal has a higher one. */
export type Signal = {
  readonly value: string
  readonly bytes: number
  readonly until: number
  readonly turn: number
  /** It is not kept for later jobs at all. Turns tell those, since the time of an event is its producer's. */
  readonly isForPresent?: true | undefined
}

export type Mailbox = { readonly to: Addressee; readonly name: string; readonly signals: readonly Signal[] }

/** A text says why it takes no such signal. */
export function withSignal(box: Mailbox, signal: Signal): Mailbox | string {
  const bytes = box.signals.reduce((sum, kept) => sum + kept.bytes, 0)
  const fault = limitFault('signals', { count: box.signals.length, bytes }, signal.bytes)
  return fault ?? { ...box, signals: [...box.signals, signal] }
}

/** Returns the oldest signal that is meant for a job, and what is left of its mailbox. Null: there is none. */
export function takenBy(
  boxes: readonly Mailbox[],
  job: Status,
): { readonly value: string; readonly left: Mailbox } | null {
  const meant = boxes.flatMap(box => {
    const signal = box.signals.find(one => 'runId' in box.to || isInTime(job, one))
    return signal === undefined ? [] : [{ box, signal }]
  })
  const [oldest] = meant.sort((a, b) => a.signal.turn - b.signal.turn)
  if (oldest === undefined) return null
  const { box, signal } = oldest
  return { value: signal.value, left: { ...box, signals: box.signals.filter(one => one !== signal) } }
}

function isInTime(job: Status, { until, turn, isForPresent }: Signal): boolean {
  return isForPresent ? (job.serial ?? 0) <= turn : existsSince(job) <= until
}

/** The job of an event counts from the time of that event, also if it has waited in its topic. */
export function existsSince({ addedAt, takenInAt }: Status): number {
  return takenInAt ?? addedAt
}

/** `jobsSince`: since when the oldest unfinished or dead job of its addressee exists; infinite if there is none. */
export function withoutExpired(box: Mailbox, jobsSince: number, now: number): Mailbox {
  return { ...box, signals: box.signals.filter(({ until }) => until > now || jobsSince <= until) }
}

/** Returns when to look whether signals have expired. A look may go through all jobs, so those of one minute share one. */
export function nextLookAt({ signals }: Mailbox, now: number): number {
  const first = Math.min(...signals.map(({ until }) => (until > now ? until : now + DAY_MS)))
  return Math.ceil(first / MINUTE_MS) * MINUTE_MS
}
