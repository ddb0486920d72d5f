import { type Clock, type Timer, timeoutOf, within } from '../../../shared/io/clock.ts'
import { partitionOfId } from '../../../shared/metadata/internal-topics.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import type { CoordinatorLog } from './coordinator-log.ts'

const SWEEP_MS = 600_000
/** Longest time that a client waits for a shard to load. Then it is told so, and asks again. */
const LOAD_MS_MAX = 1_000
const CREATE_MS_MAX = 2_000

/** Everything that one partition of an internal topic keeps, at the node that leads it. */
export interface Shard {
  readonly log: Pick<CoordinatorLog<never>, 'hosted' | 'isOurs' | 'isLoaded' | 'resign'>
  /** Resolves when the shard knows everything that the partition keeps. */
  readonly loading: Promise<void>
  /** The number of its groups, or of its transactional ids. */
  readonly size: number
  /** Forgets what nobody needs any more. `now`: epoch milliseconds, by which things are old. */
  sweep(now: number): void
}

/** Most ids that all shards of this node take. Those that a shard finds in its log are loaded all the same. */
export type IdLimit = { readonly max: number; readonly refused: (id: string) => void }

export type ShardsParts<S> = {
  readonly broker: Broker
  readonly clock: Clock
  readonly topic: string
  /** `mayAdd` says whether a shard may keep another id. */
  readonly make: (hosted: LocalPartition, mayAdd: (id: string) => boolean) => S
  readonly limit?: IdLimit | undefined
  /** Creates the topic, if there is none. Resolves when that was tried. */
  readonly createTopic: () => Promise<void>
}

/** Reason why a request cannot be served here and now. */
export type ShardError = 'NOT_COORDINATOR' | 'COORDINATOR_LOAD_IN_PROGRESS'

/** The partitions of an internal topic that this node leads. It coordinates everything that belongs to them. */
export class Shards<S extends Shard> {
  readonly #parts: ShardsParts<S>
  /** Shards by the number of the partition. */
  readonly #shards = new Map<number, S>()
  #sweep: Timer
  /** All first clients ask for the topic at once. */
  #creating: Promise<void> | null = null
  #isStopped = false

  constructor(parts: ShardsParts<S>) {
    this.#parts = parts
    this.#watchMetadata()
    this.#sweep = this.#sweepLater()
  }

  /** The partition that keeps an id. Undefined: there is no such topic yet. */
  partitionOf(id: string): number | undefined {
    const count = this.#partitionCount
    return count === 0 ? undefined : partitionOfId(id, count)
  }

  get #partitionCount(): number {
    const { broker, topic } = this.#parts
    return broker.clusterView.image.topic(topic)?.rows.length ?? 0
  }

  /** Creates the topic, and waits a moment until this node knows of it. */
  async createTopic(): Promise<void> {
    const { broker, createTopic } = this.#parts
    this.#creating ??= createTopic().finally(() => {
      this.#creating = null
    })
    await this.#creating
    await broker.waitForMetadata(() => this.#partitionCount > 0, timeoutOf(broker.clock, CREATE_MS_MAX))
  }

  /** Returns the shard that keeps this id, or why it cannot be asked here. Waits a moment for one that is being loaded. */
  async shardOf(id: string): Promise<S | ShardError> {
    const partition = this.partitionOf(id)
    return partition === undefined ? 'NOT_COORDINATOR' : this.shardAt(partition)
  }

  /** The same, by the number of the partition. */
  async shardAt(partition: number): Promise<S | ShardError> {
    const shard = this.#at(partition)
    if (shard === null) return 'NOT_COORDINATOR'
    if (shard.log.isLoaded) return shard
    return (await this.#isLoaded([shard])) ? shard : 'COORDINATOR_LOAD_IN_PROGRESS'
  }

  /** The same, without waiting: the shard may still be loading. */
  shardNow(id: string): S | 'NOT_COORDINATOR' {
    const partition = this.partitionOf(id)
    return (partition === undefined ? null : this.#at(partition)) ?? 'NOT_COORDINATOR'
  }

  /** Resolves with all shards that this node leads; null: some take long to load. */
  async shards(): Promise<readonly S[] | null> {
    const led = this.#all()
    return (await this.#isLoaded(led)) ? led : null
  }

  /** The shards that are loaded now. */
  get loaded(): readonly S[] {
    return [...this.#shards.values()].filter(({ log }) => log.isLoaded)
  }

  sumOfLoaded(numberOf: (shard: S) => number): number {
    let sum = 0
    for (const shard of this.#shards.values()) if (shard.log.isLoaded) sum += numberOf(shard)
    return sum
  }

  #all(): S[] {
    const all = Array.from({ length: this.#partitionCount }, (_, partition) => this.#at(partition))
    return all.filter(shard => shard !== null)
  }

  async #isLoaded(shards: readonly S[]): Promise<boolean> {
    const loading = Promise.all(shards.map(({ loading }) => loading))
    await within<unknown>(loading, LOAD_MS_MAX, this.#parts.clock, null).catch(() => {})
    return shards.every(({ log }) => log.isLoaded)
  }

  /** Null: another node leads the partition. */
  #at(partition: number): S | null {
    const hosted = this.#led(partition)
    const known = this.#shards.get(partition)
    if (known !== undefined && known.log.hosted === hosted && known.log.isOurs) return known

    known?.log.resign()
    this.#shards.delete(partition)
    if (hosted === null) return null

    const shard = this.#parts.make(hosted, this.#mayAdd)
    this.#shards.set(partition, shard)
    // If loading fails, the next request tries again.
    shard.loading.catch(() => {
      if (this.#shards.get(partition) === shard) this.#shards.delete(partition)
    })
    return shard
  }

  readonly #mayAdd = (id: string): boolean => {
    const { limit } = this.#parts
    if (limit === undefined || this.#shards.values().reduce((sum, { size }) => sum + size, 0) < limit.max)
      return true
    limit.refused(id)
    return false
  }

  #led(partition: number): LocalPartition | null {
    const { broker, topic } = this.#parts
    if (this.#isStopped) return null
    const led = broker.led(broker.clusterView.image.topic(topic), partition)
    return 'refused' in led ? null : led.hosted
  }

  /**
   * Looks at the shards whenever the metadata changes. Clients that wait here learn at once that another node leads now. The others are
   * loaded even if no client asks: old transactions have to end, and groups that nobody reads for any more show in the metrics.
   */
  #watchMetadata(): void {
    this.#parts.broker.whenMetadata(() => {
      this.#all()
      if (!this.#isStopped) this.#watchMetadata()
    })
  }

  #sweepLater(): Timer {
    return this.#parts.clock.timer(SWEEP_MS, () => {
      const { clock, broker } = this.#parts
      const now = clock.epoch() - broker.clusterView.clockAheadMs
      for (const shard of this.#shards.values()) if (shard.log.isLoaded) shard.sweep(now)
      this.#sweep = this.#sweepLater()
    })
  }

  stop(): void {
    this.#isStopped = true
    this.#sweep.cancel()
    for (const shard of this.#shards.values()) shard.log.resign()
  }
}
