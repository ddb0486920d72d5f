import { after, allOf, type Soon } from '../../../shared/base/soon.ts'
import type { ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import type { DeliveredJob } from '../../../shared/protocol/peers/job-messages.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { acknowledgeClaim } from '../../queues/acknowledgements.ts'
import { type AcquiredJob, handOutMs, type LockOwner, REDRIVEN_JOB } from '../../queues/job.ts'
import { availableIn } from '../../queues/share-partition.ts'
import { acquire, recordOf } from '../shares/acquisition.ts'
import { bucketWait } from '../shares/bucket-wait.ts'
import type { Delivery, NoShare } from '../shares/delivery.ts'
import { inShares } from '../shares/in-shares.ts'
import type { SharePartitionLeader } from '../shares/share-partition-leader.ts'
import { Departures } from './departures.ts'
import type { Acknowledgement, AcknowledgeResult } from './leaders.ts'

/** A response takes no further record once it has this many bytes. */
const RESPONSE_BYTES = 2 * 1024 * 1024

/** A record that was locked early is given back if it is not committed by then: its worker may have other jobs to do. */
const EARLY_MS_MAX = 1_000

type Offered = ResponseIn<typeof messages.pollJobs>
type Acquired = ResponseIn<typeof messages.acquireJobs>
/** The partitions in which a change is committed. */
type Done = { readonly partitions: number[] }

/**
 * What workers over HTTP can do in the partitions that this node leads. Those that ask this node get here by plain calls, and
 * those that ask another by its messages.
 */
export class LeaderSide {
  readonly #delivery: Delivery
  readonly #wakeHere: (group: string, topicId: string) => void
  /** The nodes at which workers wait for a share. */
  readonly #waiting = new WeakMap<SharePartitionLeader, Set<number>>()
  /** Wakes that are about to be sent. */
  readonly #waking = new Set<string>()
  readonly #departures: Departures

  /** `wakeHere`: tells the workers that wait at this node that there is work. */
  constructor(delivery: Delivery, wakeHere: (group: string, topicId: string) => void) {
    this.#delivery = delivery
    this.#wakeHere = wakeHere
    this.#departures = new Departures(delivery.broker.clock)
  }

  serve(): void {
    const { broker } = this.#delivery
    broker.peers.serve(messages.pollJobs, async request => this.offers(request))
    broker.peers.serve(messages.acquireJobs, request => this.acquire(request))
    broker.peers.serve(messages.acknowledgeJobs, async ({ group, jobs }) => {
      const all = jobs.map(job => ({ ...job, delayMs: job.delayMs < 0 ? undefined : job.delayMs }))
      return { results: await this.acknowledge(group, all) }
    })
    broker.peers.serve(messages.giveBackJobs, request => this.#giveBack(request))
    broker.peers.serve(messages.holdJobs, request => this.#hold(request))
  }

  /** {@link messages.pollJobs} */
  offers(asked: RequestIn<typeof messages.pollJobs>): Soon<Offered> {
    const { group, topicId, worker, ageMs = 0 } = asked
    const { clock, clusterView } = this.#delivery.broker
    const began = clock.monotonic() - ageMs
    if (this.#departures.hasLeftSince(group, worker, began))
      return { partitions: [], isUnknownGroup: false, hasLeft: true }
    const count = clusterView.image.topicById(topicId)?.rows.length ?? 0
    const loading: Soon<SharePartitionLeader | NoShare>[] = []
    for (let partition = 0; partition < count; partition++)
      loading.push(this.#delivery.share({ group, topicId, partition }, true))

    return after(allOf(loading), all => {
      const ready = all.filter(
        (share): share is SharePartitionLeader => !('refused' in share) && share.isReady,
      )
      if (asked.wakes >= 0) ready[0]?.idleWorkers.waits(worker, began + (asked.waitMs ?? 0))
      return {
        partitions: ready.map(share => this.#offerOf(share, asked)),
        isUnknownGroup: all.some(share => 'refused' in share && share.refused === 'unknownGroup'),
        hasLeft: false,
      }
    })
  }

  #offerOf(
    share: SharePartitionLeader,
    { worker: name, request, wakes }: RequestIn<typeof messages.pollJobs>,
  ): Offered['partitions'][number] {
    const { offer, partition } = share
    const held = partition.suspectsHeldBy({ name, isSession: false })
    const waits = offer.ordinary === 0 && wakes >= 0
    if (waits) this.#wakeLater(share, wakes)
    return {
      partition: share.key.partition,
      available: availableIn(offer, held),
      hasRedelivery: request !== '' && partition.heldFor({ name, request }).length > 0,
      suspects: offer.suspects + held.count === 0 ? null : { offer, held },
      early: waits ? share.earlyOffer : 0,
    }
  }

  /** A request that waited here would hold one of the few in-flight slots between two nodes. So the other node is called back. */
  #wakeLater(share: SharePartitionLeader, brokerId: number): void {
    const known = this.#waiting.get(share)
    const nodes = known ?? new Set<number>()
    const wake = (): void => {
      for (const node of nodes) this.#wake(node, share.key)
    }
    nodes.add(brokerId)
    // The nodes go on waiting after this: the worker that they wake may not be able to wait for a commit.
    share.whenEarlyWork(wake)
    if (known !== undefined) return
    this.#waiting.set(share, nodes)
    share.whenWork(() => {
      this.#waiting.delete(share)
      wake()
      nodes.clear()
    })
  }

  #wake(brokerId: number, { group, topicId }: SharePartitionLeader['key']): void {
    const { clusterView, peerClient } = this.#delivery.broker
    if (brokerId === clusterView.brokerId) return this.#wakeHere(group, topicId)
    const name = `${brokerId} ${topicId} ${group}`
    if (this.#waking.has(name)) return
    this.#waking.add(name)
    queueMicrotask(() => {
      this.#waking.delete(name)
      void peerClient.ask(brokerId, messages.wakeWorkers, { group, topicId })
    })
  }

  /** {@link messages.acquireJobs} */
  async acquire(asked: RequestIn<typeof messages.acquireJobs>): Promise<Acquired> {
    const { group, topicId, worker: name, request, call, isRedelivery, isEarly } = asked
    const { clock } = this.#delivery.broker
    const committing: Promise<DeliveredJob[] | null>[] = []
    const began = clock.monotonic() - (asked.ageMs ?? 0)
    let { max, suspects } = asked
    let bytesMax = RESPONSE_BYTES
    const waitForBucket = bucketWait(clock)
    for (const partition of asked.partitions) {
      const share = this.#delivery.loaded({ group, topicId, partition })
      if (share === undefined) continue
      const owner = {
        name,
        isSession: false,
        lockMs: asked.lockMs || share.partition.rules.lockMs,
        request,
        call,
      }
      if (isRedelivery) committing.push(redeliver(share, owner).then(jobs => this.#committed(share, jobs)))
      else if (max > 0 && bytesMax > 0) {
        const acquiring = acquire(share, {
          owner,
          suspects: suspects ?? share.partition.suspectsHeldBy(owner),
          max,
          bytesMax,
          form: 'records',
          waitForBucket: max === asked.max ? waitForBucket : undefined,
          isEarly,
        })
        const got = acquiring instanceof Promise ? await acquiring : acquiring
        if (got.jobs.length === 0) continue
        suspects &&= got.suspects
        max -= got.jobs.length
        bytesMax -= got.bytes
        const taken = got.jobs.map(({ offset, job, record }) => deliveredJob(share, offset, job, record!))
        committing.push(this.#committed(share, taken))
      }
    }
    const all = committing.length === 1 ? [await committing[0]!] : await Promise.all(committing)
    // The node that asks gives back what is in doubt.
    const isDoubtful = all.includes(null) || this.#departures.hasLeftSince(group, name, began)
    return { jobs: all.length === 1 ? (all[0] ?? []) : all.flatMap(jobs => jobs ?? []), isDoubtful }
  }

  /** Resolves with the jobs when their locks and their records are committed. Null: not in time, and they are to be given back before the locks end. */
  #committed(share: SharePartitionLeader, jobs: DeliveredJob[]): Promise<DeliveredJob[] | null> {
    if (jobs.length === 0) return Promise.resolve(jobs)
    const { log } = share
    const end = jobs.at(-1)!.offset + 1
    const isEarly = end > log.highWatermark
    const { timeouts } = this.#delivery.broker
    const ms = handOutMs(jobs[0]!.lockMs)
    return new Promise(resolve => {
      const timer = timeouts.timer(ms, () => resolve(null))
      const recordTimer = isEarly ? timeouts.timer(Math.min(ms, EARLY_MS_MAX), () => resolve(null)) : null
      let missing = 2
      const reached = (isCommitted: boolean): void => {
        if (isCommitted && --missing > 0) return
        timer.cancel()
        resolve(isCommitted ? jobs : null)
      }
      void share.commit().then(reached)
      log.whenCommitted(end, isCommitted => {
        recordTimer?.cancel()
        reached(isCommitted && share.isOurs)
      })
    })
  }

  /** {@link messages.acknowledgeJobs} */
  acknowledge(group: string, items: readonly Acknowledgement[]): Promise<AcknowledgeResult[]> {
    return inShares<Acknowledgement, AcknowledgeResult>(
      this.#delivery,
      { group, items, ifGone: 'lockLost' },
      (share, own) => own.map(one => acknowledgeClaim(share.partition, one, one, share.now)),
    )
  }

  #giveBack(asked: RequestIn<typeof messages.giveBackJobs>): Promise<Done> {
    const { group, worker, call } = asked
    if (call === null) this.#departures.add(group, worker)
    const isMeant = (owner: LockOwner): boolean =>
      !owner.isSession && owner.name === worker && (call === null || owner.call === call)
    return this.#inPartitions(asked, share => {
      share.partition.giveBack(isMeant, share.now)
      if (call === null) share.idleWorkers.left(worker)
    })
  }

  #hold({ holdMs, ...asked }: RequestIn<typeof messages.holdJobs>): Promise<Done> {
    return this.#inPartitions(asked, share =>
      share.partition.hold(holdMs < 0 ? 0 : share.now + holdMs, share.now),
    )
  }

  async #inPartitions(
    { group, topicId, partitions }: Omit<RequestIn<typeof messages.holdJobs>, 'holdMs'>,
    change: (share: SharePartitionLeader) => void,
  ): Promise<Done> {
    const items = partitions.map(partition => ({ topicId, partition }))
    const results = await inShares(this.#delivery, { group, items, ifGone: 'done' }, share => {
      change(share)
      return ['done']
    })
    return { partitions: partitions.filter((_, i) => results[i] === 'done') }
  }
}

async function redeliver(share: SharePartitionLeader, owner: LockOwner): Promise<DeliveredJob[]> {
  const records = new Map<number, ReadRecord | string | null>()
  for (const offset of share.partition.heldFor(owner)) records.set(offset, await recordOf(share, offset))
  const jobs = share.partition.redeliver(owner, share.now).flatMap(([offset, job]) => {
    const record = records.get(offset) ?? null
    if (record !== null && typeof record !== 'string') return deliveredJob(share, offset, job, record)
    // The worker cannot have it, and would never say what became of it.
    share.partition.acknowledge(offset, { type: 'giveBack' }, share.now)
    return []
  })
  share.changed()
  return jobs.sort((a, b) => a.offset - b.offset)
}

function deliveredJob(
  share: SharePartitionLeader,
  offset: number,
  job: AcquiredJob,
  record: ReadRecord,
): DeliveredJob {
  return {
    partition: share.key.partition,
    offset,
    stateEpoch: share.partition.state.progress.stateEpoch,
    lock: job.lock,
    lockMs: job.owner.lockMs,
    deliveryCount: job.deliveryCount,
    timestamp: record.timestamp,
    key: record.key,
    value: record.value,
    headers: record.headers.map(({ name, value }) => ({ name: Buffer.from(name), value })),
    isRedriven: job.reason === REDRIVEN_JOB.reason && job.cause === 'none',
  }
}
