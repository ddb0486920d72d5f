import type { Chance } from '../../harness/chance.ts'
import type { Image } from '../../src/shared/metadata/image.ts'
import { isTiered } from '../../src/shared/metadata/tier-config.ts'
import { baseOffsetOf, batchBytes, lastOffsetOf } from '../../src/shared/protocol/kafka/record-batch.ts'
import type { HeldPartition } from '../../src/storage-node/broker/held-partition.ts'
import { decodeFooter } from '../../src/storage-node/tiers/footer.ts'
import { nameIn } from '../../src/storage-node/tiers/keys.ts'
import { BrokerLiveness } from '../brokers/liveness.ts'
import { type BrokerPlan, drawBrokerPlan, NEWEST } from '../brokers/plan.ts'
import { BrokerRun } from '../brokers/run.ts'
import { type StoredRecord, same, show, storedIn } from '../brokers/stored-log.ts'
import { keyOf } from '../invariants/brokers-names.ts'
import { violated } from '../invariants/violation.ts'
import { type RunOptions, type RunResult, resultOf } from '../run.ts'
import { LATE_MS_MAX, VirtualBucket } from './virtual-bucket.ts'

const KIB = 1024
const SETTLE_MS = 120_000

/** Runs one seed with tiered topics. */
export function runTiersSeed(options: RunOptions & { readonly brokers: number }): Promise<RunResult> {
  return resultOf(new TiersRun(options), options.seed)
}

/**
 * Topics that are not compacted are tiered, with tiny segments, chunks and groups.
 *
 * - R1. From the log start on, the leader gives every record, from its disk or from the bucket.
 * - R2. A segment has committed records, and a tiered offset keeps its record through every election.
 * - R5. After the faults, uploads catch up, and the bucket has only listed objects.
 */
class TiersRun extends BrokerRun {
  readonly #bucket: VirtualBucket
  readonly #chance: Chance
  /** By partition and offset. */
  readonly #tiered = new Map<string, StoredRecord[]>()
  /** The end of each segment that was committed, by its key. */
  readonly #ends = new Map<string, number>()
  #isCalm = false

  constructor(options: RunOptions & { readonly brokers: number }) {
    super(options)
    this.#chance = this.chance.fork()
    this.#bucket = new VirtualBucket(this.timeline, this.#chance.fork(), counter =>
      this.coverage.add(counter),
    )
    const limits = this.brokerPlan.tier!.limits
    this.world.tierOf = (brokerId, clock) => {
      const note = (what: string) => (event: object) =>
        this.trace.note(brokerId, what, () => JSON.stringify(event))
      const resumed = (event: object): void => {
        this.coverage.add('logsResumed')
        note('resumes')(event)
      }
      const events = { failed: note('tier fails'), lost: note('tier lost'), adopted: note('adopts'), resumed }
      return { bucket: this.#bucket.clientOf(clock), limits, events }
    }
  }

  protected override drawBrokerPlan(chance: Chance, count: number): BrokerPlan {
    const plan = drawBrokerPlan(chance, count)
    const limits = {
      segmentBytes: chance.pick([200, KIB, 4 * KIB]),
      chunkBytes: chance.pick([1, 300, KIB]),
      groupSize: chance.pick([2, 3, 64]),
      cacheBytes: chance.pick([KIB, 64 * KIB]),
      pageKeys: chance.pick([3, 1_000]),
      uploadsMax: chance.pick([1, 4]),
      uploadWaitMs: 2_000,
      uploadMs: 1_000,
      requestMs: 500,
      readMs: 2_000,
      lookMs: 500,
      retryMs: 300,
      sweepMs: 10_000,
      sweepAgainMs: 2 * LATE_MS_MAX,
    }
    const config = {
      'remote.storage.enable': 'true',
      'local.retention.bytes': `${chance.pick([0, 500, 3_000])}`,
    }
    const controller = { ...plan.controller, foundingLevels: { 'metadata.version': NEWEST } }
    return { ...plan, controller, hastyFromMs: 1_000, tier: { limits, config } }
  }

  protected override async work(): Promise<void> {
    await super.work()
    this.#troubleLater()
  }

  #troubleLater(): void {
    this.timeline.after(this.#chance.exponential(2_000), () => {
      if (this.#isCalm) return
      this.#bucket.faultShare = this.#chance.pick([0, 0, 0.05, 0.3])
      this.#bucket.memory.isDown = this.#chance.happens(0.1)
      this.#troubleLater()
    })
  }

  protected override tierCommitted(image: Image, topicId: string, id: number): void {
    const [{ last, start }, key] = [image.tierOf(topicId, id), keyOf({ topicId, id })]
    if (last === null || this.#ends.has(last.key)) return
    const object = this.#bucket.memory.objects.get(last.key)
    if (object === undefined) violated('R1', `${last.key} is committed, and is not in the bucket`)
    const { span } = decodeFooter(object.subarray(last.footerAt))!
    this.#ends.set(last.key, span.to)
    this.coverage.add('segmentsCommitted')

    const [tiered, committed] = [this.#tiered.get(key) ?? [], this.recordInvariants.committedOf(key)]
    this.#tiered.set(key, tiered)
    for (let at = 0; at < span.bytes; at += batchBytes(object, at)) {
      const batch = object.subarray(at, at + batchBytes(object, at))
      for (const [i, record] of storedIn(batch).entries()) {
        const offset = baseOffsetOf(batch) + i
        if (offset < start) continue
        if (tiered[offset] !== undefined) violated('R2', `offset ${offset} of ${key} is tiered twice`)
        if (committed !== null && !same(record, committed[offset]?.record))
          violated(
            'R2',
            `${last.key} has ${show(record)} at ${offset}, and ${show(committed[offset]?.record)} is committed`,
          )
        tiered[offset] = record
      }
    }
  }

  protected override async peace(): Promise<void> {
    this.#isCalm = true
    this.#bucket.faultShare = 0
    this.#bucket.memory.isDown = false
    await new BrokerLiveness(this).play()
    await this.advance(this.timeline.now + LATE_MS_MAX)
    for (
      let end = this.timeline.now + SETTLE_MS, what = this.#unsettled();
      what !== null;
      what = this.#unsettled()
    ) {
      if (this.timeline.now > end) violated('R5', `not within ${SETTLE_MS} ms of peace: ${what}`)
      await this.advance(this.timeline.now + 500)
    }
    let left = 0
    for (const held of this.#leaders()) {
      left += 1
      void this.#readAll(held).then(
        () => left--,
        error => this.witness.fail(error),
      )
    }
    await this.until(() => left === 0, 10 * SETTLE_MS, 'all records are read')
    this.coverage.add('tiersSettled')
  }

  #leaders(): HeldPartition[] {
    return this.world.machines.flatMap(({ process }) =>
      (process?.replicas ?? []).filter(held => held.isLeader && held.tier !== null),
    )
  }

  #unsettled(): string | null {
    const { image } = this.operator
    if (image === null) return 'there is no controller'
    for (const held of this.#leaders()) {
      // Nobody can repair the only replica.
      if (held.tier!.lag.bytes > 0 && !held.isDamaged)
        return `${keyOf(held)} has records to upload: ${held.tier!.fault?.reason}`
    }
    for (const key of this.#bucket.memory.objects.keys()) {
      const [, topicId, id] = key.split('/') as [string, string, string]
      if (nameIn(key) === null) continue
      if (!isTiered(image.topicById(topicId)?.config ?? {})) return `${key} of a deleted topic is left`
      const { start, last, number } = image.tierOf(topicId, Number(id))
      const isListed = key === last?.key || (this.#ends.get(key) ?? 0) > start
      if (!isListed && nameIn(key)!.number <= number) return `${key} is left`
    }
    return null
  }

  async #readAll(held: HeldPartition): Promise<void> {
    const tiered = this.#tiered.get(keyOf(held)) ?? []
    for (let offset = held.start; offset < Math.min(tiered.length, held.localStart) && held.isLeader; ) {
      const found = await held.read({ offset, bytesMax: 500, upTo: 'highWatermark' })
      if (offset < held.start) return
      if (found.kind !== 'records' || found.batches.length === 0 || baseOffsetOf(found.batches[0]!) > offset)
        violated(
          'R1',
          `offset ${offset} of ${keyOf(held)} is in neither tier: ${found.kind === 'damaged' ? found.damage.message : found.kind}`,
        )
      for (const batch of found.batches) {
        for (const [i, record] of storedIn(batch).entries()) {
          const at = baseOffsetOf(batch) + i
          if (at >= offset && !same(record, tiered[at]))
            violated(
              'R2',
              `${keyOf(held)} gives ${show(record)} at ${at}, and ${show(tiered[at])} was tiered`,
            )
          this.coverage.add('remoteRecordsRead')
        }
        offset = lastOffsetOf(batch) + 1
      }
    }
    const last = tiered.length - 1
    if (last >= held.start && held.epochAt(last) !== tiered[last]!.epoch)
      violated('R2', `the leader of ${keyOf(held)} has another record than the bucket at ${last}`)
  }
}
