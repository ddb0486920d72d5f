import { setTimeout as pause } from 'node:timers/promises'
import { Misses } from './misspelt.ts'

/** Limit for any wait. Only a wait that would never end takes so long; a slow machine must not look like one. */
const WAIT_MS = Number(process.env.DMQ_TEST_WAIT_MS ?? 150_000)
/** Limit for what may have waits inside it. It is longer, so that those fail first and tell more; the limit of a test is longer still. */
const OUTER_WAIT_MS = 2 * WAIT_MS

const PAUSE_MS = 10
/** Long waits ask less often: each question takes processor time from the nodes that are to become ready. */
const PAUSE_MS_MAX = 150
const STEADY_PAUSE_MS = 20

type What = string | (() => string)
type Attempt<T> = () => Promise<T | null | undefined | false>

/** Each returns something that a failed wait shows, such as the end of a log. A rare failure must explain itself: it may not be seen again. */
export const explainers = new Set<() => string>()

/**
 * Calls `attempt` again and again until it returns something: events can only be polled over HTTP. A `TypeError` means "not yet": `fetch`
 * throws one without an answer, and so does a look into an answer that lacks its part. Any other error ends the wait at once, and so does
 * a misspelt field of an answer.
 */
export function until<T>(what: What, attempt: Attempt<T>, timeoutMs = WAIT_MS): Promise<T> {
  return poll(what, attempt, timeoutMs, pauseMs => Math.min(1.3 * pauseMs, PAUSE_MS_MAX))
}

/** The same at a steady pace, for waits whose time is measured. */
export function untilSteadily<T>(what: What, attempt: Attempt<T>): Promise<T> {
  return poll(what, attempt, WAIT_MS, () => STEADY_PAUSE_MS)
}

async function poll<T>(
  what: What,
  attempt: Attempt<T>,
  timeoutMs: number,
  nextPause: (pauseMs: number) => number,
): Promise<T> {
  const end = performance.now() + timeoutMs
  for (let pauseMs = PAUSE_MS; ; pauseMs = nextPause(pauseMs)) {
    const misses = new Misses()
    let fault: TypeError | undefined
    try {
      const result = await within(what, misses.during(attempt), Math.max(timeoutMs, OUTER_WAIT_MS))
      if (result !== null && result !== undefined && result !== false) return result
    } catch (error) {
      if (!(error instanceof TypeError)) throw error
      fault = error
    }
    const { misspelt } = misses
    if (misspelt !== null) throw new Error(`${misspelt}, in the wait for: ${textOf(what)}`, { cause: fault })
    if (performance.now() > end) throw waitedInVain(what, timeoutMs, fault)
    await pause(pauseMs)
  }
}

/** Waits for a promise. If it never settles, the failure says what was awaited, which the timeout of a test would not. */
export async function within<T>(what: What, promise: Promise<T>, timeoutMs = OUTER_WAIT_MS): Promise<T> {
  const never = Symbol()
  const limit = Promise.withResolvers<typeof never>()
  const timer = setTimeout(limit.resolve, timeoutMs, never).unref()
  try {
    const result = await Promise.race([promise, limit.promise])
    if (result === never) throw waitedInVain(what, timeoutMs)
    return result
  } finally {
    clearTimeout(timer)
  }
}

function waitedInVain(what: What, timeoutMs: number, cause?: TypeError): Error {
  const lines = [
    `waited ${timeoutMs} ms for: ${textOf(what)}`,
    ...Array.from(explainers, explain => explain()),
  ]
  return new Error(lines.join('\n'), { cause })
}

function textOf(what: What): string {
  return typeof what === 'string' ? what : what()
}
