import {
  type JobScheduler,
  schedulerIdIn,
  schedulerIn,
  schedulerJobId,
  schedulerNoteName,
} from 'dmq-wire/rest/bullmq-schedulers'
import { unfinishedRowOf } from '../../log/id-holders.ts'
import { nextTimeOf } from '../../repeating/scheduler-rules.ts'
import type { Row } from '../../rules/table/status-table.ts'
import type { Store } from '../store.ts'
import type { StoredNote } from '../transaction.ts'

/** `hash`: its place in a list. */
export type FoundScheduler = JobScheduler & { readonly id: string; readonly hash: number }

/** `isLast`: it has reached its limit or its end with the job of `next`. */
type Known = {
  readonly id: string
  readonly next: number
  readonly isLast: boolean
  readonly endDate: number
}

/** `stopped`: some of those that lack a next job, though they have not ended. */
type Summary = { readonly count: number; readonly nextRunAt: number; readonly stopped: string[] }

const STOPPED_TOLD = 10

/** Finds the job schedulers of BullMQ among the sorted notes of a schedule. Its methods throw `NotLeaderOrNotReady`. */
export class JobSchedulers {
  readonly #store: Store
  /** By the offsets of notes; null for one that is no scheduler. So a count reads only what has changed. */
  readonly #known = new Map<number, Known | null>()

  constructor(store: Store) {
    this.#store = store
  }

  /** `nextRunAt`: the first time that is still to come. A scheduler that has ended keeps that of its last run. */
  async summary(): Promise<Summary> {
    const { table, schedule } = this.#store
    const rows = table.slice('sortedNotes')
    const offsets = new Set(rows.map(({ offset }) => offset))
    for (const offset of this.#known.keys()) if (!offsets.has(offset)) this.#known.delete(offset)

    const { now } = schedule
    const summary = { count: 0, nextRunAt: Number.POSITIVE_INFINITY, stopped: [] as string[] }
    for (const row of rows) {
      if (!this.#known.has(row.offset)) this.#known.set(row.offset, knownOf(await this.#read(row)))
      const known = this.#known.get(row.offset)
      if (known == null) continue
      const { id, next, isLast, endDate } = known
      summary.count += 1
      if (next > now) summary.nextRunAt = Math.min(summary.nextRunAt, Math.ceil(next))
      // A worker may have moved it on since the rows were listed.
      const lacksJob =
        table.offsetOf(row.id) === row.offset && !unfinishedRowOf(table, schedulerJobId(id, next))
      if (lacksJob && !isLast && !(now > endDate) && summary.stopped.length < STOPPED_TOLD)
        summary.stopped.push(id)
    }
    return summary
  }

  /** Yields the one with an id, or all whose hashes follow `after`, in the order of these. */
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
    // Compaction may remove a record as soon as a run has written the next.
    const row = this.#store.table.get(hashes)
    const note = row?.list === 'sortedNotes' ? await this.#store.valueAt<StoredNote>(row) : undefined
    const scheduler = note === undefined ? null : schedulerIn(note)
    return scheduler && { ...scheduler, id: schedulerIdIn(note!.name), hash: hashes[0] }
  }
}

function knownOf(found: FoundScheduler | null): Known | null {
  if (found === null) return null
  const { id, next, fields } = found
  return { id, next, isLast: nextTimeOf(found, next) === 'ended', endDate: Number(fields.endDate) }
}
