import type { EndSignal } from '../../../shared/base/end-signal.ts'
import type { Soon } from '../../../shared/base/soon.ts'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import type { ShareRules } from '../../../shared/metadata/share-config.ts'
import type { DirectFacts } from '../../../shared/protocol/peers/tracked-messages.ts'
import { NO_PARTITION } from '../../../shared/protocol/rest/job-limits.ts'
import type { Take, Taken } from '../../../shared/protocol/rest/tracked-schemas.ts'
import type { JobTimes } from '../../queues/job-times.ts'
import { limitOf, NO_DIRECT_STATE } from '../../queues/tracked/direct-limits.ts'
import { isLockedDirectly, type Status } from '../../queues/tracked/status.ts'
import { end } from '../job-store/changes/end-attempt.ts'
import { carryOut } from '../job-store/changes/steps.ts'
import { hashOldKeys } from '../job-store/older-rows.ts'
import type { Store } from '../job-store/store.ts'
import type { Transaction } from '../job-store/transaction.ts'
import { NotLeaderOrNotReady } from '../schedule/not-ready.ts'
import { Routine } from '../schedule/routine.ts'
import type { DeadLetters } from '../shares/dead-letters.ts'
import { LETTERS_AT_ONCE } from '../shares/dead-letters.ts'
import { IdleWorkers, WORKERS_MAX } from '../shares/idle-workers.ts'
import { Departures } from '../workers/departures.ts'
import { Assigner, type TakeRequest } from './assigner.ts'
import { DirectLetters } from './direct-letters.ts'
import { type HeldLock, HeldLocks } from './held-locks.ts'
import { Intake, type IntakeParts } from './intake.ts'
import { countRunnable } from './next-jobs.ts'

/** Timers do not follow when the date is set. */
const LOOK_MS = 1_000
/** So long a worker that does not wait lets the intake look at the topic. */
const INTAKE_MS = 2_000
/** Several batches of dead letters may be written before whoever asks has counted those. */
const DYING_TOLD_MAX = 20 * LETTERS_AT_ONCE

export type DirectParts = Pick<IntakeParts, 'leaders' | 'receiver' | 'freeCapacity'> & {
  readonly letters: DeadLetters
  readonly times: () => JobTimes
}

/** `wakes`: the node at which the worker waits; -1: none. `left`: only a worker at this node has it, and waits here for a second at most. */
export type Taking = {
  readonly take: Take
  readonly call: string
  readonly wakes: number
  readonly waitMs: number
  readonly ageMs: number
  readonly left?: EndSignal
}

/** What the leader of a schedule does for a direct queue. It also ends the locks and writes the letters of one that is no longer direct. */
export class DirectQueue {
  readonly intake: Intake
  readonly letters: DirectLetters
  readonly locks: HeldLocks
  readonly #store: Store
  readonly #parts: DirectParts
  readonly #assigner: Assigner
  readonly #expiry: Routine
  readonly #assigning: Routine
  readonly #hashing: Routine
  readonly #idle = new IdleWorkers()
  readonly #departures: Departures
  /** The nodes at which workers wait, and those workers with the jobs that they want. Both are forgotten at the next wake. */
  readonly #nodes = new Set<number>()
  readonly #elsewhere = new Map<string, { readonly max: number; readonly until: number }>()
  #rules: ShareRules

  constructor(store: Store, parts: DirectParts) {
    const { broker } = store
    this.#store = store
    this.#parts = parts
    this.#rules = store.rules
    this.#departures = new Departures(broker.clock)
    this.locks = new HeldLocks(store)
    this.letters = new DirectLetters(store, parts.letters)
    this.#expiry = new Routine(broker.expiryClock, () => this.#expire())
    this.#assigning = new Routine(broker.expiryClock, () => this.#assignAgain())
    this.#hashing = new Routine(broker.clock, () => this.#hashOldKeys())
    this.intake = new Intake({ ...parts, store, hasWorkers: () => this.#assigner.hasRequests })
    this.#assigner = new Assigner({
      store,
      locks: this.locks,
      intake: this.intake,
      times: parts.times,
      hashOldKeys: () => void this.#hashing.run(),
      wantedElsewhere: () => this.#wantedElsewhere(),
      again: ms => (ms === 0 ? void this.#assigning.run() : this.#assigning.runWithin(Math.min(ms, LOOK_MS))),
    })
    if (!this.locks.isLoaded) void this.#expiry.run()
  }

  stop(): void {
    for (const routine of [this.#expiry, this.#assigning, this.#hashing, this.letters.routine]) routine.stop()
    this.intake.stop()
    this.#assigner.dismissAll(() => true, false)
    this.#wakeNodes()
  }

  /** The queue may have been resumed, have other limits, or be direct no longer. Returns whether it has been direct until now. */
  metadataChanged(): boolean {
    const before = this.#rules
    if (before === this.#store.rules) return false
    this.#rules = this.#store.rules
    if (this.#assigner.hasRequests || this.#nodes.size > 0) void this.#assigning.run()
    return before.isDirect && !this.#rules.isDirect
  }

  // Requests.

  /** Resolves when the locks are committed. `isOver`: the worker has left, or has repeated this request. */
  async take(taking: Taking): Promise<Taken | 'isOver' | 'notDirect'> {
    const store = this.#store
    if (!store.rules.isDirect) return 'notDirect'
    const { take, wakes, waitMs, left } = taking
    const { clock, clusterView, timeouts } = store.broker
    const now = clock.monotonic()
    if (this.#departures.hasLeftSince('', take.worker, now - taking.ageMs)) return 'isOver'
    const since = store.schedule.held.end
    const looking = this.intake.want()
    if (waitMs > 0) this.#idle.waits(take.worker, now + waitMs)
    this.#elsewhere.delete(take.worker)
    if (wakes >= 0) this.#nodes.add(wakes)

    let taken = await this.#takeOnce(taking, left !== undefined && waitMs > 0)
    if (
      taken !== 'isOver' &&
      taken.jobs.length + taken.heldMs + waitMs === 0 &&
      take.max > 0 &&
      looking !== null
    ) {
      await within(looking, timeoutOf(clock, INTAKE_MS), timeouts, undefined)
      taken = await this.#takeOnce(taking, false)
    }
    if (taken === 'isOver') return taken
    if (taken.jobs.length === 0 && wakes >= 0 && this.#elsewhere.size < WORKERS_MAX)
      this.#elsewhere.set(take.worker, { max: take.max, until: now + waitMs })
    // A node that is cut off must not say that there are no jobs.
    if (taken.jobs.length > 0 || clusterView.lacksController) await store.confirmed(since)
    return taken
  }

  async #takeOnce({ take, call, waitMs, left }: Taking, waits: boolean): Promise<Taken | 'isOver'> {
    const store = this.#store
    const { asker, served } = this.#newRequest(take, call, waits)
    const dismiss = (): void => this.#assigner.dismiss(asker)
    await store.write(transaction => this.#add(transaction, asker), true)
    const answer = (): Promise<Taken | 'isOver'> => served.then(taken => (asker.isOver ? 'isOver' : taken))
    if (!waits) return answer()
    const timer = store.broker.timeouts.timer(left!.aborted ? 0 : Math.min(waitMs, LOOK_MS), dismiss)
    left!.addEventListener('abort', dismiss)
    try {
      return await answer()
    } finally {
      timer.cancel()
      left!.removeEventListener('abort', dismiss)
    }
  }

  /** Has this transaction lock jobs, or the next one if it is full. The caller waits for their commit. */
  takeWith(transaction: Transaction, take: Take, call: string): Promise<Taken> {
    const { asker, served } = this.#newRequest(take, call, false)
    void this.intake.want()
    this.#add(transaction, asker)
    return served
  }

  #add(transaction: Transaction, asker: TakeRequest): void {
    // Its worker has given up on an earlier call of this request, which a proxy may still keep open.
    const { worker, request } = asker.take
    this.#assigner.endRequests(take => take.request === request && take.worker === worker)
    this.#assigner.add(asker)
    transaction.onEnd.push(isStored => isStored || this.#assigner.dismiss(asker, false))
  }

  #newRequest(
    take: Take,
    call: string,
    waits: boolean,
  ): { readonly asker: TakeRequest; readonly served: Promise<Taken> } {
    const taken = this.#nothing()
    const { promise, resolve, reject } = Promise.withResolvers<Taken>()
    // Its request may have failed with its transaction, and no longer wait for this.
    promise.catch(() => {})
    const served = (isStored: boolean): void =>
      isStored ? resolve(taken) : reject(new NotLeaderOrNotReady())
    return { asker: { take, call, taken, waits, served, isOver: false }, served: promise }
  }

  #nothing(): Taken {
    return { jobs: [], heldMs: 0, resultBytesMax: this.#store.resultBytesMax ?? 0 }
  }

  /** Gives back what a worker holds, uncounted. With `call`: only what that has got, unless a repeat has got it too. */
  async giveBack(worker: string, call: string | null): Promise<void> {
    const store = this.#store
    const since = store.schedule.held.end
    if (call === null) {
      this.#departures.add('', worker)
      this.#idle.left(worker)
      this.#elsewhere.delete(worker)
      this.#assigner.endRequests(take => take.worker === worker)
      this.#wakeNodes()
      this.endDropped(held => held.worker === worker)
    }
    await this.#forLocks(
      held => held.worker === worker && (call === null || held.call === call),
      (transaction, status) =>
        end(transaction, status, undefined, { outcome: 'postponed', wasUnseen: call !== null }),
    )
    await store.confirmed(since)
  }

  /** `holdMs` -1 ends a hold. */
  async hold(holdMs: number): Promise<void> {
    const store = this.#store
    const since = store.schedule.held.end
    await store.write(transaction => {
      const { direct, now } = transaction
      const heldUntil = holdMs < 0 ? 0 : Math.max(direct.heldUntil, now + holdMs)
      if (heldUntil !== direct.heldUntil) transaction.direct = { ...direct, heldUntil }
    })
    await store.confirmed(since)
  }

  endDropped(isOver: (held: HeldLock) => boolean): void {
    if (this.locks.droppedCount > 0 && this.locks.endDropped(isOver)) void this.#assigning.run()
  }

  /** For those who watch a queue. Undefined: it has never been direct. */
  async facts(): Promise<DirectFacts | undefined> {
    const store = this.#store
    const { rules, table, schedule, broker } = store
    const state = (await store.counters()).direct ?? (rules.isDirect ? NO_DIRECT_STATE : undefined)
    if (state === undefined) return undefined
    if (!this.locks.isLoaded) await this.#load()
    const { now } = schedule
    const running = new Map(this.#idle.namesAt(broker.clock.monotonic()).map(name => [name, 0]))
    for (const { worker } of this.locks.all) running.set(worker, (running.get(worker) ?? 0) + 1)
    const { lanes } = store.keys
    lanes?.wake()
    const load = {
      running: table.count('active') + this.locks.droppedCount,
      available: lanes?.sums.available ?? countRunnable(table),
    }
    const due = this.letters.due().slice(0, DYING_TOLD_MAX)
    const offsets = due.map(({ turn }) => Math.floor(turn)).sort((a, b) => a - b)
    return {
      counts: {
        running: this.locks.size,
        oldestRunningMs:
          now - this.locks.all.reduce((first, { startedAt }) => Math.min(first, startedAt), now),
        dying: this.letters.count,
        letterFault: this.letters.error,
        isolated: this.locks.isolatedCount,
        limitedBy: rules.isDirect ? limitOf(rules, state, load, now) : null,
        heldUntil: rules.isDirect && state.heldUntil > now ? state.heldUntil : null,
        finished: state.finished,
        failed: state.failed,
      },
      workers: [...running].sort((a, b) => b[1] - a[1]).slice(0, WORKERS_MAX),
      dyingJobs: due.slice(0, 1).map(({ sortKey: since }) => ({
        topic: store.queue,
        partition: NO_PARTITION,
        ranges: offsets.map((offset): [number, number] => [offset, offset + 1]),
        since,
      })),
    }
  }

  // What follows by itself.

  handOut(transaction: Transaction): Soon<void> {
    return this.#assigner.handOut(transaction)
  }

  /** Called after each transaction. */
  written(transaction: Transaction): void {
    const { directEnds, now } = transaction
    if (transaction.counters.direct === undefined && !this.#store.rules.isDirect) return
    this.locks.written(transaction)
    const times = directEnds.length > 0 ? this.#parts.times() : null
    for (const { outcome, hasDied, before } of directEnds) {
      const { directOutcomes } = times!
      if (outcome !== 'postponed') directOutcomes[outcome === 'dropped' ? 'removed' : outcome] += 1
      if (outcome === 'accepted' || outcome === 'released' || outcome === 'rejected')
        times!.countRun(before.startedAt!, now)
      this.#store.keys.lanes?.ended(
        before.keyHash ?? 0,
        now - before.startedAt!,
        outcome === 'accepted' || hasDied,
      )
      directOutcomes.died += Number(hasDied)
    }
    if (this.locks.size + this.locks.droppedCount > 0) this.#expiry.runWithin(LOOK_MS)
    this.letters.written()
    this.intake.written()
    this.#wakeIfRunnable(transaction)
  }

  #wakeIfRunnable({ direct, now }: Transaction): void {
    if (this.#nodes.size === 0) return
    const { rules, table } = this.#store
    if (rules.isDirect && countRunnable(table) === 0) return
    const { lanes } = this.#store.keys
    const keyOpensAt = lanes?.wake()
    const { jobs, opensAt } =
      lanes?.sums.available === 0 ? { jobs: 0, opensAt: keyOpensAt } : this.#assigner.allowance(direct)
    if (jobs > 0 || !rules.isDirect) this.#wakeNodes()
    else if (opensAt !== undefined) this.#assigning.runWithin(Math.min(LOOK_MS, Math.max(1, opensAt - now)))
  }

  #wakeNodes(): void {
    const { broker, queue, target } = this.#store
    for (const brokerId of this.#nodes)
      if (target !== undefined) this.#parts.receiver().wakeAt(brokerId, queue, target.id)
    this.#nodes.clear()
    // Each gets its part if it asks within a moment.
    const until = broker.clock.monotonic() + LOOK_MS
    for (const [worker, one] of this.#elsewhere)
      if (one.until > until) this.#elsewhere.set(worker, { ...one, until })
  }

  #wantedElsewhere(): number[] {
    if (this.#elsewhere.size === 0) return []
    const now = this.#store.broker.clock.monotonic()
    for (const [worker, { until }] of this.#elsewhere) if (until <= now) this.#elsewhere.delete(worker)
    return Array.from(this.#elsewhere.values(), ({ max }) => max)
  }

  async #assignAgain(): Promise<void> {
    const store = this.#store
    if (!store.schedule.isOurs) return
    try {
      const isByKey = store.keys.lanes !== null
      await store.write(transaction => {
        transaction.onEnd.push(() => this.#wakeIfRunnable(transaction))
        return isByKey ? this.#assigner.handOut(transaction) : undefined
      }, !isByKey)
    } catch (error) {
      this.#assigner.dismissAll(({ waits }) => !waits, false)
      throw error
    }
  }

  async #hashOldKeys(): Promise<void> {
    await hashOldKeys(this.#store)
    void this.#assigning.run()
  }

  async #expire(): Promise<number> {
    const { schedule } = this.#store
    if (!schedule.isOurs) return Number.POSITIVE_INFINITY
    const isOver = ({ until }: HeldLock): boolean => until <= schedule.now
    this.locks.cutTo(schedule.now)
    this.endDropped(isOver)
    await this.#forLocks(isOver, (transaction, status) => carryOut(transaction, status, { type: 'expire' }))
    const { now } = schedule
    const first = this.locks.droppedCount > 0 ? LOOK_MS : Number.POSITIVE_INFINITY
    return this.locks.all.reduce((ms, { until }) => Math.min(ms, LOOK_MS, Math.max(1, until - now)), first)
  }

  #load(): Promise<unknown> {
    return this.#store.write(() => (this.locks.isLoaded ? undefined : this.locks.load()))
  }

  async #forLocks(
    isMeant: (held: HeldLock) => boolean,
    act: (transaction: Transaction, status: Status) => unknown,
  ): Promise<void> {
    if (!this.locks.isLoaded) await this.#load()
    await this.#store.writeEach([...this.locks.all.filter(isMeant)], async (transaction, held) => {
      // A renewal or a repeat may have come meanwhile.
      if (!isMeant(held)) return
      const status = await transaction.status(held.id)
      if (status !== undefined && isLockedDirectly(status) && status.claim!.lock === held.lock)
        await act(transaction, status)
      // Its record was deleted.
      else if (status === undefined) this.locks.forget(held)
    })
  }
}
