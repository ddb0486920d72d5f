import { describeCluster } from '../../../protocol/kafka/apis/describe-cluster.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'
import { allowedIfAsked } from '../security/authorized-operations.ts'
import { brokersOf } from './metadata.ts'

const BROKERS = 1

export const handleDescribeCluster = handler(
  describeCluster,
  ({ broker: { place } }, { endpointType, includeClusterAuthorizedOperations }, { client }) => ({
    throttleTimeMs: 0,
    errorCode: endpointType === BROKERS ? KAFKA_ERRORS.NONE : KAFKA_ERRORS.UNSUPPORTED_ENDPOINT_TYPE,
    errorMessage: endpointType === BROKERS ? null : 'controllers are asked over REST',
    endpointType: BROKERS,
    clusterId: place.clusterId ?? '',
    // Any broker takes administrative requests, as in Metadata.
    controllerId: place.brokerId,
    brokers: brokersOf(place.image, client.listener).map(({ nodeId, ...rest }) => ({
      brokerId: nodeId,
      ...rest,
      isFenced: false,
    })),
    clusterAuthorizedOperations: allowedIfAsked(includeClusterAuthorizedOperations, 'cluster'),
  }),
)
