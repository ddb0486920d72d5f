import type { JobCounts, QueuePartition, QueueRow, Redriven } from './queue-schemas.ts'

/** Returns the figures of a queue that has these partitions. */
export function totalsOf(
  partitions: readonly QueuePartition[],
): JobCounts & Pick<QueueRow, 'topics' | 'isComplete' | 'letterFault'> {
  const sum = (name: keyof JobCounts): number => partitions.reduce((all, one) => all + one[name], 0)
  return {
    topics: [...new Set(partitions.map(({ topic }) => topic))],
    isComplete: partitions.every(({ end }) => end !== null),
    letterFault: partitions.find(({ letterFault }) => letterFault !== null)?.letterFault ?? null,
    available: sum('available'),
    running: sum('running'),
    waiting: sum('waiting'),
    blocked: sum('blocked'),
    dying: sum('dying'),
    lag: sum('lag'),
    deleted: sum('deleted'),
    oldestAvailableMs: partitions.reduce((most, one) => Math.max(most, one.oldestAvailableMs), 0),
  }
}

export const NOTHING_REDRIVEN: Readonly<Redriven> = {
  reopened: 0,
  appended: 0,
  repeated: 0,
  deleted: 0,
  unusable: 0,
  stalled: null,
  next: null,
}

/** Runs a redrive to its end, and resolves with the sums of its steps. */
export async function redriveAll(
  step: (next: Redriven['next']) => Promise<Redriven>,
  onProgress: (sums: Redriven) => void = () => {},
): Promise<Redriven> {
  const sums = { ...NOTHING_REDRIVEN }
  do {
    const done = await step(sums.next)
    for (const name of ['reopened', 'appended', 'repeated', 'deleted', 'unusable'] as const)
      sums[name] += done[name]
    sums.stalled = done.stalled
    sums.next = done.next
    onProgress({ ...sums })
  } while (sums.next !== null)
  return sums
}
