import { type Timer, timeoutOf, within } from '../../../../shared/io/clock.ts'
import { COPY_OF } from '../../../../shared/metadata/topic-config.ts'
import { KAFKA_ERRORS } from '../../../../shared/protocol/kafka/error-codes.ts'
import type { SharePartitionKey } from '../../../../shared/protocol/kafka/share-records.ts'
import type { ResponseIn } from '../../../../shared/protocol/peers/message.ts'
import * as messages from '../../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../../broker/broker.ts'
import { COMMIT_TIMEOUT_MS } from '../../../broker/peer-client.ts'
import { capacityForGroup } from '../../../shares/job-memory.ts'
import { UNFINISHED_MAX } from '../../../shares/share-partition.ts'
import { JOB_BYTES } from '../../../shares/share-state.ts'
import type { Shards } from '../../runtime/shards.ts'
import type { GroupShard } from '../group-shard.ts'
import { type LoadedShare, type LoadedShareGroup, NOT_LOADED, type ShareWrite } from './share-groups.ts'

/** Time between two looks for jobs that no leader has loaded. */
const LOOK_MS = 2_000
/** A reset does not wait longer for a leader: it is fenced anyway. */
const REMIND_MS_MAX = 1_000

export type Stored = ResponseIn<typeof messages.writeShares>

function refusal(error: keyof typeof KAFKA_ERRORS): Stored {
  return { errorCode: KAFKA_ERRORS[error], areTaken: [], isFull: false }
}

function bytesOfJobs({ shares }: GroupShard): number {
  return shares.bytes
}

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
      if (typeof shard === 'string') return refusal(shard)
      const writing = new Promise<Stored>(resolve => this.#write(shard, writes, resolve))
      return within(
        writing,
        timeoutOf(broker.clock, COMMIT_TIMEOUT_MS),
        broker.timeouts,
        refusal('COORDINATOR_NOT_AVAILABLE'),
      )
    })
  }

  /**
   * Stores the changes of leaders on this node. Returns false if their coordinator is not loaded here. Otherwise `done` is called
   * when they are committed, or when this node coordinates no more.
   */
  writeHere(writes: readonly ShareWrite[], done: (stored: Stored) => void): boolean {
    const shard = this.#shards().shardNow(writes[0]!.group)
    if (typeof shard === 'string' || !shard.log.isLoaded) return false
    this.#write(shard, writes, done)
    return true
  }

  #write({ shares }: GroupShard, writes: readonly ShareWrite[], done: (stored: Stored) => void): void {
    shares.write(writes, areTaken => {
      if (typeof areTaken === 'string') return done(refusal(areTaken))
      const used = this.#bytes
      const spaceForJobs = writes.map(({ group }) =>
        Math.min(UNFINISHED_MAX, Math.floor(this.spaceOf(shares.group(group), used) / JOB_BYTES)),
      )
      done({ errorCode: KAFKA_ERRORS.NONE, areTaken, isFull: used >= this.#bytesMax, spaceForJobs })
    })
  }

  get #bytes(): number {
    return this.#shards().sumOfLoaded(bytesOfJobs)
  }

  /** True: the unfinished jobs of the groups that are coordinated here have used up their memory. */
  get isFull(): boolean {
    return this.#bytes >= this.#bytesMax
  }

  /** Returns how many more bytes of unfinished jobs a group may have. */
  spaceOf(group: LoadedShareGroup | undefined, used = this.#bytes): number {
    return capacityForGroup(this.#bytesMax, used, group?.bytes ?? 0)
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
  #isOrphan({ key, state, leaderEpoch }: LoadedShare): boolean {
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
