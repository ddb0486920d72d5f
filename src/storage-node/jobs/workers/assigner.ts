import type { Soon } from 'dmq-wire/base/soon'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import type { JobStep } from 'dmq-wire/rest/durable-schemas'
import { JOBS_MAX } from 'dmq-wire/rest/job-limits'
import { contentOf, RawContent } from 'dmq-wire/rest/record-line'
import { NEXT_RUN } from 'dmq-wire/rest/status-limits'
import type { Take, Taken } from 'dmq-wire/rest/take-schemas'
import type { KeyAndValue } from '../../../shared/protocol/kafka/records.ts'
import { headerIn } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { JobTimes } from '../../attempts/job-times.ts'
import { capacityFor, type LockedSuspects, together } from '../../attempts/suspects.ts'
import { LOOK_MS } from '../log/background-task.ts'
import { hashOf } from '../log/job-keys.ts'
import type { KeyLanes } from '../rules/keys/key-lanes.ts'
import type { DispatchState } from '../rules/limits.ts'
import { type Allowance, afterBegin, allowanceAt, cutToRate, dealt } from '../rules/limits.ts'
import { suspectLimitOf } from '../rules/lock-steps.ts'
import { givenIdOf } from '../rules/names.ts'
import { isFailedByChild } from '../rules/parent-steps.ts'
import { isRunnable, type Status } from '../rules/status.ts'
import { renew } from '../store/changes/end-attempt.ts'
import { addNextRun } from '../store/changes/next-run.ts'
import { enterWindow, hasWindow } from '../store/changes/rate-window.ts'
import { carryOut } from '../store/changes/steps.ts'
import { hasReadableSteps, stepsOf } from '../store/durable/stored-steps.ts'
import { jobHeadersOf } from '../store/job-record.ts'
import { promote } from '../store/promotion.ts'
import { viewOf } from '../store/reads/views.ts'
import type { Store } from '../store/store.ts'
import type { OpenTransaction, Transaction } from '../store/transaction.ts'
import type { Subscription } from '../subscription/subscription.ts'
import type { ActiveLocks } from './active-locks.ts'
import { KeyAssignment } from './key-assignment.ts'
import { countRunnable, nextJobs } from './next-jobs.ts'
import { receiptText, withIdHash } from './receipt.ts'

/** A response ends when its jobs have so many bytes. */
const RESPONSE_BYTES = 2 * 1024 * 1024
/** Numbers of locks follow the time, so that no later leader gives one out again. */
const LOCKS_PER_MS = 1_000

/** A worker's request for jobs. */
export type TakeRequest = {
  readonly take: Take
  readonly call: string
  readonly omitsHeaders?: boolean
  readonly taken: Taken
  readonly waits: boolean
  /** True: its worker has left, or has asked again in its place. */
  isOver: boolean
  /** Called when the transaction with its locks is appended, or has failed. */
  readonly served: (isStored: boolean) => void
}

export type AssignerParts = {
  readonly store: Store
  readonly locks: ActiveLocks
  readonly subscription: Subscription
  readonly times: () => JobTimes
  /** Returns how many jobs each worker wants that waits at another node. */
  readonly wantedElsewhere: () => number[]
  /** Asks for another transaction after so many milliseconds. */
  readonly again: (ms: number) => void
}

/**
 * Hands out the jobs of a queue, as the last step of each transaction. So a lock shares the commit of whatever has let its job run.
 * Where keys matter it is the first step of the next one, which is appended in the same turn.
 */
export class Assigner {
  readonly #parts: AssignerParts
  /** In the order of their arrival. No transaction has looked at the `fresh` ones. */
  readonly #waiting = new Set<TakeRequest>()
  readonly #fresh = new Set<TakeRequest>()
  #lastLock = 0

  constructor(parts: AssignerParts) {
    this.#parts = parts
  }

  get hasRequests(): boolean {
    return this.#waiting.size + this.#fresh.size > 0
  }

  add(asker: TakeRequest): void {
    this.#fresh.add(asker)
  }

  /** Does nothing if a transaction has locked jobs for it. */
  dismiss(asker: TakeRequest, isAnswer = true): void {
    if (this.#waiting.delete(asker) || this.#fresh.delete(asker)) asker.served(isAnswer)
  }

  endRequests(isMeant: (take: Take) => boolean): void {
    for (const askers of [this.#waiting, this.#fresh])
      for (const asker of askers)
        if (isMeant(asker.take)) {
          asker.isOver = true
          this.dismiss(asker)
        }
  }

  dismissAll(isMeant: (asker: TakeRequest) => boolean, isAnswer: boolean): void {
    for (const asker of [...this.#waiting, ...this.#fresh]) if (isMeant(asker)) this.dismiss(asker, isAnswer)
  }

  /** `more`: how many more jobs run than the table says. */
  allowance(state: DispatchState, more = 0): Allowance {
    const { store, locks } = this.#parts
    if (store.diskFault !== null) return { jobs: 0, opensAt: store.queueLog.now + LOOK_MS }
    const running = store.table.count('active') + more + locks.droppedCount
    return allowanceAt(store.rules, state, running, store.queueLog.now)
  }

  handOut(transaction: OpenTransaction): Soon<void> {
    if (!this.hasRequests) return
    const { store } = this.#parts
    if (store.target === undefined) return this.dismissAll(() => true, true)
    const { lanes } = store.keys
    if (lanes !== null && !transaction.isEmpty) return this.#parts.again(0)
    if (this.#fresh.size > 0 || this.#hasRunnable(transaction)) return this.#assign(transaction, lanes)
  }

  #hasRunnable({ store, latest }: OpenTransaction): boolean {
    if (countRunnable(store.table) > 0) return true
    for (const status of latest.values()) if (status !== null && isRunnable(status)) return true
    return false
  }

  async #assign(transaction: OpenTransaction, lanes: KeyLanes | null): Promise<void> {
    const { locks, again } = this.#parts
    if (!locks.isLoaded) await locks.load()
    for (const asker of this.#fresh) {
      const held = locks.ofRequest(asker.take.worker, asker.take.request)
      if (held.length === 0) continue
      if (transaction.isHalfFull) return again(0)
      await this.#repeat(transaction, asker, held)
    }
    const seen = [...this.#fresh]
    if (this.#hasRunnable(transaction) && !(await this.#assignNext(transaction, seen, lanes))) return again(0)
    for (const asker of seen)
      if (!asker.waits) this.#serve(transaction, asker)
      else if (this.#fresh.delete(asker)) this.#waiting.add(asker)
  }

  /** Resolves with false if the next transaction has to go on. */
  async #assignNext(
    transaction: OpenTransaction,
    fresh: readonly TakeRequest[],
    lanes: KeyLanes | null,
  ): Promise<boolean> {
    const { store, wantedElsewhere, again } = this.#parts
    const state = cutToRate(store.rules, transaction.direct, transaction.now)
    if (state !== transaction.direct) transaction.direct = state
    const { jobs: allowed, opensAt } = this.allowance(transaction.direct, moreRunning(transaction))
    if (opensAt !== undefined) again(Math.max(1, opensAt - transaction.now))
    if (allowed === 0) return true
    if (isRetryOwed(transaction) && (await promoteRetries(transaction))) return false
    const askers = [...this.#waiting.values().take(JOBS_MAX), ...fresh]
    const wanted = [...askers.map(({ take }) => take.max), ...wantedElsewhere()]
    const most = Math.min(
      allowed,
      JOBS_MAX,
      wanted.reduce((sum, max) => sum + max, 0),
    )
    if (lanes !== null) return this.#assignByKey(transaction, lanes, askers, wanted, most)
    const jobs = new Set(await nextJobs(transaction, most))
    const shares = dealt(wanted, Math.min(most, jobs.size))
    const offered = jobs.size
    let isCut = most === JOBS_MAX && jobs.size >= most
    for (const [i, asker] of askers.entries()) {
      if (shares[i] === 0) continue
      if (transaction.isNearlyFull) return false
      const before = asker.taken.jobs.length
      await this.#give(transaction, asker, jobs, shares[i]!)
      isCut ||= asker.taken.jobs.length - before < shares[i]! && asker.taken.jobs.length > before
    }
    // Others may take what one has left, and the time of a rate comes without any change.
    if (isCut && jobs.size < offered && this.#waiting.size > 0) again(0)
    if (store.rules.rate !== null && this.#waiting.size > 0)
      again(Math.ceil(store.rules.rate.intervalUs / 1_000))
    return true
  }

  /** Resolves with false if the next transaction has to go on: its choice would count on a job that no worker has got. */
  async #assignByKey(
    transaction: OpenTransaction,
    lanes: KeyLanes,
    askers: readonly TakeRequest[],
    wanted: readonly number[],
    most: number,
  ): Promise<boolean> {
    const opensAt = lanes.wake()
    if (opensAt !== undefined) this.#parts.again(Math.max(1, opensAt - transaction.now))
    const shares = dealt(wanted, Math.min(most, lanes.sums.available))
    const assignment = new KeyAssignment(transaction, lanes)
    let passed = 0
    for (const [i, asker] of askers.entries()) {
      // What one has no space for, as a suspect, is offered to the next.
      const share = Math.min(asker.take.max, shares[i]! + passed)
      if (share === 0) continue
      const jobs = await assignment.jobsFor(share, this.#suspectsOf(transaction, asker.take.worker))
      passed += shares[i]! - jobs.size
      await this.#give(transaction, asker, jobs, share, assignment)
      if (jobs.size > 0 || assignment.isOutdated) return false
    }
    return true
  }

  #suspectsOf(transaction: OpenTransaction, worker: string): LockedSuspects {
    const { store, locks } = this.#parts
    let suspects = locks.suspectsOf(worker)
    for (const status of transaction.latest.values())
      if (status?.list === 'active' && status.worker === worker && locks.get(status.id) === undefined) {
        const limit = suspectLimitOf(status, store.rules)
        if (limit !== null) suspects = together(suspects, { count: 1, limit })
      }
    return suspects
  }

  /** Locks up to `count` of these jobs for a taker, and takes them out of the set. */
  async #give(
    transaction: OpenTransaction,
    asker: TakeRequest,
    jobs: Set<Status>,
    count: number,
    assignment?: KeyAssignment,
  ): Promise<void> {
    const { store } = this.#parts
    const { take, taken } = asker
    let suspects = this.#suspectsOf(transaction, take.worker)
    let bytes = 0
    const fetching = store.prefetch(Array.from(jobs.values().take(count), ({ dataAt }) => dataAt))
    if (fetching !== null) await fetching
    for (const status of jobs) {
      if (taken.jobs.length === count || bytes >= RESPONSE_BYTES || transaction.isNearlyFull) break
      const limit = suspectLimitOf(status, store.rules)
      if (limit !== null && capacityFor(limit, suspects) === 0) continue

      if (!hasReadableSteps(status)) return this.#parts.again(0)
      const steps = status.steps && (await stepsOf(store, status))
      // A handler that has stored another value has decoded the event itself.
      const isRetryOfUndecoded = status.undecoded && status.failures !== undefined && status.revision === 0
      const offering =
        isRetryOfUndecoded && !(await this.#parts.subscription.decodeAgain(transaction, status))
          ? 'cannotRun'
          : transaction.run(own => this.#offer(own, asker, status, steps))
      const offered = offering instanceof Promise ? await offering : offering
      if (offered === 'refused') return
      jobs.delete(status)
      if (offered === 'cannotRun') {
        this.#parts.again(0)
        continue
      }
      assignment?.began(status)
      if (limit !== null) suspects = together(suspects, { count: 1, limit })
      bytes += (offered.value?.length ?? 0) + (status.steps?.bytes ?? 0)
    }
  }

  /** Locks a job for a request, and returns its data. `refused`: the request takes no more jobs. */
  #offer(
    transaction: Transaction,
    asker: TakeRequest,
    status: Status,
    steps: JobStep[] | undefined,
  ): KeyAndValue | 'cannotRun' | 'refused' {
    const { store, now } = transaction
    const { take, taken } = asker
    // Only workers of BullMQ always name a window.
    if (isFailedByChild(status, take.window !== undefined)) {
      carryOut(transaction, status, { type: 'abort' })
      return 'cannotRun'
    }
    const data = transaction.record(status.dataAt)
    if (data === null || (status.dueAt ?? 0) > now) {
      putOff(transaction, status, data)
      return 'cannotRun'
    }
    const isFirst = taken.jobs.length === 0
    if (isFirst && !this.#waiting.has(asker) && !this.#fresh.has(asker)) return 'refused'
    const isWindowed = take.window !== undefined && hasWindow(store, take.window)
    const { heldMs, windowEnd } = isWindowed ? enterWindow(transaction, take.window!, status) : NO_ENTRY
    const locked = heldMs === undefined ? this.#lock(transaction, status, take, windowEnd) : null

    // From here on nobody can dismiss the request, or its locks would have no owner.
    if (isFirst) this.#serve(transaction, asker)
    if (locked === null) {
      taken.heldMs = heldMs!
      return 'refused'
    }
    const times = this.#parts.times()
    times.directOutcomes.delivered += 1
    if (status.claim === undefined) times.countWait(status.availableAt ?? status.addedAt, now)
    taken.jobs.push(this.#jobOf(locked, data, steps, asker))
    return data
  }

  #lock(
    transaction: Transaction,
    status: Status,
    { worker, request, lockMs, window }: Take,
    windowEnd: number | undefined,
  ): Status {
    const { store, now } = transaction
    // A worker of BullMQ adds the next job itself, by its own rules.
    const job = window === undefined && status.fields?.[NEXT_RUN] ? addNextRun(transaction, status) : status
    transaction.direct = afterBegin(store.rules, transaction.direct, now)
    this.#lastLock = Math.max(this.#lastLock + 1, now * LOCKS_PER_MS)
    return carryOut(transaction, job, {
      type: 'lock',
      worker,
      request,
      offset: hashOf('status', status.id)[0],
      lockMin: this.#lastLock,
      ms: lockMs || store.rules.lockMs,
      windowEnd,
    })
  }

  /** A request whose response was lost gets the same jobs, with locks that begin again. */
  async #repeat(
    transaction: OpenTransaction,
    asker: TakeRequest,
    held: readonly { id: string; lock: number }[],
  ): Promise<void> {
    const jobs: [Status, KeyAndValue, JobStep[] | undefined][] = []
    for (const { id, lock } of held) {
      const found = await transaction.run(reading => {
        const status = reading.status(id)
        const data =
          status?.list === 'active' && status.claim.lock === lock ? reading.record(status.dataAt) : null
        return data && { status: status!, data }
      })
      // Only a worker that has got the job can have stored a step.
      if (found === null || !hasReadableSteps(found.status)) continue
      jobs.push([
        found.status,
        found.data,
        found.status.steps && (await stepsOf(transaction.store, found.status)),
      ])
    }
    if (jobs.length === 0 || !this.#serve(transaction, asker, true)) return
    for (const [status, data, steps] of jobs) {
      if (!transaction.isNearlyFull) renew(transaction, status, status.claim!)
      asker.taken.jobs.push(this.#jobOf(status, data, steps, asker))
    }
  }

  /** Returns false if it was dismissed. */
  #serve(transaction: OpenTransaction, asker: TakeRequest, isRepeat = false): boolean {
    if (!(this.#waiting.delete(asker) || this.#fresh.delete(asker))) return false
    transaction.whenEnded(isStored => {
      for (const { status } of isStored ? asker.taken.jobs : []) {
        const held = this.#parts.locks.get(status.id)
        // Nobody knows which of two calls has reached the worker, so neither may give the jobs back.
        if (held !== undefined) held.call = isRepeat && held.call !== asker.call ? null : asker.call
      }
      asker.served(isStored)
    })
    return true
  }

  #jobOf(
    status: Status,
    data: KeyAndValue,
    steps: JobStep[] | undefined,
    { omitsHeaders }: TakeRequest,
  ): Taken['jobs'][number] {
    const { queue, target } = this.#parts.store
    const { partition, offset, stateEpoch, lock, ms } = status.claim!
    const receipt = receiptText(queue, { topicId: target!.id, partition, offset, stateEpoch, lock })
    return {
      receipt: withIdHash(receipt, hashOf('status', status.id)),
      lockMs: ms!,
      key: contentOf(headerIn(data, SCHEDULE_HEADERS.key)),
      value: data.value && new RawContent(data.value),
      headers: omitsHeaders ? [] : headersOf(status, data),
      status: viewOf(status, lock),
      ...(steps && { steps }),
    }
  }
}

/** A hold ends at the same time as the delay of the job that has asked for it, which is to go first. */
function isRetryOwed({ store, direct, now }: OpenTransaction): boolean {
  const [retry] = store.table.following('retrying', null, 1, false)
  return (
    retry !== undefined && retry.sortKey <= Math.min(now, Math.max(direct.heldUntil, store.keys.lastHoldEnd))
  )
}

/** Resolves with whether the transaction has changes that a choice of jobs must wait for. */
async function promoteRetries(transaction: OpenTransaction): Promise<boolean> {
  const { store, now } = transaction
  for (const row of store.table.following('retrying', null, JOBS_MAX, false)) {
    if (row.sortKey > now || transaction.isHalfFull) break
    await transaction.run(own => promote(own, row))
  }
  return !transaction.isEmpty
}

const NO_ENTRY = { heldMs: undefined, windowEnd: undefined }

/** Returns how many more jobs run after a transaction than before it. A removed job runs on. */
function moreRunning({ latest, store, effects }: OpenTransaction): number {
  let more = effects.of('directEnd').reduce((sum, { outcome }) => sum + Number(outcome === 'dropped'), 0)
  for (const [id, status] of latest)
    more += Number(status?.list === 'active') - Number(store.table.listOf(hashOf('status', id)) === 'active')
  return more
}

/** For a job that cannot run: its data is gone, or it is in a backoff that the topic has kept. */
function putOff(transaction: Transaction, status: Status, data: KeyAndValue | null): void {
  if (data !== null || !isRunnable(status))
    carryOut(transaction, status, { type: 'move', dueAt: data === null ? undefined : status.dueAt })
  else carryOut(transaction, status, { type: 'fail', reason: 'its data was deleted from the schedule' })
}

function headersOf(status: Status, { headers = [] }: KeyAndValue): Taken['jobs'][number]['headers'] {
  return [
    ...headers
      .filter(({ name }) => name !== SCHEDULE_HEADERS.key)
      .map(({ name, value }) => ({ name, value: contentOf(value) })),
    ...jobHeadersOf(status),
    { name: SCHEDULE_HEADERS.id, value: givenIdOf(status) },
  ]
}
