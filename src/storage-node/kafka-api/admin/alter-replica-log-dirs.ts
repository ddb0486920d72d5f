import { onCluster } from 'dmq-wire/security/acl'
import { alterReplicaLogDirs } from '../../../shared/protocol/kafka/apis/alter-replica-log-dirs.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler, type KafkaContext } from '../handler.ts'

/** A broker has one folder. A replica that is to move there is there already, and no other folder is known. */
export const handleAlterReplicaLogDirs = handler(
  alterReplicaLogDirs,
  onCluster('ALTER'),
  (context, { dirs }) => ({
    throttleTimeMs: 0,
    results: dirs.flatMap(({ path, topics }) =>
      topics.map(({ name: topicName, partitions }) => ({
        topicName,
        partitions: partitions.map(partitionIndex => ({
          partitionIndex,
          errorCode: errorCodeOf(context, path, topicName, partitionIndex),
        })),
      })),
    ),
  }),
)

function errorCodeOf({ broker, disk }: KafkaContext, path: string, topic: string, partition: number): number {
  if (path !== disk.folder) return KAFKA_ERRORS.LOG_DIR_NOT_FOUND
  const known = broker.clusterView.image.topic(topic)
  if (known?.rows[partition] === undefined) return KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
  const hosted = broker.hosted(known.id, partition)
  return hosted === undefined ? KAFKA_ERRORS.REPLICA_NOT_AVAILABLE : KAFKA_ERRORS.NONE
}
