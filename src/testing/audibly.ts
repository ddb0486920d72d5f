import type { Within } from './types.ts'
import { WITHIN_MS } from './until.ts'

/** Early enough for a test of 5 s that has started its cluster and its service first. */
const TELL_MS = 2_000
const RUNNER_MS = 5_000
const WAITED = /^(Error: )?waited \d+ ms: /

/**
 * Waits as `wait` does. vitest and jest end a test after 5 s, before the wait would fail with its reason. So under them
 * the reason is printed early. The wait goes on: the test may have a longer timeout.
 */
export async function audibly<Q extends Within, T>(query: Q, wait: (query: Q) => Promise<T>): Promise<T> {
  const isEndedEarly = process.env.VITEST !== undefined || process.env.JEST_WORKER_ID !== undefined
  const { withinMs = WITHIN_MS } = query
  if (!isEndedEarly || withinMs < RUNNER_MS) return wait(query)

  try {
    return await wait({ ...query, withinMs: TELL_MS })
  } catch (error) {
    const { message } = error as Error
    if (!WAITED.test(message)) throw error
    console.warn(`dmq/testing ${message.replace(WAITED, `still waits after ${TELL_MS} ms: `)}`)
  }

  return wait({ ...query, withinMs: withinMs - TELL_MS }).catch((error: Error) => {
    for (const field of ['message', 'stack'] as const)
      error[field] = error[field]!.replace(WAITED, `$1waited ${withinMs} ms: `)
    throw error
  })
}
