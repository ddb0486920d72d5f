// What the leader of a schedule remembers for the lists that go through several states, so that those show each job once.

import type { Boundary } from '../../../shared/protocol/peers/bulk-messages.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import type { ListedStatus } from '../../../shared/protocol/peers/tracked-messages.ts'
import { PHASES_OF } from '../../../shared/protocol/rest/job-phases.ts'
import type { Move } from '../job-store/effects.ts'
import { listedOf } from '../job-store/reads/phases.ts'
import { LISTED_BYTES } from '../job-store/reads/views.ts'
import type { Store } from '../job-store/store.ts'
import { partsOf, Selection } from './selection.ts'
import { ShownJobs } from './shown-jobs.ts'
import { Walks } from './walks.ts'

type Asked<Message> = Omit<RequestIn<Message>, 'topicId'>
type PageAsked = Asked<typeof messages.listUnfinishedStatuses>

const LIST_REST_MS = 3_600_000
/** One request looks at so many jobs, most of which may be gone. */
const ROWS_MAX = 20_000

type Selected = { readonly selection: Selection; readonly boundary: Boundary }

class List {
  readonly shown = new ShownJobs()
  selected: Selected | null = null

  get size(): number {
    return this.shown.size + (this.selected?.selection.size ?? 0)
  }
}

export class Lists {
  readonly walks: Walks<List>
  readonly #store: Store

  constructor(store: Store) {
    this.#store = store
    this.walks = new Walks(store.broker.clock, LIST_REST_MS, () => store.table.size)
  }

  follow(move: Move): void {
    for (const { selected } of this.walks.all) selected?.selection.follow(move)
  }

  compare({ id, page, asked, shown }: Asked<typeof messages.compareListed>): boolean[] | 'lost' {
    const list = this.#listOf({ id, page })
    if (list === null) return 'lost'
    if (shown !== undefined) list.shown.note(shown, page)
    return asked.map(traces => list.shown.has(traces, page))
  }

  /** It waits until what it has read is committed, and writes nothing. */
  async page(asked: PageAsked): Promise<NonNullable<ResponseIn<typeof messages.listUnfinishedStatuses>>> {
    const store = this.#store
    store.schedule.followStart()
    const selected = await this.#selected(asked)
    if (selected === null) return 'lost'
    const { selection, boundary } = selected
    const jobs: ListedStatus[] = []
    let next = asked.from ?? 0
    const end = Math.min(selection.size, next + ROWS_MAX)
    for (let bytes = 0; next < end && jobs.length < asked.limit && bytes < LISTED_BYTES;) {
      const { id, movedTo } = selection.at(next++)
      const status = await store.statusAt(
        movedTo === undefined ? store.table.get(id) : store.rowOf('status', movedTo),
      )
      if (status === undefined) continue
      jobs.push(await listedOf(store, status, asked.valueBytes, `${next}`))
      bytes += JSON.stringify(jobs.at(-1)).length
    }
    await store.caughtUp()
    return { boundary, jobs, next: next < selection.size ? next : null }
  }

  #listOf({ id, page }: Pick<PageAsked, 'id' | 'page'>): List | null {
    return this.walks.get(id) ?? (page === 0 ? this.walks.set(id, new List()) : null)
  }

  async #selected(asked: PageAsked): Promise<Selected | null> {
    // One more tells whether there are others.
    if (asked.from === null) return this.#select(asked, asked.limit + 1)
    const list = this.#listOf(asked)
    if (list !== null && asked.from === 0) list.selected ??= await this.#select(asked)
    return list?.selected ?? null
  }

  /** A job that is finished at this moment has no later sequence number, so the list finds it among the finished ones. */
  async #select({ keyHash, changedSince = 0 }: PageAsked, max?: number): Promise<Selected> {
    const store = this.#store
    await store.counters()
    const sequence = store.lastSequence
    const parts = partsOf(store, { phases: PHASES_OF.unfinished, hasQueued: true, hasLettered: false })
    return {
      selection: new Selection(store, parts, { keyHash, since: changedSince }, max),
      boundary: { offset: store.schedule.held.end, sequence },
    }
  }
}
