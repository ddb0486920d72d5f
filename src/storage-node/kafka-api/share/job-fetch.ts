import type { TopicIdPartition } from '../../../shared/base/topic-partition.ts'
import type { Timer } from '../../../shared/io/clock.ts'
import type { ApiError } from '../../../shared/protocol/kafka/apis/api.ts'
import type { sharedPartition } from '../../../shared/protocol/kafka/apis/share-groups.ts'
import { baseOffsetOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { LockedSuspects } from '../../attempts/suspects.ts'
import { NO_SUSPECTS, together } from '../../attempts/suspects.ts'
import { bucketWait } from '../../delivery/bucket-wait.ts'
import { acquire, type Demand, type LockedRecord } from '../../share-groups/acquisition.ts'
import { SharePartitionLeader } from '../../share-groups/share-partition-leader.ts'
import { handOutMs } from '../../shares/job.ts'
import { availableIn } from '../../shares/share-partition.ts'
import { refusal } from '../admin/controller-change.ts'
import type { KafkaContext } from '../handler.ts'
import { NOT_LEADER, NOT_READY, partitionFault, type SessionRequest, shareAt } from './session-request.ts'
import type { ShareSession } from './share-sessions.ts'

/** Time between two looks at a share partition that is not loaded yet. */
const LOAD_RETRY_MS = 100
const DAMAGED = refusal(
  'KAFKA_STORAGE_ERROR',
  'the next records cannot be read now: they are damaged, or the bucket does not give them',
)

type Acquired = {
  readonly place: TopicIdPartition
  readonly jobs: readonly LockedRecord[]
  readonly bytes: number
  readonly committing: Promise<boolean>
  isCommitted: boolean
  isHandedOut: boolean
}

type Fetched = Partial<typeof sharedPartition> & { readonly place: TopicIdPartition }

/** The part of a ShareFetch that acquires records, and waits for them. What it has locked and not handed out is given back at its end. */
export class JobFetch {
  readonly #context: KafkaContext
  readonly #request: SessionRequest
  readonly #demand: Omit<Demand, 'suspects'>
  readonly #own: NonNullable<ShareSession['fetch']>
  readonly #acquired = new Map<SharePartitionLeader, Acquired>()
  /** What the last look has found. */
  #shares: SharePartitionLeader[] = []
  #errors: (ApiError & { readonly place: TopicIdPartition })[] = []
  #isLoading = false
  #isMisled = false
  #giveBackMemory: ((kept?: number) => void) | null = null
  /** From this time on the locks are too near their end to be handed out. Monotonic milliseconds of `broker.expiryClock`. */
  #staleAt = Number.POSITIVE_INFINITY
  #staleTimer: Timer | null = null

  constructor(context: KafkaContext, request: SessionRequest, demand: Omit<Demand, 'suspects'>) {
    this.#context = context
    this.#request = request
    this.#demand = demand
    this.#own = { call: demand.owner.call, wake: () => {} }
    request.session.supersedeFetch()
    request.session.fetch = this.#own
  }

  get #isWanted(): boolean {
    return (
      this.#request.session.fetch === this.#own && this.#request.call.client.isOpen && this.#demand.max > 0
    )
  }

  /** Acquires what is available now, and begins to commit that. */
  async tryOnce(): Promise<void> {
    if (!this.#isWanted) return
    const { session } = this.#request
    const all = [...session.partitions.values()]
    // Each fetch begins at another partition, so that a full one does not starve the others.
    const places = [...all.splice(session.epoch % Math.max(1, all.length)), ...all]
    const found = await Promise.all(places.map(place => shareAt(this.#request, place, true)))
    this.#shares = found.filter(one => one instanceof SharePartitionLeader)
    this.#isLoading = found.includes(NOT_READY)
    this.#isMisled = found.includes(NOT_LEADER)
    this.#errors = found.flatMap((one, i) =>
      one instanceof SharePartitionLeader || one === NOT_READY ? [] : { ...one, place: places[i]! },
    )
    if (this.#hasWork) await this.#acquire()
  }

  get #hasWork(): boolean {
    const suspects = this.#lockedSuspects
    return this.#shares.some(share => availableIn(share.offer, suspects) > 0)
  }

  /** A member fetches from each leader by itself, so only the partitions of this one can be known. */
  get #lockedSuspects(): LockedSuspects {
    return this.#shares
      .map(({ partition }) => partition.suspectsLockedBy(this.#demand.owner))
      .reduce(together, NO_SUSPECTS)
  }

  async #acquire(): Promise<void> {
    const demand = this.#demand
    const { memory, broker } = this.#context
    this.#giveBackMemory = await memory.reserve(demand.bytesMax)
    const waitForBucket = bucketWait(broker.clock, async waiting => {
      this.#giveBackMemory!()
      await waiting
      this.#giveBackMemory = await memory.reserve(demand.bytesMax)
    })
    const began = broker.expiryClock.monotonic()
    let count = 0
    let bytes = 0
    let suspects = this.#lockedSuspects
    for (const share of this.#shares) {
      if (!this.#isWanted || count >= demand.max || (count > 0 && bytes >= demand.bytesMax)) break
      if (availableIn(share.offer, suspects) === 0) continue
      const place = { topicId: share.key.topicId, partition: share.key.partition }
      this.#request.session.noteLocks(place)
      const got = await acquire(share, {
        ...demand,
        suspects,
        max: demand.max - count,
        bytesMax: demand.bytesMax - bytes,
        waitForBucket: count === 0 ? waitForBucket : undefined,
      })
      suspects = got.suspects
      if (got.isDamaged && got.jobs.length === 0) this.#errors.push({ ...DAMAGED, place })
      if (got.jobs.length === 0) continue
      const committing = share.commit()
      this.#acquired.set(share, {
        place,
        jobs: got.jobs,
        bytes: got.bytes,
        committing,
        isCommitted: false,
        isHandedOut: false,
      })
      count += got.jobs.length
      bytes += got.bytes
    }
    this.#giveBackMemory(bytes)
    if (count > 0) this.#giveBackAt(began + handOutMs(demand.owner.lockMs))
  }

  /** A lock that ends during a slow commit would use an attempt of a job that nobody has got. */
  #giveBackAt(staleAt: number): void {
    const { expiryClock } = this.#context.broker
    this.#staleAt = staleAt
    this.#staleTimer = expiryClock.timer(Math.max(0, staleAt - expiryClock.monotonic()), () => {
      this.#staleAt = Number.NEGATIVE_INFINITY
      this.#giveBack()
    })
  }

  /** Returns the commit of what was acquired in a share; undefined: nothing was. */
  commitOf(share: SharePartitionLeader | undefined): Promise<boolean> | undefined {
    return share && this.#acquired.get(share)?.committing
  }

  /** Looks again until there are records, or the client has to hear of something. Resolves when their locks are committed. */
  async finish(waitMs: number): Promise<void> {
    const { clock } = this.#context.broker
    const deadline = clock.monotonic() + waitMs
    while (this.#mayWait && clock.monotonic() < deadline) {
      await this.#wait(deadline - clock.monotonic())
      await this.tryOnce()
    }
    for (const one of this.#acquired.values()) one.isCommitted = await one.committing
  }

  get #mayWait(): boolean {
    const isHopeless = this.#errors.length > 0 && this.#shares.length === 0 && !this.#isLoading
    return this.#isWanted && this.#acquired.size === 0 && !this.#isMisled && !isHopeless
  }

  async #wait(ms: number): Promise<void> {
    const { clock } = this.#context.broker
    const { promise, resolve } = Promise.withResolvers<void>()
    // An acquisition may end without a record before the end of the log. Other requests get their turn before the next one.
    if (this.#hasWork || this.#shares.some(share => share.isOver)) clock.afterPending(resolve)
    const timer = clock.timer(this.#isLoading ? Math.min(ms, LOAD_RETRY_MS) : ms, resolve)
    const cancels = this.#shares.map(share => share.whenWork(resolve))
    this.#own.wake = resolve
    await promise
    timer.cancel()
    for (const cancel of cancels) cancel()
  }

  /** Returns the answers for the partitions that have records or an error. */
  handOut(): Fetched[] {
    const fetched: Fetched[] = [...this.#errors]
    const isStale = this.#context.broker.expiryClock.monotonic() >= this.#staleAt
    for (const one of this.#acquired.values()) {
      const { place, jobs, bytes } = one
      const fault = partitionFault(this.#request, place)
      if (fault !== null) fetched.push({ ...fault, place })
      if (fault !== null || !one.isCommitted || isStale || !this.#isWanted) continue
      one.isHandedOut = true
      this.#context.figures?.countFetched(place.topicId, bytes)
      fetched.push({ place, records: batchesOf(jobs), acquiredRecords: rangesOf(jobs) })
    }
    return fetched
  }

  end(): void {
    const { session } = this.#request
    if (session.fetch === this.#own) session.fetch = null
    this.#giveBackMemory?.()
    this.#staleTimer?.cancel()
    this.#giveBack()
  }

  #giveBack(): void {
    for (const [share, { isHandedOut }] of this.#acquired) {
      if (isHandedOut) continue
      share.partition.giveBack(owner => owner.isSession && owner.call === this.#own.call, share.now)
      share.changed()
    }
  }
}

/** One batch may have been read twice, so its offset says which it is. */
function batchesOf(jobs: readonly LockedRecord[]): Buffer[] {
  const batches: Buffer[] = []
  for (const { batch } of jobs) {
    const last = batches.at(-1)
    if (last === undefined || (last !== batch && baseOffsetOf(last) !== baseOffsetOf(batch)))
      batches.push(batch)
  }
  return batches
}

function rangesOf(jobs: readonly LockedRecord[]): (typeof sharedPartition)['acquiredRecords'] {
  const ranges: { firstOffset: number; lastOffset: number; deliveryCount: number }[] = []
  for (const { offset, job } of jobs) {
    const last = ranges.at(-1)
    if (last?.lastOffset === offset - 1 && last.deliveryCount === job.deliveryCount) last.lastOffset = offset
    else ranges.push({ firstOffset: offset, lastOffset: offset, deliveryCount: job.deliveryCount })
  }
  return ranges
}
