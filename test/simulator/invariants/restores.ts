import { CLONES_ELECT_NOBODY_UNCLEANLY, supports } from '../../../src/shared/metadata/features.ts'
import type { Image } from '../../../src/shared/metadata/image.ts'
import type { TierRow } from '../../../src/shared/metadata/tier.ts'
import { isTiered } from '../../../src/shared/metadata/tier-config.ts'
import { uncleanElectionAllowed } from '../../../src/shared/metadata/topic-config.ts'
import { baseOffsetOf, lastOffsetOf } from '../../../src/shared/protocol/kafka/record-batch.ts'
import type { HostedPartition } from '../../../src/storage-node/broker/hosted-partition.ts'
import { decodeFooter, type Footer, footerBytesBy } from '../../../src/storage-node/tiers/footer.ts'
import { clusterFolderIn } from '../../../src/storage-node/tiers/keys.ts'
import { same, show, storedIn } from '../brokers/stored-log.ts'
import { excused } from '../excuses.ts'
import type { Snapshots } from '../restores/snapshot.ts'
import { keyOf } from './brokers-names.ts'
import { violated } from './violation.ts'

const READ_BYTES = 4_000

type FirstLog = { readonly end: number; readonly promised: number }

/** R6: a clone has every promised record that a snapshot or the bucket has, names the others, and deletes no record that it lacks. */
export class RestoreInvariants {
  readonly #snapshots: Snapshots
  /** The metadata with which the clone began. */
  readonly #image: Image
  /** The objects of the original that were in the bucket then, by their keys. */
  readonly #objects: ReadonlyMap<string, Footer>
  readonly #first = new Map<string, FirstLog>()
  /** By partition: the first offset that `dmq explain` has called missing. Null: it has named a volume that is gone for good. */
  readonly #named = new Map<string, number | null>()

  constructor(snapshots: Snapshots, image: Image, objects: ReadonlyMap<string, Buffer>) {
    this.#snapshots = snapshots
    this.#image = image
    const original = image.cluster.tiers!.formerIds[0]
    const ofOriginal = [...objects].filter(
      ([key]) => clusterFolderIn(key) === original && !key.includes('/checks/'),
    )
    this.#objects = new Map(
      ofOriginal.map(([key, body]) => [key, decodeFooter(body.subarray(-footerBytesBy(body)!))!]),
    )
  }

  /** True if each partition has begun with all that was promised. */
  get isWhole(): boolean {
    return [...this.#first].every(
      ([key, { promised }]) =>
        promised === this.#snapshots.promised.get(key)?.length || !this.#wasWritten(key),
    )
  }

  #wasWritten(key: string): boolean {
    return (
      this.#snapshots.brokers.values().some(({ logs }) => (logs.get(key)?.end ?? 0) > 0) ||
      this.#snapshots.promised.has(key)
    )
  }

  /** True if a leader has gone on with more than the disks had. */
  get hasMoreThanDisks(): boolean {
    return [...this.#first].some(([key, { end }]) => end > this.#onDisks(key, 'end'))
  }

  named(key: string, from: number | null): void {
    this.#named.set(key, from)
  }

  /** Checks the first leader of each partition. */
  leads(held: HostedPartition): void {
    const key = keyOf(held)
    const topic = this.#image.topicById(held.topicId)
    if (this.#first.has(key) || topic?.rows[held.id] === undefined) return
    const name = `${topic.name}-${held.id}`
    const wanted = this.#snapshots.promised.get(key) ?? []
    const lacking = wanted.findIndex(
      ({ epoch }, offset) =>
        offset >= held.end || (epoch >= 0 && offset >= held.start && epoch !== held.epochAt(offset)),
    )
    const has = lacking < 0 ? wanted.length : lacking
    this.#first.set(key, { end: held.end, promised: has })

    const row = isTiered(topic.config) ? this.#image.tierOf(held.topicId, held.id) : null
    this.#checkBounds(held, name, row)
    const fault = has === wanted.length ? null : this.#faultOfLack(key, has, row !== null)
    if (fault === null) return
    const isCareless =
      uncleanElectionAllowed(topic.config) && !supports(this.#image.cluster, CLONES_ELECT_NOBODY_UNCLEANLY)
    if (!excused('restore-elects-uncleanly', isCareless, name) && !this.#excusesLack(key, has, name))
      violated('R6', `the restored ${name} ${fault}`)
  }

  /** For a partition that has only so many of its promised records. Null: nothing has the others, and they are named. */
  #faultOfLack(key: string, has: number, hasTier: boolean): string | null {
    const wanted = this.#snapshots.promised.get(key)!.length
    const onDisks = this.#onDisks(key, 'promised')
    if (has < onDisks) return `has ${has} promised records, and a snapshot has ${onDisks}`
    const inBucket = hasTier ? Math.min(wanted, this.#bucketEnd(key)) : 0
    if (has < inBucket) return `has ${has} promised records, and the bucket has ${inBucket}`
    const deleted = this.#snapshots.deletedBefore.get(key) ?? 0
    const isNamed = (this.#named.get(key) ?? Number.POSITIVE_INFINITY) <= Math.max(has, deleted)
    return wanted <= deleted || isNamed
      ? null
      : `lacks offsets ${has} to ${wanted - 1}, and dmq explain has not named them`
  }

  #excusesLack(key: string, has: number, name: string): boolean {
    if (has < this.#onDisks(key, 'promised', id => this.#image.broker(id) !== undefined)) return false
    // A broker that the metadata does not know keeps its log if it comes late.
    return (
      excused('restore-of-unknown-broker', this.#hasUnknownBrokers, name) ||
      excused('restore-after-lost-disk', this.#snapshots.hasLostDisk, name) ||
      excused('restore-without-volume', this.#named.get(key) === null, name)
    )
  }

  get #hasUnknownBrokers(): boolean {
    return this.#snapshots.brokers.keys().some(id => this.#image.broker(id) === undefined)
  }

  #checkBounds(held: HostedPartition, name: string, row: TierRow | null): void {
    const key = keyOf(held)
    if (row !== null && held.end < row.end)
      violated(
        'R6',
        `the restored ${name} ends at ${held.end}, and its metadata names ${row.end} records in the bucket`,
      )
    const most = Math.max(this.#onDisks(key, 'end'), row?.end ?? 0)
    if (held.end <= most) return
    const hasSearched = (held.tier?.search.state ?? null) !== null
    const hasUnread = this.#snapshots.brokers.values().some(({ isUnread }) => isUnread)
    if (
      !excused('restore-from-bucket', hasSearched, name) &&
      !excused('restore-of-unread-disk', hasUnread, name)
    )
      violated('R6', `a clone has ${held.end} records of ${name}, and its snapshots had ${most}`)
  }

  #onDisks(key: string, figure: 'end' | 'promised', counts = (_id: number) => true): number {
    const ends = [...this.#snapshots.brokers].map(([id, { logs }]) =>
      counts(id) ? (logs.get(key)?.[figure] ?? 0) : 0,
    )
    return Math.max(...ends)
  }

  #bucketEnd(key: string): number {
    const ends = [...this.#objects].map(([name, { span }]) => (partitionOf(name) === key ? span.to : 0))
    return Math.max(0, ...ends)
  }

  /** Reads the promised records of a leader from both tiers. Resolves with false if it cannot give them now. */
  async read(held: HostedPartition): Promise<boolean> {
    const key = keyOf(held)
    const wanted = this.#snapshots.promised.get(key) ?? []
    const end = this.#first.get(key)?.promised ?? 0
    for (let offset = held.start; offset < end; offset = Math.max(offset, held.start)) {
      const found = await held.read({ offset, bytesMax: READ_BYTES, upTo: 'logEnd' })
      if (found.kind !== 'records' || found.batches.length === 0) return false
      for (const batch of found.batches)
        for (const [i, record] of storedIn(batch).entries()) {
          const at = baseOffsetOf(batch) + i
          if (at < end && !same(record, wanted[at]))
            violated(
              'R6',
              `the restored ${key} has ${show(record)} at ${at}, and its original had ${show(wanted[at])}`,
            )
        }
      offset = lastOffsetOf(found.batches.at(-1)!) + 1
    }
    return true
  }

  /** Checks the objects of the original that are gone. `image`: the clone's present metadata. */
  checkDeleted(objects: ReadonlyMap<string, Buffer>, image: Image, isClaimed: boolean): void {
    for (const [name, { span }] of this.#objects) {
      if (objects.has(name)) continue
      if (!isClaimed) violated('R6', `a clone has deleted ${name} without a claim`)
      const [, topicId, id] = name.split('/')
      if (image.topicById(topicId!) === undefined) {
        if (!this.#image.cluster.tiers!.deleted.some(one => one.topicId === topicId))
          violated('R6', `a claim has deleted ${name}, of a topic that nobody has deleted`)
        continue
      }
      const { start, droppedEnd } = image.tierOf(topicId!, Number(id))
      const had = this.#first.get(partitionOf(name))?.end ?? 0
      if (span.from < span.to && span.to > Math.max(Math.min(start, had), droppedEnd))
        violated(
          'R6',
          `a claim has deleted ${name}, with offsets up to ${span.to}. The clone began with ${had}, and has deleted ${start}`,
        )
    }
  }
}

function partitionOf(objectKey: string): string {
  const [, topicId, id] = objectKey.split('/')
  return keyOf({ topicId: topicId!, id: Number(id) })
}
