import { DmqError } from 'dmq-wire/base/errors'
import type { Clock } from '../../../shared/io/clock.ts'
import { nextTurn } from '../../../shared/io/in-steps.ts'
import {
  namedTwice,
  type ReplicasChange,
  waitOrCancel,
} from '../../../shared/metadata/commands/alter-replicas.ts'
import type { Rejection } from '../../../shared/metadata/decision.ts'
import type { Image, TopicPartition } from '../../../shared/metadata/image.ts'
import { minIsrChange } from '../../../shared/metadata/min-isr.ts'
import { MinIsrNotes } from '../../../shared/metadata/min-isr-notes.ts'
import { isWaiting, originalReplicas, removingReplicas } from '../../../shared/metadata/reassignment.ts'
import { bitOf, membersOf } from '../../../shared/metadata/replication.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import type { MetadataState } from '../../node/metadata-state.ts'
import { inParts, submitInParts } from '../in-parts.ts'
import { brokerLoads, type ResourcesOf } from '../placement/image-view.ts'
import { withReplicationFactor } from '../placement/replication-factor.ts'
import type { Intent, Proposer, Write } from '../proposer.ts'
import type { MoveThrottle } from './move-throttle.ts'

type Parts = {
  readonly proposer: Proposer
  readonly clock: Clock
  readonly metadata: MetadataState
  readonly resourcesOf: ResourcesOf
  readonly throttle: MoveThrottle
}

/** Progress of the move of one partition. */
export type MoveProgress = {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[]
  readonly target: readonly number[]
  readonly addingReplicas: readonly number[]
  readonly removingReplicas: readonly number[]
  readonly cause: string
  /** Start of the move. While it waits: the time of the request. */
  readonly startedAt: number
  readonly state: 'MOVING' | 'WAITING'
  /** Things that the move waits for, in words. */
  readonly waitsFor: readonly string[]
}

/** `rejection`: why the change was not done, or null. `unchanged`: there was nothing to do. */
export type AlterResult = { readonly rejection: Rejection | null; readonly unchanged: boolean }

/** Moves replicas for an operator. */
export class ReplicaMoves {
  readonly #parts: Parts

  constructor(parts: Parts) {
    this.#parts = parts
  }

  /** Begins moves, or lets them wait for their turn; `replicas` null cancels one. Returns a result for each. */
  async alter(changes: readonly ReplicasChange[], write: Write): Promise<readonly AlterResult[]> {
    const { proposer } = this.#parts
    const results = new Map<ReplicasChange, AlterResult>()
    const parts = await submitInParts(proposer, write, firstOfEach(changes), some => this.#intent(some))
    for (const { some, outcome } of parts) {
      const { results: rejections = [], unchanged = [] } = outcome
      const idle = new Set(unchanged)
      for (const [i, change] of some.entries())
        results.set(change, { rejection: rejections[i] ?? null, unchanged: idle.has(i) })
    }
    return changes.map(change => results.get(change) ?? { rejection: namedTwice(change), unchanged: false })
  }

  /** Gives every partition of a topic more replicas, or fewer. Nothing begins unless all of them can have so many. */
  async setReplicationFactor(topicName: string, replicationFactor: number, write: Write): Promise<void> {
    const { proposer, metadata } = this.#parts
    const refusal = proposer.isRepeat(write) ? null : await this.#refusal(topicName, replicationFactor)

    // The lists are made together, so that they spread over the brokers. A repeat makes those of the parts that are left.
    let left: ReplicasChange[] | undefined
    const ids = [...(metadata.image.topic(topicName)?.rows.keys() ?? [])]
    const parts = await submitInParts(proposer, write, ids, some => {
      if (refusal !== null) throw refusal
      left ??= this.#resized(topicName, replicationFactor, some[0])
      return this.#intent(left.splice(0, some.length))
    })

    // A change that came in between can still refuse some partitions: that must not look like success.
    assertAccepted(parts.flatMap(({ outcome }) => outcome.results ?? []))
  }

  /**
   * Returns why some partition cannot have this replication factor; null: all can. Checks a thousand partitions in each
   * turn of the event loop. Starts again if a broker has come or gone meanwhile.
   */
  async #refusal(topicName: string, replicationFactor: number): Promise<unknown> {
    const { proposer, clock } = this.#parts
    const brokers = this.#brokersText()
    try {
      for (const [i, some] of inParts(this.#resized(topicName, replicationFactor)).entries()) {
        if (i > 0) await nextTurn(clock)
        assertAccepted(proposer.check(this.#intent(some)).results ?? [])
      }
    } catch (error) {
      return error
    }
    return this.#brokersText() === brokers ? null : this.#refusal(topicName, replicationFactor)
  }

  #brokersText(): string {
    const { image } = this.#parts.metadata
    return image
      .brokers()
      .map(({ brokerId, status }) => `${brokerId} ${status}`)
      .join()
  }

  #intent(changes: readonly ReplicasChange[]): Intent {
    const { configured: movesMax } = this.#parts.throttle
    return { type: 'AlterReplicasCommand', cause: 'MANUAL', changes, movesMax }
  }

  /** Returns the changes for the partitions from `first` on. */
  #resized(topicName: string, replicationFactor: number, first = 0): ReplicasChange[] {
    const { image } = this.#parts.metadata
    const topic = image.topic(topicName)
    if (topic === undefined)
      throw new DmqError('UNKNOWN_TOPIC', `topic ${JSON.stringify(topicName)} does not exist`)

    const partitions = image.partitionsOf(topic).slice(first)
    const moving = partitions.find(({ reassignment }) => reassignment?.cause === 'MANUAL')
    if (moving !== undefined) throw beingMoved(topicName, moving)

    const lists = withReplicationFactor(
      { brokers: brokerLoads(image, this.#parts.resourcesOf) },
      partitions,
      replicationFactor,
    )
    return lists.map((replicas, i) => ({ topic: topicName, partition: first + i, replicas }))
  }
}

/**
 * Returns a function that says which of these moves change their partition's `min.insync.replicas`, counting only those that were
 * accepted. It must be made before the moves begin: one that copies nothing is done at once.
 */
export function minIsrNotesOf(
  image: Image,
  moves: readonly { readonly topic: string; readonly partition: number; readonly replicas: number }[],
): (isAccepted?: (position: number) => boolean) => string[] {
  const changes = moves.map(({ topic: name, partition, replicas }) => {
    const topic = image.topic(name)
    const row = topic?.rows[partition]
    if (topic === undefined || row === undefined) return null
    return minIsrChange(topic.config, image.cluster, originalReplicas(image.partition(row)).length, replicas)
  })
  return (isAccepted = () => true) => {
    const notes = new MinIsrNotes()
    for (const [i, { topic, partition }] of moves.entries())
      if (isAccepted(i)) notes.add(`${topic}-${partition}`, changes[i]!)
    return notes.texts()
  }
}

/** Returns the first change of each partition. */
export function firstOfEach(changes: readonly ReplicasChange[]): ReplicasChange[] {
  const seen = new Set<string>()
  return changes.filter(({ topic, partition }) => seen.size < seen.add(`${topic}-${partition}`).size)
}

/** Makes a change with the partition epoch it was decided on: other changes may be committed before it. */
export function changeOf(
  { topic, partition }: TopicPartition,
  replicas: readonly number[] | null,
): ReplicasChange {
  const { id, partitionEpoch } = partition
  return { topic: topic.name, topicId: topic.id, partition: id, partitionEpoch, replicas }
}

function assertAccepted(results: readonly (Rejection | null)[]): void {
  const refused = results.find(rejection => rejection !== null)
  if (refused !== undefined) throw new DmqError(refused.rejected, refused.message, refused.details)
}

function beingMoved(topic: string, partition: Partition): DmqError {
  const { id } = partition
  const state = isWaiting(partition) ? 'waits to be' : 'is being'
  return new DmqError(
    'REASSIGNMENT_IN_PROGRESS',
    ...waitOrCancel(`partition ${topic}-${id} ${state} moved.`, { topic, partition: id }),
  )
}

export function progressOf(image: Image, { topic, partition }: TopicPartition): MoveProgress {
  const { id, replicas, reassignment, isr } = partition
  const { target, adding, cause, startedAt } = reassignment!
  return {
    topic: topic.name,
    partition: id,
    replicas,
    target,
    addingReplicas: membersOf(replicas, adding),
    removingReplicas: removingReplicas(partition),
    cause,
    startedAt,
    state: isWaiting(partition) ? 'WAITING' : 'MOVING',
    waitsFor: isWaiting(partition)
      ? whyNotBegun(image, partition)
      : target.filter(id => (isr & bitOf(replicas, id)) === 0).map(id => whyNotInSync(image, id)),
  }
}

/** Returns what holds up this waiting move itself. If nothing does, other moves are first. */
function whyNotBegun(image: Image, { replicas, reassignment }: Partition): string[] {
  const away = reassignment!.target.filter(id => !replicas.includes(id) && !image.isActive(id))
  const why = [
    ...(image.cluster.movesMax === 0 ? ['moves are paused'] : []),
    ...away.map(id => whyNotInSync(image, id)),
  ]
  return why.length === 0 ? ['its turn'] : why
}

function whyNotInSync(image: Image, brokerId: number): string {
  const broker = image.broker(brokerId)
  if (broker === undefined) return `broker ${brokerId} is not registered any more`
  if (!image.isActive(brokerId)) return `broker ${brokerId} is ${broker.status}: ${broker.statusReason}`
  return `the replica on broker ${brokerId} has not caught up yet`
}
