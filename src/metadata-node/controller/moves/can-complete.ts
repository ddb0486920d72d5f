import type { Image } from '../../../shared/metadata/image.ts'
import { elrUnder } from '../../../shared/metadata/leadership.ts'
import { beginMove, withMoveDone } from '../../../shared/metadata/reassignment.ts'
import { maskOf } from '../../../shared/metadata/replication.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import type { Absent } from '../placement/decommission.ts'

/**
 * Returns whether a move can end while these brokers stay away, in the best case: all other brokers of the target get in sync,
 * and the usual rules decide. An eligible replica on a broker that is away stays eligible while the ISR is below its minimum.
 */
export function canComplete(image: Image, partition: Partition, away: ReadonlySet<number>): boolean {
  const { replicas, reassignment, isr: before } = partition
  const { target } = reassignment!
  const isr = before | maskOf(replicas, id => target.includes(id) && !away.has(id))
  const elr = elrUnder(isr, partition, image.minIsrOf(partition).required)
  return withMoveDone({ ...partition, isr, elr }).reassignment === null
}

/** Tells a plan which brokers are away, so that it begins no move that they would keep from ending. */
export function absence(image: Image, brokers: ReadonlySet<number>): Absent {
  const isAny = brokers.size > 0
  return { brokers, couldEnd: (row, to) => !isAny || couldComplete(image, image.partition(row), to, brokers) }
}

/** Returns the same for a move that has not begun. */
function couldComplete(
  image: Image,
  partition: Partition,
  target: readonly number[],
  away: ReadonlySet<number>,
): boolean {
  const begun = beginMove(partition, target, { cause: 'RECOVERY', startedAt: 0 })
  return canComplete(image, { ...partition, ...begun }, away)
}
