import { bool, i8, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'
import { NO_OPERATIONS } from './metadata.ts'

/** The cluster's id and its brokers. */
export const describeCluster = api({
  key: 60,
  name: 'DescribeCluster',
  versions: [0, 2],
  flexible: 0,
  request: {
    includeClusterAuthorizedOperations: bool,
    endpointType: i8.since(1).or(1),
    includeFencedBrokers: bool.since(2),
  },
  response: {
    throttleTimeMs: i32,
    errorCode: i16,
    errorMessage: text.nullable().or(null),
    endpointType: i8.since(1).or(1),
    clusterId: text,
    controllerId: i32.or(-1),
    brokers: list(
      struct({
        brokerId: i32,
        host: text,
        port: i32,
        rack: text.nullable().or(null),
        isFenced: bool.since(2),
      }),
    ),
    clusterAuthorizedOperations: i32.or(NO_OPERATIONS),
  },
})
