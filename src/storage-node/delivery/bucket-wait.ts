import { type Clock, within } from '../../shared/io/clock.ts'

/** So long one request for jobs waits for the bucket, in all its partitions together. */
const LOADING_MS = 200

/** Resolves when the records are loaded, or when the request has waited for long enough. It waits for `waitMs` at most. */
export type BucketWait = (loaded: Promise<unknown>, waitMs: number) => Promise<unknown>

/** `around` runs each wait, so that the request can let go of what others need. */
export function bucketWait(
  clock: Clock,
  around = (waiting: Promise<unknown>): Promise<unknown> => waiting,
): BucketWait {
  let end: number | undefined
  return async (loaded, waitMs) => {
    end ??= clock.monotonic() + LOADING_MS
    const ms = Math.min(waitMs, end - clock.monotonic())
    if (ms > 0) await around(within(loaded, ms, clock, null))
  }
}
