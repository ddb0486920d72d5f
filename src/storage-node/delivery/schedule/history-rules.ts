// Whose finished jobs go when a node lacks capacity for new ones.

/** `size`: all ids of the schedule. `extraFailed`: those that only a worker's option keeps beyond the queue's history. */
export type History = {
  readonly size: number
  readonly completed: number
  readonly failed: number
  readonly extraFailed: number
  readonly links: number
}
/** At most `count` jobs of a list go, the oldest first. */
export type Eviction<Owner> = {
  readonly owner: Owner
  readonly list: 'completed' | 'failed'
  readonly count: number
}

/**
 * Returns what may go, in its order. Each schedule has an equal share of `idsMax`. History beyond a share goes first. A schedule within
 * its share loses completed jobs, and at last its extra failed ones: a failed job may be the only copy of work that is still to be done.
 */
export function evictionsOf<Owner extends History>(all: readonly Owner[], idsMax: number): Eviction<Owner>[] {
  const share = shareOf(all, idsMax)
  const largestFirst = all.toSorted((a, b) => b.completed + b.failed - a.completed - a.failed)
  const beyond = ({ size }: History): number => Math.max(0, size - share)
  const each = (list: Eviction<Owner>['list'], countOf: (owner: Owner) => number): Eviction<Owner>[] =>
    largestFirst.map(owner => ({ owner, list, count: countOf(owner) })).filter(({ count }) => count > 0)
  // Links go with their parents. While completed jobs are left, any link may be theirs.
  const failedBeyond = (one: History): number =>
    Math.max(0, Math.min(one.failed, beyond(one) - one.completed - (one.completed > 0 ? one.links : 0)))
  return [
    ...each('completed', one => Math.min(one.completed, beyond(one))),
    ...each('failed', failedBeyond),
    ...each('completed', one => one.completed - beyond(one)),
    ...each('failed', one => one.extraFailed - failedBeyond(one)),
  ]
}

/** Returns the most rows that {@link evictionsOf} can free by failed jobs, once the completed ones have gone. Any link may be theirs. */
export function failedRowsMaxOf(all: readonly History[], idsMax: number): number {
  const share = shareOf(all, idsMax)
  return all.reduce((sum, { size, completed, failed, extraFailed, links }) => {
    const jobs = Math.max(Math.min(failed, size - completed - share), extraFailed)
    return sum + (jobs > 0 ? jobs + links : 0)
  }, 0)
}

function shareOf(all: readonly History[], idsMax: number): number {
  return Math.floor(idsMax / Math.max(1, all.length))
}
