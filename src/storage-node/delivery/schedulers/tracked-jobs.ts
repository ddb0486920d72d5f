import { within } from '../../../shared/io/clock.ts'
import type { MOVE_RESULTS } from '../../../shared/protocol/peers/job-codes.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Begun, Changed, Ending, FollowUp } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { StatusCounts } from '../../../shared/protocol/rest/queue-schemas.ts'
import { NEXT_RUN, unstoredResultReason } from '../../../shared/protocol/rest/tracked-limits.ts'
import type {
  ChangeResult,
  ChangesBody,
  EventsAnswer,
  ReadAnswer,
  ReadBody,
  TrackedSummary,
} from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { Broker } from '../../broker/broker.ts'
import type { TimesByQueue } from '../../queues/job-times.ts'
import { isScheduled, type Status, stateOf } from '../../queues/tracked/status.ts'
import type { Row } from '../../queues/tracked/status-table.ts'
import { begin } from '../runs/attempts.ts'
import { Dispatcher } from '../runs/dispatcher.ts'
import { Reconciler } from '../runs/reconciler.ts'
import { reservationOf } from '../schedule/id-holders.ts'
import type { Markers } from '../schedule/markers.ts'
import { NotNow, unlessNotNow } from '../schedule/not-now.ts'
import { Routine } from '../schedule/routine.ts'
import type { ScheduleLeader } from '../schedule/schedule-leader.ts'
import type { TargetWriter } from '../schedule/target-writer.ts'
import { keyOf } from '../schedule/tracked-keys.ts'
import { apply, remove } from '../tracked/changes.ts'
import { end } from '../tracked/end-attempt.ts'
import { JobSchedulers } from '../tracked/job-schedulers.ts'
import { listStatuses, statusCountsOf } from '../tracked/phases.ts'
import { IdsChanged, judgeMarkers, type MarkerVerdicts, NO_VERDICTS } from '../tracked/plain-ids.ts'
import { fullUntil } from '../tracked/rate-window.ts'
import { freeId } from '../tracked/reservations.ts'
import { carryOut, dueAtOf, type RoomCheck, refusal } from '../tracked/steps.ts'
import { Store } from '../tracked/store.ts'
import type { Transaction, Trim } from '../tracked/transaction.ts'
import {
  countBeyond,
  expire,
  HISTORY_MS_MIN,
  markOldRows,
  needsSnapshot,
  trim,
  writeSnapshot,
} from '../tracked/upkeep.ts'
import { countOf, countsOf, eventsAfter, read } from '../tracked/views.ts'

/** A client's last request is remembered for longer than it is repeated. */
const CLIENT_MS = 600_000
const FLUSH_MS = 1_000
const UPKEEP_MS = 1_000
/** The queue is asked soon again when it has had news, and else ever more rarely. */
const RECONCILE_MS = { min: 20, max: 2_000 }
/** What the stored response takes for each change. */
const RESULT_BYTES = 200
const SUCCESSOR_CHANGES = 4
/** How often a request begins at once if plain jobs take its ids meanwhile. After that its sender repeats it. */
const TRIES = 4
const EVICTIONS_SHOWN_MS = 3_600_000

export type TrackedParts = {
  readonly broker: Broker
  readonly writer: TargetWriter
  readonly markers: Markers
  readonly times: TimesByQueue
  /** For how many more rows the node has room. */
  readonly room: () => number
  /** Tells the queue what no request waits for. */
  readonly followUp: (queue: string, all: readonly FollowUp[]) => void
}

type Summary = {
  readonly counts: TrackedSummary
  readonly ofStatuses: StatusCounts
  readonly lateMs: number
  readonly fault: string | null
}
type MoveResult = (typeof MOVE_RESULTS)[number]
type StoredRequest = Changed & { readonly request: number }

/** The tracked jobs of one schedule, at its leader. Its methods resolve when their answers hold for ever, and throw `NotNow`. */
export class TrackedJobs {
  readonly store: Store
  readonly dispatcher: Dispatcher
  readonly reconciler: Reconciler
  readonly jobSchedulers: JobSchedulers
  readonly #parts: TrackedParts
  readonly #upkeep: Routine
  readonly #reconciling: Routine
  #reconcileMs = RECONCILE_MS.max
  /** The nodes at which readers wait for events. */
  readonly #readers = new Set<number>()
  /** The transactions of requests. Their callers see to the follow-ups. */
  readonly #ofRequests = new WeakSet<Transaction>()
  readonly #trims = new Map<string, Trim>()
  #evicted: { readonly at: number; readonly counts: TrackedSummary['droppedEarly'] } | null = null

  constructor(schedule: ScheduleLeader, parts: TrackedParts) {
    const { broker } = parts
    this.#parts = parts
    this.store = new Store(broker, schedule, transaction => this.#written(transaction))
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
    this.#wakeReaders()
  }

  // Requests.

  async change(body: ChangesBody): Promise<Changed> {
    const { schedule } = this.store
    for (let tries = 1; ; tries++)
      try {
        const verdicts =
          schedule.markers === 0
            ? NO_VERDICTS
            : await judgeMarkers(schedule, this.#parts.markers, body.changes)
        return await this.#change(body, verdicts)
      } catch (error) {
        if (!(error instanceof IdsChanged) || tries === TRIES) throw error
      }
  }

  #change({ changes, client, ifNotes, ifJobs }: ChangesBody, verdicts: MarkerVerdicts): Promise<Changed> {
    return this.#serve(async transaction => {
      transaction.markerVerdicts = verdicts
      // The turn of its row is the number of its last request, so only a repeat reads that.
      const row = client && this.store.rowOf('client', client.id)
      const last =
        row && row.turn >= client.request ? await this.store.valueAt<StoredRequest>(row) : undefined
      if (last !== undefined) return repeatOf(last, client!.request)
      for (const { name, value } of ifNotes ?? [])
        if (((await transaction.note(name))?.value ?? null) !== value) return { results: [], followUps: [] }
      for (const { id, state } of ifJobs ?? []) {
        const status = await transaction.status(id)
        if ((status === undefined ? null : stateOf(status)) !== state) return { results: [], followUps: [] }
      }

      // A running job that cannot add its successor would end a whole series, and room is only freed by jobs that go on.
      const isSuccessor =
        ifJobs?.some(({ state }) => state === 'active') === true &&
        changes.length <= SUCCESSOR_CHANGES &&
        changes.filter(({ add }) => add).length === 1
      const noRoom = isSuccessor ? () => null : this.#roomCheck()
      const results = await this.#applyAll(transaction, changes, (ifNotes ?? ifJobs) !== undefined, noRoom)
      const { followUps, leftLetters } = transaction
      const changed = { results, followUps: [...followUps], ...(leftLetters.length > 0 && { leftLetters }) }
      if (client !== undefined && !transaction.isEmpty) {
        const stored: StoredRequest = { request: client.request, ...changed }
        transaction.addRow(keyOf('client', client.id), stored, {
          list: 'notes',
          sortKey: transaction.now + CLIENT_MS,
          turn: client.request,
        })
      }
      return changed
    })
  }

  /** Resolves with whether any job waits, when those that are on their way have reached the queue. */
  async flush(): Promise<boolean> {
    const { table } = this.store
    if (table.count('ready') + table.count('prioritized') > 0)
      await within(this.dispatcher.routine.run(), FLUSH_MS, this.#parts.broker.timeouts, undefined)
    return table.count('waiting') + table.count('offered') > 0
  }

  async #applyAll(
    transaction: Transaction,
    changes: ChangesBody['changes'],
    isWhole: boolean,
    noRoom: RoomCheck,
  ): Promise<ChangeResult[]> {
    const results: ChangeResult[] = []
    const applyNext = async (): Promise<void> => {
      const followUps = transaction.followUps.length
      const result = await apply(transaction, changes[results.length]!, noRoom)
      const texts =
        (result.id?.length ?? 0) +
        (result.error?.message.length ?? 0) +
        (transaction.followUps[followUps]?.reason?.length ?? 0)
      transaction.reserve(RESULT_BYTES + 6 * texts)
      results.push(result)
    }
    if (isWhole) {
      const fits = await transaction.ifItFits(async () => {
        while (results.length < changes.length && results.at(-1)?.error === undefined) await applyNext()
        // So that all of it is taken back.
        if (results.at(-1)!.error !== undefined) transaction.reserve(Number.POSITIVE_INFINITY)
      })
      const refused = results.at(-1)!.error === undefined ? this.#tooLarge : results.at(-1)!
      return fits ? results : changes.map(() => refused)
    }
    while (results.length < changes.length)
      if (!(await transaction.ifItFits(applyNext)))
        return results.length === 1 ? [this.#tooLarge] : results.slice(0, -1)
    return results
  }

  get #tooLarge(): ChangeResult {
    return refusal(
      'MESSAGE_TOO_LARGE',
      `it does not fit into one write of the schedule, whose max.message.bytes is ${this.store.schedule.batchBytesMax}. A larger jobBytesMax of the queue raises that`,
    )
  }

  #roomCheck(): RoomCheck {
    const { broker } = this.#parts
    let room: number | undefined
    return isNew => {
      if (broker.writeFault !== null) return refusal('KAFKA_STORAGE_ERROR', broker.writeFault)
      room ??= this.#parts.room()
      if (!isNew || room-- > 0) return null
      return refusal(
        'SCHEDULE_FULL',
        `the leader of the schedule of ${this.store.queue} has no room for another tracked job, and forgets no unfinished one. Let workers catch up, send jobs without tracking, or raise its --memory`,
      )
    }
  }

  async begin({ worker, jobs, window, wanted }: RequestIn<typeof messages.beginRuns>): Promise<Begun[]> {
    const noRoom = this.#roomCheck()
    const times = this.#parts.times.of(this.store.queue)
    const beginner = { worker, window, times, hasRoom: () => noRoom(true) === null }
    // One that does not fit into a write has no status yet, and goes without.
    const results = jobs.map((): Begun => 'untracked')
    const since = this.store.schedule.held.end
    this.#noteDemand(Math.min(wanted, window?.max ?? wanted))
    await this.store.writeEach(
      [...jobs.keys()],
      (transaction, i) => begin(transaction, jobs[i]!, beginner),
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

  async end(endings: readonly Ending[]): Promise<Changed> {
    const { store } = this
    const changed: Changed = {
      results: Array(endings.length).fill(this.#tooLarge),
      followUps: [],
    }
    const followUpsOf: FollowUp[][] = []
    const since = store.schedule.held.end
    const endEach = (indexes: readonly number[], endOf: (given: Ending['end']) => Ending['end']) =>
      store.writeEach(
        indexes,
        async (transaction, i) => {
          const { hash, end: given, ...position } = endings[i]!
          const status = await transaction.statusAt(store.table.get([hash[0]!, hash[1]!]))
          const result = status
            ? await end(transaction, status, { ...position, lock: given.lock ?? 0 }, endOf(given))
            : refusal('UNKNOWN_JOB', '')
          return { result, followUps: transaction.followUps.splice(0) }
        },
        (i, { result, followUps }) => {
          changed.results[i] = result
          followUpsOf[i] = followUps
        },
      )
    await endEach([...endings.keys()], given => given)
    // An acknowledgement has no refusal. So the job fails here.
    const tooLarge = [...endings.keys()].filter(
      i => changed.results[i]!.error?.code === 'MESSAGE_TOO_LARGE' && endings[i]!.end.result !== undefined,
    )
    for (const i of tooLarge) {
      const reason = unstoredResultReason(changed.results[i]!.error!.message)
      await endEach([i], ({ result: _, ...given }) => ({ ...given, outcome: 'failed', reason }))
    }
    changed.followUps = followUpsOf.flat()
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

  /** For those who watch a queue. Unlike {@link read} it writes nothing, so a deposed leader may still answer. */
  async list(request: Parameters<typeof listStatuses>[1]): ReturnType<typeof listStatuses> {
    const { store } = this
    store.schedule.followStart()
    const listed = await listStatuses(store, request)
    if (!(await store.schedule.committed())) throw new NotNow()
    return listed
  }

  /**
   * To be called when plain jobs or cancels with these ids were appended at `offset`. It frees the ids, and removes those of their
   * jobs that wait for their first run. What was written later stays, so a batch that is sent again does no harm.
   * Resolves with whether all that is committed. Null: there is nothing to do.
   */
  giveUpIds(ids: Iterable<string>, offset: number): Promise<boolean> | null {
    const { store } = this
    const isOlder = (row: Row | undefined): row is Row => row !== undefined && row.offset < offset
    const isDelayed = (id: string): boolean => {
      const row = store.table.count('delayed') === 0 ? undefined : store.rowOf('status', id)
      return isOlder(row) && row.list === 'delayed'
    }
    const isReserved = (id: string): boolean => isOlder(store.rowOf('note', reservationOf(id)))
    const held = [...ids].filter(id => isDelayed(id) || isReserved(id))
    if (held.length === 0) return null
    const writing = store.writeEach(held, async (transaction, id) => {
      const status = isDelayed(id) ? await transaction.status(id) : undefined
      if (status !== undefined && isOfSenders(status)) await remove(transaction, status, { id })
      if (isReserved(id)) await freeId(transaction, id)
    })
    return unlessNotNow(
      writing.then(() => store.confirmed(offset)).then(() => true),
      false,
    )
  }

  /** Gives a job that waits for its first run another time. `version`: an end offset of the schedule; -1: any. */
  async reschedule(id: string, dueAt: number, version: number): Promise<MoveResult> {
    const { store } = this
    let result: MoveResult = 'missing'
    const moving = this.#serve(async transaction => {
      const status = await transaction.status(id)
      if (status !== undefined && isOfSenders(status))
        result = version >= 0 && store.rowOf('status', id)!.offset >= version ? 'changed' : 'moved'
      if (result === 'moved')
        await carryOut(transaction, status!, {
          type: 'move',
          dueAt: dueAtOf(transaction, { deliverAt: dueAt }),
        })
      return { results: [], followUps: [] }
    })
    return unlessNotNow(
      moving.then(() => result),
      'unknown',
    )
  }

  /** For those who watch a queue. It may lack a commit. Undefined: it is not known now. */
  async summary(): Promise<Summary | undefined> {
    const { table, schedule } = this.store
    const counts = await unlessNotNow(countsOf(this.store), undefined)
    const ofStatuses = await unlessNotNow(statusCountsOf(this.store), undefined)
    const limitedUntil = await unlessNotNow(fullUntil(this.store), null)
    const nextDueAt = table.first('delayed')?.sortKey ?? null
    const droppedEarly = this.#recentlyEvicted
    const unsent = table.count('ready') + table.count('prioritized')
    const lateMs = Math.max(0, Math.floor(schedule.now - (nextDueAt ?? schedule.now)))
    return (
      counts &&
      ofStatuses && {
        ofStatuses,
        counts: { ...counts, unsent, nextDueAt, limitedUntil, ...(droppedEarly && { droppedEarly }) },
        lateMs,
        fault: this.dispatcher.fault,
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
  async evict(list: Trim['list'], count: number, isNeeded: () => boolean): Promise<number> {
    const { store } = this
    const kept = store.table.count(list) - count
    let dropped = 0
    for (let last = 1; last > 0 && isNeeded(); dropped += last)
      last = await unlessNotNow(trim(store, { list, count: kept }, HISTORY_MS_MIN), 0)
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

  async #serve(work: (transaction: Transaction) => Promise<Changed>): Promise<Changed> {
    const since = this.store.schedule.held.end
    const changed = await this.store.write(transaction => {
      this.#ofRequests.add(transaction)
      return work(transaction)
    })
    await this.#afterRequest()
    await this.store.confirmed(since)
    return changed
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
    const { followUps, events, trims } = transaction
    for (const one of trims) this.#trims.set(`${one.list} ${one.count} ${one.ms}`, one)
    const hasFollowUps = followUps.length > 0 && !this.#ofRequests.has(transaction)
    if (hasFollowUps || events.length > 0)
      store.schedule.held.whenCommitted(store.schedule.held.end, isCommitted =>
        // Not within the commit.
        queueMicrotask(() => {
          if (isCommitted && hasFollowUps) this.#parts.followUp(store.queue, followUps)
          if (events.length > 0) this.#wakeReaders()
        }),
      )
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
    if (!store.schedule.isOurs || store.table.size === 0) return Number.POSITIVE_INFINITY
    await this.#afterRequest()
    while (await expire(store));
    if (store.schedule.isWritable) await markOldRows(store)
    if (needsSnapshot(store) && store.schedule.isWritable) await writeSnapshot(store)
    return UPKEEP_MS
  }

  async #reconcile(): Promise<number> {
    const { store, dispatcher } = this
    const inQueue =
      store.table.count('waiting') + store.table.count('offered') + countOf(store.table, 'active')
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

function repeatOf({ request, ...changed }: StoredRequest, asked: number): Changed {
  if (request === asked) return changed
  return {
    results: [refusal('INVALID_REQUEST', `the client has sent request ${request} since; this is ${asked}`)],
    followUps: [],
  }
}

/** Any sender may cancel or move a scheduled job. A job scheduler of BullMQ would end with its next one, and that needs more rights. */
function isOfSenders(status: Status): boolean {
  return isScheduled(status) && !status.fields?.[NEXT_RUN]
}
