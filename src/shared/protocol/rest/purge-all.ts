import type { Purged, PurgedState } from './queue-schemas.ts'

export function totalOf({ jobs, scheduled, dead, completed = 0 }: Purged): number {
  return jobs + scheduled + dead + completed
}

/** Names the jobs of a purge. Where it can, it uses the words that a node of release 0.6 knows. */
export function purgeBodyOf(
  state: PurgedState | undefined,
): { dead: true } | { state: PurgedState | undefined } {
  if (state === 'dead' || state === 'failed') return { dead: true }
  return { state: state === 'retrying' ? 'waiting' : state }
}

/**
 * Purges a queue that may have more jobs than one request can drop. It asks again for as long as the number of jobs falls, and resolves
 * with what the queue had at first.
 */
export async function purgeAll(
  ask: (dryRun: boolean) => Promise<Purged>,
  onProgress: (left: number, total: number) => void = () => {},
): Promise<Purged> {
  const first = await ask(true)
  for (let left = totalOf(first); ; )
    try {
      const last = await ask(false)
      return totalOf(last) < totalOf(first) ? first : last
    } catch (error) {
      const { code, isOutcomeUnknown } = error as { code?: string; isOutcomeUnknown?: boolean }
      const now = code === 'COMMIT_TIMEOUT' || isOutcomeUnknown === true ? totalOf(await ask(true)) : left
      if (now >= left) throw error
      left = now
      onProgress(left, totalOf(first))
    }
}
