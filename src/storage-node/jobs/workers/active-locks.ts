import {
  type LockedSuspects,
  NO_LIMIT,
  NO_SUSPECTS,
  type SuspectLimit,
  together,
} from '../../attempts/suspects.ts'
import { suspectLimitOf } from '../rules/lock-steps.ts'
import type { Status } from '../rules/status.ts'
import { type DroppedLock, droppedRowsIn, forgetDroppedLock } from '../store/changes/dropped-locks.ts'
import type { Store } from '../store/store.ts'
import type { Transaction, Written } from '../store/transaction.ts'

/** A new leader keeps each lock for this long at least, so that its worker can find that leader. */
const TAKE_OVER_MS = 5_000

export type ActiveLock = {
  readonly id: string
  readonly keyHash: number
  readonly lock: number
  readonly worker: string
  readonly request: string
  readonly startedAt: number
  readonly suspectLimit: SuspectLimit | null
  until: number
  /** It has never more time left than this. */
  msMax: number
  /** The one call that has got it. Null: there were several, or an earlier leader has served it. */
  call: string | null
}

/** The locks of one queue log. Their statuses have them, and this finds them without a read. */
export class ActiveLocks {
  isLoaded = false
  readonly #store: Store
  /** By the ids of their jobs. */
  readonly #all = new Map<string, ActiveLock>()
  readonly #byRequest = new Map<string, Set<ActiveLock>>()
  readonly #suspects = new Set<ActiveLock>()
  /** The locks of removed jobs, by their numbers. Their workers may still run, so they count towards the limits. */
  readonly #dropped = new Map<number, ActiveLock>()

  constructor(store: Store) {
    this.#store = store
    this.isLoaded = store.table.count('active') + droppedRowsIn(store.table).length === 0
  }

  /** To be called within a transaction. */
  async load(): Promise<void> {
    const store = this.#store
    const all = await Array.fromAsync(store.table.slice('active'), row => store.statusAt(row))
    const dropped = await Array.fromAsync(droppedRowsIn(store.table), row =>
      store.valueAt<DroppedLock>(row, 'droppedLock'),
    )
    for (const { ms, ...own } of dropped.filter(one => one !== undefined))
      this.#drop({ ...own, msMax: ms, id: '', request: '', startedAt: 0, suspectLimit: null, call: null })
    for (const status of all)
      if (status !== undefined) this.#note(status.id, status, store.queueLog.now + TAKE_OVER_MS)
    this.isLoaded = true
  }

  async loaded(): Promise<void> {
    if (!this.isLoaded) await this.#store.writeMany(() => (this.isLoaded ? undefined : this.load()))
  }

  /** Does something with each job whose lock is meant. */
  async change(
    isMeant: (held: ActiveLock) => boolean,
    act: (transaction: Transaction, status: Status) => void,
  ): Promise<void> {
    if (!this.isLoaded) await this.loaded()
    await this.#store.writeEach([...this.all.filter(isMeant)], (transaction, held) => {
      // A renewal or a repeat may have come meanwhile.
      if (!isMeant(held)) return
      const status = transaction.status(held.id)
      if (status?.list === 'active' && status.claim.lock === held.lock) act(transaction, status)
      // Its record was deleted.
      else if (status === undefined) this.#forget(held)
    })
  }

  get size(): number {
    return this.#all.size
  }

  get droppedCount(): number {
    return this.#dropped.size
  }

  get all(): IteratorObject<ActiveLock> {
    return this.#all.values()
  }

  get isolatedCount(): number {
    return this.#suspects
      .values()
      .reduce((sum, { suspectLimit }) => sum + Number(suspectLimit !== NO_LIMIT), 0)
  }

  get(id: string): ActiveLock | undefined {
    return this.#all.get(id)
  }

  ofRequest(worker: string, request: string): ActiveLock[] {
    return request === '' ? [] : [...(this.#byRequest.get(requestName(worker, request)) ?? [])]
  }

  suspectsOf(worker: string): LockedSuspects {
    let held = NO_SUSPECTS
    for (const one of this.#suspects)
      if (one.worker === worker) held = together(held, { count: 1, limit: one.suspectLimit! })
    return held
  }

  /** Called after each transaction. */
  written({ statuses, effects }: Written): void {
    if (!this.isLoaded) return
    for (const { outcome, before } of effects.of('directEnd')) {
      const held = outcome === 'dropped' ? this.#all.get(before.id) : undefined
      if (held !== undefined) this.#drop(held)
    }
    for (const [id, status] of statuses) this.#note(id, status, 0)
  }

  #drop(held: ActiveLock): void {
    if (this.#dropped.has(held.lock)) return
    this.#dropped.set(held.lock, held)
    this.#store.keys.runsOn(held.keyHash, 1)
  }

  #note(id: string, status: Status | null, untilMin: number): void {
    const before = this.#all.get(id)
    const claim = status?.list === 'active' ? status.claim : undefined
    if (before !== undefined && before.lock === claim?.lock) {
      before.until = Math.max(before.until, claim.until!)
      return
    }
    if (before !== undefined) this.#forget(before)
    if (claim === undefined) return
    const held: ActiveLock = {
      id,
      keyHash: status!.keyHash ?? 0,
      lock: claim.lock,
      worker: status!.worker!,
      request: claim.request!,
      startedAt: status!.startedAt!,
      suspectLimit: suspectLimitOf(status!, this.#store.rules),
      until: Math.max(claim.until!, untilMin),
      msMax: Math.max(claim.ms!, TAKE_OVER_MS),
      call: null,
    }
    const name = requestName(held.worker, held.request)
    this.#all.set(id, held)
    this.#byRequest.set(name, (this.#byRequest.get(name) ?? new Set()).add(held))
    if (held.suspectLimit !== null) this.#suspects.add(held)
  }

  #forget(held: ActiveLock): void {
    const name = requestName(held.worker, held.request)
    const ofRequest = this.#byRequest.get(name)
    if (ofRequest?.delete(held) && ofRequest.size === 0) this.#byRequest.delete(name)
    if (this.#all.get(held.id) === held) this.#all.delete(held.id)
    this.#suspects.delete(held)
  }

  /** Forgets the locks of removed jobs whose workers have ended them, or have had the time for that. Returns whether there was any. */
  endDropped(isOver: (held: ActiveLock) => boolean): boolean {
    const before = this.#dropped.size
    for (const held of this.#dropped.values())
      if (isOver(held) && this.#dropped.delete(held.lock)) {
        this.#store.keys.runsOn(held.keyHash, -1)
        forgetDroppedLock(this.#store, held.lock)
      }
    return this.#dropped.size < before
  }

  /** For a clock that a test moves. */
  extend(ms: number): void {
    for (const held of [...this.#all.values(), ...this.#dropped.values()]) {
      held.until += ms
      held.msMax += ms
    }
  }

  /** The clock may have been set back, or be behind that of an earlier leader. The job of a dead worker must not wait for it to catch up. */
  cutTo(now: number): void {
    for (const all of [this.#all.values(), this.#dropped.values()])
      for (const held of all) held.until = Math.min(held.until, now + held.msMax)
  }
}

function requestName(worker: string, request: string): string {
  return `${request.length} ${request}${worker}`
}
