import { setTimeout as pause } from 'node:timers/promises'

/** Wait for something that may not come. Tests can say otherwise. */
export const WITHIN_MS = 10_000
/** Wait for something that comes for certain, however busy the machine is. */
export const PATIENCE_MS = 120_000
const PAUSE_MS = 2

/**
 * Resolves with what `attempt` finds, as soon as it finds something. Rejects after `withinMs`, with what `why` says.
 *
 * An attempt may read a whole topic, in the thread of the cluster that it waits for. So each is followed by a pause as long as
 * the thread was busy during it.
 */
export async function until<T>(
  attempt: () => T | null | Promise<T | null>,
  withinMs: number,
  why: () => string | Promise<string>,
): Promise<T> {
  for (const end = performance.now() + withinMs; ;) {
    const before = performance.eventLoopUtilization()
    const found = await attempt()
    if (found !== null) return found
    const now = performance.now()
    if (now > end) throw new Error(`waited ${withinMs} ms: ${await why()}`)
    const busyMs = performance.eventLoopUtilization(before).active
    await pause(Math.max(PAUSE_MS, Math.min(busyMs, end - now)))
  }
}
