// Releases 0.7 and 0.8 have read the topic of a direct queue through its share group. This is what they have stored of that in its log.

import type { Position } from '../../rules/attempt.ts'
import type { Store } from '../../store/store.ts'

export type IntakeRow = {
  /** The records that have become jobs, and that the group may not have finished. The time tells one from another at its offset. */
  readonly entries: readonly (readonly [partition: number, offset: number, timestamp: number])[]
  /** The offsets of `topicId` before which all records have become jobs. */
  readonly ends: readonly (readonly [partition: number, end: number])[]
  readonly topicId: string
  /** It has grown with each commit, and the group has been told it afterwards. */
  readonly round: number
}

export function intakeRowOf(store: Store): Promise<IntakeRow | undefined> {
  return store.valueAt<IntakeRow>(store.rowOf('intake'), 'intake')
}

/** Returns a test for the records that have had their jobs, which may be finished and gone by now. */
export function takenInBy(row: IntakeRow | undefined): (position: Position, timestamp?: number) => boolean {
  const all = new Set(row?.entries.map(entry => entry.join()))
  return ({ partition, offset }, timestamp) => all.size > 0 && all.has([partition, offset, timestamp].join())
}
