import { REASON_LENGTH_MAX } from 'dmq-wire/base/failure-limits'
import { NO_PARTITION } from 'dmq-wire/rest/job-limits'
import {
  DeadLetterBatch,
  type DeadLetterWriter,
  type Death,
  LETTERS_AT_ONCE,
} from '../../delivery/letter-writer.ts'
import type { BackgroundTask } from '../log/background-task.ts'
import { runIdOfJob } from '../rules/names.ts'
import type { Finished, Status } from '../rules/status.ts'
import type { Row } from '../rules/table/status-table.ts'
import { isLetterDue, MARKS } from '../rules/table/turn.ts'
import { jobOf } from '../store/find-job.ts'
import { recordOfJob } from '../store/job-record.ts'
import type { Store } from '../store/store.ts'
import type { Transaction } from '../store/transaction.ts'

const RETRY_MS = 250
const ROWS_AT_ONCE = 1_000

/**
 * Writes the dead letters of a queue, which are copies for outside readers. The failed status says that its dead letter is due, and is kept until that is committed. So a
 * crash gives two letters, and never none.
 */
export class DeadLetterOutbox {
  readonly task: BackgroundTask
  /** Why the last letters were not written; null: they were. */
  error: string | null = null
  readonly #store: Store
  readonly #letters: DeadLetterWriter

  constructor(store: Store, letters: DeadLetterWriter) {
    this.#store = store
    this.#letters = letters
    this.task = store.task(store.broker.clock, () => this.#writeSome())
    this.written()
  }

  get count(): number {
    return this.#store.table.countMarked('failed', MARKS.letterDue)
  }

  /** Called after each transaction. */
  written(): void {
    if (this.count > 0 && this.error === null) this.task.runWithin(0)
  }

  /** Returns the rows whose letters are due, the oldest first. They are among the newest failed jobs. */
  due(): Row[] {
    const { table } = this.#store
    const rows: Row[] = []
    for (
      let end = table.count('failed'), wanted = this.count;
      end > 0 && rows.length < wanted;
      end -= ROWS_AT_ONCE
    )
      rows.push(
        ...table
          .slice('failed', Math.max(0, end - ROWS_AT_ONCE), end)
          .filter(isLetterDue)
          .reverse(),
      )
    return rows.reverse()
  }

  async #writeSome(): Promise<number> {
    const store = this.#store
    if (this.count === 0) {
      this.error = null
      return Number.POSITIVE_INFINITY
    }
    // In a transaction, so that the requests which have begun before come first.
    let dead = await store.committed(() =>
      store.writeMany(async () => {
        const all = await Array.fromAsync(this.due().slice(0, LETTERS_AT_ONCE), row => store.statusAt(row))
        return all.filter(status => status !== undefined)
      }),
    )
    const { letterTopic, copiesRecords } = store.rules
    if (letterTopic !== null && dead.length > 0)
      this.error = await this.#letters.send(letterTopic, async bytesMax => {
        const batch = new DeadLetterBatch<Status>(bytesMax)
        for (const status of dead) {
          const data = copiesRecords ? await store.dataAt(status.dataAt) : undefined
          const record =
            data === null ? 'its data was deleted from the schedule' : data && recordOfJob(status, data)
          if (!batch.add(status, this.#deathOf(status), record)) break
        }
        dead = [...batch.letters.keys()]
        return [...batch.letters.values()]
      })
    else this.error = null
    if (this.error !== null) return RETRY_MS

    await store.writeEach(dead, (transaction, written) => {
      const status = stillFailed(transaction, written)
      if (status === undefined) return
      // Until now it could not be pushed out by later jobs.
      if (status.keepFailed?.count) transaction.effects.add('trim', { ...status.keepFailed, list: 'failed' })
      transaction.put({
        ...status,
        isLetterDue: undefined,
        ...(letterTopic === null && { position: undefined }),
      })
    })
    return this.count > 0 ? 0 : Number.POSITIVE_INFINITY
  }

  #deathOf({ position, attempts, starts, failures, finishedAt }: Status): Death {
    const { queue, target } = this.#store
    return {
      topic: queue,
      partition: NO_PARTITION,
      offset: position!.offset,
      group: queue,
      deliveryCount: attempts || starts,
      message: failures?.at(-1)?.reason.slice(0, REASON_LENGTH_MAX) ?? '',
      topicId: target?.id ?? '',
      leaderEpoch: -1,
      death: `${NO_PARTITION}-${position!.offset}-0-${finishedAt}`,
    }
  }
}

/** It may have been retried, and have died again, while its dead letter was on its way. */
function stillFailed(transaction: Transaction, before: Status): Finished | undefined {
  const status = jobOf(transaction, { id: before.id, runId: runIdOfJob(before) })
  return status?.list === 'failed' && status.turn === before.turn ? status : undefined
}
