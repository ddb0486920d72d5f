import type { Soon } from '../../../shared/base/soon.ts'
import { within } from '../../../shared/io/clock.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type {
  Begun,
  Changed,
  DirectFacts,
  Ending,
  FollowUp,
  LeftLetter,
} from '../../../shared/protocol/peers/tracked-messages.ts'
import type { ChildrenBody } from '../../../shared/protocol/rest/flow-schemas.ts'
import type { KeyView, SetKeyBody } from '../../../shared/protocol/rest/key-schemas.ts'
import type { StatusCounts } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import type {
  EventsAnswer,
  ReadAnswer,
  ReadBody,
  TrackedSummary,
} from '../../../shared/protocol/rest/tracked-read-schemas.ts'
import type { Change, ChangesBody, Taken } from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { Broker } from '../../broker/broker.ts'
import type { TimesByQueue } from '../../queues/job-times.ts'
import { MARKS } from '../../queues/table/row-marks.ts'
import type { Family } from '../../queues/tracked/family.ts'
import { BulkChanges } from '../bulk/bulk-changes.ts'
import { Lists } from '../bulk/lists.ts'
import { type DirectParts, DirectQueue } from '../direct/direct-queue.ts'
import type { FlowsParts } from '../flows/flows.ts'
import { Flows } from '../flows/flows.ts'
import { readChildren } from '../flows/read-children.ts'
import { withStagedLinks } from '../flows/staging.ts'
import { endAll } from '../job-store/changes/acknowledgements.ts'
import { begin } from '../job-store/changes/adoption.ts'
import { IdsChanged, judgeMarkers, type MarkerVerdicts, NO_VERDICTS } from '../job-store/changes/plain-ids.ts'
import { fullUntil, reachedMaxOf } from '../job-store/changes/rate-window.ts'
import type { Request } from '../job-store/changes/requests.ts'
import { applyRequest, mayJoin, mayTouchFailed } from '../job-store/changes/requests.ts'
import { type CapacityCheck, refusal } from '../job-store/changes/steps.ts'
import { setKey } from '../job-store/keys/key-rows.ts'
import { viewOfKey } from '../job-store/keys/key-views.ts'
import { JobSchedulers } from '../job-store/reads/job-schedulers.ts'
import { listStatuses, statusCountsOf } from '../job-store/reads/phases.ts'
import { countsOf, eventsAfter, read } from '../job-store/reads/views.ts'
import type { RecentRecords } from '../job-store/recent-records.ts'
import { ALONE, Store } from '../job-store/store.ts'
import type { Transaction, Trim } from '../job-store/transaction.ts'
import {
  countBeyond,
  expire,
  HISTORY_MS_MIN,
  markOldRows,
  needsSnapshot,
  trim,
  writeSnapshot,
} from '../job-store/upkeep.ts'
import { Dispatcher } from '../on-topic/dispatcher.ts'
import { Reconciler } from '../on-topic/reconciler.ts'
import type { Markers } from '../schedule/markers.ts'
import { NotLeaderOrNotReady, unlessNotReady } from '../schedule/not-ready.ts'
import { Routine } from '../schedule/routine.ts'
import type { ScheduleLeader } from '../schedule/schedule-leader.ts'
import type { TargetWriter } from '../schedule/target-writer.ts'
import { PresentClients } from './presence.ts'

const FLUSH_MS = 1_000
const UPKEEP_MS = 1_000
/** The queue is asked soon again when it has had news, and else ever more rarely. */
const RECONCILE_MS = { min: 20, max: 2_000 }
/** How often a request begins at once if plain jobs take its ids meanwhile. After that its sender repeats it. */
const TRIES = 4
const EVICTIONS_SHOWN_MS = 3_600_000
/** Completed jobs give way by so many rows at least, or each send on a full node would wait for a write of its own. */
const COMPLETED_EVICTED_MIN = 2_000

export type JobLeaderParts = {
  readonly broker: Broker
  readonly writer: TargetWriter
  readonly markers: Markers
  readonly times: TimesByQueue
  readonly recent: RecentRecords
  readonly direct: Omit<DirectParts, 'times'>
  readonly flows: Pick<FlowsParts, 'carry' | 'flush' | 'askForCapacity'> & {
    readonly dropLetters: (queue: string, all: readonly LeftLetter[]) => Promise<void>
  }
  /** For how many more rows the queue has room. It is negative beyond its limit. */
  readonly capacity: () => number
  readonly passingRows: () => number
  readonly spareRows?: number | undefined
  /** Tells the queue what no request waits for. */
  readonly followUp: (queue: string, all: readonly FollowUp[]) => void
}

type Summary = {
  readonly counts: TrackedSummary
  readonly ofStatuses: StatusCounts
  readonly direct: DirectFacts | undefined
  readonly lateMs: number
  readonly error: string | null
}
type ChangeRequest = Omit<RequestIn<typeof messages.changeTracked>, 'topicId'>

/** The tracked jobs of one schedule, at its leader. Its methods resolve when their answers hold for ever, and throw `NotLeaderOrNotReady`. */
export class JobLeader {
  readonly store: Store
  readonly direct: DirectQueue
  readonly flows: Flows
  readonly bulkChanges: BulkChanges
  readonly lists: Lists
  readonly present = new PresentClients()
  readonly dispatcher: Dispatcher
  readonly reconciler: Reconciler
  readonly jobSchedulers: JobSchedulers
  readonly #parts: JobLeaderParts
  readonly #upkeep: Routine
  readonly #reconciling: Routine
  #reconcileMs = RECONCILE_MS.max
  /** The nodes at which readers wait for events. */
  readonly #readers = new Set<number>()
  readonly #trims = new Map<string, Trim>()
  #evicted: { readonly at: number; readonly counts: TrackedSummary['droppedEarly'] } | null = null

  constructor(schedule: ScheduleLeader, parts: JobLeaderParts) {
    const { broker } = parts
    this.#parts = parts
    this.store = new Store(schedule, {
      broker,
      recent: parts.recent,
      passingRows: parts.passingRows,
      spareRows: parts.spareRows,
      beforeAppend: transaction => this.direct.handOut(transaction),
      written: transaction => this.#written(transaction),
    })
    this.direct = new DirectQueue(this.store, {
      ...parts.direct,
      times: () => parts.times.of(this.store.queue),
    })
    this.flows = new Flows(this.store, {
      ...parts.flows,
      capacity: parts.capacity,
      capacityCheck: (transaction, capacity) => this.#capacityCheck(transaction, capacity),
      judgeMarkers: async changes => this.#verdictsFor(changes),
      betweenLetters: work => this.direct.letters.between(work),
      dropLetters: all => parts.flows.dropLetters(this.store.queue, all),
    })
    this.bulkChanges = new BulkChanges(this.store, work => this.direct.letters.between(work))
    this.lists = new Lists(this.store)
    this.jobSchedulers = new JobSchedulers(this.store)
    this.reconciler = new Reconciler(this.store)
    this.dispatcher = new Dispatcher(this.store, parts.writer, this.reconciler)
    this.#upkeep = new Routine(broker.expiryClock, () => this.#keepUp())
    this.#reconciling = new Routine(broker.expiryClock, () => this.#reconcile())
    for (const routine of this.#routines) routine.runWithin(0)
  }

  get #routines(): Routine[] {
    return [this.dispatcher.routine, this.#upkeep, this.#reconciling]
  }

  stop(): void {
    for (const routine of this.#routines) routine.stop()
    this.direct.stop()
    this.flows.stop()
    this.#wakeReaders()
  }

  metadataChanged(): void {
    // The queue may be direct no longer.
    if (this.direct.metadataChanged()) this.dispatcher.routine.runWithin(0)
  }

  // Requests.

  async change(
    body: ChangesBody,
    { call, faults, reach, by }: Omit<ChangeRequest, 'body'> = {},
  ): Promise<Changed> {
    const { keyCapacity } = this.flows
    const capacity = keyCapacity.isNeededBy(body.changes)
      ? await keyCapacity.take({ body, faults })
      : undefined
    const request = { body, call, faults, reach, by, capacity }
    const loading = body.changes.some(({ add }) => add) ? this.store.keys.expected.load() : null
    if (loading !== null) await loading
    for (let tries = 1; ; tries++)
      try {
        const judging = this.#verdictsFor(body.changes)
        return await this.#change(request, judging instanceof Promise ? await judging : judging)
      } catch (error) {
        if (!(error instanceof IdsChanged) || tries === TRIES) throw error
      }
  }

  #verdictsFor(changes: readonly Change[]): Soon<MarkerVerdicts> {
    const { schedule } = this.store
    return schedule.markers === 0 ? NO_VERDICTS : judgeMarkers(schedule, this.#parts.markers, changes)
  }

  async #change(
    request: Request & { readonly call: string | undefined },
    verdicts: MarkerVerdicts,
  ): Promise<Changed> {
    const { store, direct } = this
    const { body, call = '' } = request
    const since = store.schedule.held.end
    const takeAt = body.changes.findIndex(({ take }) => take !== undefined)
    let taking: Promise<Taken> | undefined
    let families: Family[] | undefined
    const work = async (transaction: Transaction, part: Request): Promise<Changed | typeof ALONE> => {
      if (verdicts !== NO_VERDICTS) transaction.markerVerdicts = verdicts
      const { length: outgoing } = transaction.outgoing
      const changed = await applyRequest(transaction, part, this.#capacityCheck(transaction))
      if (changed === ALONE) return ALONE
      if (transaction.outgoing.length > outgoing || transaction.families.length > 0)
        families = transaction.families.splice(0)
      const result = changed.results[takeAt]
      if (result !== undefined && result.error === undefined && store.rules.isDirect)
        taking = direct.takeWith(transaction, body.changes[takeAt]!.take!, call)
      return changed
    }
    const write = (): Promise<Changed> =>
      withStagedLinks(this.flows.staging, request, part =>
        store.write(
          transaction => work(transaction, part),
          verdicts === NO_VERDICTS && part.staged === undefined && mayJoin(body),
        ),
      )
    const changed = await (mayTouchFailed(body) ? direct.letters.between(write) : write())
    for (const [i, { error }] of changed.results.entries())
      if (error?.code === 'UNKNOWN_JOB') direct.endDropped(({ lock }) => lock === body.changes[i]!.end?.lock)
    // The repeat of a request has the results of its first time, and adds nothing.
    if (request.capacity !== undefined)
      await request.capacity.settle(families === undefined ? [] : changed.results)
    const taken = taking && (await taking)
    if (this.#trims.size > 0) await this.#afterRequest()
    await store.confirmed(since)
    if (families !== undefined) await this.flows.delivered(families)
    return taken === undefined ? changed : { ...changed, results: changed.results.with(takeAt, { taken }) }
  }

  /** Resolves with whether any job waits, when those that are on their way have reached the queue. */
  async flush(): Promise<boolean> {
    const { table } = this.store
    if (table.count('ready') + table.count('prioritized') > 0)
      await within(this.dispatcher.routine.run(), FLUSH_MS, this.#parts.broker.timeouts, undefined)
    return table.count('waiting') + table.count('offered') > 0
  }

  #capacityCheck(transaction: Transaction, capacityNow = this.#parts.capacity): CapacityCheck {
    const { broker } = this.#parts
    let capacity: number | undefined
    return (rows, rowsLater = 0) => {
      if (broker.writeFault !== null) return refusal('KAFKA_STORAGE_ERROR', broker.writeFault)
      capacity ??= capacityNow()
      if (rows === 0 || transaction.newRows + rows + rowsLater <= capacity) {
        transaction.newRows += rows
        return null
      }
      return refusal(
        'SCHEDULE_FULL',
        `the leader of the schedule of ${this.store.queue} has no room for ${rows + rowsLater > 1 ? `the ${rows + rowsLater} jobs and links of this flow` : 'another tracked job'}, and forgets no unfinished one. Let workers catch up, ${this.store.rules.isDirect ? '' : 'send jobs without tracking, '}or raise its --memory`,
      )
    }
  }

  async begin({ worker, jobs, window, wanted }: RequestIn<typeof messages.beginAttempts>): Promise<Begun[]> {
    const times = this.#parts.times.of(this.store.queue)
    const wasTakenIn = await this.direct.intake.takenIn()
    // One that does not fit into a write has no status yet, and goes without.
    const results = jobs.map((): Begun => 'untracked')
    const since = this.store.schedule.held.end
    this.#noteDemand(Math.min(wanted, window?.max ?? wanted))
    await this.store.writeEach(
      [...jobs.keys()],
      (transaction, i): Soon<Begun> => {
        // The asking node has not heard yet that the queue is direct. It gives the record back, and the intake gets it.
        if (this.store.rules.isDirect) return 'unknown'
        const hasCapacity = (): boolean => this.#capacityCheck(transaction)(1) === null
        return begin(transaction, jobs[i]!, {
          worker,
          window,
          times,
          hasCapacity,
          wasTakenIn,
          removed: this.bulkChanges.removed,
        })
      },
      (i, begun) => (results[i] = begun),
    )
    await this.store.confirmed(since)
    return results
  }

  /** A worker of a queue that is at a limit has free slots too. Jobs for those would only get in the way of more urgent ones. */
  #noteDemand(wanted: number): void {
    if (wanted === 0) return
    const { rules, table, broker } = this.store
    const byRate = rules.rate === null ? wanted : Math.floor(1e6 / rules.rate.intervalUs)
    const byRunning = rules.runningMax === 0 ? wanted : rules.runningMax - table.count('active') - 1
    this.dispatcher.window.want(Math.min(wanted, byRate, byRunning), broker.clock.monotonic())
  }

  /** The follow-ups in its result are those of the endings that name a record. */
  async end(endings: readonly Ending[]): Promise<Changed> {
    const { store } = this
    const since = store.schedule.held.end
    const changed = await endAll(
      store,
      ended => this.direct.endDropped(({ lock }) => lock === ended),
      endings,
    )
    await this.#afterRequest()
    await store.confirmed(since)
    return changed
  }

  async read(body: ReadBody): Promise<ReadAnswer> {
    const { store } = this
    const since = store.schedule.held.end
    store.schedule.followStart()
    const answer = await read(store, body)
    await store.confirmed(since)
    return answer
  }

  async children(body: ChildrenBody): ReturnType<typeof readChildren> {
    const { store } = this
    const since = store.schedule.held.end
    const page = await readChildren(store, body)
    await store.confirmed(since)
    return page
  }

  async setKey(body: SetKeyBody): Promise<KeyView | 'noRoom'> {
    const { store } = this
    const since = store.schedule.held.end
    const isSet = await store.write(transaction =>
      setKey(transaction, body, () => this.#capacityCheck(transaction)(1) === null),
    )
    const view = isSet ? await viewOfKey(store, body) : 'noRoom'
    await store.confirmed(since)
    return view
  }

  /** For those who watch a queue. Unlike {@link read} it writes nothing, so a deposed leader may still answer. */
  async list(request: Parameters<typeof listStatuses>[1]): ReturnType<typeof listStatuses> {
    const { store } = this
    store.schedule.followStart()
    const listed = await listStatuses(store, request)
    if (!(await store.schedule.committed())) throw new NotLeaderOrNotReady()
    return listed
  }

  /** For those who watch a queue. It may lack a commit. Undefined: it is not known now. */
  async summary(): Promise<Summary | undefined> {
    const { table, schedule } = this.store
    const counts = await unlessNotReady(countsOf(this.store), undefined)
    const ofStatuses = await unlessNotReady(statusCountsOf(this.store), undefined)
    const limitedUntil = await unlessNotReady(fullUntil(this.store), null)
    const windowMax = await unlessNotReady(reachedMaxOf(this.store), undefined)
    const direct = await unlessNotReady(this.direct.facts(), null)
    const flows = await unlessNotReady(this.flows.counts(), null)
    if (direct === null || flows === null) return undefined
    const nextDueAt = table.first('delayed')?.sortKey ?? null
    const droppedEarly = this.#recentlyEvicted
    const unsent = table.count('ready') + table.count('prioritized')
    const lateMs = Math.max(0, Math.floor(schedule.now - (nextDueAt ?? schedule.now)))
    return (
      counts &&
      ofStatuses && {
        ofStatuses: { ...ofStatuses, ...(direct && { direct: direct.counts }), ...(flows && { flows }) },
        direct,
        counts: {
          ...counts,
          unsent,
          nextDueAt,
          limitedUntil,
          ...(windowMax !== undefined && { windowMax }),
          ...(droppedEarly && { droppedEarly }),
        },
        lateMs,
        error: this.dispatcher.error,
      }
    )
  }

  /** `wakes`: the node that is told of the next event; -1: none. */
  async events(after: string | null, wakes: number): Promise<EventsAnswer> {
    const { store } = this
    const since = store.schedule.held.end
    if (wakes >= 0) this.#readers.add(wakes)
    const answer = await eventsAfter(store, after)
    // A deposed leader does not know its successor's cursors, and would send their readers back to the first event.
    if (answer.hasGap) await store.confirmed(since)
    return answer
  }

  /** Removes up to `count` finished jobs while capacity is needed, the oldest first. Resolves with how many have gone. */
  async evict(list: Trim['list'], count: number, lacking: () => number): Promise<number> {
    const { store } = this
    const kept = store.table.count(list) - count
    let dropped = 0
    for (let last = 1; last > 0 && lacking() > 0; dropped += last) {
      const rows = Math.max(lacking(), list === 'completed' ? COMPLETED_EVICTED_MIN : 0)
      last = await unlessNotReady(trim(store, { list, count: kept }, HISTORY_MS_MIN, 0, rows), 0)
      await this.flows.ordersDone()
    }
    if (dropped > 0) {
      const before = this.#recentlyEvicted ?? { completed: 0, failed: 0 }
      this.#evicted = {
        at: store.broker.clock.monotonic(),
        counts: { ...before, [list]: before[list] + dropped },
      }
    }
    return dropped
  }

  get extraFailed(): number {
    const { store } = this
    return countBeyond(store, { ...store.rules.history, list: 'failed' })
  }

  get #recentlyEvicted(): TrackedSummary['droppedEarly'] {
    const { at = 0, counts } = this.#evicted ?? {}
    return this.store.broker.clock.monotonic() - at < EVICTIONS_SHOWN_MS ? counts : undefined
  }

  /** Jobs that a finished one has asked to go are gone in the same commit. */
  async #afterRequest(): Promise<void> {
    const trims = [...this.#trims.values()]
    this.#trims.clear()
    for (const one of trims) await trim(this.store, one)
  }

  // What follows by itself.

  #written(transaction: Transaction): void {
    const { store } = this
    const { followUps, events, trims, strandedLetters } = transaction
    for (const one of trims) this.#trims.set(`${one.list} ${one.count} ${one.ms}`, one)
    const hasFollowUps = followUps.length > 0
    if (hasFollowUps || events.length + strandedLetters.length > 0)
      store.schedule.held.whenCommitted(store.schedule.held.end, isCommitted =>
        // Not within the commit.
        queueMicrotask(() => {
          if (isCommitted && hasFollowUps) this.#parts.followUp(store.queue, followUps)
          if (isCommitted && strandedLetters.length > 0)
            void this.#parts.flows.dropLetters(store.queue, strandedLetters)
          if (events.length > 0) this.#wakeReaders()
        }),
      )
    if (transaction.postponed.length > 0)
      this.#parts.times.of(store.queue).directOutcomes.postponed += transaction.postponed.length
    this.direct.written(transaction)
    this.flows.written(transaction)
    this.dispatcher.written(transaction)
    this.#upkeep.runWithin(needsSnapshot(store) ? 0 : UPKEEP_MS)
    this.#reconciling.runWithin(RECONCILE_MS.max)
  }

  #wakeReaders(): void {
    const { topicId } = this.store.schedule.held
    for (const brokerId of this.#readers)
      void this.#parts.broker.peerClient.ask(brokerId, messages.wakeEventReaders, { topicId })
    this.#readers.clear()
  }

  async #keepUp(): Promise<number> {
    const { store } = this
    this.bulkChanges.dropOld()
    this.lists.dropOld()
    if (!store.schedule.isOurs || store.table.size === 0) return Number.POSITIVE_INFINITY
    await this.#afterRequest()
    while (await expire(store));
    store.keys.dropIfUnused()
    if (store.schedule.isWritable) await markOldRows(store)
    if (needsSnapshot(store) && store.schedule.isWritable) await writeSnapshot(store)
    return UPKEEP_MS
  }

  async #reconcile(): Promise<number> {
    const { store, dispatcher } = this
    const inQueue =
      store.table.count('waiting') +
      store.table.count('offered') +
      store.table.count('active') -
      store.table.countMarked('active', MARKS.direct)
    if (!store.schedule.isOurs || inQueue === 0) return Number.POSITIVE_INFINITY
    const { ended, unknown } = await this.reconciler.check()
    dispatcher.window.stuck = unknown
    // For share consumers, this is all that tells how fast jobs begin.
    dispatcher.window.count(2 * ended, store.broker.clock.monotonic())
    if (ended + unknown > 0) void dispatcher.routine.run()
    this.#reconcileMs = ended > 0 ? RECONCILE_MS.min : Math.min(RECONCILE_MS.max, 2 * this.#reconcileMs)
    return this.#reconcileMs
  }
}
