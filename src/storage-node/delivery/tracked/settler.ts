import type { RunFate } from '../../../shared/protocol/peers/job-codes.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { inQueue, type Status } from '../../queues/tracked/status.ts'
import type { Row } from '../../queues/tracked/status-table.ts'
import { finish, runAnew, withFailure } from './steps.ts'
import type { Store } from './store.ts'
import type { Transaction } from './transaction.ts'

const LISTS = ['waiting', 'offered', 'active'] as const
/** Of each list: its first jobs, and so many more that all have their turn. */
const FIRST = 100
const FURTHER = 200

export type Settled = { readonly ended: number; readonly unknown: number }

/**
 * Finds the runs that have ended in the queue without a word to their statuses. A share consumer may have finished one, its lock
 * may have expired for the last time, or its worker may have left.
 */
export class Settler {
  readonly #store: Store
  #next = FIRST

  constructor(store: Store) {
    this.#store = store
  }

  async check(): Promise<Settled> {
    const store = this.#store
    const { table, target, queue: group } = store
    if (this.#next >= Math.max(...LISTS.map(list => table.count(list)))) this.#next = FIRST
    const rows = LISTS.flatMap(list => [
      ...table.slice(list, 0, FIRST),
      ...table.slice(list, this.#next, this.#next + FURTHER),
    ])
    this.#next += FURTHER
    if (target === undefined || rows.length === 0) return { ended: 0, unknown: 0 }

    const jobs: (NonNullable<Status['position']> & { readonly topicId: string; readonly row: Row })[] = []
    for (const row of rows) {
      const position = (await store.statusAt(row))?.position
      if (position !== undefined) jobs.push({ ...position, topicId: target.id, row })
    }
    const isLost = ({ partition }: (typeof jobs)[number]): boolean => partition >= target.rows.length
    const asked = jobs.filter(job => !isLost(job))
    const answers = await store.broker.peerClient.askLeaders(asked, {
      message: messages.inspectRuns,
      requestOf: own => ({ group, jobs: own }),
      resultsOf: ({ results }) => results,
      ifDeleted: 'unknown',
      timeoutMs: 0,
      isPartial: true,
    })
    const fates = new Map(asked.map((job, i) => [job, answers[i]!]))
    const fateOf = (job: (typeof jobs)[number]): RunFate => fates.get(job) ?? 'lost'
    const differs = jobs.filter(
      job =>
        !['unknown', 'running'].includes(fateOf(job)) &&
        (fateOf(job) !== 'waiting' || job.row.list === 'active'),
    )

    let ended = 0
    await store.writeEach(differs, async (transaction, job) => {
      // Whoever has changed the status since knows better.
      const status =
        store.table.get(job.row.id)?.offset === job.row.offset
          ? await transaction.statusAt(job.row)
          : undefined
      if (status === undefined) return
      await settle(transaction, status, fateOf(job))
      ended += 1
    })
    return {
      ended,
      unknown: jobs.filter(job => fateOf(job) === 'unknown' && job.row.list !== 'active').length,
    }
  }
}

async function settle(transaction: Transaction, status: Status, fate: RunFate): Promise<void> {
  const { id } = status
  if (fate === 'finished')
    return finish(transaction, { ...status, attempts: status.attempts + 1 }, 'completed')
  if (fate === 'lost') return void runAnew(transaction, status, undefined)
  if (fate === 'dead') {
    const reason =
      status.claim === undefined
        ? 'a share consumer has rejected it, or has used up its attempts'
        : `its lock has expired too often: its queue delivers a record ${transaction.store.rules.deliveriesMax} times at most`
    return finish(transaction, withFailure(status, reason, transaction.now), 'failed')
  }
  transaction.put(inQueue(status, status.position!))
  transaction.tell({ event: 'stalled', id })
  transaction.tell({ event: 'waiting', id, from: 'active' })
}
