import { within } from '../../shared/io/clock.ts'
import { shareRulesOf } from '../../shared/metadata/share-config.ts'
import { COPY_OF } from '../../shared/metadata/topic-config.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import type { SharePartitionKey } from '../../shared/protocol/kafka/share-records.ts'
import * as messages from '../../shared/protocol/peers/messages.ts'
import type { JobCounters } from '../attempts/job-counters.ts'
import { newJobCounters } from '../attempts/job-counters.ts'
import type { Broker, Refusal } from '../broker/broker.ts'
import type { LocalPartition } from '../broker/local-partition.ts'
import { isUnreadable } from '../broker/partition-reads.ts'
import type { ShareStore } from '../coordinators/groups/share/share-store.ts'
import { changeIn } from '../coordinators/groups/share/stored-shares.ts'
import { BatchCache } from '../delivery/batch-cache.ts'
import { JobMemory } from '../shares/job-memory.ts'
import { ShareState } from '../shares/share-state.ts'
import { DeadLetters, type DeadLettersParts } from './dead-letters.ts'
import { SharePartitionLeader } from './share-partition-leader.ts'
import { StateWriter } from './state-writer.ts'

/** A load that takes longer holds up nobody: callers hear that the share is not ready. */
const LOAD_MS_MAX = 500

export type ShareLeadersParts = DeadLettersParts & {
  readonly shareStore: ShareStore
  /** Memory for unfinished jobs, and for the batches that were read last. */
  readonly budgets: { readonly jobBytes: number; readonly jobBatchBytes: number }
}

/**
 * Reason why a share partition is not served here and now. `noState`: the group has not begun there, and was not to.
 * `notReady`: this leader is new, or the coordinator does not answer.
 */
export type NoShare = Refusal | { readonly refused: 'unknownGroup' | 'noState' | 'notReady' }

const NOT_READY: NoShare = { refused: 'notReady' }

/** The share partitions that this node leads. Each is loaded when it is first asked for. */
export class ShareLeaders {
  readonly broker: Broker
  /** What has happened here to the jobs of each group, while this node leads a partition of it. */
  readonly counters = new Map<string, JobCounters>()
  readonly memory: JobMemory
  readonly #shares = new Map<string, SharePartitionLeader>()
  readonly #loading = new Map<
    string,
    { readonly begins: boolean; readonly inTime: Promise<SharePartitionLeader | NoShare> }
  >()
  #last: SharePartitionLeader | undefined
  readonly #writer: StateWriter
  readonly #cache: BatchCache
  readonly letters: DeadLetters
  #stopWatching: (() => void) | null = null
  #isStopped = false

  constructor(parts: ShareLeadersParts) {
    const { broker } = parts
    this.broker = broker
    this.memory = new JobMemory(parts.budgets.jobBytes)
    this.#writer = new StateWriter(broker, parts.shareStore)
    this.#cache = new BatchCache(broker.clock, parts.budgets.jobBatchBytes)
    this.letters = new DeadLetters(parts)

    broker.peers.serve(messages.remindOfShares, async ({ partitions }) => {
      await Promise.all(partitions.map(key => this.#remind(key)))
      return {}
    })
  }

  get shares(): Iterable<SharePartitionLeader> {
    return this.#shares.values()
  }

  /** Returns a share partition if it is loaded. */
  loaded(key: SharePartitionKey): SharePartitionLeader | undefined {
    const last = this.#last?.key
    const isLast =
      last?.partition === key.partition && last.group === key.group && last.topicId === key.topicId
    const share = isLast ? this.#last : this.#shares.get(nameOf(key))
    this.#last = share
    if (share === undefined || share.isOurs) return share
    share.end()
    return undefined
  }

  /** Returns a share partition. `begins`: if the group has no state there, it gets one by `share.auto.offset.reset`. */
  share(
    key: SharePartitionKey,
    begins: boolean,
  ): SharePartitionLeader | NoShare | Promise<SharePartitionLeader | NoShare> {
    const led = this.broker.led(this.broker.clusterView.image.topicById(key.topicId), key.partition)
    if ('refused' in led) return led
    const known = this.loaded(key)
    if (known !== undefined) return known
    const name = nameOf(key)
    if (this.#isStopped) return NOT_READY

    const loading = this.#loading.get(name)
    if (loading !== undefined)
      return loading.begins || !begins
        ? loading.inTime
        : loading.inTime.then(found =>
            'refused' in found && found.refused === 'noState' ? this.share(key, true) : found,
          )
    const load = this.#load(key, led.hosted, begins).finally(() => this.#loading.delete(name))
    const inTime = within(load, LOAD_MS_MAX, this.broker.clock, NOT_READY)
    this.#loading.set(name, { begins, inTime })
    return inTime
  }

  async #load(
    { group, topicId, partition }: SharePartitionKey,
    hosted: LocalPartition,
    begins: boolean,
  ): Promise<SharePartitionLeader | NoShare> {
    const { broker } = this
    const key = { group, topicId, partition }
    const { leaderEpoch } = hosted
    const start = begins ? await this.#firstOffset(hosted, group) : null
    const coordinator = broker.peerClient.coordinatorOf(group)
    if (coordinator === 'noPartition') return { refused: 'unknownGroup' }
    if (coordinator === 'noLeader') return NOT_READY

    const answer = await broker.peerClient.ask(coordinator, messages.loadShare, {
      ...key,
      leaderEpoch,
      start: start ?? -1,
    })
    if (answer?.errorCode === KAFKA_ERRORS.GROUP_ID_NOT_FOUND) return { refused: 'unknownGroup' }
    const isSameReign = hosted.isLeader && hosted.leaderEpoch === leaderEpoch && !this.#isStopped
    if (answer?.errorCode !== KAFKA_ERRORS.NONE || !isSameReign) return NOT_READY
    if (answer.state === null) return begins ? NOT_READY : { refused: 'noState' }
    return this.#lead(key, hosted, new ShareState(changeIn(answer.state)), answer.version)
  }

  /** Returns where the group would begin; null: that is not known now. */
  async #firstOffset(hosted: LocalPartition, group: string): Promise<number | null> {
    const { startsAt, readsCommitted } = shareRulesOf(this.broker.clusterView.image.cluster, group)
    if (startsAt === 'earliest') return hosted.start
    if (!hosted.knowsCommitted) return null
    const upTo = readsCommitted ? 'lastStableOffset' : 'highWatermark'
    const end = hosted.offsetOf(upTo)
    if (startsAt === 'latest') return end
    const found = await hosted.offsetForTime(Math.max(0, this.broker.expiryClock.epoch() - startsAt), upTo)
    return isUnreadable(found) ? null : found.kind === 'found' ? found.offset : end
  }

  #lead(
    key: SharePartitionKey,
    hosted: LocalPartition,
    state: ShareState,
    version: number,
  ): SharePartitionLeader | NoShare {
    const counters = this.counters.get(key.group) ?? newJobCounters()
    this.counters.set(key.group, counters)
    const share = new SharePartitionLeader(
      key,
      hosted,
      { state, version },
      {
        broker: this.broker,
        writer: this.#writer,
        cache: this.#cache,
        counters,
        memory: this.memory,
        hasDead: one => void this.letters.write(one),
        ended: () => {
          this.#shares.delete(nameOf(key))
          this.#last = undefined
        },
      },
    )
    if (share.isOver) return NOT_READY
    this.#shares.set(nameOf(key), share)
    this.#watchMetadata()
    return share
  }

  #watchMetadata(): void {
    this.#stopWatching ??= this.broker.whenMetadata(changed => {
      this.#stopWatching = null
      // Else a thousand new queues would each cost a look at all the others.
      if (changed?.values().every(group => !this.counters.has(group))) return this.#watchMetadata()
      for (const share of this.#shares.values()) share.metadataChanged()
      const groups = new Set(this.#shares.values().map(({ key }) => key.group))
      for (const group of this.counters.keys()) if (!groups.has(group)) this.counters.delete(group)
      if (this.#shares.size > 0) this.#watchMetadata()
    })
  }

  /** A write finds out whether the state here is still the stored one. */
  async #remind(key: SharePartitionKey): Promise<void> {
    await this.#loading.get(nameOf(key))?.inTime
    const share = this.loaded(key)
    if (share === undefined) await this.share(key, false)
    else await share.commit()
  }

  /** {@link RetentionParts.unfinishedFrom} */
  async unfinishedFrom(hosted: LocalPartition, group: string): Promise<() => number> {
    // A copy gets its groups after its records.
    if (this.broker.clusterView.image.topicById(hosted.topicId)?.config[COPY_OF]) return () => 0
    const share = await this.share({ group, topicId: hosted.topicId, partition: hosted.id }, false)
    if ('refused' in share) return () => (share.refused === 'unknownGroup' ? Number.POSITIVE_INFINITY : 0)
    const { state } = share.partition
    const start = state.start
    const isCommitted = await share.commit()
    // A redrive may have opened an earlier record since.
    return () => (isCommitted && share.isOurs ? Math.min(start, state.start) : 0)
  }

  /** {@link SharePartition.extendLocks} */
  extendLocks(ms: number): void {
    for (const share of this.#shares.values()) {
      share.partition.extendLocks(ms)
      share.changed()
    }
  }

  stop(): void {
    this.#isStopped = true
    this.#stopWatching?.()
    for (const share of this.#shares.values()) share.end()
  }
}

function nameOf({ group, topicId, partition }: SharePartitionKey): string {
  return `${topicId} ${partition} ${group}`
}
