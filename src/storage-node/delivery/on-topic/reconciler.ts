import type { RecordFate } from '../../../shared/protocol/peers/job-codes.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Row } from '../../queues/table/status-table.ts'
import { findingOf } from '../../queues/tracked/finding.ts'
import { type Active, isInQueue, type Queued } from '../../queues/tracked/status.ts'
import { carryOut } from '../job-store/changes/steps.ts'
import type { Store } from '../job-store/store.ts'
import type { Transaction } from '../job-store/transaction.ts'

const LISTS = ['waiting', 'offered', 'active'] as const
/** Of each list: its first jobs, and so many more that all have their turn. */
const FIRST = 100
const FURTHER = 200
/** A purge that has made no step for so long was given up. */
const PURGE_PAUSE_MS = 60_000

export type Reconciled = { readonly ended: number; readonly unknown: number }
type Inspected = { readonly row: Row; readonly status: Queued | Active; readonly fate: RecordFate }

/**
 * Compares statuses with their records in the queue. A share consumer may have finished one, its lock may have expired, or the queue
 * may have dropped it in a purge, a reset or a restore.
 */
export class Reconciler {
  /** Jobs that have got a new run, since their records were gone without a word of success. */
  repairs = 0
  readonly #store: Store
  #next = FIRST
  /** The offsets of the statuses whose records a recall is taking out of the queue. */
  #recalled = new Set<number>()
  #repairsAt = 0
  /** The purges that are between their first and their last pass. It counts only until `#repairsAt`. */
  #purges = 0

  constructor(store: Store) {
    this.#store = store
  }

  async check(): Promise<Reconciled> {
    const { table } = this.#store
    if (this.#next >= Math.max(...LISTS.map(list => table.count(list)))) this.#next = FIRST
    const rows = LISTS.flatMap(list => [
      ...table.slice(list, 0, FIRST),
      ...table.slice(list, this.#next, this.#next + FURTHER),
    ])
    this.#next += FURTHER
    return this.#check(rows)
  }

  /**
   * Runs a step of a purge that drops ranges of records. A job whose lock or backoff ends meanwhile loses its record first, and its status
   * in the purge's last pass. Until that has ended, no job without a record gets a new one.
   */
  async duringPurge<Stepped extends { readonly left: number }>(
    { boundary, wanted }: Pick<RequestIn<typeof messages.changeMany>, 'boundary' | 'wanted'>,
    work: () => Promise<Stepped>,
  ): Promise<Stepped> {
    const { table, broker } = this.#store
    const isLastPass = wanted.droppedBefore !== undefined
    const now = broker.clock.monotonic()
    if (now >= this.#repairsAt) this.#purges = 0
    if (!isLastPass && boundary === undefined) this.#purges += 1
    this.#repairsAt = now + PURGE_PAUSE_MS

    // A job whose lock has ended is available, and its status says active.
    if (boundary === undefined && !wanted.phases.includes('running')) await this.#check(table.slice('active'))
    const stepped = await work()
    if (isLastPass && stepped.left === 0 && --this.#purges <= 0) this.#repairsAt = 0
    return stepped
  }

  async #check(rows: readonly Row[]): Promise<Reconciled> {
    const all = await this.#inspect(rows, false)
    const isPurging = this.#store.broker.clock.monotonic() < this.#repairsAt
    // The cursor of a direct queue has passed its record, or reads another topic.
    const isOrphan = ({ fate }: Inspected): boolean =>
      fate === 'waiting' && this.#store.rules.isDirect && this.#store.schedule.oldRecordsFrom === 'none'
    const found = all.flatMap(job => {
      // A record that a purge has dropped was waiting.
      const fate = isPurging && job.fate === 'finished' ? 'waiting' : isOrphan(job) ? 'lost' : job.fate
      const finding = findingOf(job.status, fate)
      return finding === null ? [] : [{ ...job, finding }]
    })

    let ended = 0
    await this.#store.writeEach(
      found,
      (transaction, job) => {
        const isOurs = !this.#recalled.has(job.row.offset) && this.#isUnchanged(transaction, job)
        if (isOurs) carryOut(transaction, job.status, { type: 'reconcile', finding: job.finding })
        return isOurs
      },
      ({ finding }, isDone) => {
        if (isDone) ended += 1
        if (isDone && finding === 'gone') this.repairs += 1
      },
    )
    return {
      ended,
      unknown: all.filter(({ fate, status }) => fate === 'unknown' && status.list !== 'active').length,
    }
  }

  /**
   * Takes the jobs with a priority out of the queue, unless a worker or consumer has them. The queue decides that first, since the
   * status does not know of a share consumer. Resolves with whether all are out.
   */
  async recall(): Promise<boolean> {
    const rows = this.#store.table.slice('offered')
    this.#recalled = new Set(rows.map(({ offset }) => offset))
    try {
      const out = (await this.#inspect(rows, true)).filter(({ fate }) => fate === 'waiting')
      await this.#store.writeEach(out, (transaction, job) => {
        if (this.#isUnchanged(transaction, job)) carryOut(transaction, job.status, { type: 'recall' })
      })
      return out.length === rows.length
    } finally {
      this.#recalled.clear()
    }
  }

  /** Whoever has changed the status since it was inspected knows better. */
  #isUnchanged(transaction: Transaction, { row }: Inspected): boolean {
    return this.#store.table.isCurrent(row) && transaction.statusAt(row) !== undefined
  }

  async #inspect(rows: readonly Row[], dropsWaiting: boolean): Promise<Inspected[]> {
    const store = this.#store
    const { target, queue: group } = store
    if (target === undefined) return []
    const jobs = []
    for (const row of rows) {
      const status = await store.statusAt(row)
      if (status !== undefined && isInQueue(status))
        jobs.push({ ...status.position, topicId: target.id, run: status.run, row, status })
    }
    const asked = jobs.filter(({ partition }) => partition < target.rows.length)
    const answers = await store.broker.peerClient.askLeaders(asked, {
      message: messages.inspectRecords,
      requestOf: own => ({ group, jobs: own, dropsWaiting }),
      resultsOf: ({ results }) => results,
      ifDeleted: 'unknown',
      timeoutMs: 0,
      isPartial: true,
    })
    const fates = new Map(asked.map((job, i) => [job, answers[i]!]))
    return jobs.map(job => ({ row: job.row, status: job.status, fate: fates.get(job) ?? 'lost' }))
  }
}
