import { backoffMs } from 'dmq-wire/base/backoff'
import { KeyedSemaphore, Semaphore } from 'dmq-wire/base/semaphore'
import { assert } from '../../shared/base/assert.ts'
import type { TopicIdPartition } from '../../shared/base/topic-partition.ts'
import { type Clock, sleep, timeoutOf, within } from '../../shared/io/clock.ts'
import { GROUPS_TOPIC, partitionOfId } from '../../shared/metadata/internal-topics.ts'
import type { PeerMessage } from '../../shared/protocol/peers/message.ts'
import type { ClusterView } from './cluster-view.ts'
import type { Peers } from './peers.ts'

/** No node has given a result in time. The request may have taken effect, may still do so, or may never. */
export const UNKNOWN = 'unknown'
export type Unknown = typeof UNKNOWN

/** How long a request is retried while its leader or coordinator is missing, unless its caller says otherwise. */
export const RETRY_TIMEOUT_MS = 5_000
/** No caller waits longer for a commit. */
export const COMMIT_TIMEOUT_MS = 5_000
/** The first retries come soon, since most failovers are over in a moment. A long outage is not polled as often. */
const BACKOFF_MS = { first: 20, max: 100, inLongOutage: 1_000 }
/** How long the results of a partial call wait for a leader that is slower than the others. */
const STRAGGLER_MS = 1_000
/** A topic that this node does not know for so long is deleted, and not new. */
const METADATA_LAG_MS = 1_000

/**
 * By how much the in-flight slots to a peer are divided for each kind of request. One may wait for those of the kinds below it, and
 * the last for a commit. Two nodes that filled each other's slots with requests that wait would deadlock.
 */
const SLOT_DIVISORS = { usual: 2, flowWait: 8, flowCarry: 6, keyCapacity: 12 }
export type SlotKind = keyof typeof SLOT_DIVISORS

export type PeerClientParts = {
  readonly clock: Clock
  readonly clusterView: ClusterView
  readonly peers: Peers
  readonly requestsMax: number
}

/** One request to each leader, with an item for each of its partitions. */
export type LeaderCall<Item, Request, Response, Result> = {
  readonly message: PeerMessage<Request, Response>
  readonly requestOf: (items: Item[]) => NoInfer<Request>
  /** Returns a result for each item. Those that are {@link UNKNOWN} are sent again. */
  readonly resultsOf: (response: NoInfer<Response>, items: Item[]) => readonly (Result | Unknown)[]
  /** Takes the place of the message where this node leads. It must end by itself. */
  readonly here?: (items: Item[]) => Promise<readonly (NoInfer<Result> | Unknown)[]>
  /** The result where the topic is deleted. */
  readonly ifDeleted: NoInfer<Result> | Unknown
  readonly timeoutMs?: number
  readonly slots?: SlotKind | undefined
  /** True: once some items have results, the others are not retried, and are waited for only briefly. */
  readonly isPartial?: boolean
}

type Slots = Pick<Semaphore, 'run'>
type LedItems = { readonly leader: ReturnType<PeerClient['leaderOf']>; readonly indexes: number[] }

/** Finds the leader of a partition or the coordinator of a group, and retries with a backoff until it responds. */
export class PeerClient {
  readonly #parts: PeerClientParts
  /** By the id of the other node. */
  readonly #slots = new Map<number, Record<SlotKind, Semaphore>>()
  readonly #roomRequests: KeyedSemaphore
  #isStopped = false

  constructor(parts: PeerClientParts) {
    this.#parts = parts
    this.#roomRequests = new KeyedSemaphore(
      Math.max(1, Math.floor(slotCountOf('keyCapacity', parts.requestsMax) / 2)),
    )
  }

  /** Ends all retries after their present attempts. */
  stop(): void {
    this.#isStopped = true
  }

  leaderOf({ topicId, partition }: TopicIdPartition): number | 'noLeader' | 'noPartition' {
    const { image } = this.#parts.clusterView
    const row = image.topicById(topicId)?.rows[partition]
    return row === undefined ? 'noPartition' : (image.partition(row).leader ?? 'noLeader')
  }

  /** Returns the partition of `__consumer_offsets` that stores a group. Null: there is no such topic, and so no group. */
  partitionOfGroup(group: string): TopicIdPartition | null {
    const topic = this.#parts.clusterView.image.topic(GROUPS_TOPIC)
    return topic === undefined
      ? null
      : { topicId: topic.id, partition: partitionOfId(group, topic.rows.length) }
  }

  coordinatorOf(group: string): number | 'noLeader' | 'noPartition' {
    const partition = this.partitionOfGroup(group)
    return partition === null ? 'noPartition' : this.leaderOf(partition)
  }

  /** Repeats an attempt until it has a result. It is made once at least. */
  async retry<Result>(
    attempt: () => Promise<Result | Unknown>,
    timeoutMs = RETRY_TIMEOUT_MS,
  ): Promise<Result | Unknown> {
    const { clock } = this.#parts
    const began = clock.monotonic()
    for (let pauses = 0; ; pauses++) {
      const result = await attempt()
      const elapsedMs = clock.monotonic() - began
      if (result !== UNKNOWN || elapsedMs >= timeoutOf(clock, timeoutMs) || this.#isStopped) return result
      await sleep(
        clock,
        elapsedMs < 2 * RETRY_TIMEOUT_MS ? backoffMs(BACKOFF_MS, pauses) : BACKOFF_MS.inLongOutage,
      )
    }
  }

  /**
   * Sends a request once, and takes none of the slots of {@link askOnce}: for what a commit itself needs, what is answered at once,
   * and what waits for something else. The caller has a rule of its own for failures. Null: there is no such node, or no response.
   */
  ask<Request, Response>(
    brokerId: number | 'noLeader' | 'noPartition' | null,
    message: PeerMessage<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response | null> {
    return typeof brokerId === 'number'
      ? this.#parts.peers.ask(brokerId, message, request)
      : Promise.resolve(null)
  }

  /** Sends a request once, whose response may wait for a commit. That needs a slot too, so it has only the share of its kind. */
  askOnce<Request, Response>(
    brokerId: number,
    message: PeerMessage<Request, Response>,
    request: NoInfer<Request>,
    kind: SlotKind = 'usual',
  ): Promise<Response | Unknown> {
    return this.#askIn(this.#slotsTo(brokerId)[kind], brokerId, message, request)
  }

  /** Does the same for the space of keys. One queue gets only half of those slots, since it answers late while it loads. */
  askForCapacity<Request extends { readonly topicId: string }, Response>(
    brokerId: number,
    message: PeerMessage<Request, Response>,
    request: NoInfer<Request>,
  ): Promise<Response | Unknown> {
    const { keyCapacity } = this.#slotsTo(brokerId)
    const slots: Slots = {
      run: work => this.#roomRequests.run(`${brokerId} ${request.topicId}`, () => keyCapacity.run(work)),
    }
    return this.#askIn(slots, brokerId, message, request)
  }

  #slotsTo(brokerId: number): Record<SlotKind, Semaphore> {
    if (!this.#slots.has(brokerId)) this.#slots.set(brokerId, newSlots(this.#parts.requestsMax))
    return this.#slots.get(brokerId)!
  }

  #askIn<Request, Response>(
    slots: Slots,
    brokerId: number,
    message: PeerMessage<Request, Response>,
    request: Request,
  ): Promise<Response | Unknown> {
    const { clock, peers } = this.#parts
    const sendBy = clock.monotonic() + timeoutOf(clock, COMMIT_TIMEOUT_MS)
    const asking = slots.run(async () =>
      clock.monotonic() < sendBy ? ((await peers.ask(brokerId, message, request)) ?? UNKNOWN) : UNKNOWN,
    )
    return within<Response | Unknown>(asking, timeoutOf(clock, 2 * COMMIT_TIMEOUT_MS), clock, UNKNOWN)
  }

  /** Asks the leaders of the items' partitions until each item has a result. */
  askLeaders<Item extends TopicIdPartition, Request, Response, Result>(
    items: readonly Item[],
    call: LeaderCall<Item, Request, Response, Result>,
  ): Promise<(Result | Unknown)[]> {
    assert(call.message.isIdempotent, 'a message to leaders may be repeated')
    const { clock } = this.#parts
    const began = clock.monotonic()
    const results = items.map((): Result | Unknown => UNKNOWN)
    let known = 0
    const askOne = ({ leader, indexes }: LedItems): Promise<void> =>
      this.#resultsAt(
        leader,
        indexes.map(i => items[i]!),
        call,
        began,
      ).then(some => {
        some.forEach((result, i) => {
          if (result === UNKNOWN || results[indexes[i]!] !== UNKNOWN) return
          results[indexes[i]!] = result
          known += 1
        })
      })
    // A straggler must not change what the caller has got.
    const outcome = () => (known === items.length || (call.isPartial && known > 0) ? [...results] : UNKNOWN)

    const attempt = (): Promise<(Result | Unknown)[] | Unknown> => {
      const asking = this.#byLeader(items, results).map(askOne)
      if (asking.length === 1) return asking[0]!.then(outcome)
      const all = Promise.all(asking)
      if (!call.isPartial) return all.then(outcome)
      const someKnown = new Promise<void>(resolve => {
        for (const one of asking) one.then(() => known > 0 && resolve(), resolve)
      })
      return Promise.race([all, someKnown.then(() => within<unknown>(all, STRAGGLER_MS, clock, null))]).then(
        outcome,
      )
    }
    return this.retry(attempt, call.timeoutMs).then(all => (all === UNKNOWN ? results : all))
  }

  /** Returns the items without a result, by their leaders. */
  #byLeader(items: readonly TopicIdPartition[], results: readonly unknown[]): LedItems[] {
    const all: LedItems[] = []
    items.forEach((item, i) => {
      if (results[i] !== UNKNOWN) return
      const leader = this.leaderOf(item)
      const known = all.find(one => one.leader === leader)
      if (known === undefined) all.push({ leader, indexes: [i] })
      else known.indexes.push(i)
    })
    return all
  }

  #resultsAt<Item, Request, Response, Result>(
    leader: LedItems['leader'],
    own: Item[],
    { message, requestOf, resultsOf, here, ifDeleted, slots }: LeaderCall<Item, Request, Response, Result>,
    began: number,
  ): Promise<readonly (Result | Unknown)[]> {
    const { clock, clusterView } = this.#parts
    if (here !== undefined && leader === clusterView.brokerId) return here(own)
    if (typeof leader === 'number')
      return this.askOnce(leader, message, requestOf(own), slots).then(response =>
        response === UNKNOWN ? [] : resultsOf(response, own),
      )
    // A node that has just started knows no topic yet.
    const isDeleted =
      leader === 'noPartition' && clusterView.serves && clock.monotonic() - began >= METADATA_LAG_MS
    return Promise.resolve(isDeleted ? own.map(() => ifDeleted) : [])
  }

  /** Asks the leader of a schedule until `resultOf` finds a result in its response. Null is none. */
  async askSchedule<Request extends { readonly topicId: string }, Response, Result>(
    message: PeerMessage<Request, Response>,
    request: NoInfer<Request>,
    resultOf: (response: NoInfer<Response>) => Result | Unknown | null,
  ): Promise<Result | Unknown> {
    const [result] = await this.askLeaders([{ topicId: request.topicId, partition: 0 }], {
      message,
      requestOf: () => request,
      resultsOf: response => [resultOf(response) ?? UNKNOWN],
      ifDeleted: UNKNOWN,
    })
    return result as Result | Unknown
  }
}

function slotCountOf(kind: SlotKind, requestsMax: number): number {
  return Math.floor(requestsMax / SLOT_DIVISORS[kind])
}

/** A kind for which there are too few shares the usual ones. */
function newSlots(requestsMax: number): Record<SlotKind, Semaphore> {
  const countOf = (kind: SlotKind): number => slotCountOf(kind, requestsMax)
  const usual = new Semaphore(Math.max(1, countOf('usual')))
  const own = (kind: SlotKind): Semaphore => (countOf(kind) === 0 ? usual : new Semaphore(countOf(kind)))
  return { usual, flowWait: own('flowWait'), flowCarry: own('flowCarry'), keyCapacity: own('keyCapacity') }
}
