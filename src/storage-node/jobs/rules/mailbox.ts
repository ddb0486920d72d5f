// A *mailbox* has the signals with one name that no job has taken yet, the oldest first.

import { limitFault } from '../../../shared/protocol/rest/durable-limits.ts'

const MINUTE_MS = 60_000
const DAY_MS = 86_400_000

/** A run id names a job that exists. An id or a key may get its job later. */
export type Addressee = { readonly runId: string } | { readonly id: string } | { readonly keyHash: number }

/** `until`: no job that is added later gets it. One that was there by then does, however long that takes. */
export type Signal = { readonly value: string; readonly until: number }

export type Mailbox = { readonly to: Addressee; readonly name: string; readonly signals: readonly Signal[] }

/** A text says why it takes no such signal. */
export function withSignal(box: Mailbox, signal: Signal): Mailbox | string {
  const bytes = box.signals.reduce((sum, { value }) => sum + Buffer.byteLength(value), 0)
  const fault = limitFault('signals', { count: box.signals.length, bytes }, Buffer.byteLength(signal.value))
  return fault ?? { ...box, signals: [...box.signals, signal] }
}

/** Returns the first signal that is meant for a job, and what is left. Null: there is none. */
export function takenBy(
  box: Mailbox,
  addedAt: number,
): { readonly value: string; readonly left: Mailbox } | null {
  const index = box.signals.findIndex(({ until }) => 'runId' in box.to || addedAt <= until)
  return index < 0
    ? null
    : { value: box.signals[index]!.value, left: { ...box, signals: box.signals.toSpliced(index, 1) } }
}

/** `hasJobs`: its addressee has a job that is unfinished or dead. */
export function withoutExpired(box: Mailbox, hasJobs: boolean, now: number): Mailbox {
  return hasJobs ? box : { ...box, signals: box.signals.filter(({ until }) => until > now) }
}

/** Returns when to look whether signals have expired. A look may go through all jobs, so those of one minute share one. */
export function nextLookAt({ signals }: Mailbox, now: number): number {
  const first = Math.min(...signals.map(({ until }) => (until > now ? until : now + DAY_MS)))
  return Math.ceil(first / MINUTE_MS) * MINUTE_MS
}
