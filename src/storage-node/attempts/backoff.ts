import { type Backoff, JITTER, plainBackoffMs } from '../../shared/metadata/share-config.ts'

const GOLDEN_RATIO = 0.618_033_988_749_895

/** Returns how long a job waits after its attempt number `count` has failed. Its jitter follows from the offset, which spreads neighbours evenly. */
export function backoffMs(backoff: Backoff, count: number, offset: number): number {
  return Math.round(plainBackoffMs(backoff, count) * (1 + JITTER * (((offset + count) * GOLDEN_RATIO) % 1)))
}
