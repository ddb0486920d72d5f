import type { Api } from '../../shared/protocol/kafka/apis/api.ts'
import { apiVersions } from '../../shared/protocol/kafka/apis/api-versions.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import { handleAlterConfigs, handleIncrementalAlterConfigs } from './admin/alter-configs.ts'
import { handleAlterReplicaLogDirs } from './admin/alter-replica-log-dirs.ts'
import { handleAlterClientQuotas, handleDescribeClientQuotas } from './admin/client-quotas.ts'
import { handleCreatePartitions } from './admin/create-partitions.ts'
import { handleCreateTopics } from './admin/create-topics.ts'
import { handleDeleteTopics } from './admin/delete-topics.ts'
import { handleDescribeCluster } from './admin/describe-cluster.ts'
import { handleDescribeConfigs } from './admin/describe-configs.ts'
import { handleDescribeLogDirs } from './admin/describe-log-dirs.ts'
import { handleDescribeQuorum } from './admin/describe-quorum.ts'
import { handleDescribeTopicPartitions } from './admin/describe-topic-partitions.ts'
import { handleElectLeaders } from './admin/elect-leaders.ts'
import { handleListConfigResources } from './admin/list-config-resources.ts'
import { handleMetadata } from './admin/metadata.ts'
import {
  handleAlterPartitionReassignments,
  handleListPartitionReassignments,
} from './admin/partition-reassignments.ts'
import { handleUnregisterBroker } from './admin/unregister-broker.ts'
import { featuresOf, handleUpdateFeatures } from './admin/update-features.ts'
import { handleConsumerGroupDescribe } from './groups/consumer-group-describe.ts'
import { handleConsumerGroupHeartbeat } from './groups/consumer-group-heartbeat.ts'
import { handleDeleteGroups } from './groups/delete-groups.ts'
import { handleDescribeGroups } from './groups/describe-groups.ts'
import { handleFindCoordinator } from './groups/find-coordinator.ts'
import { handleHeartbeat } from './groups/heartbeat.ts'
import { handleJoinGroup } from './groups/join-group.ts'
import { handleLeaveGroup } from './groups/leave-group.ts'
import { handleListGroups } from './groups/list-groups.ts'
import { handleOffsetCommit } from './groups/offset-commit.ts'
import { handleOffsetDelete } from './groups/offset-delete.ts'
import { handleOffsetFetch } from './groups/offset-fetch.ts'
import { handleSyncGroup } from './groups/sync-group.ts'
import { handler, type KafkaHandler } from './handler.ts'
import { handleSaslAuthenticate, handleSaslHandshake } from './login/sasl.ts'
import { handleDeleteRecords } from './records/delete-records.ts'
import { handleDescribeProducers } from './records/describe-producers.ts'
import { handleFetch } from './records/fetch.ts'
import { handleListOffsets } from './records/list-offsets.ts'
import { handleOffsetForLeaderEpoch } from './records/offset-for-leader-epoch.ts'
import { handleProduce } from './records/produce.ts'
import { NO_PERMISSION } from './rights.ts'
import { handleCreateAcls, handleDeleteAcls, handleDescribeAcls } from './security/acls.ts'
import {
  handleAlterUserScramCredentials,
  handleDescribeUserScramCredentials,
} from './security/scram-credentials.ts'
import {
  handleAlterShareGroupOffsets,
  handleDeleteShareGroupOffsets,
} from './share/change-share-group-offsets.ts'
import { handleDescribeShareGroupOffsets } from './share/describe-share-group-offsets.ts'
import { handleShareAcknowledge } from './share/share-acknowledge.ts'
import { handleShareFetch } from './share/share-fetch.ts'
import { handleShareGroupDescribe } from './share/share-group-describe.ts'
import { handleShareGroupHeartbeat } from './share/share-group-heartbeat.ts'
import { TOKEN_APIS } from './switched-off/delegation-tokens.ts'
import { OTHER_GROUP_APIS } from './switched-off/groups.ts'
import { QUORUM_APIS } from './switched-off/quorum.ts'
import { handleAddOffsetsToTxn } from './transactions/add-offsets-to-txn.ts'
import { handleAddPartitionsToTxn } from './transactions/add-partitions-to-txn.ts'
import { handleDescribeTransactions, handleListTransactions } from './transactions/describe-transactions.ts'
import { handleEndTxn } from './transactions/end-txn.ts'
import { handleInitProducerId } from './transactions/init-producer-id.ts'
import { handleTxnOffsetCommit } from './transactions/txn-offset-commit.ts'
import { handleWriteTxnMarkers } from './transactions/write-txn-markers.ts'

const handleApiVersions = handler(
  apiVersions,
  NO_PERMISSION,
  ({ broker: { clusterView } }, { clusterId = null, nodeId = -1 }) => {
    const answer = {
      apiKeys: LISTED.map(({ api }) => rowOf(api)),
      throttleTimeMs: 0,
      ...featuresOf(clusterView.image),
    }
    if ((clusterId === null) !== (nodeId === -1))
      return { ...answer, errorCode: KAFKA_ERRORS.INVALID_REQUEST }
    // The client has an address that now belongs to another broker (KIP-1242).
    const isLost =
      clusterId !== null &&
      (nodeId !== clusterView.brokerId || clusterId !== (clusterView.clusterId ?? clusterId))
    return { ...answer, errorCode: isLost ? KAFKA_ERRORS.REBOOTSTRAP_REQUIRED : KAFKA_ERRORS.NONE }
  },
)

/** The APIs that are served. Each handler says which rights it needs. */
export const SERVED: readonly KafkaHandler[] = [
  handleProduce,
  handleFetch,
  handleListOffsets,
  handleOffsetForLeaderEpoch,
  handleDeleteRecords,
  handleDescribeProducers,
  handleApiVersions,

  handleMetadata,
  handleDescribeTopicPartitions,
  handleCreateTopics,
  handleDeleteTopics,
  handleCreatePartitions,
  handleDescribeConfigs,
  handleAlterConfigs,
  handleIncrementalAlterConfigs,
  handleListConfigResources,

  handleFindCoordinator,
  handleJoinGroup,
  handleSyncGroup,
  handleHeartbeat,
  handleLeaveGroup,
  handleConsumerGroupHeartbeat,
  handleOffsetCommit,
  handleOffsetFetch,
  handleOffsetDelete,
  handleDescribeGroups,
  handleConsumerGroupDescribe,
  handleListGroups,
  handleDeleteGroups,

  handleShareGroupHeartbeat,
  handleShareGroupDescribe,
  handleShareFetch,
  handleShareAcknowledge,
  handleDescribeShareGroupOffsets,
  handleAlterShareGroupOffsets,
  handleDeleteShareGroupOffsets,

  handleInitProducerId,
  handleAddPartitionsToTxn,
  handleAddOffsetsToTxn,
  handleEndTxn,
  handleTxnOffsetCommit,
  handleWriteTxnMarkers,
  handleDescribeTransactions,
  handleListTransactions,

  handleSaslHandshake,
  handleSaslAuthenticate,
  handleDescribeCluster,
  handleDescribeLogDirs,
  handleAlterReplicaLogDirs,
  handleDescribeQuorum,
  handleUnregisterBroker,
  handleUpdateFeatures,
  handleElectLeaders,
  handleAlterPartitionReassignments,
  handleListPartitionReassignments,
  handleDescribeClientQuotas,
  handleAlterClientQuotas,

  handleDescribeAcls,
  handleCreateAcls,
  handleDeleteAcls,
  handleDescribeUserScramCredentials,
  handleAlterUserScramCredentials,
]

/**
 * The APIs that are advertised: those that are served, and those that Kafka lists even where they are switched off. Tools tell
 * Kafka's release from this list, and take a single gap for a release of many years ago.
 */
export const LISTED: readonly KafkaHandler[] = [...SERVED, ...TOKEN_APIS, ...QUORUM_APIS, ...OTHER_GROUP_APIS]

export function rowOf({ key, versions }: Pick<Api, 'key' | 'versions'>) {
  return { apiKey: key, minVersion: versions.min, maxVersion: versions.max }
}
