import {
  type JobScheduler,
  parseSchedulerId,
  schedulerIn,
  schedulerJobId,
  schedulerNoteName,
} from 'dmq-wire/rest/bullmq-schedulers'
import { unfinishedRowOf } from '../../log/id-holders.ts'
import { nextTimeOf } from '../../repeating/scheduler-rules.ts'
import type { Row } from '../../rules/table/status-table.ts'
import type { Store } from '../store.ts'
import type { StoredNote } from '../transaction.ts'

/** `hash` determines the position of the scheduler in a listing. */
export type FoundScheduler = JobScheduler & { readonly id: string; readonly hash: number }

/** `isLast` is true if the job at `next` is the scheduler's last, because of its limit or its end date. */
type Known = {
  readonly id: string
  readonly next: number
  readonly isLast: boolean
  readonly endDate: number
}

/** `stopped` names some of the schedulers that have no next job although they have not ended. */
type Summary = { readonly count: number; readonly nextRunAt: number; readonly stopped: string[] }

const STOPPED_REPORTED = 10

/**
 * Finds BullMQ's job schedulers among the sorted notes of a queue log. Its methods can throw
 * `NotLeaderOrNotReady`.
 */
export class JobSchedulers {
  readonly #store: Store
  /**
   * Caches the schedulers by the offsets of their notes, so that a summary reads only the notes that have
   * changed. The entry is null for a note that is not a scheduler.
   */
  readonly #known = new Map<number, Known | null>()

  constructor(store: Store) {
    this.#store = store
  }

  /**
   * `nextRunAt` is the earliest run time that is still in the future. Past times are skipped, because a
   * scheduler that has ended keeps the time of its last run.
   */
  async summary(): Promise<Summary> {
    const { table, queueLog } = this.#store
    const rows = table.slice('sortedNotes')
    const offsets = new Set(rows.map(({ offset }) => offset))
    for (const offset of this.#known.keys()) if (!offsets.has(offset)) this.#known.delete(offset)

    const { now } = queueLog
    const summary = { count: 0, nextRunAt: Number.POSITIVE_INFINITY, stopped: [] as string[] }
    for (const row of rows) {
      if (!this.#known.has(row.offset)) this.#known.set(row.offset, knownOf(await this.#read(row)))
      const known = this.#known.get(row.offset)
      if (known == null) continue
      const { id, next, isLast, endDate } = known
      summary.count += 1
      if (next > now) summary.nextRunAt = Math.min(summary.nextRunAt, Math.ceil(next))
      // A worker may have advanced the scheduler since the rows were listed.
      const lacksJob =
        table.offsetOf(row.id) === row.offset && !unfinishedRowOf(table, schedulerJobId(id, next))
      if (lacksJob && !isLast && !(now > endDate) && summary.stopped.length < STOPPED_REPORTED)
        summary.stopped.push(id)
    }
    return summary
  }

  /**
   * Yields the scheduler with this id. Without an id, it yields all schedulers whose hash is greater than
   * `after`, in the order of their hashes.
   */
  async *list(id: string | undefined, after: number): AsyncGenerator<FoundScheduler> {
    const store = this.#store
    const rows =
      id === undefined
        ? store.table
            .slice('sortedNotes')
            .filter(row => row.id[0] > after)
            .sort((a, b) => a.id[0] - b.id[0])
        : [store.rowOf('note', schedulerNoteName(id)) ?? []].flat()
    for (const row of rows) {
      const found = await this.#read(row)
      if (found !== null) yield found
    }
  }

  async #read({ id: hashes }: Row): Promise<FoundScheduler | null> {
    // Look the row up again, because compaction may remove its record as soon as a run has written a newer
    // one.
    const row = this.#store.table.get(hashes)
    const note = row?.list === 'sortedNotes' ? await this.#store.valueAt<StoredNote>(row) : undefined
    const scheduler = note === undefined ? null : schedulerIn(note)
    return scheduler && { ...scheduler, id: parseSchedulerId(note!.name), hash: hashes[0] }
  }
}

function knownOf(found: FoundScheduler | null): Known | null {
  if (found === null) return null
  const { id, next, fields } = found
  return { id, next, isLast: nextTimeOf(found, next) === 'ended', endDate: Number(fields.endDate) }
}
