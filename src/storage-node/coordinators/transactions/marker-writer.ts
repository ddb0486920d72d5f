import { GROUPS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import type { writeTxnMarkers } from '../../../shared/protocol/kafka/apis/write-txn-markers.ts'
import { type EndMarker, markerBatch } from '../../../shared/protocol/kafka/end-marker.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { Broker } from '../../broker/broker.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import type { GroupCoordinator } from '../groups/group-coordinator.ts'

type Markers = RequestOf<typeof writeTxnMarkers>['markers']

/** Ends transactions in the partitions that this node leads, as their coordinators say. */
export class MarkerWriter {
  readonly #broker: Broker
  readonly #groups: GroupCoordinator

  constructor(broker: Broker, groups: GroupCoordinator) {
    this.#broker = broker
    this.#groups = groups
  }

  /** Makes this node write markers from now on, as long as the process runs. */
  serve(): void {
    this.#broker.peers.serve(messages.writeMarkers, async ({ markers }) => ({
      markers: await this.#writeAll(markers),
    }))
  }

  #writeAll(markers: Markers) {
    return Promise.all(
      markers.map(async ({ topics, transactionResult: isCommitted, ...marker }) => ({
        producerId: marker.producerId,
        topics: await Promise.all(
          topics.map(each => this.#writeTopic(each.name, each.partitionIndexes, { ...marker, isCommitted })),
        ),
      })),
    )
  }

  async #writeTopic(name: string, partitionIndexes: readonly number[], marker: EndMarker) {
    const outcomes = partitionIndexes.map(async partitionIndex => ({
      partitionIndex,
      errorCode: await this.write(name, partitionIndex, marker),
    }))
    return { name, partitions: await Promise.all(outcomes) }
  }

  /** Resolves when the marker is committed, or with an error code. */
  async write(topic: string, partition: number, marker: EndMarker): Promise<number> {
    const { clusterView } = this.#broker
    const led = this.#broker.led(clusterView.image.topic(topic), partition)
    if ('refused' in led) return KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER

    const { hosted } = led
    const { epoch, coordinatorEpoch } = hosted.producerStatus(marker.producerId)
    if (marker.coordinatorEpoch < (coordinatorEpoch ?? -1)) return KAFKA_ERRORS.TRANSACTION_COORDINATOR_FENCED
    // The transaction of that epoch has ended here already.
    const isOpen = hosted.openTransactionOf(marker.producerId) !== undefined
    if (marker.producerEpoch < epoch && !isOpen) return KAFKA_ERRORS.NONE

    const isCommitted =
      topic === GROUPS_TOPIC ? await this.#endForGroups(partition, marker) : await this.#end(hosted, marker)
    return isCommitted ? KAFKA_ERRORS.NONE : KAFKA_ERRORS.NOT_ENOUGH_REPLICAS
  }

  #end(hosted: LocalPartition, marker: EndMarker): Promise<boolean> {
    const result = hosted.appendAsLeader(markerBatch(marker, this.#broker.clock.epoch()))
    if (result.kind !== 'appended') return Promise.resolve(false)
    return new Promise(resolve => hosted.whenCommitted(result.endOffset, resolve))
  }

  /** Ends a transaction in a partition of groups: they must know at once what has become of their offsets. */
  async #endForGroups(partition: number, marker: EndMarker): Promise<boolean> {
    const shard = await this.#groups.shardAt(partition)
    return typeof shard !== 'string' && shard.endTransaction(marker)
  }
}
