// A flow is accepted with its root, and its children are added later. Until then they count towards the limits of their keys here.

import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { hashOf } from '../../log/job-keys.ts'
import { jobsMaxOf } from '../../rules/keys/lane.ts'
import { isLive, isUnborn } from '../../rules/table/link-rows.ts'
import type { StoredLink } from '../changes/flow-rows.ts'
import { jobsOf, linkName, queueHashOf, reportName } from '../changes/flow-rows.ts'
import { keyHashOf } from '../changes/steps.ts'
import type { Store } from '../store.ts'
import type { Transaction, Written } from '../transaction.ts'

/** The leader that has asked for room may fail before it stores its flow, or gives the room back. */
export const HELD_MS = 30_000

/** `link`: the first half of the row id of the link that has the job. Once that link is settled or gone, the job will not come. */
export type ExpectedChild = { readonly id: string; readonly keyHash: number; readonly link: number }
/** Its link is in another queue. `holds`: how many tickets hold its room, since a flow may be sent twice. */
type HeldChild = { readonly id: string; readonly keyHash: number; holds: number }
type Hold = { readonly children: readonly HeldChild[]; readonly until: number }

/** Returns the key of each descendant of a job with this key. */
export function keysBelow(
  key: Content | undefined,
  descendants: readonly Descendant[],
): (Content | undefined)[] {
  const keys: (Content | undefined)[] = []
  for (const { under, key: own = under === undefined ? key : keys[under] } of descendants) keys.push(own)
  return keys
}

/** The jobs of a queue that links have yet to add, if their keys have a limit. Nothing is stored: a new leader reads its own links. */
export class ExpectedChildren {
  readonly #store: Store
  readonly #byId = new Map<string, ExpectedChild | HeldChild>()
  readonly #counts = new Map<number, number>()
  /** By their tickets, the oldest first. */
  readonly #held = new Map<string, Hold>()
  #isLoaded = false
  #loading: Promise<void> | null = null
  /** The end of the log at the last {@link dropSettled}. */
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

  /** To be called for a job that is added with descendants. */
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

  hold(ticket: string, all: readonly Omit<HeldChild, 'holds'>[]): void {
    if (all.length === 0 || this.#held.has(ticket)) return
    const children = all.flatMap(({ id, keyHash }) => {
      if (!this.#byId.has(id)) this.#add({ id, keyHash, holds: 0 })
      const child = this.#byId.get(id)!
      return 'holds' in child ? child : []
    })
    for (const child of children) child.holds += 1
    this.#keep(ticket, children)
  }

  #keep(ticket: string, children: readonly HeldChild[]): void {
    this.#held.set(ticket, { children, until: this.#store.broker.expiryClock.monotonic() + HELD_MS })
  }

  /** A leader that has waited for its answer in vain gives back room that may not be held yet. Then it never is. */
  giveBack(ticket: string): void {
    if (this.#held.has(ticket)) this.#release(ticket)
    else if (this.hasLimits) this.#keep(ticket, [])
  }

  /** For a child that is refused, with its descendants. None of them will come. */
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

  /** Forgets the jobs that will not come: they were refused or cancelled, or a job above them was. */
  dropSettled(): void {
    const { table, schedule } = this.#store
    this.dropLapsed()
    if (this.#checkedAt === schedule.held.end) return
    this.#checkedAt = schedule.held.end
    for (const child of this.#byId.values()) {
      if ('holds' in child) continue
      const row = table.withHighHalf(child.link)
      if (row === undefined || !isLive(row)) this.#delete(child.id)
    }
  }

  #add(child: ExpectedChild | HeldChild): void {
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

  /** A send has to wait for this, since an earlier leader may have left children on their way. Null: it need not. */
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

  /** A child that has finished may be left only as its report. */
  #isOnItsWay({ id, token, family, index, isGone }: StoredLink): boolean {
    const store = this.#store
    return (
      !isGone &&
      !isUnborn(store.table, family, index) &&
      store.rowOf('status', id) === undefined &&
      store.rowOf('report', reportName({ id, parent: { queue: store.queue, token } })) === undefined
    )
  }
}
