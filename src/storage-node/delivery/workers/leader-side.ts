import { within } from '../../../shared/io/clock.ts'
import type { ReadRecord } from '../../../shared/protocol/kafka/records.ts'
import { acknowledgeClaim } from '../../queues/acknowledgements.ts'
import { type Hold, handOutMs, type Job } from '../../queues/job.ts'
import { acquire, keyHash, recordOf } from '../acquisition.ts'
import type { Delivery, NoShare } from '../delivery.ts'
import type { LedShare } from '../led-share.ts'
import {
  ACKNOWLEDGE,
  ACKNOWLEDGED,
  GIVE_BACK,
  LOOK,
  OUTCOMES,
  REOPEN,
  REOPENED,
  type RequestIn,
  type ResponseIn,
  TAKE,
  type TakenJob,
  WAKE,
} from './messages.ts'

/** A response takes no further record once it has this many bytes. */
const TAKEN_BYTES = 2 * 1024 * 1024

type Place = { readonly topicId: string; readonly partition: number }

/** Answers the nodes that serve workers over HTTP, for the partitions that this node leads. */
export class LeaderSide {
  readonly #delivery: Delivery
  /** The nodes at which workers wait for a share. */
  readonly #waiting = new WeakMap<LedShare, Set<number>>()
  /** Wakes that are about to be sent. */
  readonly #waking = new Set<string>()

  constructor(delivery: Delivery) {
    this.#delivery = delivery
  }

  serve(): void {
    const { broker } = this.#delivery
    LOOK.serve(broker, request => this.#look(request))
    TAKE.serve(broker, request => this.#take(request))
    ACKNOWLEDGE.serve(broker, request => this.#acknowledge(request))
    GIVE_BACK.serve(broker, request => this.#giveBack(request))
    REOPEN.serve(broker, request => this.#reopen(request))
  }

  async #look({
    group,
    topicId,
    worker,
    request,
    wakes,
  }: RequestIn<typeof LOOK>): Promise<ResponseIn<typeof LOOK>> {
    const rows = this.#delivery.broker.place.image.topicById(topicId)?.rows ?? []
    const all = await Promise.all(
      Array.from(rows, (_, partition) => this.#delivery.share({ group, topicId, partition }, true)),
    )
    const ready = all.filter((share): share is LedShare => !('refused' in share) && share.isReady)
    const partitions = ready.map(share => {
      const available = share.availableFor({ name: worker, isSession: false })
      if (available === 0 && wakes >= 0) this.#wakeLater(share, wakes)
      const hasRecall = request !== '' && share.partition.heldFor({ name: worker, request }).length > 0
      return { partition: share.key.partition, available, hasRecall }
    })
    return {
      partitions,
      isUnknownGroup: all.some(share => 'refused' in share && share.refused === 'unknownGroup'),
    }
  }

  /** A request that waited here would take one of the few places between two nodes. So the other node is called back. */
  #wakeLater(share: LedShare, brokerId: number): void {
    const known = this.#waiting.get(share)
    if (known !== undefined) return void known.add(brokerId)
    const nodes = new Set([brokerId])
    this.#waiting.set(share, nodes)
    share.whenWork(() => {
      this.#waiting.delete(share)
      for (const node of nodes) this.#wake(node, share.key)
    })
  }

  #wake(brokerId: number, { group, topicId }: LedShare['key']): void {
    const name = `${brokerId} ${topicId} ${group}`
    if (this.#waking.has(name)) return
    this.#waking.add(name)
    queueMicrotask(() => {
      this.#waking.delete(name)
      void WAKE.ask(this.#delivery.broker, brokerId, { group, topicId })
    })
  }

  async #take(asked: RequestIn<typeof TAKE>): Promise<ResponseIn<typeof TAKE>> {
    const { group, topicId, worker: name, request, call, isRecall } = asked
    const committing: Promise<TakenJob[] | null>[] = []
    let [max, bytesMax] = [asked.max, TAKEN_BYTES]
    for (const partition of asked.partitions) {
      const share = this.#delivery.loaded({ group, topicId, partition })
      if (share === undefined) continue
      const hold = {
        name,
        isSession: false,
        request,
        call,
        lockMs: asked.lockMs || share.partition.rules.lockMs,
      }
      if (isRecall) committing.push(recall(share, hold).then(jobs => this.#committed(share, jobs)))
      else if (max > 0 && bytesMax > 0) {
        const { jobs, bytes } = await acquire(share, { hold, max, bytesMax, form: 'records' })
        max -= jobs.length
        bytesMax -= bytes
        const taken = jobs.map(({ offset, job, record }) => takenJob(share, offset, job, record!))
        committing.push(this.#committed(share, taken))
      }
    }
    const all = await Promise.all(committing)
    return { jobs: all.flatMap(jobs => jobs ?? []), isDoubtful: all.includes(null) }
  }

  /** Resolves with the jobs when their locks are committed. Null: not in time, and they are to be given back before the locks end. */
  async #committed(share: LedShare, jobs: TakenJob[]): Promise<TakenJob[] | null> {
    if (jobs.length === 0) return jobs
    const { clock } = this.#delivery.broker
    return (await within(share.commit(), handOutMs(jobs[0]!.lockMs), clock, false)) ? jobs : null
  }

  async #acknowledge({
    group,
    jobs,
  }: RequestIn<typeof ACKNOWLEDGE>): Promise<ResponseIn<typeof ACKNOWLEDGE>> {
    const results = await this.#inShares(group, jobs, ACKNOWLEDGED.lost, (share, own) =>
      own.map(({ type, delayMs, reason, ...claim }) => {
        const outcome = { type: OUTCOMES[type]!, delayMs: delayMs < 0 ? undefined : delayMs, reason }
        return acknowledgeClaim(share.partition, claim, outcome, share.now)
          ? ACKNOWLEDGED.done
          : ACKNOWLEDGED.lost
      }),
    )
    return { results: results.map(result => result ?? ACKNOWLEDGED.unknown) }
  }

  async #giveBack(asked: RequestIn<typeof GIVE_BACK>): Promise<ResponseIn<typeof GIVE_BACK>> {
    const { group, topicId, worker, call, partitions } = asked
    const places = partitions.map(partition => ({ topicId, partition }))
    const results = await this.#inShares(group, places, true, share => {
      const isMeant = (hold: Hold): boolean =>
        !hold.isSession && hold.name === worker && (call === null || hold.call === call)
      share.partition.giveBack(isMeant, share.now)
      return [true]
    })
    return { partitions: partitions.filter((_, i) => results[i] === true) }
  }

  async #reopen({ group, jobs }: RequestIn<typeof REOPEN>): Promise<ResponseIn<typeof REOPEN>> {
    const results = await this.#inShares<(typeof jobs)[number], number>(
      group,
      jobs,
      REOPENED.deleted,
      async (share, own) => {
        const each: number[] = []
        for (const { offset, leaderEpoch } of own) each.push(await reopen(share, offset, leaderEpoch))
        return each
      },
    )
    return { results: results.map(result => result ?? REOPENED.unknown) }
  }

  /**
   * Applies items to their shares, and commits those. Resolves with a result for each item: `ifGone` where the group has no
   * state, and null where the outcome is not known.
   */
  async #inShares<Item extends Place, Result>(
    group: string,
    items: readonly Item[],
    ifGone: NoInfer<Result>,
    apply: (share: LedShare, own: readonly Item[]) => Result[] | Promise<Result[]>,
  ): Promise<(Result | null)[]> {
    const results = new Map<Item, Result>()
    const byShare = Map.groupBy(items, ({ topicId, partition }) => `${topicId} ${partition}`)
    const applying = Array.from(byShare.values(), async own => {
      const { topicId, partition } = own[0]!
      const share = await this.#delivery.share({ group, topicId, partition }, false)
      if ('refused' in share) {
        if (isGone(share)) for (const item of own) results.set(item, ifGone)
        return
      }
      const each = await apply(share, own)
      // A request that waited for a coordinator which is stuck would keep those of other queues from their places.
      if (!share.isReady) return share.changed()
      if (await share.commit()) for (const [i, item] of own.entries()) results.set(item, each[i]!)
    })
    await Promise.all(applying)
    return items.map(item => results.get(item) ?? null)
  }
}

function isGone({ refused }: NoShare): boolean {
  return refused === 'unknownGroup' || refused === 'noState'
}

async function recall(share: LedShare, hold: Hold): Promise<TakenJob[]> {
  const records = new Map<number, ReadRecord | string | null>()
  for (const offset of share.partition.heldFor(hold)) records.set(offset, await recordOf(share, offset))
  const jobs = share.partition.recall(hold, share.now).flatMap(([offset, job]) => {
    const record = records.get(offset) ?? null
    if (record !== null && typeof record !== 'string') return takenJob(share, offset, job, record)
    // The worker cannot have it, and would never say what became of it.
    share.partition.settle(offset, { type: 'giveBack' }, share.now)
    return []
  })
  share.changed()
  return jobs.sort((a, b) => a.offset - b.offset)
}

function takenJob(share: LedShare, offset: number, job: Job, record: ReadRecord): TakenJob {
  return {
    partition: share.key.partition,
    offset,
    stateEpoch: share.partition.state.progress.stateEpoch,
    lock: job.lock,
    lockMs: job.hold!.lockMs,
    deliveryCount: job.count,
    timestamp: record.timestamp,
    key: record.key,
    value: record.value,
    headers: record.headers.map(({ name, value }) => ({ name: Buffer.from(name), value })),
  }
}

async function reopen(share: LedShare, offset: number, leaderEpoch: number): Promise<number> {
  const { held, partition } = share
  if (offset >= held.end || held.epochAt(offset) !== leaderEpoch) return REOPENED.deleted
  const record = await recordOf(share, offset)
  if (record === null) return REOPENED.unknown
  if (typeof record === 'string' || offset < held.start) return REOPENED.deleted
  const key = partition.rules.isOrdered ? keyHash(record.key) : 0
  return partition.reopen(offset, key) ? REOPENED.done : REOPENED.unknown
}
