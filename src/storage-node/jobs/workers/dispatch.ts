import type { Soon } from 'dmq-wire/base/soon'
import type { Taken } from 'dmq-wire/rest/take-schemas'
import type { EndSignal } from '../../../shared/base/end-signal.ts'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import type { takeJobs } from '../../../shared/protocol/peers/leader-messages.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import type { JobTimes } from '../../attempts/job-times.ts'
import type { DeadLetterWriter } from '../../delivery/letter-writer.ts'
import { type BackgroundTask, LOOK_MS } from '../log/background-task.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import { DeadLetterOutbox } from '../outbox/dead-letters.ts'
import type { DispatchState } from '../rules/limits.ts'
import { NO_DISPATCH_STATE } from '../rules/limits.ts'
import { end } from '../store/changes/end-attempt.ts'
import { carryOut } from '../store/changes/steps.ts'
import type { Store } from '../store/store.ts'
import type { OpenTransaction, Written } from '../store/transaction.ts'
import { Subscription, type SubscriptionParts } from '../subscription/subscription.ts'
import { TopicBarriers } from '../subscription/topic-barriers.ts'
import { type ActiveLock, ActiveLocks } from './active-locks.ts'
import { Assigner, type TakeRequest } from './assigner.ts'
import { Departures } from './departures.ts'
import { IdleWorkers } from './idle-workers.ts'
import { countRunnable } from './next-jobs.ts'
import type { Receiver } from './receiver.ts'
import { RemoteWorkers } from './remote-workers.ts'
import { countOutcomes } from './statistics.ts'

/** So long a worker that does not wait lets the queue look at its topic. */
const TOPIC_MS = 2_000

type Asked = Pick<TakeRequest, 'take' | 'call' | 'omitsHeaders'>

export type DispatchParts = SubscriptionParts & {
  readonly receiver: () => Receiver
  readonly letters: DeadLetterWriter
  readonly times: () => JobTimes
}

/** `wakes`: the node at which the worker waits; -1: none. `left`: only a worker at this node has it, and waits here. */
export type Taking = Omit<RequestIn<typeof takeJobs>, 'topicId'> & { readonly left?: EndSignal }

/** Hands the jobs of a queue to its workers, and ends their locks. */
export class Dispatch {
  readonly subscription: Subscription
  readonly barriers: TopicBarriers
  readonly letters: DeadLetterOutbox
  readonly locks: ActiveLocks
  readonly #store: Store
  readonly #parts: DispatchParts
  readonly #assigner: Assigner
  readonly #expiry: BackgroundTask
  readonly #assigning: BackgroundTask
  readonly #idle = new IdleWorkers()
  readonly #departures: Departures
  readonly #remote: RemoteWorkers

  constructor(store: Store, parts: DispatchParts) {
    const { broker } = store
    this.#store = store
    this.#parts = parts

    this.#departures = new Departures(broker.clock)
    this.#remote = new RemoteWorkers(store, parts.receiver)
    this.locks = new ActiveLocks(store)
    this.letters = new DeadLetterOutbox(store, parts.letters)
    this.#expiry = store.task(broker.expiryClock, () => this.#expireLocks())
    if (!this.locks.isLoaded) void this.#expiry.run()
    this.#assigning = store.task(broker.expiryClock, () => this.#assignAgain())
    const barriers = new TopicBarriers(store, () => this.subscription.cursor.withAllGates())
    this.barriers = barriers
    this.subscription = new Subscription(store, barriers, parts)
    this.#assigner = new Assigner({
      store,
      locks: this.locks,
      subscription: this.subscription,
      times: parts.times,
      wantedElsewhere: () => this.#remote.wanted(),
      again: ms => (ms === 0 ? void this.#assigning.run() : this.#assigning.runWithin(Math.min(ms, LOOK_MS))),
    })
  }

  stop(): void {
    this.#assigner.dismissAll(() => true, false)
    this.#remote.wake()
  }

  /** The queue may have been resumed, or have other limits. */
  rulesChanged(): void {
    if (this.#assigner.hasRequests || this.#remote.isAnyWaiting) void this.#assigning.run()
  }

  // Requests.

  /** Resolves when the locks are committed. `isOver`: the worker has left, or has repeated this request. */
  take(taking: Taking): Promise<Taken | 'isOver'> {
    const { clusterView } = this.#store.broker
    return this.#store.committed(
      () => this.#take(taking),
      // A node that is cut off must not say that there are no jobs.
      taken => typeof taken === 'object' && (taken.jobs.length > 0 || clusterView.lacksController),
    )
  }

  async #take(taking: Taking): Promise<Taken | 'isOver'> {
    const store = this.#store
    const { take, wakes, waitMs, left } = taking
    const { clock, timeouts } = store.broker
    const now = clock.monotonic()
    if (this.#departures.hasLeftSince('', take.worker, now - taking.ageMs)) return 'isOver'
    if (waitMs > 0) this.#idle.waits(take.worker, now + waitMs)
    this.#remote.forget(take.worker)
    if (wakes >= 0) this.#remote.wakeLater(wakes)

    let taken = await this.#takeOnce(taking, left !== undefined && waitMs > 0)
    if (taken !== 'isOver' && taken.jobs.length + taken.heldMs + waitMs === 0 && take.max > 0) {
      await within(this.subscription.look(), timeoutOf(clock, TOPIC_MS), timeouts, undefined)
      taken = await this.#takeOnce(taking, false)
    }
    if (taken === 'isOver') return taken
    if (taken.jobs.length === 0 && wakes >= 0) this.#remote.wants(take.worker, take.max, now + waitMs)

    return taken
  }

  async #takeOnce({ take, call, waitMs, left }: Taking, waits: boolean): Promise<Taken | 'isOver'> {
    const store = this.#store
    const { asker, served } = this.#newRequest({ take, call }, waits)
    const { version } = store.broker.clusterView.image
    const dismiss = (): void => this.#assigner.dismiss(asker)
    await store.writeMany(transaction => this.#add(transaction, asker), true)
    const answer = (): Promise<Taken | 'isOver'> => served.then(taken => (asker.isOver ? 'isOver' : taken))
    if (!waits) return answer()
    const receiver = this.#parts.receiver()
    const timer = store.broker.timeouts.timer(left!.aborted || receiver.isStopped ? 0 : waitMs, dismiss)
    const unwatch = receiver.watch(() => (receiver.isStopped || !this.#isIdleSince(version)) && dismiss())
    left!.addEventListener('abort', dismiss)
    try {
      return await answer()
    } finally {
      timer.cancel()
      unwatch()
      left!.removeEventListener('abort', dismiss)
    }
  }

  /** False: a worker that waits has to ask again. Its rights may have changed, this node may be cut off, or a limit may have ended. */
  #isIdleSince(metadataVersion: number): boolean {
    const { broker, table, isCommitting } = this.#store
    const { image, lacksController } = broker.clusterView
    return image.version === metadataVersion && !lacksController && isCommitting && countRunnable(table) === 0
  }

  /** Has this transaction lock jobs, or the next one if it is full. The caller waits for their commit. */
  takeWith(transaction: OpenTransaction, asked: Asked): Promise<Taken> {
    const { asker, served } = this.#newRequest(asked, false)
    this.#add(transaction, asker)
    return served
  }

  #add(transaction: OpenTransaction, asker: TakeRequest): void {
    // Its worker has given up on an earlier call of this request, which a proxy may still keep open.
    const { worker, request } = asker.take
    this.#assigner.endRequests(take => take.request === request && take.worker === worker)
    this.#assigner.add(asker)
    transaction.whenEnded(isStored => isStored || this.#assigner.dismiss(asker, false))
  }

  #newRequest(
    { take, call, omitsHeaders = false }: Asked,
    waits: boolean,
  ): { readonly asker: TakeRequest; readonly served: Promise<Taken> } {
    const taken: Taken = { jobs: [], heldMs: 0, resultBytesMax: this.#store.resultBytesMax }
    const { promise, resolve, reject } = Promise.withResolvers<Taken>()
    // Its request may have failed with its transaction, and no longer wait for this.
    promise.catch(() => {})
    const served = (isStored: boolean): void => {
      if (!isStored) return reject(new NotLeaderOrNotReady())
      // A worker of BullMQ whose limiter is full sleeps, and has no request open meanwhile.
      if (taken.heldMs > 0) this.#idle.waits(take.worker, this.#store.broker.clock.monotonic() + taken.heldMs)
      resolve(taken)
    }
    return { asker: { take, call, omitsHeaders, taken, waits, served, isOver: false }, served: promise }
  }

  /** Gives back what a worker holds, uncounted. With `call`: only what that has got, unless a repeat has got it too. */
  async giveBack(worker: string, call: string | null): Promise<void> {
    const store = this.#store
    if (call === null) {
      this.#departures.add('', worker)
      this.#idle.left(worker)
      this.#remote.forget(worker)
      this.#assigner.endRequests(take => take.worker === worker)
      this.#remote.wake()
      this.endDropped(held => held.worker === worker)
    }
    await store.committed(() =>
      this.locks.change(
        held => held.worker === worker && (call === null || held.call === call),
        (transaction, status) =>
          end(transaction, status, undefined, { outcome: 'postponed', wasUnseen: call !== null }),
      ),
    )
  }

  /** `holdMs` -1 ends a hold. */
  async hold(holdMs: number): Promise<void> {
    const store = this.#store
    await store.committed(() =>
      store.write(transaction => {
        const { direct, now } = transaction
        const heldUntil = holdMs < 0 ? 0 : Math.max(direct.heldUntil, now + holdMs)
        if (heldUntil !== direct.heldUntil) transaction.direct = { ...direct, heldUntil }
      }),
    )
  }

  endDropped(isOver: (held: ActiveLock) => boolean): void {
    if (this.locks.droppedCount > 0 && this.locks.endDropped(isOver)) void this.#assigning.run()
  }

  /** The workers that wait for jobs, or have waited a moment ago. */
  get idleWorkers(): string[] {
    return this.#idle.namesAt(this.#store.broker.clock.monotonic())
  }

  // What follows by itself.

  handOut(transaction: OpenTransaction): Soon<void> {
    return this.#assigner.handOut(transaction)
  }

  /** Called after each transaction. */
  written(written: Written): void {
    const { counters, effects, now } = written
    countOutcomes(this.#parts.times, written)
    this.locks.written(written)
    for (const { outcome, hasDied, before } of effects.of('directEnd'))
      this.#store.keys.lanes?.ended(
        before.keyHash ?? 0,
        now - before.startedAt!,
        outcome === 'accepted' || hasDied,
      )
    if (this.locks.size + this.locks.droppedCount > 0) this.#expiry.runWithin(LOOK_MS)
    this.letters.written()
    this.subscription.written()
    this.#wakeIfRunnable(counters.direct ?? NO_DISPATCH_STATE, now)
  }

  #wakeIfRunnable(direct: DispatchState, now: number): void {
    if (!this.#remote.isAnyWaiting) return
    if (countRunnable(this.#store.table) === 0) return
    const { lanes } = this.#store.keys
    const keyOpensAt = lanes?.wake()
    const { jobs, opensAt } =
      lanes?.sums.available === 0 ? { jobs: 0, opensAt: keyOpensAt } : this.#assigner.allowance(direct)
    if (jobs > 0) this.#remote.wake()
    else if (opensAt !== undefined) this.#assigning.runWithin(Math.min(LOOK_MS, Math.max(1, opensAt - now)))
  }

  async #assignAgain(): Promise<void> {
    const store = this.#store
    try {
      const isByKey = store.keys.lanes !== null
      await store.writeMany(transaction => {
        transaction.whenEnded(() => this.#wakeIfRunnable(transaction.direct, transaction.now))
        return isByKey ? this.#assigner.handOut(transaction) : undefined
      }, !isByKey)
    } catch (error) {
      this.#assigner.dismissAll(({ waits }) => !waits, false)
      throw error
    }
  }

  /** Ends the locks that their workers have not renewed. */
  async #expireLocks(): Promise<number> {
    const { queueLog } = this.#store
    const { locks } = this
    const isOver = ({ until }: ActiveLock): boolean => until <= queueLog.now
    locks.cutTo(queueLog.now)
    this.endDropped(isOver)
    await locks.change(isOver, (transaction, status) => carryOut(transaction, status, { type: 'expire' }))
    const { now } = queueLog
    const first = locks.droppedCount > 0 ? LOOK_MS : Number.POSITIVE_INFINITY
    return locks.all.reduce((ms, { until }) => Math.min(ms, LOOK_MS, Math.max(1, until - now)), first)
  }
}
