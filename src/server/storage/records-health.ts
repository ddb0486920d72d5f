import { firstOf } from '../../shared/base/heap.ts'
import type { Clock } from '../../shared/io/clock.ts'
import { isFull } from '../../shared/io/descriptors.ts'
import type { WriteFault } from '../../shared/metadata/broker.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { queueTopicOf } from '../../shared/metadata/schedule-topic.ts'
import { shareRulesOf } from '../../shared/metadata/share-config.ts'
import type { StorageHealth } from '../../shared/protocol/rest/storage-health.ts'
import { NAMED_IN_HEALTH } from '../../shared/protocol/rest/storage-health.ts'
import type { Broker } from '../../storage-node/broker/broker.ts'
import type { LocalPartition } from '../../storage-node/broker/local-partition.ts'
import type { TierFault } from '../../storage-node/broker/tiers/duties.ts'
import { UNLISTED } from '../../storage-node/broker/tiers/remote-log.ts'
import type { TieredPartition } from '../../storage-node/broker/tiers/tiered-partition.ts'
import type { LostTransaction } from '../../storage-node/coordinators/transactions/lost-transactions.ts'
import { logOfQueue } from '../../storage-node/jobs/log/log-of-queue.ts'
import type { Records } from '../../storage-node/records/records.ts'
import { DiskForecast } from './disk-forecast.ts'
import type { RecordsSpace } from './records-space.ts'

/** A look goes through all replicas. */
const LOOK_MS = 5_000
const CATCHES_UP = 'its leader is comparing its log with the bucket'

export type RecordsHealthParts = {
  readonly broker: Broker
  readonly records: Pick<Records, 'awaitedError'>
  readonly space: RecordsSpace
  readonly lostTransactions: () => readonly LostTransaction[]
  /** Clock by which records grow old. */
  readonly expiryClock: Clock
}

/** Gathers what keeps a storage node from writing or reading, now or soon, for its heartbeats and its metrics. */
export class RecordsHealth {
  readonly #parts: RecordsHealthParts
  readonly #forecast = new DiskForecast()
  #last: { readonly at: number; readonly found: StorageHealth } | null = null

  constructor(parts: RecordsHealthParts) {
    this.#parts = parts
  }

  get report(): StorageHealth {
    const at = this.#parts.expiryClock.monotonic()
    if (this.#last === null || at - this.#last.at >= LOOK_MS) this.#last = { at, found: this.#gather(at) }
    const { fault } = this
    return fault === null ? this.#last.found : { ...this.#last.found, fault }
  }

  /** The text has no figures: each change of it is a command in the metadata log. */
  get fault(): WriteFault | null {
    const { records, space } = this.#parts
    const error = records.awaitedError
    if (error !== null && !isFull(error))
      return { reason: 'its process is short of file descriptors or memory', copies: false }
    if (error !== null || space.isFull) return { reason: 'its disk is full', copies: false }
    return space.isLow ? { reason: 'its disk is nearly full', copies: true } : null
  }

  #gather(at: number): StorageHealth {
    const { broker, space } = this.#parts
    const bytes = new Map<string, number>()
    const damaged: string[] = []
    const inBucket = new Set<string>()
    const delayed: NonNullable<StorageHealth['delayed']> = []
    const lostInBucket = new Set<LocalPartition>(
      [...broker.tiers.all].filter(({ lost }) => lost.length > 0).map(({ hosted }) => hosted),
    )
    for (const hosted of broker.replicas) {
      const topic = broker.clusterView.image.topicById(hosted.topicId)?.name
      if (topic === undefined) continue
      bytes.set(topic, (bytes.get(topic) ?? 0) + hosted.bytes)
      if (hosted.isDamaged || lostInBucket.has(hosted)) damaged.push(`${topic}-${hosted.id}`)
      if (lostInBucket.has(hosted)) inBucket.add(`${topic}-${hosted.id}`)
      const delay = delayed.length < NAMED_IN_HEALTH ? broker.compactor.delayOf(hosted) : null
      if (delay !== null)
        delayed.push({ ...delay, partition: `${topic}-${hosted.id}`, reason: delay.reason.slice(0, 1_000) })
    }
    // Replicas appear when the node begins to serve. That is no growth.
    const filling =
      broker.clusterView.serves && !broker.isCatchingUp
        ? this.#forecast.update(at, bytes, space.spaceForClients)
        : null
    const partitions = damaged.slice(0, NAMED_IN_HEALTH)
    const ofBucket = inBucket.size > 0 && { inBucket: partitions.filter(name => inBucket.has(name)) }
    return {
      ...(filling === null ? {} : { filling: { ...filling, topics: [...filling.topics] } }),
      ...(space.isLow && { largest: this.#largest(bytes) }),
      ...(damaged.length === 0 ? {} : { damaged: { count: damaged.length, partitions, ...ofBucket } }),
      ...(delayed.length === 0 ? {} : { delayed }),
      ...this.#tierHealth(),
      ...this.#leftObjects(),
      ...this.#keptLogs(),
      ...this.#lostTransactions(),
    }
  }

  #largest(bytes: ReadonlyMap<string, number>): NonNullable<StorageHealth['largest']> {
    const { image } = this.#parts.broker.clusterView
    return firstOf(bytes, NAMED_IN_HEALTH, (a, b) => a[1] > b[1]).first.map(([topic, own]) => {
      const queue = queueWith(image, topic)
      return { topic, bytes: own, ...(queue !== null && { queue }) }
    })
  }

  #leftObjects(): Pick<StorageHealth, 'undeleted' | 'newer'> {
    const { tiers } = this.#parts.broker
    const { fault } = tiers.deletedTopics
    const newer = [...tiers.all]
      .flatMap(tier => tier.newer ?? [])
      .reduce((sum, one) => ({ objects: sum.objects + one.objects, bytes: sum.bytes + one.bytes }), {
        objects: 0,
        bytes: 0,
      })
    return {
      ...(fault !== null && { undeleted: { reason: fault.reason.slice(0, 1_000), since: fault.since } }),
      ...(newer.objects > 0 && { newer }),
    }
  }

  #keptLogs(): Pick<StorageHealth, 'keptLogs'> {
    const { all } = this.#parts.broker.keptLogs
    const logs = all
      .values()
      .take(NAMED_IN_HEALTH)
      .map(({ topicId, partition, start, end }) => ({
        partition: this.#nameOf(topicId, partition),
        from: start,
        to: end,
      }))
    return all.size === 0 ? {} : { keptLogs: { count: all.size, logs: [...logs] } }
  }

  #lostTransactions(): Pick<StorageHealth, 'lostTransactions'> {
    const lostTransactions = this.#parts
      .lostTransactions()
      .slice(0, NAMED_IN_HEALTH)
      .map(({ topic, partition, producerId, first }) => ({
        partition: `${topic}-${partition}`,
        producerId,
        firstOffset: first,
      }))
    return lostTransactions.length === 0 ? {} : { lostTransactions }
  }

  #tierHealth(): Pick<StorageHealth, 'tier' | 'waitsForBucket' | 'outOfReach'> {
    const { tiers, clock } = this.#parts.broker
    const justNow = (reason: string): TierFault => ({ reason, since: clock.epoch() })
    const waitsForBucket = this.#faultOf(({ isElected, fault }) =>
      isElected ? (fault ?? justNow(CATCHES_UP)) : null,
    )
    const outOfReach = this.#faultOf(({ servesFromBucket, remote }) => {
      if (!servesFromBucket) return null
      return remote.fault ?? tiers.probe.fault ?? (remote.hasUnlisted ? justNow(UNLISTED) : null)
    })
    const failing = this.#faultOf(({ fault }) => fault)
    const sum = (figure: (tier: TieredPartition) => number): number =>
      [...tiers.all].reduce((all, tier) => all + (tier.fault === null ? 0 : figure(tier)), 0)
    const tier = failing && {
      ...failing,
      lagBytes: sum(({ lag }) => lag.bytes),
      localBytes: sum(({ hosted }) => hosted.bytes),
      remoteBytes: sum(({ hosted }) => hosted.tierRow?.bytes ?? 0),
    }
    return {
      ...(tier && { tier }),
      ...(waitsForBucket && { waitsForBucket }),
      ...(outOfReach && { outOfReach }),
    }
  }

  /** Null: no tiered partition has such a fault. */
  #faultOf(
    faultOf: (tier: TieredPartition) => TierFault | null,
  ): NonNullable<StorageHealth['outOfReach']> | null {
    const failing = [...this.#parts.broker.tiers.all].filter(tier => faultOf(tier) !== null)
    if (failing.length === 0) return null
    const { reason, since } = faultOf(failing[0]!)!
    const partitions = failing
      .slice(0, NAMED_IN_HEALTH)
      .map(({ hosted }) => this.#nameOf(hosted.topicId, hosted.id))
    return { count: failing.length, partitions, reason: reason.slice(0, 1_000), since }
  }

  #nameOf(topicId: string, partition: number): string {
    return `${this.#parts.broker.clusterView.image.topicById(topicId)?.name ?? topicId}-${partition}`
  }
}

/** Returns the queue whose log a topic is, or whose dead letters it has under their usual name. */
function queueWith(image: Image, topic: string): string | null {
  const ofLog = queueTopicOf(image.topic(topic)!)
  const queue = ofLog ?? topic.slice(topic.indexOf('.') + 1)
  if (logOfQueue(image, queue) === null) return null
  return ofLog !== null || shareRulesOf(image.cluster, queue).letterTopic === topic ? queue : null
}
