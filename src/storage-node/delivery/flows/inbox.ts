import type { FlowItem, FlowResult } from '../../../shared/protocol/peers/flow-messages.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import type * as messages from '../../../shared/protocol/peers/messages.ts'
import type { LeftLetter } from '../../../shared/protocol/peers/tracked-messages.ts'
import type { Change } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { branchBelow } from '../../queues/tracked/family.ts'
import { listsOf } from '../../queues/tracked/status.ts'
import { capacityCheck, spareRowsOf } from '../job-store/capacity.ts'
import type { ChangeContext, NewParent, Staged } from '../job-store/changes/children.ts'
import { asNewParent } from '../job-store/changes/children.ts'
import type { MarkerVerdicts } from '../job-store/changes/plain-ids.ts'
import { NO_VERDICTS } from '../job-store/changes/plain-ids.ts'
import { tooLarge } from '../job-store/changes/requests.ts'
import { childOf } from '../job-store/find-job.ts'
import type { Store } from '../job-store/store.ts'
import type { Transaction } from '../job-store/transaction.ts'
import { takeChild, takeOrder } from './child-side.ts'
import type { Staging } from './staging.ts'
import type { IsConfirmed } from './take-report.ts'
import { takeReport } from './take-report.ts'

/** The session of a queue that has been silent for so long is forgotten. No request is on its way for that long. */
const SESSION_MS = 7 * 86_400_000
const NOT_BEGUN = [...listsOf('waiting'), ...listsOf('prioritized'), 'scheduled'] as const

export type Carried = Omit<RequestIn<typeof messages.carryFlows>, 'topicId'>
export type CarryResponse = NonNullable<ResponseIn<typeof messages.carryFlows>>
type Session = { readonly session: string; readonly sequence: number }
type Item<Type> = Extract<FlowItem, { readonly type: Type }>

export type InboxParts = {
  readonly store: Store
  readonly staging: Staging
  readonly isConfirmed: IsConfirmed
  readonly judgeMarkers: (changes: readonly Change[]) => Promise<MarkerVerdicts>
  readonly dropLetters: (all: readonly LeftLetter[]) => Promise<void>
}

/** Takes what the leaders of other queues, and this one, say about flows. */
export class Inbox {
  readonly #parts: InboxParts

  constructor(parts: InboxParts) {
    this.#parts = parts
  }

  async take(request: Carried): Promise<CarryResponse> {
    const { store, dropLetters } = this.#parts

    const results = new Map<FlowItem, FlowResult>()
    const left: LeftLetter[] = []
    const known = await store.committed(async () => {
      await this.#takeAll(request, results, left)
      return store.valueAt<Session>(store.rowOf('session', sessionName(request)))
    })
    if (left.length > 0) await dropLetters(left)
    const isTaken = request.items.length > 0 && results.size === request.items.length
    return { session: known?.session ?? '', results: isTaken ? [...results.values()] : null }
  }

  async #takeAll(request: Carried, results: Map<FlowItem, FlowResult>, left: LeftLetter[]): Promise<void> {
    const { store, staging, judgeMarkers } = this.#parts
    const { items, from } = request
    const verdicts = await judgeMarkers(
      items.flatMap(item => (item.type === 'add' && item.jobs ? { add: item.jobs[0]! } : [])),
    )
    let isFenced = false
    const takeEach = async (some: readonly FlowItem[], staged?: Staged): Promise<void> => {
      const taken = new Map<FlowItem, FlowResult | null>()
      await store.writeEach(
        some,
        (transaction, item) => {
          if (!enter(transaction, request)) return { result: null, letters: [] }
          const before = transaction.effects.length
          const isParent = item.type === 'add' && (item.jobs?.length ?? 0) > 1
          const context = {
            takeRows: capacityCheck(transaction, () => this.#roomFor(isParent)),
            staged,
            markerVerdicts: verdicts,
          }
          const result = this.#takeOne(transaction, from, item, context)
          return { result, letters: transaction.effects.take('leftLetter', before) }
        },
        (item, { result, letters }) => {
          taken.set(item, result)
          left.push(...letters)
        },
        staged === undefined && verdicts === NO_VERDICTS,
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
      const above = (item as Item<'add'>).parent
      const parent = (transaction: Transaction): NewParent | undefined =>
        childOf(transaction, item.id, { queue: from, token: above.token })
          ? undefined
          : asNewParent(item.id, job!, branchBelow(above))
      await staging.with({ descendants, parent, spareRows: spareRowsOfParents(store) }, staged =>
        takeEach([item], staged),
      )
    }
    await takeEach(small)
  }

  #roomFor(isParent: boolean): number {
    const { store } = this.#parts
    const { capacity } = store
    if (isParent) return capacity() + spareRowsOfParents(store)
    const { table } = store
    const waiting = NOT_BEGUN.reduce((sum, list) => sum + table.count(list), 0)
    return Math.max(capacity() + store.spareRows, spareRowsOf(store, waiting))
  }

  #takeOne(transaction: Transaction, from: string, item: FlowItem, context: ChangeContext): FlowResult {
    if (item.type === 'report') return takeReport(transaction, from, item, this.#parts.isConfirmed)
    return item.type === 'add'
      ? takeChild(transaction, from, item, context)
      : takeOrder(transaction, from, item)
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
