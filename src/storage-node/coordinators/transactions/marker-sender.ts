import { backoffMs } from 'dmq-wire/base/backoff'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import { type Clock, sleep } from '../../../shared/io/clock.ts'
import type { EndMarker } from '../../../shared/protocol/kafka/end-marker.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import type { Partitions } from '../../transactions/transaction.ts'

const RETRY_MS = { first: 20, max: 1_000 }

/** Tells partitions how their transactions have ended, again and again until all of them know. */
export class MarkerSender {
  readonly #broker: Broker
  readonly #clock: Clock

  constructor(broker: Broker, clock: Clock) {
    this.#broker = broker
    this.#clock = clock
  }

  /** Resolves when the marker is committed in every partition that still exists, or this node coordinates the transaction no more. */
  async send(marker: EndMarker, partitions: Partitions, isOver: () => boolean): Promise<void> {
    let left = [...partitions].flatMap(([topic, some]) =>
      Array.from(some, partition => ({ topic, partition })),
    )
    for (let pauses = 0; !isOver(); pauses++) {
      left = await this.#tellLeaders(marker, left)
      if (left.length === 0) return
      await sleep(this.#clock, backoffMs(RETRY_MS, pauses))
    }
  }

  /** Resolves with the partitions that do not have the marker yet. */
  async #tellLeaders(marker: EndMarker, targets: readonly TopicPartition[]): Promise<TopicPartition[]> {
    const { image } = this.#broker.clusterView
    const rowOf = ({ topic, partition }: TopicPartition) => image.topic(topic)?.rows[partition]
    const existing = targets.filter(target => rowOf(target) !== undefined)
    const byLeader = Map.groupBy(existing, target => image.partition(rowOf(target)!).leader)
    const left = Array.from(byLeader, ([leader, some]) =>
      leader === null ? some : this.#tell(leader, marker, some),
    )
    return (await Promise.all(left)).flat()
  }

  async #tell(
    leader: number,
    marker: EndMarker,
    targets: readonly TopicPartition[],
  ): Promise<readonly TopicPartition[]> {
    const byTopic = Map.groupBy(targets, ({ topic }) => topic)
    const topics = Array.from(byTopic, ([name, some]) => ({
      name,
      partitionIndexes: some.map(({ partition }) => partition),
    }))
    const request = { ...marker, transactionResult: marker.isCommitted, transactionVersion: 0, topics }
    const answer = await this.#broker.peerClient.ask(leader, messages.writeMarkers, { markers: [request] })

    if (answer === null) return targets
    return answer.markers.flatMap(({ topics }) =>
      topics.flatMap(({ name, partitions }) =>
        partitions
          .filter(({ errorCode }) => errorCode !== KAFKA_ERRORS.NONE)
          .map(({ partitionIndex }) => ({ topic: name, partition: partitionIndex })),
      ),
    )
  }
}
