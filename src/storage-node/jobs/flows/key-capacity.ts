// Only the leader of a queue knows how many jobs its keys have. So it is asked for space before a flow with children there is accepted.

import type { Change, ChangeError, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { timeoutOf, within } from '../../../shared/io/clock.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { holdKeyCapacity, type KeyCapacityRequest } from '../../../shared/protocol/peers/flow-messages.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { logOfQueue } from '../log/log-of-queue.ts'
import { NotLeaderOrNotReady } from '../log/not-ready.ts'
import type { ChangeRequest, ReservedCapacity } from '../store/changes/requests.ts'
import { eraOf } from '../store/counters.ts'
import { partsOf } from '../store/keys/key-cap.ts'
import { keyIn } from '../store/keys/key-rows.ts'
import type { Store } from '../store/store.ts'

/**
 * How long a leader is waited for. `needed`: the request cannot go on without its answer. A node that has passed that request on closes
 * its session, with all other requests on it, if it hears nothing for 10 s.
 */
export const WAIT_MS = { needed: 3_000, optional: 1_000 }

type Verdicts = (ChangeError | null)[] | Unknown
export type AskForCapacity = (queueLog: Topic, asked: KeyCapacityRequest) => Promise<Verdicts>

/** `index`: of its change. */
type Asked = KeyCapacityRequest['flows'][number] & { readonly index: number }

/** `refused`: indexes of changes. `held`: the flows for which it holds space, or may. */
type Answer = {
  readonly queue: string
  readonly isSilent: boolean
  readonly refused: ReadonlyMap<number, ChangeError>
  readonly held: readonly Asked[]
}

export class KeyCapacity {
  readonly #store: Store
  readonly #askHere: AskForCapacity
  #tickets = 0

  constructor(store: Store, askHere: AskForCapacity) {
    this.#store = store
    this.#askHere = askHere
  }

  isNeededBy(changes: readonly Change[]): boolean {
    const { queue } = this.#store
    return changes.some(({ add, attach, end }) =>
      (add ?? attach ?? end)?.descendants?.some(one => one.queue !== queue),
    )
  }

  /** Throws `NotLeaderOrNotReady` if a queue with a limit does not answer. */
  async take({ body, faults: refused }: ChangeRequest): Promise<ReservedCapacity> {
    // Flows that cannot be stored would fill the keys of other queues for as long as their senders try.
    if (!this.#store.isCommitting) throw new NotLeaderOrNotReady()
    const byQueue = new Map<string, Asked[]>()
    for (const [index, change] of body.changes.entries())
      if (refused?.[index] === undefined) await this.#collect(byQueue, change, index)

    const answers = await Promise.all(Array.from(byQueue, ([queue, flows]) => this.#answerOf(queue, flows)))
    const capacity: ReservedCapacity = {
      faults: Object.fromEntries(answers.flatMap(({ refused }) => [...refused])),
      isInDoubt: results => isInDoubt(answers, results),
      settle: added => Promise.all(answers.map(answer => this.#giveBack(answer, added))),
    }
    const isUnjudged = ({ queue, isSilent, held }: Answer): boolean =>
      isSilent && this.#isLimited(queue) && held.some(({ index }) => capacity.faults[index] === undefined)
    if (!answers.some(isUnjudged)) return capacity
    await capacity.settle([])
    throw new NotLeaderOrNotReady()
  }

  async #collect(byQueue: Map<string, Asked[]>, { add, attach, end }: Change, index: number): Promise<void> {
    const { queue: own, queueLog } = this.#store
    const { id = '', descendants = [] } = add ?? attach ?? end ?? {}
    if (descendants.every(({ queue }) => queue === own)) return
    const key = add === undefined ? await this.#keyOf(id) : add.key
    // A queue that is created again has the name and the leader epochs of the old one.
    const ticket = `${queueLog.hosted.topicId} ${eraOf(await this.#store.counters())} ${++this.#tickets}`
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

  /** A queue without `maxJobsPerKey` is asked too, since it may have a limit for one key. */
  async #answerOf(queue: string, flows: Asked[]): Promise<Answer> {
    const isNeeded = this.#isLimited(queue) && flows.some(({ isSend }) => isSend)
    const waitMs = isNeeded ? WAIT_MS.needed : WAIT_MS.optional
    const verdicts = await this.#ask(queue, { flows, givesBack: [] }, waitMs)
    const refused = new Map<number, ChangeError>()
    if (verdicts !== UNKNOWN)
      for (const [i, verdict] of verdicts.entries())
        if (verdict !== null) refused.set(flows[i]!.index, verdict)
    const held = flows.filter(({ isSend, index }) => isSend && !refused.has(index))
    return { queue, isSilent: verdicts === UNKNOWN, refused, held }
  }

  async #giveBack({ queue, held }: Answer, added: readonly ChangeResult[]): Promise<void> {
    const givesBack = held.flatMap(({ index, ticket }) => (isAdded(added[index]) ? [] : ticket))
    if (givesBack.length > 0) await this.#ask(queue, { flows: [], givesBack }, WAIT_MS.optional)
  }

  #isLimited(queue: string): boolean {
    return shareRulesOf(this.#store.broker.clusterView.image.cluster, queue).jobsPerKey > 0
  }

  async #ask(queue: string, asked: KeyCapacityRequest, waitMs: number): Promise<Verdicts> {
    const { clusterView, peerClient, clock, timeouts } = this.#store.broker
    const queueLog = logOfQueue(clusterView.image, queue)
    if (queueLog === null) return UNKNOWN
    const leader = peerClient.leaderOf({ topicId: queueLog.id, partition: 0 })
    if (typeof leader !== 'number') return UNKNOWN
    // Not in a usual slot. The flows that two nodes pass on to each other may have them all, and wait for this.
    const asking =
      leader === clusterView.brokerId
        ? this.#askHere(queueLog, asked)
        : peerClient.askForCapacity(leader, holdKeyCapacity, { topicId: queueLog.id, ...asked })
    return (await within<Verdicts | null>(asking, timeoutOf(clock, waitMs), timeouts, null)) ?? UNKNOWN
  }
}

function isAdded(result: ChangeResult | undefined): boolean {
  return result !== undefined && result.error === undefined && result.duplicateOf === undefined
}

function isInDoubt(answers: readonly Answer[], results: readonly ChangeResult[]): boolean {
  const refusing = answers.filter(({ refused }) => refused.has(results.length))
  const isInVain = ({ index }: Asked): boolean => index < results.length && !isAdded(results[index])
  return refusing.length > 0 && refusing.every(({ held }) => held.some(isInVain))
}
