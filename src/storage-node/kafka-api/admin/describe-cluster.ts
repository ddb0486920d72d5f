import { describeCluster } from '../../../shared/protocol/kafka/apis/describe-cluster.ts'
import { NO_OPERATIONS } from '../../../shared/protocol/kafka/apis/metadata.ts'
import { handler } from '../handler.ts'
import { NO_PERMISSION } from '../rights.ts'
import { DONE, type Outcome, refusal } from './controller-change.ts'
import { brokersOf, clusterOperations } from './metadata.ts'

const BROKERS = 1
const CONTROLLERS = 2

export const handleDescribeCluster = handler(
  describeCluster,
  NO_PERMISSION,
  (
    { broker: { clusterView } },
    { endpointType, includeClusterAuthorizedOperations },
    { client, access },
  ) => ({
    throttleTimeMs: 0,
    ...outcomeFor(endpointType),
    endpointType: BROKERS,
    clusterId: clusterView.clusterId ?? '',
    // Any broker takes administrative requests, as in Metadata.
    controllerId: clusterView.brokerId,
    brokers: brokersOf(clusterView.image, client.listener).map(({ nodeId, ...rest }) => ({
      brokerId: nodeId,
      ...rest,
      isFenced: false,
    })),
    clusterAuthorizedOperations: includeClusterAuthorizedOperations
      ? clusterOperations(access)
      : NO_OPERATIONS,
  }),
)

function outcomeFor(endpointType: number): Outcome {
  if (endpointType === BROKERS) return DONE
  const error = endpointType === CONTROLLERS ? 'MISMATCHED_ENDPOINT_TYPE' : 'UNSUPPORTED_ENDPOINT_TYPE'
  return refusal(
    error,
    `endpoint type ${endpointType} was asked for; this is a broker, and controllers are asked over REST`,
  )
}
