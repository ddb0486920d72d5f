import { Semaphore } from 'dmq-wire/base/semaphore'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { unlessNotReady } from '../log/not-ready.ts'
import { rowsBelow } from '../rules/flow-rows-needed.ts'
import type { Status } from '../rules/status.ts'
import { endRule } from '../rules/status.ts'
import { pendingChildOf, pendingChildRowsOf, placingOfPendingChild } from '../rules/table/link-rows.ts'
import { withoutLimit } from '../store/capacity.ts'
import {
  asNewParent,
  asParent,
  familyFor,
  linksTo,
  makeWayFor,
  type NewParent,
  newRowsOf,
  type Staged,
  withoutReplaced,
} from '../store/changes/children.ts'
import type { StoredLink } from '../store/changes/flow-rows.ts'
import {
  dropLink,
  INLINE_LENGTH_MAX,
  jobPartName,
  linkName,
  putLink,
  putPart,
} from '../store/changes/flow-rows.ts'
import type { ChangeRequest } from '../store/changes/requests.ts'
import { jobOf } from '../store/find-job.ts'
import type { Store } from '../store/store.ts'
import type { Transaction } from '../store/transaction.ts'

/** Descendants that take more share no transaction with their parent. */
const INLINE_BYTES_MAX = 200_000
/** What a link takes beside its jobs. */
const LINK_BYTES = 600
const PART_LENGTH_MAX = 128 * 1024
const DISCARDS_AT_ONCE = 500

/** `parent` returns undefined if nothing is to be stored. `spareRows`: by so many the links may pass the node's limit. */
export type Brood = {
  readonly descendants: readonly Descendant[]
  readonly bullmqQueue?: string | undefined
  readonly spareRows?: number
  readonly parent: (transaction: Transaction) => NewParent | Status | undefined
}

/**
 * Stores links that are too many or too large for one write, ahead of the commit that gives them to their parent. A row marks them
 * as unborn until then. So a crash leaves nothing of them, or all.
 */
export class Staging {
  readonly #store: Store

  /** Two at a time might store the same child, and each count on the other's link. */
  readonly #turns = new Semaphore(1)

  constructor(store: Store) {
    this.#store = store
  }

  /** `value`: of their parent, if that is added with them. */
  isNeeded(descendants: readonly Descendant[] | undefined, value: Content = null): boolean {
    if (descendants === undefined || descendants.length === 0) return false
    const bytesMax = Math.min(INLINE_BYTES_MAX, this.#store.batchBytesMax / 4)
    const ofLinks = LINK_BYTES * descendants.length
    return ofLinks > bytesMax || ofLinks + Buffer.byteLength(JSON.stringify([descendants, value])) > bytesMax
  }

  /** `write` is to make the transaction that takes the links. Those that it leaves are deleted. */
  with<T>(brood: Brood, write: (staged: Staged | undefined) => Promise<T>): Promise<T> {
    return this.#turns.run(async () => {
      const result = await write(await this.#stage(brood))
      await unlessNotReady(this.#discardAll(), undefined)
      return result
    })
  }

  /** Deletes what an earlier leader or a failed request has left. */
  discard(): Promise<void> {
    return this.#turns.run(() => this.#discardAll())
  }

  async #stage({
    descendants,
    bullmqQueue,
    spareRows = 0,
    parent: parentOf,
  }: Brood): Promise<Staged | undefined> {
    const store = this.#store
    const begun = await store.write(transaction => {
      const found = parentOf(transaction)
      if (found === undefined || store.broker.writeFault !== null) return undefined
      // It counts as the change does. If that found space for links that are not staged, it would refuse them as too large.
      const rows = newRowsOf(store, 'list' in found ? found : null, descendants)
      if (rows > 0 && store.capacity() + spareRows < rows + rowsBelow(descendants)) return undefined
      const parent = 'list' in found ? asParent(transaction, found, bullmqQueue) : found
      const known = familyFor(transaction, parent)
      const links = linksTo(transaction, parent, known, descendants)
      // Without an open link, the parent might go on before it has the new one.
      const before = parent.children === undefined ? known : withoutReplaced(transaction, known, links, true)
      const staged = {
        family: { ...before, next: before.next + links.length },
        from: before.next,
        end: before.next + links.length,
      }
      if ('list' in found) transaction.put({ ...found, children: staged.family })
      const placing = placingOfPendingChild({ ...staged, family: before.number })
      transaction.setRow('unborn', `${before.number} ${staged.from}`, {}, placing)
      return { links, staged }
    })
    if (begun === undefined) return undefined
    const known = new Set<StoredLink>()
    const steps = begun.links.flatMap(link => this.#stepsFor(link, known))
    let done = 0
    await store.writeEach(
      steps,
      (transaction, step) => step(transaction),
      () => (done += 1),
    )
    return done === steps.length ? begun.staged : undefined
  }

  /** The link comes first, since its parts are found by it. `known` gets it if its parent has that child already. */
  #stepsFor(whole: StoredLink, known: Set<StoredLink>): ((transaction: Transaction) => void)[] {
    const json = JSON.stringify(whole.jobs)
    const lengthMax = Math.floor(Math.min(PART_LENGTH_MAX, this.#store.batchBytesMax / 8))
    const parts = json.length <= Math.min(INLINE_LENGTH_MAX, lengthMax) ? [] : partsOf(json, lengthMax)
    const link = parts.length === 0 ? whole : { ...whole, jobs: undefined, jobParts: parts.length }
    return [
      transaction => {
        if (!makeWayFor(transaction, link)) return void known.add(link)
        withoutLimit(transaction)(1)
        putLink(transaction, link)
      },
      ...parts.map((part, i) => (transaction: Transaction) => {
        // A small change may have given the parent this child meanwhile.
        const own = known.has(link) ? undefined : transaction.row<StoredLink>('link', linkName(link))
        if (own?.token === link.token) putPart(transaction, jobPartName(link, i), part)
      }),
    ]
  }

  async #discardAll(): Promise<void> {
    const store = this.#store
    while (store.table.count('unborn') > 0)
      await store.writeMany(async transaction => {
        const unborn = pendingChildOf(store.table.first('unborn')!)
        const rows = pendingChildRowsOf(store.table, unborn, DISCARDS_AT_ONCE)
        if (rows.length === 0) transaction.deleteRow('unborn', `${unborn.family} ${unborn.from}`)
        for (const row of rows) {
          const link = await store.valueAt<StoredLink>(row, 'link')
          if (link !== undefined) dropLink(transaction, link)
          if (transaction.isHalfFull) return
        }
      })
  }
}

/** No part ends within a character. */
function partsOf(text: string, lengthMax: number): string[] {
  const parts: string[] = []
  for (let from = 0; from < text.length; from += parts.at(-1)!.length) {
    const part = text.slice(from, from + lengthMax)
    parts.push(part.isWellFormed() ? part : part.slice(0, -1))
  }
  return parts
}

/** Has `write` make the first changes of a request. One with many descendants goes alone, and its sender repeats those behind it. */
export function withStagedLinks<T>(
  staging: Staging,
  request: ChangeRequest,
  write: (part: ChangeRequest) => Promise<T>,
): Promise<T> {
  const { body } = request
  const at = body.changes.findIndex(({ add, attach, end }) =>
    staging.isNeeded((add ?? attach ?? end)?.descendants, add?.value),
  )
  if (at < 0) return write(request)
  const isWhole = (body.ifNotes ?? body.ifJobs) !== undefined
  const part = isWhole
    ? request
    : { ...request, body: { ...body, changes: body.changes.slice(0, Math.max(1, at)) } }
  if (at > 0 || (request.faults?.[0] ?? request.capacity?.faults[0]) !== undefined) return write(part)
  const { add, attach, end } = body.changes[0]!
  const { id = '', descendants } = (add ?? attach ?? end)!
  const parent = (transaction: Transaction): NewParent | Status | undefined => {
    if (add !== undefined) return asNewParent(id.toWellFormed(), add)
    const status = jobOf(transaction, (attach ?? end)!)
    const { lock } = (attach ?? end)!
    return status && (lock === undefined || endRule(status, { token: lock }) === 'end') ? status : undefined
  }
  return staging.with({ descendants: descendants!, bullmqQueue: attach?.bullmqQueue, parent }, staged =>
    write({ ...part, staged }),
  )
}
