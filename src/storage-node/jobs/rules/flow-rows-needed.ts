// How much of a node's memory a flow needs, and how long a handler waits for that.

/** A handler whose children find no space runs again so often without coming further. `dmq-queue` spreads that over most of an hour. */
const WAITS_MAX = 15

/**
 * Counts the rows that the descendants of a job keep until it has finished, beyond its own links: each deeper link, and each parent. Jobs
 * without children come and go. If each flow is accepted only while all these rows are free, the flow that was accepted last can always
 * finish, and so flows never wait for each other in a circle.
 */
export function rowsBelow(descendants: readonly { readonly under?: number }[]): number {
  const parents = descendants.flatMap(({ under }) => under ?? [])
  return parents.length + new Set(parents).size
}

/** `passingRows`: what is free when the node's workers have caught up. Links stay until their parents end, so imports cannot wait for those. */
export function mayWaitForCapacity(rows: number, passingRows: number, waits: number): boolean {
  return rows <= passingRows && waits < WAITS_MAX
}
