// Purges, bulk retries and bulk removals, at the leader of their queue.

import type { ChangeError } from 'dmq-wire/rest/job-change-schemas'
import type { Phase } from 'dmq-wire/rest/job-phases'
import { PHASES_OF } from 'dmq-wire/rest/job-phases'
import type { AwaitedChange, Pending } from 'dmq-wire/rest/pending-schemas'
import type { Boundary, Relatives, Tally, Wanted } from '../../../shared/protocol/peers/bulk-messages.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import type { PendingChanges } from '../flows/pending.ts'
import { hasKind } from '../log/job-keys.ts'
import { NO_KEY } from '../rules/keys/lane.ts'
import { isRunnable, type Status } from '../rules/status.ts'
import { awaitedSince, awaitedTogether } from '../store/changes/awaited.ts'
import { move } from '../store/changes/changes.ts'
import { tooLarge } from '../store/changes/requests.ts'
import { carryOut } from '../store/changes/steps.ts'
import { isAwaited } from '../store/changes/tell-parent.ts'
import type { Move } from '../store/effects.ts'
import { type JobTest, jobTestOf, searchedIn } from '../store/job-filter.ts'
import type { Store } from '../store/store.ts'
import type { OpenTransaction, StoredNote, Transaction } from '../store/transaction.ts'
import { freeDiskAfter } from './free-disk.ts'
import { noteRelatives } from './relatives.ts'
import { phaseOfStatus, verdictOn, wasThereAt } from './rules.ts'
import { partsOf, type Selected, Selection } from './selection.ts'
import { Walks } from './walks.ts'

export type Step = Omit<RequestIn<typeof messages.changeMany>, 'topicId'>
export type Stepped = NonNullable<ResponseIn<typeof messages.changeMany>>

/** A step ends after this time, if not at its limit of jobs. */
const STEP_MS = 500
/** Adopted jobs can be each other's parents for a moment, so the way up to an ancestor must end. */
const LEVELS_MAX = 8
/** A step is repeated for no longer. After that the selection is made again. */
const REST_MS = 120_000

/** What a leader loses with its leadership. The next one selects again, and finds only the jobs that are left. */
type Walk = {
  readonly selection: Selection
  readonly size: number
  next: number
  spared: number
  idTaken: number
  /** Jobs whose change fits into no write. */
  tooLarge: number
  /** Of a dry run. The others store theirs with the changes that it counts. */
  readonly tally: Tally
  readonly relatives: Relatives[]
  /** What parents and children have to hear of it. Null: that is too much to name, or began at another leader. */
  awaited: AwaitedChange | null
}

type Run = Step & {
  readonly boundary: Boundary
  readonly test: JobTest | null
  readonly walk: Walk
  readonly stepped: Stepped
}

export class BulkChanges {
  readonly walks: Walks<Walk>
  readonly #store: Store
  readonly #pending: PendingChanges

  constructor(store: Store, pending: PendingChanges) {
    this.#store = store
    this.#pending = pending
    this.walks = new Walks(store.broker.clock, REST_MS, () => store.table.size)
  }

  follow(move: Move): void {
    for (const { selection } of this.walks.all) selection.follow(move)
  }

  async step(step: Step): Promise<Stepped> {
    const store = this.#store
    const { clock } = store.broker

    const test = jobTestOf(step.wanted.filter)
    const run = await store.committed(
      () => store.write(transaction => this.#begin(transaction, step, test)),
      // The first step only tells its boundary, which must hold at the next leader.
      () => step.boundary === undefined,
    )
    const { walk, stepped } = run
    const stopAt = {
      ms: clock.monotonic() + STEP_MS,
      job: Math.min(walk.size, walk.next + store.steps.jobsInRequest),
    }
    try {
      for (let goesOn = step.boundary !== undefined; goesOn;) {
        // The other queues of the node have their turn during the commit.
        await store.committed(() => store.writeMany(transaction => this.#takeSome(transaction, run)))
        goesOn = walk.next < stopAt.job && clock.monotonic() < stopAt.ms
      }
    } catch (error) {
      // It has passed jobs whose changes may not be stored.
      this.walks.delete(step.id)
      throw error
    }
    if (walk.next === walk.size) this.walks.delete(step.id)
    const isOver = walk.next === walk.size && step.boundary !== undefined && !step.isDryRun
    if (isOver && step.wanted.action !== 'retry') freeDiskAfter(store, stepped.tally)
    const pending = isOver ? await this.#pendingOf(run) : undefined
    return {
      ...stepped,
      ...(pending && { pending }),
      left: walk.size - walk.next,
      spared: walk.spared,
      idTaken: walk.idTaken,
      ...(walk.tooLarge > 0 && {
        tooLarge: { count: walk.tooLarge, reason: tooLarge(store).error!.message },
      }),
      relatives: walk.relatives,
    }
  }

  async #pendingOf({ walk, wanted, boundary }: Run): Promise<Pending | undefined> {
    const awaited =
      walk.awaited ?? this.#pending.since(boundary.offset, wanted.action === 'retry' ? boundary.sequence : 0)
    await this.#pending.wait(awaited, true)
    return this.#pending.pendingOf(awaited)
  }

  /** In a transaction, so that the table has all requests that have come before. */
  #begin({ counters }: Transaction, step: Step, test: JobTest | null): Run {
    const boundary = step.boundary ?? { offset: this.#store.queueLog.hosted.end, sequence: counters.lastTurn }
    const known = step.boundary && this.walks.get(step.id)
    const walk = known ?? this.walks.set(step.id, this.#select(step.wanted, test))
    if (step.boundary !== undefined && known === undefined) walk.awaited = null
    const stepped = {
      boundary,
      now: this.#store.queueLog.now,
      tally: step.tally,
      left: 0,
      spared: 0,
      idTaken: 0,
      relatives: [],
    }
    return { ...step, boundary, test, walk, stepped }
  }

  #select(wanted: Wanted, test: JobTest | null): Walk {
    const { action, phases } = wanted
    const parts = partsOf(this.#store, phases)
    // A parent that heard of its children's end first would fail or run.
    parts.sort((a, b) => Number(b.list === 'blocked') - Number(a.list === 'blocked'))

    const freesIds =
      action === 'purge' && test === null && PHASES_OF.unfinished.every(one => phases.includes(one))
    const selection = new Selection(
      this.#store,
      freesIds ? [...parts, { list: 'notes' }] : parts,
      test?.keyHash,
    )
    const awaited = { families: [], reports: [] }
    return {
      selection,
      size: selection.size,
      next: 0,
      spared: 0,
      tooLarge: 0,
      idTaken: 0,
      tally: {},
      relatives: [],
      awaited,
    }
  }

  async #takeSome(transaction: OpenTransaction, run: Run): Promise<void> {
    const { walk, stepped } = run
    const name = `dmq bulk ${run.id}`
    const tally = run.isDryRun
      ? walk.tally
      : laterOf(run.tally, await transaction.run(reading => reading.note(name)))
    const end = Math.min(walk.size, walk.next + this.#store.steps.jobs)
    for (; walk.next < end && !transaction.isHalfFull; walk.next++) {
      const selected = walk.selection.at(walk.next)
      const savepoint = transaction.savepoint()
      const met = await transaction.run(own =>
        (selected.part.list === 'notes' ? freeId : take)(own, selected, run),
      )
      if (!transaction.keepIfItFits(savepoint)) {
        if (!transaction.isEmpty) break
        walk.tooLarge += 1
        continue
      }
      for (const move of transaction.effects.of('move', savepoint.effects)) walk.selection.follow(move)
      if (met === 'spared' || met === 'idTaken') walk[met] += 1
      else if (met !== undefined) {
        if (met.countsAs !== null) tally[met.countsAs] = (tally[met.countsAs] ?? 0) + 1
        if (run.wanted.action !== 'retry') noteRelatives(walk.relatives, met.status)
        if (met.isAncestor) walk.next -= 1
      }
    }
    stepped.tally = tally
    const more = awaitedSince(transaction.effects, 0)
    if (more !== null && walk.awaited !== null) {
      const awaited = awaitedTogether([walk.awaited, more])
      walk.awaited =
        awaited.families.length + awaited.reports.length > this.#store.steps.named ? null : awaited
    }
    if (transaction.isEmpty) return
    transaction.setNote(name, {
      name,
      value: JSON.stringify(tally),
      expiresAt: transaction.now + REST_MS,
      sortKey: null,
    })
  }
}

/** The caller's tally lacks a step whose response was lost. */
function laterOf(given: Tally, stored: StoredNote | undefined): Tally {
  return { ...given, ...(stored && JSON.parse(stored.value)) }
}

/** `isAncestor`: it is taken in place of the selected job, which is still to be. */
type Taken = { readonly status: Status; readonly countsAs: Phase | null; readonly isAncestor: boolean }

/** It counts nothing itself: a change that does not fit into its transaction is undone, and made again in the next one. */
function take(
  transaction: Transaction,
  { id, part, movedTo }: Selected,
  run: Run,
  level = 0,
): Taken | 'spared' | 'idTaken' | undefined {
  const { store } = transaction
  const { wanted, boundary, test } = run
  const status =
    movedTo === undefined ? transaction.statusAt(store.table.get(id)) : transaction.status(movedTo)
  if (status === undefined) return
  const phase = phaseOfStatus(status, part.waitsForKey === true)
  const verdict = verdictOn(status, phase, wanted, boundary)
  if (verdict === 'left' || !matches(transaction, status, test)) return
  if (isBlockedOrFreedSince(store, status, wanted, boundary)) return
  if (verdict === 'spared') return verdict

  // A parent that comes later in the selection would die of the end of its child, and stay.
  const parent =
    run.isDryRun || wanted.action === 'retry' || level === LEVELS_MAX
      ? undefined
      : unfinishedParentOf(store, status)
  const ancestor = parent && take(transaction, parent, run, level + 1)
  if (typeof ancestor === 'object') return ancestor

  const error = run.isDryRun ? undefined : change(transaction, status, wanted)
  if (error?.code === 'JOB_ID_TAKEN') return 'idTaken'
  return {
    status,
    countsAs: error === undefined ? phase : null,
    isAncestor: level > 0,
  }
}

function unfinishedParentOf(store: Store, status: Status): Selected | undefined {
  const row =
    status.parent?.queue === store.queue && isAwaited(status)
      ? store.rowOf('status', status.parent.id)
      : undefined
  if (row === undefined || row.list === 'completed' || row.list === 'failed') return undefined
  return { id: row.id, part: { list: row.list, waitsForKey: store.keys.lanes?.isBlocked(row) ?? false } }
}

function matches(transaction: Transaction, status: Status, test: JobTest | null): boolean {
  if (test === null || (test.isOnlyKey && status.keyHash === test.keyHash)) return true
  return test(searchedIn(status, transaction.record(status.dataAt)))
}

function change(
  transaction: Transaction,
  status: Status,
  { action, filter }: Wanted,
): ChangeError | undefined {
  if (action === 'retry')
    return move(transaction, status, { id: status.id, resets: status.list === 'failed' ? ['attempts'] : [] })
      .error
  carryOut(transaction, status, {
    type: 'remove',
    isSilent: action === 'purge' && filter === undefined,
    as: 'lost',
  })
}

/** A job that was sent since the purge began keeps its id. */
function freeId(transaction: Transaction, { id }: Selected, { boundary, isDryRun }: Run): undefined {
  const row = isDryRun ? undefined : transaction.store.table.get(id)
  const record = row && transaction.record(row.offset)
  if (record?.value == null || !hasKind(record, 'note')) return
  const note: StoredNote = JSON.parse(record.value.toString())
  if (note.addedAt === undefined || note.expiresAt === null) return
  const holder = transaction.status(note.value)
  if (holder === undefined || wasThereAt(holder, boundary)) transaction.setNote(note.name, null)
}

/** No status tells when its key has begun or ceased to block it. */
function isBlockedOrFreedSince(
  { keys }: Store,
  status: Status,
  { phases }: Wanted,
  { shown }: Boundary,
): boolean {
  if (
    shown === undefined ||
    !isRunnable(status) ||
    phases.includes('available') === phases.includes('blocked')
  )
    return false
  return keys.lanes?.isSettledSince(status.keyHash ?? NO_KEY, shown.at) === false
}
