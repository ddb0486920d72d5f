import type { PublishedEvent } from 'dmq-wire/rest/durable-schemas'
import { VERDICT } from './handler-errors.ts'
import { messageOf } from './reasons.ts'

/** What a worker says of a job. */
export type Verdict =
  | { readonly type: 'accept' }
  | {
      readonly type: 'complete'
      readonly result?: string
      readonly resultError?: string
      readonly events?: readonly PublishedEvent[]
    }
  | { readonly type: 'wait'; readonly name: string; readonly signal?: string; readonly delayMs: number }
  | { readonly type: 'reject'; readonly reason: string }
  | {
      readonly type: 'release'
      readonly reason?: string
      readonly delayMs?: number
      readonly counts?: boolean
      readonly holdsQueue?: boolean
      readonly holdsKey?: boolean
      readonly resetsSteps?: boolean
    }

/** Events count only if the job completes. */
export function withEvents(verdict: Verdict, events: readonly PublishedEvent[] = []): Verdict {
  const completes = verdict.type === 'accept' || verdict.type === 'complete'
  return completes && events.length > 0 ? { ...verdict, type: 'complete', events } : verdict
}

/** Returns the verdict that a handler has chosen by what it threw. Null: it has just failed. */
export function chosenVerdict(thrown: unknown): Verdict | null {
  const chosen = (thrown as { [VERDICT]?: { type: 'reject' | 'release' } } | null | undefined)?.[VERDICT]
  return chosen === undefined ? null : { ...chosen, reason: messageOf(thrown) }
}
