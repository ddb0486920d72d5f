// What ties the memory of a leader to its table. A check goes through all rows, so only the simulator and the test of the laws make one.

import { assert } from '../../../shared/base/assert.ts'
import { unfinishedRowOf } from '../log/id-holders.ts'
import type { Family } from '../rules/family.ts'
import { CHILD_STATES } from '../rules/family.ts'
import { KeyLanes } from '../rules/keys/key-lanes.ts'
import { aliasesOf, partsIdOf } from '../rules/names.ts'
import { isFinished, isJobList } from '../rules/status.ts'
import { countLinks } from '../rules/table/link-rows.ts'
import type { DelayedPart, List } from '../rules/table/status-table.ts'
import { LISTS, type StatusTable } from '../rules/table/status-table.ts'
import { MARKS } from '../rules/table/turn.ts'
import { isWaiter } from '../store/durable/waiters.ts'
import type { Store } from '../store/store.ts'
import type { Written } from '../store/transaction.ts'
import { sumOf } from '../subscription/cursor.ts'
import type { ActiveLocks } from '../workers/active-locks.ts'

type Counted = 'waiting' | 'retrying' | 'scheduled' | 'parents'

const LANE_COUNTS: readonly (readonly [List | DelayedPart, Counted])[] = [
  ['ready', 'waiting'],
  ['prioritized', 'waiting'],
  ['retrying', 'retrying'],
  ['scheduled', 'scheduled'],
  ['blocked', 'parents'],
]

export class Invariants {
  readonly #store: Store
  readonly #locks: ActiveLocks
  /** The families of the parents that this leader has written, by their ids. */
  readonly #families = new Map<string, Family>()
  #rows: number

  constructor(store: Store, locks: ActiveLocks) {
    this.#store = store
    this.#locks = locks
    this.#rows = countJobsAndLinks(store.table)
  }

  /** To be called after each transaction, when all modules have followed it. */
  check(written: Written): void {
    const { table, queueLog } = this.#store
    this.#checkCapacity(written)
    if (table.watcher instanceof KeyLanes) checkLanes(table, table.watcher, this.#locks.droppedCount)
    // Rows whose records an operator has deleted leave without a transaction.
    if (queueLog.hosted.start > 0) return
    if (this.#locks.isLoaded) checkLocks(this.#store, this.#locks)
    this.#checkLinks(written)
    checkNames(this.#store, written)
    checkWaiters(this.#store, written)
  }

  #checkCapacity({ newRows }: Written): void {
    const rows = countJobsAndLinks(this.#store.table)
    assert(
      rows - this.#rows <= newRows,
      `${rows - this.#rows} jobs and links are added, and capacity was taken for ${newRows}`,
    )
    this.#rows = rows
  }

  #checkLinks({ statuses }: Written): void {
    for (const [id, status] of statuses)
      if (status?.children === undefined) this.#families.delete(id)
      else this.#families.set(id, status.children)
    for (const [id, family] of this.#families) {
      const links = countLinks(this.#store.table, family.number)
      for (const state of CHILD_STATES)
        assert(
          family[state] === links[state],
          `the job ${id} counts ${family[state]} ${state} children, and has ${links[state]} such links`,
        )
    }
  }
}

function checkNames(store: Store, { statuses }: Written): void {
  for (const status of statuses.values()) {
    if (status === null) continue
    const { id, successor, isSuccessor, formerId } = status
    for (const alias of aliasesOf(status))
      assert(store.rowOf('alias', alias) !== undefined, `the job ${id} lacks its alias ${alias}`)
    assert(
      successor === undefined || !isFinished(status),
      `the job ${id} has ended, and keeps its successor waiting`,
    )
    if (isSuccessor)
      assert(unfinishedRowOf(store.table, formerId!) !== undefined, `the successor ${id} waits for no job`)
  }
}

function checkWaiters(store: Store, { statuses }: Written): void {
  for (const status of statuses.values())
    if (status !== null)
      assert(
        (store.rowOf('waiter', partsIdOf(status)) !== undefined) === isWaiter(status),
        `exactly while the job ${status.id} waits for a signal, its key leads to it`,
      )
  assert(
    store.table.count('waiters') <= store.table.countMarked('delayed', MARKS.suspended),
    'a job that is deleted waits no more',
  )
}

function countJobsAndLinks(table: StatusTable): number {
  return LISTS.reduce((sum, list) => sum + (isJobList(list) || list === 'links' ? table.count(list) : 0), 0)
}

function checkLocks(store: Store, locks: ActiveLocks): void {
  const rows = store.table.count('active')
  assert(locks.size === rows, `${locks.size} locks are held, and ${rows} rows have one`)
  for (const { id, keyHash } of locks.all) {
    const row = store.rowOf('status', id)
    assert(row?.list === 'active' && row.keyHash === keyHash, `the job ${id} has a lock, and does not run`)
  }
}

/** `dropped`: the removed jobs that still run. */
function checkLanes(table: StatusTable, lanes: KeyLanes, dropped: number): void {
  const byKey = new Map<number, Record<Counted, number>>()
  const none = { waiting: 0, retrying: 0, scheduled: 0, parents: 0 }
  for (const [list, name] of LANE_COUNTS)
    table.each(list, keyHash => {
      if (!byKey.has(keyHash)) byKey.set(keyHash, { ...none })
      byKey.get(keyHash)![name] += 1
      return true
    })
  assert(
    sumOf(Array.from(lanes.all, ({ holders }) => holders)) === table.countMarked('failed', MARKS.holdsKey),
    'each dead job that holds its key has a lane',
  )
  for (const keyHash of byKey.keys())
    assert(lanes.get(keyHash) !== undefined, `the key ${keyHash} has jobs, and no lane`)

  assert(
    sumOf(Array.from(lanes.all, ({ parked }) => parked)) ===
      sumOf(table.slice('parked').map(row => row.sortKey)),
    'the lanes count the parked events',
  )

  const sums = { waiting: 0, available: 0, running: 0 }
  for (const lane of lanes.all) {
    const rows = byKey.get(lane.keyHash) ?? none
    for (const [, name] of LANE_COUNTS)
      assert(
        lane[name] === rows[name],
        `the lane of ${lane.keyHash} counts ${lane[name]} as ${name}, and the table ${rows[name]}`,
      )
    assert(lane.available > 0 === lane.place >= 0, 'exactly the lanes with a job that may begin are offered')
    sums.waiting += lane.waiting
    sums.available += lane.available
    sums.running += lane.running
  }
  assert(
    sums.waiting === lanes.sums.waiting && sums.available === lanes.sums.available,
    'the sums are those of the lanes',
  )
  assert(sums.running === table.count('active') + dropped, 'each job that runs has a slot in its lane')
}
