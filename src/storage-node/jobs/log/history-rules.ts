// Whose completed jobs go when a node lacks capacity for new ones. No dead job ever does: it may be work that is still to be done.

/** `size`: all ids of the queue log. `completed`: those that may go. */
export type History = { readonly size: number; readonly completed: number }

/** At most `count` jobs go, the oldest first. */
export type Eviction<Owner> = { readonly owner: Owner; readonly count: number }

/** Returns what may go, in its order. Each queue log has an equal share of `idsMax`, and history beyond a share goes first. */
export function evictionsOf<Owner extends History>(all: readonly Owner[], idsMax: number): Eviction<Owner>[] {
  const share = Math.floor(idsMax / Math.max(1, all.length))
  const largestFirst = all.toSorted((a, b) => b.completed - a.completed)
  const beyond = ({ size }: History): number => Math.max(0, size - share)
  const each = (countOf: (owner: Owner) => number): Eviction<Owner>[] =>
    largestFirst.map(owner => ({ owner, count: countOf(owner) })).filter(({ count }) => count > 0)
  return [...each(one => Math.min(one.completed, beyond(one))), ...each(one => one.completed - beyond(one))]
}
