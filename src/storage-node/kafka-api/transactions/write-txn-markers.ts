// WriteTxnMarkers, versions 1 and 2, for operators (KIP-664). Coordinators send their markers as messages between nodes.
// Kafka also stores a marker that ends no transaction. DMQ does not, so none can get into a log that only the nodes write.

import { onCluster } from 'dmq-wire/security/acl'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { writeTxnMarkers } from '../../../shared/protocol/kafka/apis/write-txn-markers.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { codeOf } from '../refusal.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'
import { type Guard, guardWhole } from '../rights.ts'

type Marker = RequestOf<typeof writeTxnMarkers>['markers'][number]

/** From this `transaction.version` on, each marker raises the producer's epoch (KIP-890). */
const RAISES_EPOCH_FROM = 2
const EPOCH_MAX = 2 ** 15 - 1

/** Either permission will do: that of Kafka's brokers, or that of an operator. */
const guard: Guard<typeof writeTxnMarkers> = (request, guarding) => {
  const ofBrokers = onCluster('CLUSTER_ACTION')
  return guardWhole(request, guarding, [
    guarding.access.isGranted(ofBrokers) ? ofBrokers : onCluster('ALTER'),
  ])
}

export const handleWriteTxnMarkers = handler(writeTxnMarkers, guard, async (context, { markers }) => {
  refuseRepeatedPartitions(
    markers.flatMap(({ topics }) => topics),
    each => each.partitionIndexes,
  )
  const answerFor = async (marker: Marker, { name, partitionIndexes }: Marker['topics'][number]) => {
    const outcomes = partitionIndexes.map(async partitionIndex => ({
      partitionIndex,
      errorCode: await endTransaction(context, name, partitionIndex, marker),
    }))
    return { name, partitions: await Promise.all(outcomes) }
  }
  const answers = markers.map(async marker => ({
    producerId: marker.producerId,
    topics: await Promise.all(marker.topics.map(topic => answerFor(marker, topic))),
  }))
  return { markers: await Promise.all(answers) }
})

async function endTransaction(
  { broker, markers }: KafkaContext,
  topic: string,
  partition: number,
  marker: Marker,
): Promise<number> {
  const led = broker.led(broker.clusterView.image.topic(topic), partition)
  if ('refused' in led) return codeOf(led)
  const { hosted } = led
  const fault = epochFault(hosted, marker)
  if (fault !== null) return fault

  const { producerId, producerEpoch, coordinatorEpoch, transactionResult: isCommitted } = marker
  // One in doubt comes first, as in DescribeProducers. A marker at the end of the log would end the producer's next transaction instead.
  const hanging = hosted.unendedTransactions().find(one => one.producerId === producerId)
  if (hanging === undefined) return KAFKA_ERRORS.NONE
  if (!hanging.isInDoubt)
    return markers.write(topic, partition, { producerId, producerEpoch, coordinatorEpoch, isCommitted })
  const isDecided = await broker.doubts.decide(hosted, hanging.first, isCommitted)
  // The first attempt often only closes a segment. After this error Kafka's tool tries again.
  return isDecided ? KAFKA_ERRORS.NONE : KAFKA_ERRORS.REPLICA_NOT_AVAILABLE
}

function epochFault(hosted: LocalPartition, marker: Marker): number | null {
  const { producerId, producerEpoch, transactionVersion } = marker
  const open = hosted.openTransactionOf(producerId)
  const known = hosted.producerStatus(producerId)
  // The offsets of a transaction have no sequence, so their partition knows the epoch only from the transaction.
  const epoch = Math.max(known.epoch, open?.epoch ?? -1)
  const mustRaise = transactionVersion >= RAISES_EPOCH_FROM && open !== undefined && epoch < EPOCH_MAX
  if (producerEpoch < epoch + (mustRaise ? 1 : 0)) return KAFKA_ERRORS.INVALID_PRODUCER_EPOCH
  return marker.coordinatorEpoch < (known.coordinatorEpoch ?? -1)
    ? KAFKA_ERRORS.TRANSACTION_COORDINATOR_FENCED
    : null
}
