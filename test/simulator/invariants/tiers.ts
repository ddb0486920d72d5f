import type { Command } from '../../../src/shared/metadata/command.ts'
import type { TierCommit } from '../../../src/shared/metadata/commands/commit-tier.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import { isAdopted, type SegmentRef, type TierRow } from '../../../src/shared/metadata/tier.ts'
import { isTiered } from '../../../src/shared/metadata/tier-config.ts'
import {
  baseOffsetOf,
  batchBytes,
  headerOf,
  lastOffsetOf,
} from '../../../src/shared/protocol/kafka/record-batch.ts'
import type { HostedPartition } from '../../../src/storage-node/broker/hosted-partition.ts'
import { isUnreadable, type ReadResult } from '../../../src/storage-node/broker/partition-reads.ts'
import { decodeFooter, type Footer } from '../../../src/storage-node/tiers/footer.ts'
import { folderIn, nameIn, parseReplacementName } from '../../../src/storage-node/tiers/keys.ts'
import { rangesWithout } from '../../../src/storage-node/tiers/offset-ranges.ts'
import { type StoredRecord, same, show, storedIn } from '../brokers/stored-log.ts'
import { excused } from '../excuses.ts'
import type { TIER_COUNTERS } from '../tiers/counters.ts'
import type { VirtualBucket } from '../tiers/virtual-bucket.ts'
import { keyOf } from './brokers-names.ts'
import { outcomeOf } from './brokers-outcomes.ts'
import type { RecordInvariants } from './brokers-records.ts'
import { violated } from './violation.ts'

/** A follower that has just returned needs a moment to raise its log start. */
const LOOKS_BEHIND_MAX = 10

/** What is known of one partition. */
type Tier = {
  /** The newest row that counts, and the segments that it lists. */
  row: TierRow | null
  listed: Footer[]
  /** By offset. */
  records: StoredRecord[]
  /** By offset. A copy has offsets without a record, which have the epoch of their batch all the same. */
  epochs: number[]
  /** Somebody has asked for the deletion of the records before it. Infinite: retention deletes too. */
  mayStartAt: number
  /** The highest start that a row has had. A recovery may forget it. */
  expiredBefore: number
  /** The first leader epoch whose leader must know the row. */
  leaderEpoch: number
}

/**
 * - R1. Each evicted record from the log start on is in a listed object.
 * - R2. The list is contiguous and has only stable records. A tiered offset keeps its record through elections and recoveries.
 * - R3. Only retention or a command raises the log start.
 * - R4. No offset in the log is answered as out of range, or with another record.
 * - R5. After the faults, the bucket has only listed objects.
 */
export class TierInvariants {
  readonly #bucket: VirtualBucket
  readonly #records: RecordInvariants
  readonly #count: (counter: keyof typeof TIER_COUNTERS) => void
  readonly #tiers = new Map<string, Tier>()
  readonly #footers = new Map<string, Footer>()
  readonly #looksBehind = new WeakMap<HostedPartition, number>()
  #image: Image | null = null

  constructor(
    bucket: VirtualBucket,
    records: RecordInvariants,
    count: (counter: keyof typeof TIER_COUNTERS) => void,
  ) {
    this.#bucket = bucket
    this.#records = records
    this.#count = count
  }

  #of(key: string): Tier {
    const tier = this.#tiers.get(key) ?? {
      row: null,
      listed: [],
      records: [],
      epochs: [],
      mayStartAt: 0,
      expiredBefore: 0,
      leaderEpoch: 0,
    }
    this.#tiers.set(key, tier)
    return tier
  }

  mayDelete(key: string, before: number): void {
    const tier = this.#of(key)
    tier.mayStartAt = Math.max(tier.mayStartAt, before)
  }

  versionSeen(image: Image, command: Command): void {
    this.#image = image
    if (command.type === 'CommitTierCommand') return this.#committed(image, command)
    for (const [key, tier] of this.#tiers) {
      const [topicId, id] = key.split('/') as [string, string]
      const topic = image.topicById(topicId)
      if (topic === undefined) this.#tiers.delete(key)
      else if (
        command.type === 'UpdateTopicConfigCommand' &&
        image.tierOf(topicId, Number(id)).last === null
      ) {
        this.mayDelete(key, tier.row?.end ?? 0)
        Object.assign(tier, { row: null, listed: [], records: [] })
      }
    }
  }

  #committed(image: Image, { topicId, partition: id, leaderEpoch }: TierCommit): void {
    const key = keyOf({ topicId, id })
    const [tier, row] = [this.#of(key), image.tierOf(topicId, id)]
    if (leaderEpoch !== image.partition(image.topicById(topicId)!.rows[id]!).leaderEpoch)
      violated('R2', `a leader of epoch ${leaderEpoch}, which is over, has changed the tier of ${key}`)
    const isAdoption = row.recoveredAt !== (tier.row?.recoveredAt ?? row.recoveredAt)
    if (isAdoption && nameIn(row.last?.key ?? '')?.leaderEpoch !== leaderEpoch)
      violated('R2', `a late upload can outrank ${row.last?.key}, which ${key} has adopted`)

    const listed = row.last === null ? [] : this.#listedBy(row.last, 0, row.start)
    let covered = row.start
    for (const { key: name, span } of listed) {
      if (covered === row.start ? span.from > covered : span.from !== covered)
        violated('R2', `${name} begins at ${span.from}, and the segment before it ends at ${covered}`)
      covered = Math.max(covered, span.to)
    }
    if (covered !== row.end)
      violated('R2', `the list of ${key} ends at ${covered}, and its row at ${row.end}`)
    if (row.end < tier.records.length && tier.records.length > Math.max(tier.expiredBefore, tier.mayStartAt))
      violated('R2', `the tiered records of ${key} from ${row.end} on have left the list`)

    for (const footer of listed) if (!tier.listed.includes(footer)) this.#checkNew(key, footer, row.start)
    Object.assign(tier, { row, listed, leaderEpoch, expiredBefore: Math.max(tier.expiredBefore, row.start) })
    this.#count('segmentsCommitted')
  }

  /** Returns the segments from a number on that end behind `start`, and the last one. */
  #listedBy({ key, footerAt }: SegmentRef, firstNumber: number, start: number): Footer[] {
    const footer = this.#footers.get(key) ?? decodeFooter(this.#bucket.written.get(key)!.subarray(footerAt))!
    this.#footers.set(key, footer)
    const earlier = footer.earlier.filter(({ ref, to }) => ref.number >= firstNumber && to > start)
    return [...earlier.flatMap(entry => this.#listedBy(entry.ref, entry.firstNumber, start)), footer]
  }

  #checkNew(key: string, { key: name, span, aborted }: Footer, start: number): void {
    const [{ records, epochs, expiredBefore }, committed] = [this.#of(key), this.#records.committedOf(key)]
    const object = this.#bucket.written.get(name)!
    for (let at = 0; at < span.bytes; at += batchBytes(object, at)) {
      const batch = object.subarray(at, at + batchBytes(object, at))
      for (const [i, record] of storedIn(batch).entries()) {
        const offset = baseOffsetOf(batch) + i
        if (offset < Math.max(start, expiredBefore)) continue
        if (!same(record, records[offset] ?? record))
          violated('R2', `${name} has ${show(record)} at ${offset}, and ${show(records[offset])} was tiered`)
        records[offset] = record
        epochs[offset] = headerOf(batch).leaderEpoch
        if (committed === null) {
          if (!same(record, this.#records.lastKnownOf(key)[offset]?.record))
            this.#records.excusesLog('R2', key)
          continue
        }
        if (!same(record, committed[offset]?.record))
          violated('R2', `${name} has ${show(record)} at ${offset}, which is not committed`)
        const isTold = aborted.some(
          one => one.producerId === record.transactionOf && one.first <= offset && offset < one.marker,
        )
        const outcome = outcomeOf(committed, offset)
        if (outcome !== (isTold ? 'aborted' : 'committed'))
          violated(
            'R2',
            `${name} takes record ${offset} for ${isTold ? 'aborted' : 'committed'}; it is ${outcome}`,
          )
        if (isTold) this.#count('abortsTiered')
      }
    }
  }

  checkObjects(): void {
    for (const { listed, row, expiredBefore } of this.#tiers.values())
      for (const { key, span } of listed) {
        const isNeeded = span.to > expiredBefore && span.from < span.to
        if (
          (isNeeded || key === row!.last!.key) &&
          !this.#bucket.memory.objects.has(key) &&
          !this.#bucket.lost.has(key)
        )
          violated('R1', `${key} is listed, and is not in the bucket`)
      }
  }

  isOfDeletedTopic(key: string): boolean {
    return this.#image!.topicById(key.split('/')[1]!) === undefined
  }

  /** True if this is a segment with records, and replicas have uploaded them all again. */
  isReplaced(key: string): boolean {
    const span = this.#footers.get(key)?.span
    if (span === undefined || span.from === span.to) return false
    const beside = [...this.#bucket.memory.objects.keys()].filter(other => folderIn(other) === folderIn(key))
    return (
      rangesWithout(
        [span],
        beside.flatMap(other => parseReplacementName(other) ?? []),
      ).length === 0
    )
  }

  checkReplica(held: HostedPartition, serves: boolean): void {
    const topic = this.#image?.topicById(held.topicId)
    if (topic === undefined) return
    const [key, { start, localStart }] = [keyOf(held), held]
    const { row, records, epochs, mayStartAt, expiredBefore, leaderEpoch } = this.#of(key)
    const name = `the replica of ${key} on broker ${held.replica.brokerId}`
    const expires = 'retention.bytes' in topic.config || 'retention.ms' in topic.config
    if (start > mayStartAt && !expires)
      violated('R3', `${name} begins at ${start}, and nobody has asked for that`)
    if (start < localStart && localStart > Math.max(row?.end ?? 0, mayStartAt, expiredBefore))
      violated('R1', `${name} has evicted ${localStart} records, and ${row?.end} are tiered`)

    const known = held.tier!.remote.row
    const isBehind = serves && start < Math.min(known?.start ?? 0, localStart)
    this.#looksBehind.set(held, isBehind ? (this.#looksBehind.get(held) ?? 0) + 1 : 0)
    if (this.#looksBehind.get(held)! > (held.isLeader ? 1 : LOOKS_BEHIND_MAX))
      violated('R1', `${name} begins at ${start}, and has neither tier before ${known!.start}`)
    const last = records.length - 1
    const mustAgree =
      held.isLeader && held.leaderEpoch >= leaderEpoch && last >= Math.max(start, expiredBefore)
    if (mustAgree && (held.end <= last || held.epochAt(last) !== epochs[last]))
      violated('R2', `${name} leads without the tiered record ${last}`)
  }

  /** Reads from a replica, and checks what it gives. */
  async read(held: HostedPartition, offset: number): Promise<ReadResult> {
    const [key, { number }] = [keyOf(held), held.log]
    const { records } = this.#of(key)
    const found = await held.read({ offset, bytesMax: 500, upTo: 'highWatermark' })
    const known = held.tier!.remote.row
    const isInLog = offset >= Math.max(held.start, known?.start ?? 0) && held.log.number === number
    if (!isInLog || offset >= held.localStart || isUnreadable(found)) return found
    if (found.kind === 'outOfRange' || !(baseOffsetOf(found.batches[0] ?? Buffer.alloc(8, 1)) <= offset))
      violated('R4', `broker ${held.replica.brokerId} has no record at offset ${offset} of ${key}`)
    for (const batch of found.batches)
      for (const [i, record] of storedIn(batch).entries()) {
        const at = baseOffsetOf(batch) + i
        const isJudged = at >= Math.max(offset, this.#of(key).expiredBefore) && at < held.localStart
        if (isJudged && !same(record, records[at] ?? record))
          violated('R4', `${key} gives ${show(record)} at ${at}, and ${show(records[at])} was tiered`)
        this.#count('remoteRecordsRead')
      }
    return found
  }

  /** Reads all that a leader has evicted, from a bucket that is well. */
  async readAll(held: HostedPartition): Promise<void> {
    const first = (): number => Math.max(held.start, this.#of(keyOf(held)).expiredBefore)
    excused('expiry-forgotten', held.start < Math.min(first(), held.localStart), keyOf(held))
    for (let offset = first(); offset < held.localStart && held.isLeader;) {
      const found = await this.read(held, offset)
      if (offset < first()) offset = first()
      else if (found.kind === 'records') offset = lastOffsetOf(found.batches.at(-1)!) + 1
      else violated('R1', `offset ${offset} of ${keyOf(held)} is in neither tier: ${JSON.stringify(found)}`)
    }
  }

  /** Names an object that should be gone; null: there is none. */
  leftover(): string | null {
    const image = this.#image!
    for (const key of this.#bucket.memory.objects.keys()) {
      const [[, topicId, id], name] = [key.split('/') as [string, string, string], nameIn(key)]
      const topic = image.topicById(topicId)
      if (name === null) continue
      if (topic === undefined) return `${key} of a deleted topic is left`
      const row = image.tierOf(topicId, Number(id))
      if (isTiered(topic.config) && !isAdopted(image.cluster, topic, row)) return `${key} is not adopted`
      const listed = this.#of(`${topicId}/${id}`).listed.map(footer => footer.key)
      if (listed.includes(key) || name.number > row.number) continue
      if (!excused('orphan-passes-for-listed', this.#isUnknown(listed, name.number), key))
        return `${key} is left`
    }
    return null
  }

  /** True if the listed object with this number is lost, and so is the footer that names it. */
  #isUnknown(listed: readonly string[], number: number): boolean {
    const at = listed.findIndex(key => nameIn(key)!.number === number)
    const damaged = this.#bucket.damagedKeys()
    return this.#bucket.lost.has(listed[at] ?? '') && listed.slice(at + 1).some(key => damaged.includes(key))
  }
}
