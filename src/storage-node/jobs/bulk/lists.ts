// Lists that go through several states, and show each job once however it moves between those.

import type { ListedStatus } from '../../../shared/protocol/peers/listed-status.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import { runIdOfJob } from '../rules/names.ts'
import type { Move } from '../store/effects.ts'
import { listedOf } from '../store/reads/phases.ts'
import { LISTED_BYTES } from '../store/reads/views.ts'
import type { Store } from '../store/store.ts'
import { partsOf, Selection } from './selection.ts'
import { Walks } from './walks.ts'

type Asked = Omit<RequestIn<typeof messages.listWhole>, 'topicId'>
type Page = NonNullable<ResponseIn<typeof messages.listWhole>>

const LIST_REST_MS = 3_600_000
/** One request looks at so many jobs, most of which may be gone. */
const ROWS_MAX = 20_000

/** Most lists end with their first page. So only who reads on pays for a selection of all jobs. */
class List {
  readonly first: Selection
  /** The run ids of the jobs in `first` that were read. */
  readonly shown = new Set<string>()
  /** Undefined: it is not selected yet. Null: `first` has all. */
  rest: Selection | null | undefined

  constructor(first: Selection, hasAll: boolean) {
    this.first = first
    this.rest = hasAll ? null : undefined
  }

  get size(): number {
    return this.first.size + (this.rest?.size ?? 0)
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
    for (const { first, rest } of this.walks.all) {
      first.follow(move)
      rest?.follow(move)
    }
  }

  /** It waits until what it has read is committed, and writes nothing. */
  async page(asked: Asked): Promise<Page> {
    const store = this.#store
    store.queueLog.followStart()
    const list = asked.from === 0 ? this.#begin(asked) : this.walks.get(asked.id)
    if (list === undefined) return 'lost'
    const { first, shown } = list
    if (asked.from >= first.size && list.rest === undefined) list.rest = this.#select(asked)

    const jobs: ListedStatus[] = []
    let next = asked.from
    const end = Math.min(list.size, next + ROWS_MAX)
    for (let bytes = 0; next < end && jobs.length < asked.limit && bytes < LISTED_BYTES; next++) {
      const isFirst = next < first.size
      const { id, movedTo } = isFirst ? first.at(next) : list.rest!.at(next - first.size)
      const status = await store.statusAt(
        movedTo === undefined ? store.table.get(id) : store.rowOf('status', movedTo),
      )
      if (status === undefined || (!isFirst && shown.has(runIdOfJob(status)))) continue
      if (isFirst) shown.add(runIdOfJob(status))
      jobs.push(await listedOf(store, status, asked.valueBytes, `${next + 1}`))
      bytes += JSON.stringify(jobs.at(-1)).length
    }
    await store.caughtUp()
    return { jobs, next: next < list.size || list.rest === undefined ? next : null }
  }

  #begin(asked: Asked): List {
    // One more tells whether there are others.
    const first = this.#select(asked, asked.limit + 1)
    return this.walks.set(asked.id, new List(first, first.size <= asked.limit))
  }

  #select({ phases, keyHash }: Asked, max?: number): Selection {
    const parts = partsOf(this.#store, phases).map(part => ({
      ...part,
      isReversed: part.list === 'failed' || part.list === 'completed',
    }))
    return new Selection(this.#store, parts, keyHash, max)
  }
}
