import { type Timer, within } from '../../../../shared/io/clock.ts'
import { COPY_OF } from '../../../../shared/metadata/topic-config.ts'
import { KAFKA_ERRORS } from '../../../../shared/protocol/kafka/error-codes.ts'
import type { SharePartitionKey } from '../../../../shared/protocol/kafka/share-records.ts'
import * as messages from '../../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../../broker/broker.ts'
import { roomForGroup } from '../../../queues/job-memory.ts'
import { UNFINISHED_MAX } from '../../../queues/share-partition.ts'
import { JOB_BYTES } from '../../../queues/share-state.ts'
import type { Shards } from '../../runtime/shards.ts'
import type { GroupShard } from '../group-shard.ts'
import type { KeptShareGroup } from './share-groups.ts'
import { type KeptShare, NOT_LOADED } from './share-groups.ts'

/** Time between two looks for jobs that no leader has loaded. */
const LOOK_MS = 2_000
/** A reset does not wait longer for a leader: it is fenced anyway. */
const REMIND_MS_MAX = 1_000

/** The coordinator's end of the exchange with the leaders of share partitions. They decide, and it stores. */
export class ShareStore {
  readonly #broker: Broker
  readonly #shards: () => Shards<GroupShard>
  readonly #bytesMax: number
  #timer: Timer | null = null
  #isStopped = false

  constructor(broker: Broker, shards: () => Shards<GroupShard>, bytesMax = Number.POSITIVE_INFINITY) {
    this.#broker = broker
    this.#shards = shards
    this.#bytesMax = bytesMax

    broker.peers.serve(messages.loadShare, async ({ leaderEpoch, start, ...key }) => {
      const shard = await shards().shardOf(key.group)
      const loaded =
        typeof shard === 'string'
          ? shard
          : await shard.shares.load(key, leaderEpoch, start < 0 ? null : start)
      return typeof loaded === 'string'
        ? { errorCode: KAFKA_ERRORS[loaded], version: 0, state: null }
        : { errorCode: KAFKA_ERRORS.NONE, ...loaded }
    })
    broker.peers.serve(messages.writeShares, async ({ writes }) => {
      const shard = await shards().shardOf(writes[0]!.group)
      const refusal = (error: keyof typeof KAFKA_ERRORS) => ({
        errorCode: KAFKA_ERRORS[error],
        areTaken: [],
        isFull: false,
      })
      if (typeof shard === 'string') return refusal(shard)
      const areTaken = await shard.shares.write(writes)
      if (typeof areTaken === 'string') return refusal(areTaken)
      const used = this.#bytes
      const roomForJobs = writes.map(({ group }) =>
        Math.min(UNFINISHED_MAX, Math.floor(this.roomOf(shard.shares.group(group), used) / JOB_BYTES)),
      )
      return { errorCode: KAFKA_ERRORS.NONE, areTaken, isFull: used >= this.#bytesMax, roomForJobs }
    })
  }

  get #bytes(): number {
    return this.#shards().loaded.reduce((sum, { shares }) => sum + shares.bytes, 0)
  }

  /** True: the unfinished jobs of the groups that are coordinated here have used up their memory. */
  get isFull(): boolean {
    return this.#bytes >= this.#bytesMax
  }

  /** Returns how many more bytes of unfinished jobs a group may have. */
  roomOf(group: KeptShareGroup | undefined, used = this.#bytes): number {
    return roomForGroup(this.#bytesMax, used, group?.bytes ?? 0)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  statesAppeared(): void {
    if (this.#isStopped) return
    this.#timer ??= this.#broker.clock.timer(LOOK_MS, async () => {
      const groups = this.#shards().loaded.flatMap(({ shares }) => [...shares.groups])
      const shares = groups.flatMap(({ shares }) => [...shares.values()])
      await this.replaced(shares.filter(share => this.#isOrphan(share)).map(({ key }) => key))
      this.#timer = null
      if (groups.length > 0) this.statesAppeared()
    })
  }

  /**
   * True if its leader has not loaded it, and should though no worker makes it. Nobody else would end its locks or write its
   * letters. And a leader that has missed a reset, and has nothing to write, would go on telling workers that there is no job.
   */
  #isOrphan({ key, state, leaderEpoch }: KeptShare): boolean {
    if (state.jobs.size === 0 && leaderEpoch !== NOT_LOADED) return false
    const isCopy = this.#broker.clusterView.image.topicById(key.topicId)?.config[COPY_OF]
    return !isCopy && (this.#partitionOf(key)?.leaderEpoch ?? NOT_LOADED) > leaderEpoch
  }

  #partitionOf({ topicId, partition }: SharePartitionKey) {
    const { image } = this.#broker.clusterView
    const row = image.topicById(topicId)?.rows[partition]
    return row === undefined ? undefined : image.partition(row)
  }

  async replaced(keys: readonly SharePartitionKey[]): Promise<void> {
    if (keys.length === 0) return
    const { peerClient, clock } = this.#broker
    const byLeader = Map.groupBy(keys, key => this.#partitionOf(key)?.leader ?? null)
    const reminding = Array.from(byLeader, ([leader, partitions]) =>
      peerClient.ask(leader, messages.remindOfShares, { partitions }),
    )
    await within<unknown>(Promise.all(reminding), REMIND_MS_MAX, clock, null)
  }
}
