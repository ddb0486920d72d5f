import type { Purged } from './queue-schemas.ts'

function totalOf({ jobs, scheduled, dead }: Purged): number {
  return jobs + scheduled + dead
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
