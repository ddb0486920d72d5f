import type { Soon } from 'dmq-wire/base/soon'
import type { FlowCounts } from 'dmq-wire/rest/queue-view-schemas'
import type { BackgroundTask } from '../log/background-task.ts'
import { hashOf } from '../log/job-keys.ts'
import { logOfQueue } from '../log/log-of-queue.ts'
import type { Link } from '../rules/family.ts'
import { familyOf, isLive, isPendingChild, linkIndexOf } from '../rules/table/link-rows.ts'
import type { Row } from '../rules/table/status-table.ts'
import type { StoredLink, StoredReport } from '../store/changes/flow-rows.ts'
import { linkName, queueHashOf } from '../store/changes/flow-rows.ts'
import type { Outgoing } from '../store/effects.ts'
import type { Store } from '../store/store.ts'
import type { OpenTransaction, Transaction, Written } from '../store/transaction.ts'
import type { LeftOf } from './child-side.ts'
import type { InboxParts } from './inbox.ts'
import { Inbox } from './inbox.ts'
import { type AskForCapacity, KeyCapacity } from './key-capacity.ts'
import { carryOutOrders } from './orders.ts'
import type { Carry } from './outbox.ts'
import { Outbox } from './outbox.ts'
import { PendingChanges } from './pending.ts'
import type { ShortWayParts } from './short-way.ts'
import { deliverWithinQueue } from './short-way.ts'
import { Staging } from './staging.ts'

const WATCH_MS = 1_000
/** An operator may have deleted the records of a queue log, of which no metadata tells. */
const RECHECK_MS = 600_000
const FAULTS_TOLD = 10

export type FlowsParts = Omit<InboxParts, 'store' | 'staging' | 'isConfirmed' | 'leftOf'> & {
  readonly carry: Carry
  readonly askForCapacity: AskForCapacity
}

/** What the leader of a queue log does for flows. No client has to stay alive for them. */
export class Flows {
  readonly staging: Staging
  readonly inbox: Inbox
  readonly keyCapacity: KeyCapacity
  readonly pending: PendingChanges
  readonly #store: Store
  readonly #parts: FlowsParts
  /** By the names of the other queues. */
  readonly #outboxes = { links: new Map<string, Outbox>(), reports: new Map<string, Outbox>() }
  /** The leader of each queue with children, and since when its confirmations count. */
  readonly #leaders = new Map<string, { readonly name: string; readonly since: number }>()
  readonly #upkeep: BackgroundTask
  readonly #orders: BackgroundTask
  /** False: the links that earlier leaders have left are not all due yet, so none counts as confirmed. */
  #isLoaded: boolean
  #isStopped = false

  constructor(store: Store, parts: FlowsParts) {
    const { table, broker } = store
    this.#store = store
    this.#parts = parts
    this.staging = new Staging(store)
    this.keyCapacity = new KeyCapacity(store, parts.askForCapacity)
    const { isConfirmed } = this.#shortWay
    const isKnown = (): boolean => this.#isLoaded && !this.#isStopped
    this.pending = new PendingChanges(store, { ...this.#outboxes, isKnown })
    const leftOf: LeftOf = (family, removes) => this.pending.leftOf(family, removes)
    this.inbox = new Inbox({ ...parts, store, staging: this.staging, isConfirmed, leftOf })
    this.#upkeep = store.task(broker.clock, () => this.#keepUp())
    this.#orders = store.task(broker.clock, async () => {
      await carryOutOrders(store, link => this.#isConfirmed(link))
      this.pending.moved()
    })
    this.#isLoaded = table.count('links') + table.count('reports') === 0
    if (!this.#isLoaded || table.count('unborn') > 0) void this.#upkeep.run()
    if (table.count('orders') > 0) void this.#orders.run()
  }

  stop(): void {
    this.#isStopped = true
    for (const all of Object.values(this.#outboxes)) for (const outbox of all.values()) outbox.stop()
  }

  #outboxFor(about: Outgoing['about'], queue: string): Outbox {
    const known = this.#outboxes[about].get(queue)
    if (known !== undefined) return known
    const outbox = new Outbox(
      this.#store,
      { carry: this.#parts.carry, moved: () => this.pending.moved() },
      about,
      queue,
    )
    this.#outboxes[about].set(queue, outbox)
    if (about === 'links') this.#noteLeader(queue)
    return outbox
  }

  /** Confirmations are only in memory, so each leader gets its own. */
  #isConfirmed(link: Link, transaction?: Transaction): boolean {
    const [high] = hashOf('link', linkName(link))
    return (
      this.#isLoaded &&
      !this.#outboxes.links.get(link.queue)?.has(high) &&
      !transaction?.effects.of('outgoing').some(one => one.high === high)
    )
  }

  /** Called at the end of each transaction. */
  beforeAppend(transaction: OpenTransaction): Soon<void> {
    return deliverWithinQueue(transaction, this.#shortWay)
  }

  readonly #shortWay: ShortWayParts = {
    isConfirmed: (link, transaction) => this.#isConfirmed(link, transaction),
    isDue: ({ about, queue, high }) => this.#outboxFor(about, queue).has(high),
  }

  /** Called after each transaction. */
  written({ effects }: Written): void {
    let outgoing = effects.of('outgoing')
    if (outgoing.length > 0) outgoing = [...new Set(outgoing).difference(new Set(effects.of('delivered')))]
    const { table } = this.#store
    if (outgoing.length > 0) this.#send(outgoing)
    if (table.count('orders') > 0) void this.#orders.run()
    if (table.count('links') + table.count('unborn') > 0) this.#upkeep.runWithin(WATCH_MS)
  }

  #send(all: readonly Outgoing[]): void {
    const outboxes = new Set<Outbox>()
    for (const { about, queue, high, isNew } of all) {
      const outbox = this.#outboxFor(about, queue)
      outbox.add(high, isNew)
      outboxes.add(outbox)
    }
    for (const outbox of outboxes)
      if (outbox.isCutOff) outbox.task.runWithin(WATCH_MS)
      else void outbox.task.run()
  }

  /** Resolves when the links of deleted parents are gone, and all other orders are carried out. */
  async ordersDone(): Promise<void> {
    if (this.#store.table.count('orders') > 0) await this.#orders.run()
  }

  /** For those who watch a queue. Undefined: it has nothing to do with flows now. */
  async counts(): Promise<FlowCounts | undefined> {
    const store = this.#store
    const { table, queueLog } = store
    if (table.count('blocked') + table.count('links') + table.count('reports') === 0) return undefined
    const first = await store.statusAt(table.first('blocked'))
    const unsent = Object.values(this.#outboxes)
      .flatMap(all => [...all])
      .flatMap(([queue, { size: count, error: reason, isOrphaned }]) =>
        reason === null || isOrphaned || count === 0 ? [] : { queue, count, reason },
      )
    return {
      parents: table.count('blocked'),
      children: table.count('links'),
      oldestParentMs: Math.max(0, queueLog.now - (first?.availableAt ?? queueLog.now)),
      unsent: unsent.slice(0, FAULTS_TOLD),
    }
  }

  /** Returns whether it is another than before. */
  #noteLeader(queue: string): boolean {
    const { clock, clusterView } = this.#store.broker
    const { image } = clusterView
    const queueLog = logOfQueue(image, queue)
    const name = queueLog === null ? '' : `${queueLog.id} ${image.partition(queueLog.rows[0]!).leaderEpoch}`
    const known = this.#leaders.get(queue)
    if (known?.name === name && clock.monotonic() < known.since + RECHECK_MS) return false
    this.#leaders.set(queue, { name, since: clock.monotonic() })
    return true
  }

  /** Either queue log may have been restored to another moment than the other. So after a change of a leader all links are sent again. */
  async #keepUp(): Promise<number> {
    const store = this.#store
    const { table } = store
    if (!this.#isLoaded) await store.writeMany(() => this.#load())
    const changed = [...this.#leaders.keys()].filter(queue => this.#noteLeader(queue))
    if (changed.length > 0)
      this.#send(this.#liveLinks(new Map(changed.map(queue => [queueHashOf(queue), queue]))))
    if (table.count('unborn') > 0) await this.staging.discard()
    return table.count('links') > 0 ? WATCH_MS : Number.POSITIVE_INFINITY
  }

  /** To be called within a transaction. */
  async #load(): Promise<void> {
    const store = this.#store
    const { table } = store
    const reports = table.slice('reports')
    const names = new Map<number, string>()
    for (const row of [...reports, ...table.slice('links')]) {
      if (names.has(row.keyHash!)) continue
      const stored = await store.valueAt<StoredLink | StoredReport>(
        row,
        row.list === 'links' ? 'link' : 'report',
      )
      if (stored !== undefined)
        names.set(row.keyHash!, 'outcome' in stored ? stored.parent.queue : stored.queue)
    }
    this.#send([...outgoingOf('reports', reports, names), ...this.#liveLinks(names)])
    this.#isLoaded = true
    this.pending.moved()
  }

  /** `names`: of the queues that are meant, by their hashes. */
  #liveLinks(names: ReadonlyMap<number, string>): Outgoing[] {
    const { table } = this.#store
    const rows = table
      .slice('links')
      .filter(row => isLive(row) && !isPendingChild(table, familyOf(row), linkIndexOf(row)))
    return outgoingOf('links', rows, names)
  }
}

function outgoingOf(
  about: Outgoing['about'],
  rows: readonly Row[],
  names: ReadonlyMap<number, string>,
): Outgoing[] {
  return rows.flatMap(({ id, keyHash }) => {
    const queue = names.get(keyHash!)
    return queue === undefined ? [] : { about, queue, high: id[0], isNew: false }
  })
}
