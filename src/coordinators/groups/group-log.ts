import type { GroupRecord } from '../../protocol/kafka/group-records.ts'
import type { CoordinatorLog } from '../runtime/coordinator-log.ts'
import type { LoggedGroup } from './kept-group.ts'
import type { PendingOffsets } from './pending-offsets.ts'
import { applyRecord, isNewOffset, recordsOf } from './stored-groups.ts'

/** Writes the groups of one partition of `__consumer_offsets`. */
export class GroupLog {
  readonly log: CoordinatorLog<GroupRecord>
  readonly #pending: PendingOffsets
  readonly #groups: () => Iterable<LoggedGroup>
  #isOver = false

  constructor(
    log: CoordinatorLog<GroupRecord>,
    pending: PendingOffsets,
    groups: () => Iterable<LoggedGroup>,
  ) {
    this.log = log
    this.#pending = pending
    this.#groups = groups
  }

  /** Called when another node writes the partition. */
  resign(): void {
    this.#isOver = true
  }

  get isOver(): boolean {
    return this.#isOver
  }

  /** Error for clients if nothing can be written now. */
  get whyNot(): 'NOT_COORDINATOR' | 'COORDINATOR_NOT_AVAILABLE' {
    return this.#isOver ? 'NOT_COORDINATOR' : 'COORDINATOR_NOT_AVAILABLE'
  }

  /** Resolves with whether the records are committed by now; they may be later. */
  async write(group: LoggedGroup, records: readonly GroupRecord[]): Promise<boolean> {
    if (records.length === 0) return true
    const end = this.append(group, records)
    return end !== null && this.committed(group, records, end)
  }

  /** Returns the offset after the records; null: they cannot be committed now. */
  append(group: LoggedGroup, records: readonly GroupRecord[]): number | null {
    const end = this.#isOver ? null : this.log.append({ records, transaction: null })
    if (end === null) return null
    for (const record of records) {
      if (isNewOffset(record, group.written)) this.#pending.overtaken(record)
      applyRecord(record, group.written)
    }
    this.rewriteIfLarge()
    return end
  }

  /** Resolves with whether everything before `end` is committed by now. */
  committed(group: LoggedGroup, records: readonly GroupRecord[], end: number): Promise<boolean> {
    return this.log.committed(end, () => {
      for (const record of records) applyRecord(record, group.committed)
    })
  }

  rewriteIfLarge(): void {
    if (!this.log.isLarge) return
    const records = [...this.#groups()].flatMap(({ id, written }) => recordsOf(id, written))
    this.log.rewrite([{ records, transaction: null }, ...this.#pending.open])
  }
}
