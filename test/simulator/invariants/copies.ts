import { DELETED, type StoredRecord, show } from '../brokers/stored-log.ts'
import { excused } from '../excuses.ts'
import { type CommittedRecords, outcomeOf } from './brokers-outcomes.ts'
import { violated } from './violation.ts'

export type CopiedPartition = {
  readonly name: string
  readonly source: CommittedRecords
  /** By offset; {@link DELETED} where the copy has no record. Its length is the end of the copy. */
  readonly copy: readonly StoredRecord[]
  /** The copy has to reach this offset. */
  readonly goal: number
  readonly isCompacted: boolean
  /** The source has deleted the records before this offset. */
  readonly sourceStart: number
  /** True: the user has allowed the copy to go on without deleted records. */
  readonly skipsLost: boolean
  /** True: a command has warned that deleted keys of this topic may live on in the copy. */
  readonly mayLackTombstones: boolean
}

/** Checks what `dmq copy` promises of a partition when it exits with 0. */
export function checkCopy({
  name,
  source,
  copy,
  goal,
  isCompacted,
  sourceStart,
  skipsLost,
  mayLackTombstones,
}: CopiedPartition): void {
  if (copy.length < goal) violated('C1', `${name} ends at ${copy.length}, and its source had ${goal} offsets`)
  const first = copy.findIndex(record => record !== DELETED)
  const newerKeys = new Set<string>()
  for (let offset = copy.length - 1; offset >= 0; offset--) {
    const [original, copied] = [source[offset]?.record, copy[offset]!]
    const counts =
      original !== undefined && original.ends === undefined && outcomeOf(source, offset) === 'committed'
    if (copied !== DELETED) {
      const isSame =
        counts &&
        copied.key === original.key &&
        copied.value === original.value &&
        copied.time === original.time
      if (!isSame)
        violated('C2', `${name} has ${show(copied)} at ${offset}, which its source has not committed there`)
    } else if (counts && offset < goal) {
      const isTrimmed = offset < sourceStart && (skipsLost || first < 0 || offset < first)
      const isTombstone = isCompacted && original.value === ''
      // A copy that began after compaction has removed both has nothing that the tombstone would delete.
      const deletesNothing =
        isTombstone && !copy.some((one, at) => at < offset && one !== DELETED && one.key === original.key)
      const isSuperseded = isCompacted && newerKeys.has(original.key)
      const isExcused = (): boolean =>
        excused('tombstone-deletes-nothing', deletesNothing, `${name} at ${offset}`) ||
        excused('tombstone-warned-of', isTombstone && mayLackTombstones, `${name} at ${offset}`)
      if (!isTrimmed && !isSuperseded && !isExcused())
        violated('C1', `${name} lacks ${show(original)} at ${offset}, and has no newer record of its key`)
    }
    if (counts) newerKeys.add(original.key)
  }
}

/** `possible`: the offsets that the group may have had at the source; null: none. `mayBeAhead`: the target is never set back. */
export function groupFault(
  found: number | null,
  possible: readonly (number | null)[],
  mayBeAhead: boolean,
): string | null {
  const fits = (offset: number | null): boolean =>
    mayBeAhead ? (found ?? -1) >= (offset ?? -1) : found === offset
  return possible.some(fits)
    ? null
    : `is at ${found} at the target, and was at ${possible.map(String)} at the source`
}

/** No source of these runs loses a committed record or a topic. `plainTopics` never have a transaction. */
export function checkMessage(message: string, plainTopics: readonly string[]): void {
  const isOfLoss = /lost or replaced|has deleted it|has been (promoted or )?deleted|copy of another/.test(
    message,
  )
  const isOfTransaction = plainTopics.some(topic =>
    new RegExp(`${topic}-\\d+(: a transaction is open| has an open transaction)`).test(message),
  )
  if (isOfLoss || isOfTransaction) violated('C5', `the copy says what is not true: ${message}`)
}
