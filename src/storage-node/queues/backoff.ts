import type { Backoff } from '../../shared/metadata/share-config.ts'

const JITTER = 0.2
const GOLDEN_RATIO = 0.618_033_988_749_895

/**
 * Returns how long a job waits after its attempt number `count` has failed. Up to a fifth is added, so that jobs that failed
 * together do not return together. That share follows from the offset, which spreads neighbours evenly.
 */
export function backoffMs({ mode, firstMs, maxMs }: Backoff, count: number, offset: number): number {
  if (mode === 'off') return 0
  const ms = mode === 'fixed' ? firstMs : Math.min(maxMs, firstMs * 2 ** Math.min(count - 1, 40))
  return Math.round(ms * (1 + JITTER * (((offset + count) * GOLDEN_RATIO) % 1)))
}
