// Only the leader of a queue knows how many jobs its keys have. So it is asked for room before a flow with children there is accepted.

import { timeoutOf, within } from '../../../shared/io/clock.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { KeyRoomAsked } from '../../../shared/protocol/peers/flow-messages.ts'
import type { Content } from '../../../shared/protocol/rest/record-schemas.ts'
import type { Change, ChangeError, ChangeResult } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { NotNow } from '../schedule/not-now.ts'
import { partsOf } from '../tracked/keys/key-cap.ts'
import { keyIn } from '../tracked/keys/key-rows.ts'
import type { Request, Room } from '../tracked/requests.ts'
import { statusesOf } from '../tracked/statuses-of.ts'
import type { Store } from '../tracked/store.ts'

/** A queue without `maxJobsPerKey` may have a limit for one key. Its silence holds a flow up for no longer than this. */
const UNLIMITED_MS = 1_000

export type AskForRoom = (schedule: Topic, asked: KeyRoomAsked) => Promise<(ChangeError | null)[] | Unknown>

/** `index`: of its change. */
type Asked = KeyRoomAsked['flows'][number] & { readonly index: number }

export class KeyRoom {
  readonly #store: Store
  readonly #ask: AskForRoom
  #tickets = 0

  constructor(store: Store, ask: AskForRoom) {
    this.#store = store
    this.#ask = ask
  }

  isNeededBy(changes: readonly Change[]): boolean {
    const { queue } = this.#store
    return changes.some(({ add, attach, end }) =>
      (add ?? attach ?? end)?.descendants?.some(one => one.queue !== queue),
    )
  }

  /** Throws `NotNow` if a queue with a limit does not answer. */
  async take({ body, faults: refused }: Request): Promise<Room> {
    const byQueue = new Map<string, Asked[]>()
    for (const [index, change] of body.changes.entries())
      if (refused?.[index] === undefined) await this.#collect(byQueue, change, index)

    const faults: Record<number, ChangeError> = {}
    const holding = new Map<string, Asked[]>()
    const settle = (added: readonly ChangeResult[]): Promise<unknown> =>
      Promise.all(Array.from(holding, ([queue, all]) => this.#giveBack(queue, all, added)))
    for (const [queue, all] of byQueue) {
      const flows = all.filter(({ index }) => faults[index] === undefined)
      const verdicts = await this.#askFor(queue, { flows, givesBack: [] })
      if (verdicts === UNKNOWN && this.#isLimited(queue) && flows.some(({ isSend }) => isSend)) {
        await settle([])
        throw new NotNow()
      }
      holding.set(queue, flows)
      for (const [i, { index }] of flows.entries())
        if (verdicts !== UNKNOWN && verdicts[i]) faults[index] = verdicts[i]
    }
    return { faults, settle }
  }

  async #collect(byQueue: Map<string, Asked[]>, { add, attach, end }: Change, index: number): Promise<void> {
    const { queue: own, schedule } = this.#store
    const { id = '', descendants = [] } = add ?? attach ?? end ?? {}
    if (descendants.every(({ queue }) => queue === own)) return
    const key = add === undefined ? await this.#keyOf(id) : add.key
    const ticket = `${own} ${schedule.held.leaderEpoch} ${++this.#tickets}`
    for (const [queue, parts] of Map.groupBy(partsOf(key, descendants), part => part.queue)) {
      if (queue === own) continue
      if (!byQueue.has(queue)) byQueue.set(queue, [])
      const keys = parts.map(({ key, ids }) => ({ key, ids }))
      byQueue.get(queue)!.push({ index, ticket, isSend: add !== undefined, parts: keys })
    }
  }

  async #keyOf(id: string): Promise<Content | undefined> {
    const store = this.#store
    const status = await store.statusAt(store.rowOf('status', id.toWellFormed()))
    return status?.keyHash === undefined ? undefined : keyIn(await store.dataAt(status.dataAt))
  }

  async #giveBack(queue: string, all: readonly Asked[], added: readonly ChangeResult[]): Promise<void> {
    const isAdded = (result: ChangeResult | undefined): boolean =>
      result !== undefined && result.error === undefined && result.duplicateOf === undefined
    const givesBack = all.flatMap(({ isSend, index, ticket }) =>
      isSend && !isAdded(added[index]) ? ticket : [],
    )
    if (givesBack.length > 0) await this.#askFor(queue, { flows: [], givesBack }, false)
  }

  #isLimited(queue: string): boolean {
    return shareRulesOf(this.#store.broker.clusterView.image.cluster, queue).jobsPerKey > 0
  }

  async #askFor(
    queue: string,
    asked: KeyRoomAsked,
    isPatient = this.#isLimited(queue),
  ): ReturnType<AskForRoom> {
    const { broker } = this.#store
    const schedule = statusesOf(broker.clusterView.image, queue)
    if (schedule === null) return UNKNOWN
    const asking = this.#ask(schedule, asked)
    return isPatient
      ? asking
      : within(asking, timeoutOf(broker.clock, UNLIMITED_MS), broker.timeouts, UNKNOWN)
  }
}
