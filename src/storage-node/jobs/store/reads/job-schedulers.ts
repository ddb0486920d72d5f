import {
  type JobScheduler,
  schedulerIdIn,
  schedulerIn,
  schedulerNoteName,
} from '../../../../shared/protocol/rest/bullmq-schedulers.ts'
import type { Row } from '../../rules/table/status-table.ts'
import type { Store } from '../store.ts'
import type { StoredNote } from '../transaction.ts'

/** `hash`: its place in a list. */
export type FoundScheduler = JobScheduler & { readonly id: string; readonly hash: number }

/** Finds the job schedulers of BullMQ among the sorted notes of a schedule. Its methods throw `NotLeaderOrNotReady`. */
export class JobSchedulers {
  readonly #store: Store
  /** By the offsets of notes: the next time of a scheduler, or null for another note. So a count reads only what has changed. */
  readonly #nextTimes = new Map<number, number | null>()

  constructor(store: Store) {
    this.#store = store
  }

  /** `nextRunAt`: the first time that is still to come. A scheduler that has ended keeps that of its last run. */
  async summary(): Promise<{ readonly count: number; readonly nextRunAt: number }> {
    const rows = this.#store.table.slice('sortedNotes')
    const offsets = new Set(rows.map(({ offset }) => offset))
    for (const offset of this.#nextTimes.keys()) if (!offsets.has(offset)) this.#nextTimes.delete(offset)

    const { now } = this.#store.schedule
    let count = 0
    let nextRunAt = Number.POSITIVE_INFINITY
    for (const row of rows) {
      let next = this.#nextTimes.get(row.offset)
      if (next === undefined) {
        next = (await this.#read(row))?.next ?? null
        this.#nextTimes.set(row.offset, next)
      }
      if (next === null) continue
      count += 1
      if (next > now) nextRunAt = Math.min(nextRunAt, Math.ceil(next))
    }
    return { count, nextRunAt }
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
