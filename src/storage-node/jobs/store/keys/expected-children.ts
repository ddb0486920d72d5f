// A flow is accepted when its root is stored, and its children are added later. This module counts the
// children that have not been added yet, so that they already count towards the job limits of their keys.

import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { hashOf } from '../../log/job-keys.ts'
import { jobsMaxOf } from '../../rules/keys/lane.ts'
import { isLive, isPendingChild } from '../../rules/table/link-rows.ts'
import type { StoredLink } from '../changes/flow-rows.ts'
import { jobsOf, linkName, queueHashOf, reportName } from '../changes/flow-rows.ts'
import { keyHashOf } from '../changes/steps.ts'
import type { Store } from '../store.ts'
import type { Transaction, Written } from '../transaction.ts'

/**
 * A reservation expires after this time, because the leader that requested it may fail before it stores its
 * flow or releases the capacity.
 */
export const HELD_MS = 30_000

/**
 * `link` is the first half of the row id of the link that contains the child. Once that link is settled or
 * deleted, the child will never be added.
 */
export type ExpectedChild = { readonly id: string; readonly keyHash: number; readonly link: number }
/**
 * A child whose link is in another queue. `holds` counts the tickets that reserve capacity for it. There can
 * be several, because a flow may be sent twice.
 */
type ReservedChild = { readonly id: string; readonly keyHash: number; holds: number }
type Hold = { readonly children: readonly ReservedChild[]; readonly until: number }

/**
 * Returns the key of each descendant of a job with this key. A descendant without one inherits its parent's.
 */
export function keysBelow(
  key: Content | undefined,
  descendants: readonly Descendant[],
): (Content | undefined)[] {
  const keys: (Content | undefined)[] = []
  for (const { under, key: own = under === undefined ? key : keys[under] } of descendants) keys.push(own)
  return keys
}

/**
 * Tracks the children that have not been added to this queue yet, if their keys have a job limit. This state
 * is only in memory, and a new leader rebuilds it from the links in its own queue log.
 */
export class ExpectedChildren {
  readonly #store: Store
  readonly #byId = new Map<string, ExpectedChild | ReservedChild>()
  readonly #counts = new Map<number, number>()
  /** Holds the reservations by ticket, oldest first. */
  readonly #held = new Map<string, Hold>()
  #isLoaded = false
  #loading: Promise<void> | null = null
  /** The log end offset at the time of the last {@link dropSettled}. */
  #checkedAt = -1

  constructor(store: Store) {
    this.#store = store
  }

  countOf(keyHash: number): number {
    return this.#counts.get(keyHash) ?? 0
  }

  keyHashOf(id: string): number | undefined {
    return this.#byId.get(id)?.keyHash
  }

  get hasLimits(): boolean {
    const { rules, table } = this.#store
    return rules.jobsPerKey > 0 || table.count('keySettings') > 0
  }

  /** Call this when a job is added with descendants. */
  expect(
    transaction: Transaction,
    key: Content | undefined,
    family: number,
    all: readonly Descendant[],
  ): void {
    if (!this.hasLimits) return
    const keys = keysBelow(key, all)
    const links: number[] = []
    for (const [i, { queue, id, under }] of all.entries()) {
      const link = links[under ?? -1] ?? hashOf('link', linkName({ family, queue, id: id.toWellFormed() }))[0]
      const child = this.#childOf(all[i]!, keys[i], link)
      links.push(link)
      if (child !== null) transaction.effects.add('expectedChild', child)
    }
  }

  #childOf({ queue, id }: Descendant, key: Content | undefined, link: number): ExpectedChild | null {
    const store = this.#store
    const keyHash = queue === store.queue ? keyHashOf(key) : undefined
    if (keyHash === undefined) return null
    const max = jobsMaxOf(store.rules, store.keys.lanes?.get(keyHash)?.own ?? null)
    return max === 0 ? null : { id: id.toWellFormed(), keyHash, link }
  }

  hold(ticket: string, all: readonly Omit<ReservedChild, 'holds'>[]): void {
    if (all.length === 0 || this.#held.has(ticket)) return
    const children = all.flatMap(({ id, keyHash }) => {
      if (!this.#byId.has(id)) this.#add({ id, keyHash, holds: 0 })
      const child = this.#byId.get(id)!
      return 'holds' in child ? child : []
    })
    for (const child of children) child.holds += 1
    this.#keep(ticket, children)
  }

  #keep(ticket: string, children: readonly ReservedChild[]): void {
    this.#held.set(ticket, { children, until: this.#store.broker.expiryClock.monotonic() + HELD_MS })
  }

  /**
   * Releases a reservation. A leader whose request timed out may release one that has not been made yet. The
   * ticket is then remembered, so that the late request reserves nothing.
   */
  giveBack(ticket: string): void {
    if (this.#held.has(ticket)) this.#release(ticket)
    else if (this.hasLimits) this.#keep(ticket, [])
  }

  /** Drops the reservations of a rejected child and its descendants, because none of them will be added. */
  dropHeld(all: readonly Descendant[]): void {
    for (const { queue, id } of all) {
      const child = queue === this.#store.queue ? this.#byId.get(id.toWellFormed()) : undefined
      if (child !== undefined && 'holds' in child) this.#delete(child.id)
    }
  }

  #release(ticket: string): void {
    for (const child of this.#held.get(ticket)!.children)
      if (--child.holds === 0 && this.#byId.get(child.id) === child) this.#delete(child.id)
    this.#held.delete(ticket)
  }

  dropLapsed(): void {
    for (const [ticket, { until }] of this.#held) {
      if (until > this.#store.broker.expiryClock.monotonic()) return
      this.#release(ticket)
    }
  }

  /** Called after each transaction. */
  written({ statuses, effects }: Written): void {
    for (const child of effects.of('expectedChild')) this.#add(child)
    if (this.#byId.size > 0)
      for (const [id, status] of statuses) if (status?.parent !== undefined) this.#delete(id)
  }

  /**
   * Forgets the children that will never be added, because they or an ancestor were rejected or cancelled.
   */
  dropSettled(): void {
    const { table, queueLog } = this.#store
    this.dropLapsed()
    if (this.#checkedAt === queueLog.hosted.end) return
    this.#checkedAt = queueLog.hosted.end
    for (const child of this.#byId.values()) {
      if ('holds' in child) continue
      const row = table.withHighHalf(child.link)
      if (row === undefined || !isLive(row)) this.#delete(child.id)
    }
  }

  #add(child: ExpectedChild | ReservedChild): void {
    this.#delete(child.id)
    this.#byId.set(child.id, child)
    this.#counts.set(child.keyHash, this.countOf(child.keyHash) + 1)
  }

  #delete(id: string): void {
    const keyHash = this.keyHashOf(id)
    if (keyHash === undefined) return
    this.#byId.delete(id)
    if (this.countOf(keyHash) === 1) this.#counts.delete(keyHash)
    else this.#counts.set(keyHash, this.countOf(keyHash) - 1)
  }

  /**
   * Loads the expected children from the stored links. A send has to wait for this, because an earlier leader
   * may have left children that are not added yet. Returns null if there is nothing to wait for.
   */
  load(): Promise<void> | null {
    if (this.#isLoaded || !this.hasLimits) return null
    this.#loading ??= this.#readLinks().finally(() => {
      this.#loading = null
    })
    return this.#loading
  }

  async #readLinks(): Promise<void> {
    const store = this.#store
    const { table } = store
    const own = queueHashOf(store.queue)
    for (const { id, keyHash } of table.slice('links')) {
      const row = keyHash === own ? table.get(id) : undefined
      const link = row !== undefined && isLive(row) ? await store.valueAt<StoredLink>(row, 'link') : undefined
      if (link === undefined || !this.#isOnItsWay(link)) continue
      const [job, ...below] = (await store.read(reader => jobsOf(reader, link))) ?? []
      if (job === undefined || !this.#isOnItsWay(link)) continue
      const keys = [job.key, ...keysBelow(job.key, below)]
      for (const [i, one] of [job, ...below].entries()) {
        const child = this.#childOf(one, keys[i], id[0])
        if (child !== null) this.#add(child)
      }
    }
    this.#checkedAt = -1
    this.#isLoaded = true
  }

  /** This also looks for a report, because that may be all that is left of a child that has finished. */
  #isOnItsWay({ id, token, family, index, isGone }: StoredLink): boolean {
    const store = this.#store
    return (
      !isGone &&
      !isPendingChild(store.table, family, index) &&
      store.rowOf('status', id) === undefined &&
      store.rowOf('report', reportName({ id, parent: { queue: store.queue, token } })) === undefined
    )
  }
}
