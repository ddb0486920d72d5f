import type { FlowItem, FlowResult } from '../../../shared/protocol/peers/flow-messages.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import { branchBelow } from '../rules/family.ts'
import { isCancelled } from '../rules/status.ts'
import { capacityCheck, spareRowsOf } from '../store/capacity.ts'
import type { ChangeContext, NewParent, Staged } from '../store/changes/children.ts'
import { asNewParent } from '../store/changes/children.ts'
import { tooLarge } from '../store/changes/requests.ts'
import { childOf } from '../store/find-job.ts'
import type { Store } from '../store/store.ts'
import type { Transaction } from '../store/transaction.ts'
import type { LeftOf } from './child-side.ts'
import { takeChild, takeOrder } from './child-side.ts'
import type { Staging } from './staging.ts'
import type { IsConfirmed } from './take-report.ts'
import { takeReport } from './take-report.ts'

/** The session of a queue that has been silent for so long is forgotten. No request is on its way for that long. */
const SESSION_MS = 7 * 86_400_000
const NOT_BEGUN = ['ready', 'prioritized', 'scheduled'] as const

export type Carried = Omit<RequestIn<typeof messages.carryFlows>, 'topicId'>
export type CarryResponse = NonNullable<ResponseIn<typeof messages.carryFlows>>
type Session = { readonly session: string; readonly sequence: number }
type Item<Type> = Extract<FlowItem, { readonly type: Type }>

export type InboxParts = {
  readonly store: Store
  readonly staging: Staging
  readonly isConfirmed: IsConfirmed
  readonly leftOf: LeftOf
}

/** `family`: of a child that is there. Whether its own children are too is known only after the transaction. */
type Taken = FlowResult | { readonly family: number }

/** Takes what the leaders of other queues, and this one, say about flows. */
export class Inbox {
  readonly #parts: InboxParts

  constructor(parts: InboxParts) {
    this.#parts = parts
  }

  async take(request: Carried): Promise<CarryResponse> {
    const { store } = this.#parts

    const results = new Map<FlowItem, Taken>()
    const known = await store.committed(async () => {
      await this.#takeAll(request, results)
      return store.valueAt<Session>(store.rowOf('session', sessionName(request)))
    })
    const isTaken = request.items.length > 0 && results.size === request.items.length
    const all = isTaken ? Array.from(results.values(), one => this.#resultOf(one)) : null
    return { session: known?.session ?? '', results: all }
  }

  #resultOf(taken: Taken): FlowResult {
    if (typeof taken !== 'object' || !('family' in taken)) return taken
    const below = this.#parts.leftOf(taken.family, false)
    return below === null ? 'done' : { below, family: taken.family }
  }

  async #takeAll(request: Carried, results: Map<FlowItem, Taken>): Promise<void> {
    const { store, staging } = this.#parts
    const { items, from } = request
    let isFenced = false
    const takeEach = async (some: readonly FlowItem[], staged?: Staged): Promise<void> => {
      const taken = new Map<FlowItem, Taken | null>()
      await store.writeEach(
        some,
        (transaction, item) => {
          if (!enter(transaction, request)) return null
          const isParent = item.type === 'add' && (item.jobs?.length ?? 0) > 1
          const context = {
            takeRows: capacityCheck(transaction, () => this.#capacityFor(isParent)),
            staged,
          }
          return this.#takeOne(transaction, from, item, context)
        },
        (item, result) => void taken.set(item, result),
        staged === undefined,
      )
      isFenced ||= [...taken.values()].includes(null)
      // An item that fits into no write has not raised the fence.
      if (taken.size < some.length)
        isFenced ||= !(await store.write(transaction => enter(transaction, request)))
      for (const item of isFenced ? [] : some) {
        const result = taken.get(item) ?? { refused: tooLarge(store).error!.message }
        results.set(item, result)
        if (item.type === 'add' && typeof result === 'object' && 'refused' in result)
          store.keys.expected.dropHeld(item.jobs ?? [])
      }
    }

    let small: FlowItem[] = []
    for (const item of items) {
      const [job, ...descendants] = (item.type === 'add' && item.jobs) || []
      if (!staging.isNeeded(descendants, job?.value)) {
        small.push(item)
        continue
      }
      await takeEach(small)
      small = []
      const { id, parent: above } = item as Item<'add'>
      const parent = (transaction: Transaction): NewParent | undefined =>
        childOf(transaction, id, { queue: from, token: above.token })
          ? undefined
          : asNewParent(id, job!, branchBelow(above))
      await staging.with({ descendants, parent, spareRows: spareRowsOfParents(store) }, staged =>
        takeEach([item], staged),
      )
    }
    await takeEach(small)
  }

  #capacityFor(isParent: boolean): number {
    const { store } = this.#parts
    const { capacity } = store
    if (isParent) return capacity() + spareRowsOfParents(store)
    const { table } = store
    const waiting = NOT_BEGUN.reduce((sum, list) => sum + table.count(list), 0)
    return Math.max(capacity() + store.spareRows, spareRowsOf(store, waiting))
  }

  #takeOne(transaction: Transaction, from: string, item: FlowItem, context: ChangeContext): Taken {
    if (item.type === 'report') return takeReport(transaction, from, item, this.#parts.isConfirmed)
    if (item.type === 'ask') return { family: item.family }
    if (item.type !== 'add') return takeOrder(transaction, from, item, this.#parts.leftOf)
    const result = takeChild(transaction, from, item, context)
    if (result !== 'done' || item.isOrphan || item.jobs?.length === 1) return result
    const child = childOf(transaction, item.id, { queue: from, token: item.parent.token })
    // The order of a cancel has waited for its descendants, as far as their queues exist.
    return child?.children === undefined || isCancelled(child) ? result : { family: child.children.number }
  }
}

/** Children that are parents get only half, so the jobs for which they wait always get in. */
function spareRowsOfParents({ spareRows }: Store): number {
  return spareRows / 2
}

function sessionName({ about, from }: Carried): string {
  return `${about} ${from}`
}

/** Returns false if a later request has come first. No request is sent twice, so one with the same number is this one. */
function enter(transaction: Transaction, request: Carried): boolean {
  const { session, sequence, replaces } = request
  const known = transaction.row<Session>('session', sessionName(request))
  if (known?.session === session ? sequence < known.sequence : replaces !== (known?.session ?? ''))
    return false
  if (known?.session !== session || known.sequence !== sequence) {
    const placing = { list: 'notes', sortKey: transaction.now + SESSION_MS } as const
    transaction.setRow('session', sessionName(request), { session, sequence } satisfies Session, placing)
  }
  return true
}
