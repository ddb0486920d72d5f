// Says whether a change has taken effect in all queues of its flow. That follows from stored rows alone, so any later leader can tell.
//
// A link stays due until the descendants of its child have heard of it too. So the links of one family stand for all levels below it.

import type { AwaitedChange, AwaitedFlow, Pending } from 'dmq-wire/rest/pending-schemas'
import { timeoutOf } from '../../../shared/io/clock.ts'
import type { Left } from '../../../shared/protocol/peers/flow-messages.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import { orderName, unreachedName } from '../store/changes/flow-rows.ts'
import type { Store } from '../store/store.ts'
import type { StoredNote } from '../store/transaction.ts'
import type { Outbox } from './outbox.ts'

/** No child has to hear of a `release`. */
const ORDERS = ['retry', 'cancel', 'remove', 'removeWaiting'] as const
/** A leader does not know yet, or no longer, which links are due. */
const NOT_KNOWN: Left = { count: 1 }

export type PendingParts = {
  readonly links: ReadonlyMap<string, Outbox>
  readonly reports: ReadonlyMap<string, Outbox>
  /** False: the outboxes lack what earlier leaders have left, or have been emptied. */
  readonly isKnown: () => boolean
}

export class PendingChanges {
  readonly #store: Store
  readonly #parts: PendingParts
  readonly #waiters = new Set<() => void>()

  constructor(store: Store, parts: PendingParts) {
    this.#store = store
    this.#parts = parts
  }

  /** To be called when less may be left, or for another reason. */
  moved(): void {
    for (const look of this.#waiters) look()
  }

  /** Null: its children, and all their descendants, have heard of all that is appended. */
  leftOf(family: number, removes: boolean): Left | null {
    if (!this.#parts.isKnown()) return NOT_KNOWN
    const store = this.#store
    const hasOrder =
      store.table.count('orders') > 0 &&
      ORDERS.some(type => store.rowOf('order', orderName({ type, family })))
    let left: Left | null = hasOrder ? NOT_KNOWN : null
    for (const outbox of this.#parts.links.values())
      if (!(removes && outbox.isQueueMissing))
        left = together(left, outbox.withFailure(outbox.due.leftOf(family)))
    return left
  }

  /** Returns what names all changes from an offset of the log up to now. `lastFamily` 0: only those of which parents have to hear. */
  since(from: number, lastFamily: number): AwaitedChange {
    return {
      families: [],
      reports: [],
      upTo: { from, end: this.#store.queueLog.hosted.end, family: lastFamily },
    }
  }

  /** Returns the removals that are under way. No job tells of their families any more. */
  #removals(): AwaitedChange {
    const store = this.#store
    if (!this.#parts.isKnown()) throw new NotLeaderOrNotReady()
    const leaving = [...this.#parts.links.values()].flatMap(({ due }) =>
      [...due.families].flatMap(([family, { leaving }]) => (leaving > 0 ? family : [])),
    )
    const ordered = this.#ordered(0).filter(family =>
      store.rowOf('order', orderName({ type: 'remove', family })),
    )
    return { families: [...new Set([...leaving, ...ordered])], reports: [], removes: true }
  }

  /** The row of an order that an older release has given does not tell its family, and is waited for by no client. */
  #ordered(from: number): number[] {
    return this.#store.table
      .slice('orders')
      .flatMap(({ offset, keyHash }) => (offset >= from && keyHash) || [])
  }

  /** For a client that has got a `pending`. Without `awaited`: for one whose job is gone, perhaps by an earlier attempt. */
  async ask(given: AwaitedChange | undefined): Promise<AwaitedFlow> {
    const store = this.#store
    // A deposed leader knows nothing of a change at its successor.
    const awaited = await store.committed(() => given ?? this.#removals())
    await this.wait(awaited, false)
    const pending = await this.pendingOf(awaited)
    return pending === undefined ? {} : { pending }
  }

  /** Resolves when nothing is left, or a moment has passed. */
  wait(given: AwaitedChange, endsAtFault: boolean): Promise<void> {
    const { clock, timeouts } = this.#store.broker
    return new Promise(resolve => {
      const isOver = (): boolean => {
        const left = this.#leftOfAll(given)
        return left === null || (endsAtFault && left.fault !== undefined)
      }
      if (isOver()) return resolve()
      const end = (): void => {
        timer.cancel()
        this.#waiters.delete(look)
        resolve()
      }
      const look = (): void => void (isOver() && end())
      const timer = timeouts.timer(timeoutOf(clock, this.#store.steps.waitMs), end)
      this.#waiters.add(look)
    })
  }

  /** Undefined: it has taken effect everywhere. */
  async pendingOf(given: AwaitedChange): Promise<Pending | undefined> {
    const left = this.#leftOfAll(given)
    if (left !== null) return { ...left, awaited: this.#narrowed(given) }
    const store = this.#store
    for (const family of given.removes ? given.families : []) {
      const note = await store.valueAt<StoredNote>(store.rowOf('note', unreachedName(family)))
      if (note === undefined) continue
      const fault = `descendants in the queue ${note.value} are left, since the caller may not manage that`
      return { awaited: given, count: 0, fault, isForbidden: true }
    }
    return undefined
  }

  /** Names the single families and reports, once those are few. Later changes of older families then hold up nobody. */
  #narrowed(awaited: AwaitedChange): AwaitedChange {
    if (awaited.upTo === undefined || !this.#parts.isKnown()) return awaited
    const { upTo: _, ...rest } = awaited
    const families = this.#familiesOf(awaited)
    const reports = this.#reportsOf(awaited)
    return families.length + reports.length > this.#store.steps.named
      ? awaited
      : { ...rest, families, reports }
  }

  #leftOfAll(awaited: AwaitedChange): Left | null {
    if (!this.#parts.isKnown()) return NOT_KNOWN
    let left: Left | null = null
    for (const family of this.#familiesOf(awaited))
      left = together(left, this.leftOf(family, awaited.removes === true))
    const reports = this.#reportsOf(awaited)
    for (const outbox of this.#parts.reports.values())
      if (!outbox.isQueueMissing) left = together(left, outbox.withFailure(outbox.due.leftAmong(reports)))
    return left
  }

  #familiesOf({ families, upTo }: AwaitedChange): number[] {
    if (upTo === undefined) return families
    const due = [...this.#parts.links.values()].flatMap(({ due }) =>
      [...due.families].flatMap(([family, { lastOffset }]) => (lastOffset >= upTo.from ? family : [])),
    )
    return [...new Set([...families, ...due, ...this.#ordered(upTo.from)])].filter(
      one => one > 0 && one <= upTo.family,
    )
  }

  #reportsOf({ reports, upTo }: AwaitedChange): number[] {
    if (upTo === undefined) return reports
    return [...this.#parts.reports.values()].flatMap(outbox =>
      outbox.isQueueMissing
        ? []
        : [...outbox.due.between(upTo.from, upTo.end).take(this.#store.steps.named + 1)],
    )
  }
}

function together(a: Left | null, b: Left | null): Left | null {
  if (a === null || b === null) return a ?? b
  return { ...(a.fault === undefined ? b : a), count: a.count + b.count }
}
