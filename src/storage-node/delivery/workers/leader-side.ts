import { within } from '../../../shared/io/clock.ts'
import type { ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import type { DeliveredJob } from '../../../shared/protocol/peers/job-messages.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import { acknowledgeClaim } from '../../queues/acknowledgements.ts'
import type { AcquiredJob } from '../../queues/job.ts'
import { handOutMs, type LockOwner } from '../../queues/job.ts'
import { availableIn } from '../../queues/share-partition.ts'
import { acquire, recordOf } from '../acquisition.ts'
import { bucketWait } from '../bucket-wait.ts'
import type { Delivery } from '../delivery.ts'
import { inShares } from '../in-shares.ts'
import type { SharePartitionLeader } from '../share-partition-leader.ts'
import { Departures } from './departures.ts'
import type { AcknowledgeResult } from './leaders.ts'

/** A response takes no further record once it has this many bytes. */
const RESPONSE_BYTES = 2 * 1024 * 1024

/** Answers the nodes that serve workers over HTTP, for the partitions that this node leads. */
export class LeaderSide {
  readonly #delivery: Delivery
  /** The nodes at which workers wait for a share. */
  readonly #waiting = new WeakMap<SharePartitionLeader, Set<number>>()
  /** Wakes that are about to be sent. */
  readonly #waking = new Set<string>()
  readonly #departures: Departures

  constructor(delivery: Delivery) {
    this.#delivery = delivery
    this.#departures = new Departures(delivery.broker.clock)
  }

  serve(): void {
    const { broker } = this.#delivery
    broker.peers.serve(messages.pollJobs, request => this.#poll(request))
    broker.peers.serve(messages.acquireJobs, request => this.#acquire(request))
    broker.peers.serve(messages.acknowledgeJobs, request => this.#acknowledge(request))
    broker.peers.serve(messages.giveBackJobs, request => this.#giveBack(request))
    broker.peers.serve(messages.holdJobs, request => this.#hold(request))
  }

  async #poll({
    group,
    topicId,
    worker,
    request,
    wakes,
    ageMs = 0,
    waitMs = 0,
  }: RequestIn<typeof messages.pollJobs>): Promise<ResponseIn<typeof messages.pollJobs>> {
    if (this.#departures.hasLeftSince(group, worker, this.#delivery.broker.clock.monotonic() - ageMs))
      return { partitions: [], isUnknownGroup: false, hasLeft: true }
    const rows = this.#delivery.broker.clusterView.image.topicById(topicId)?.rows ?? []
    const all = await Promise.all(
      Array.from(rows, (_, partition) => this.#delivery.share({ group, topicId, partition }, true)),
    )
    const ready = all.filter((share): share is SharePartitionLeader => !('refused' in share) && share.isReady)
    if (wakes >= 0)
      ready[0]?.idleWorkers.waits(worker, this.#delivery.broker.clock.monotonic() + waitMs - ageMs)
    const partitions = ready.map(share => {
      const { offer } = share
      const held = share.partition.suspectsHeldBy({ name: worker, isSession: false })
      if (offer.ordinary === 0 && wakes >= 0) this.#wakeLater(share, wakes)
      const hasRedelivery = request !== '' && share.partition.heldFor({ name: worker, request }).length > 0
      const suspects = offer.suspects + held.count === 0 ? null : { offer, held }
      return { partition: share.key.partition, available: availableIn(offer, held), hasRedelivery, suspects }
    })
    return {
      hasLeft: false,
      partitions,
      isUnknownGroup: all.some(share => 'refused' in share && share.refused === 'unknownGroup'),
    }
  }

  /** A request that waited here would hold one of the few in-flight slots between two nodes. So the other node is called back. */
  #wakeLater(share: SharePartitionLeader, brokerId: number): void {
    const known = this.#waiting.get(share)
    if (known !== undefined) return void known.add(brokerId)
    const nodes = new Set([brokerId])
    this.#waiting.set(share, nodes)
    share.whenWork(() => {
      this.#waiting.delete(share)
      for (const node of nodes) this.#wake(node, share.key)
    })
  }

  #wake(brokerId: number, { group, topicId }: SharePartitionLeader['key']): void {
    const name = `${brokerId} ${topicId} ${group}`
    if (this.#waking.has(name)) return
    this.#waking.add(name)
    queueMicrotask(() => {
      this.#waking.delete(name)
      void this.#delivery.broker.peerClient.ask(brokerId, messages.wakeWorkers, { group, topicId })
    })
  }

  async #acquire(
    asked: RequestIn<typeof messages.acquireJobs>,
  ): Promise<ResponseIn<typeof messages.acquireJobs>> {
    const { group, topicId, worker: name, request, call, isRedelivery } = asked
    const committing: Promise<DeliveredJob[] | null>[] = []
    const began = this.#delivery.broker.clock.monotonic() - (asked.ageMs ?? 0)
    let { max, suspects } = asked
    let bytesMax = RESPONSE_BYTES
    const waitForBucket = bucketWait(this.#delivery.broker.clock)
    for (const partition of asked.partitions) {
      const share = this.#delivery.loaded({ group, topicId, partition })
      if (share === undefined) continue
      const owner = {
        name,
        isSession: false,
        request,
        call,
        lockMs: asked.lockMs || share.partition.rules.lockMs,
      }
      if (isRedelivery) committing.push(redeliver(share, owner).then(jobs => this.#committed(share, jobs)))
      else if (max > 0 && bytesMax > 0) {
        const held = suspects ?? share.partition.suspectsHeldBy(owner)
        const { jobs, bytes, ...got } = await acquire(share, {
          owner,
          suspects: held,
          max,
          bytesMax,
          form: 'records',
          waitForBucket: max === asked.max ? waitForBucket : undefined,
        })
        suspects &&= got.suspects
        max -= jobs.length
        bytesMax -= bytes
        const taken = jobs.map(({ offset, job, record }) => deliveredJob(share, offset, job, record!))
        committing.push(this.#committed(share, taken))
      }
    }
    const all = await Promise.all(committing)
    // The node that asks gives back what is in doubt.
    const isDoubtful = all.includes(null) || this.#departures.hasLeftSince(group, name, began)
    return { jobs: all.flatMap(jobs => jobs ?? []), isDoubtful }
  }

  /** Resolves with the jobs when their locks are committed. Null: not in time, and they are to be given back before the locks end. */
  async #committed(share: SharePartitionLeader, jobs: DeliveredJob[]): Promise<DeliveredJob[] | null> {
    if (jobs.length === 0) return jobs
    const { clock } = this.#delivery.broker
    return (await within(share.commit(), handOutMs(jobs[0]!.lockMs), clock, false)) ? jobs : null
  }

  async #acknowledge({
    group,
    jobs,
  }: RequestIn<typeof messages.acknowledgeJobs>): Promise<ResponseIn<typeof messages.acknowledgeJobs>> {
    const results = await inShares<(typeof jobs)[number], AcknowledgeResult>(
      this.#delivery,
      { group, items: jobs, ifGone: 'lockLost' },
      (share, own) =>
        own.map(({ type, delayMs, reason, ...claim }) => {
          const outcome = { type, delayMs: delayMs < 0 ? undefined : delayMs, reason }
          return acknowledgeClaim(share.partition, claim, outcome, share.now)
        }),
    )
    return { results }
  }

  async #giveBack(
    asked: RequestIn<typeof messages.giveBackJobs>,
  ): Promise<ResponseIn<typeof messages.giveBackJobs>> {
    const { group, topicId, worker, call, partitions } = asked
    if (call === null) this.#departures.add(group, worker)
    const positions = partitions.map(partition => ({ topicId, partition }))
    const results = await inShares(this.#delivery, { group, items: positions, ifGone: 'done' }, share => {
      const isMeant = (owner: LockOwner): boolean =>
        !owner.isSession && owner.name === worker && (call === null || owner.call === call)
      share.partition.giveBack(isMeant, share.now)
      if (call === null) share.idleWorkers.left(worker)
      return ['done']
    })
    return { partitions: partitions.filter((_, i) => results[i] === 'done') }
  }

  async #hold({
    group,
    topicId,
    holdMs,
    partitions,
  }: RequestIn<typeof messages.holdJobs>): Promise<ResponseIn<typeof messages.holdJobs>> {
    const items = partitions.map(partition => ({ topicId, partition }))
    const results = await inShares(this.#delivery, { group, items, ifGone: 'done' }, share => {
      share.partition.hold(holdMs < 0 ? 0 : share.now + holdMs, share.now)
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
  }
}
