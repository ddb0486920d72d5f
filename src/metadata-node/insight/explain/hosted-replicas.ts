import type { Image } from '../../../shared/metadata/image.ts'
import { PinnedImage } from '../../../shared/metadata/pinned-image.ts'
import { isMoving } from '../../../shared/metadata/reassignment.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import { isEligible, isInSync } from './case.ts'

export const NAMED_MAX = 20
const ROWS_PER_STEP = 10_000

export type Held = {
  led: number
  readonly replicas: number
  /** Partitions with a problem. This field and the next two each keep a count, and the first few as examples. */
  readonly leaderless: Some
  readonly outOfSync: Some
  readonly ledByOthers: Some
}
export type Some = { first: Partition[]; count: number }

/** Counts the partitions of a broker, as they are now. Yields every few milliseconds: the caller may let others run in between. */
export function* heldBy(image: Image, brokerId: number): Generator<void, Held> {
  const rows = image.rowsWithReplicaOn(brokerId)
  const held = { led: 0, replicas: rows.length, leaderless: none(), outOfSync: none(), ledByOthers: none() }
  const pinned = new PinnedImage(image)
  try {
    for (const [i, row] of rows.entries()) {
      if (i > 0 && i % ROWS_PER_STEP === 0) yield
      count(held, pinned.partition(row), brokerId)
    }
  } finally {
    pinned.release()
  }

  // Topics may have been deleted meanwhile.
  for (const some of [held.leaderless, held.outOfSync, held.ledByOthers])
    some.first = some.first.filter(({ topicId }) => image.topicById(topicId) !== undefined)
  return held
}

function count(held: Held, partition: Partition, brokerId: number): void {
  const { leader, replicas } = partition
  if (leader === brokerId) held.led += 1
  else if (leader === null && mayLeadAgain(partition, brokerId)) add(held.leaderless, partition)
  else if (!isInSync(partition, brokerId)) add(held.outOfSync, partition)
  else if (replicas[0] === brokerId && !isMoving(partition)) add(held.ledByOthers, partition)
}

function none(): Some {
  return { first: [], count: 0 }
}

function add(some: Some, partition: Partition): void {
  some.count += 1
  if (some.first.length < NAMED_MAX) some.first.push(partition)
}

/** Returns whether the partition waits for this broker. */
function mayLeadAgain(partition: Partition, brokerId: number): boolean {
  return isEligible(partition, brokerId) || (partition.elr === 0 && partition.lastKnownLeader === brokerId)
}

/** Returns names as text, such as `a-0, a-1 and 3 more`. */
export function firstOf(names: readonly string[], count: number, ofWhich = ''): string {
  const more = count > names.length ? ` and ${count - names.length} more${ofWhich}` : ''
  return `${names.join(', ')}${more}`
}
