import { fetched } from '../protocol/kafka/apis/fetch.ts'
import { produced } from '../protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../protocol/kafka/error-codes.ts'
import { NO_UUID } from '../protocol/kafka/fields.ts'
import type { KafkaErrorName } from './types.ts'

/** Errors of Kafka's protocol by their names: those that this release answers, and others that clients know how to take. */
export const ERROR_CODES = {
  ...KAFKA_ERRORS,
  BROKER_NOT_AVAILABLE: 8,
  NETWORK_EXCEPTION: 13,
  RECORD_LIST_TOO_LARGE: 18,
  NOT_ENOUGH_REPLICAS_AFTER_APPEND: 20,
  INVALID_COMMIT_OFFSET_SIZE: 28,
  TOPIC_AUTHORIZATION_FAILED: 29,
  GROUP_AUTHORIZATION_FAILED: 30,
  CLUSTER_AUTHORIZATION_FAILED: 31,
  THROTTLING_QUOTA_EXCEEDED: 89,
} satisfies Record<KafkaErrorName | 'NONE', number>

type Topic = {
  readonly name: string
  readonly topicId?: string
  readonly partitions?: readonly (Numbered | number)[]
  readonly partitionIndexes?: readonly number[]
}
type Numbered = { readonly index?: number; readonly partition?: number; readonly partitionIndex?: number }

/** Fields of all kinds of requests, as far as answers repeat them. */
type Request = {
  readonly topics?: readonly Topic[] | null
  readonly memberId?: string
  readonly key?: string
  readonly coordinatorKeys?: readonly string[]
  readonly groups?: readonly (string | { readonly groupId: string })[]
  readonly groupsNames?: readonly string[]
  readonly groupIds?: readonly string[]
  readonly topicNames?: readonly string[]
  readonly resources?: readonly object[]
  readonly entries?: readonly object[]
}
type Refusal = (request: Request, errorCode: number) => object

/** An error for the whole request. Each API writes those of these fields that it has. */
const whole: Refusal = (_, errorCode) => ({
  throttleTimeMs: 0,
  errorCode,
  errorMessage: null,
  allowReplicationFactorChange: true,
  topics: [],
  nodes: [],
  entries: [],
  results: [],
  responses: [],
  resources: [],
  transactionStates: [],
  unknownStateFilters: [],
  producerId: -1,
  producerEpoch: -1,
})

/** Returns a refusal with the same error for each entry of a list. `asked` and `answered`: names of the list in the request, and in the answer. */
function perEntry(asked: keyof Request, answered: string, entry: object = {}): Refusal {
  return (request, errorCode) => ({
    throttleTimeMs: 0,
    [answered]: ((request[asked] ?? []) as readonly object[]).map(one => ({
      ...one,
      ...entry,
      errorCode,
      errorMessage: null,
    })),
  })
}

/** Returns a refusal with the same error for each partition of the request. `numberName`: the field for the partition's number in the answer. */
function perPartition(numberName: string, partition: object = {}): Refusal {
  return ({ topics }, errorCode) => ({
    throttleTimeMs: 0,
    errorCode: KAFKA_ERRORS.NONE,
    sessionId: 0,
    topics: (topics ?? []).map(({ partitions, partitionIndexes = [], ...topic }) => ({
      ...topic,
      partitions: (partitions ?? partitionIndexes).map(one => ({
        ...partition,
        [numberName]: numberOf(one),
        errorCode,
      })),
    })),
  })
}

function numberOf(one: Numbered | number): number {
  return typeof one === 'number' ? one : (one.index ?? one.partition ?? one.partitionIndex)!
}

const NO_GROUP = { groupState: '', protocolType: '', protocolData: '', members: [], authorizedOperations: 0 }

/** For each API, a function that refuses a request: the answer says that nothing was done, and has the given error code. */
export const REFUSALS = {
  Produce: perPartition('index', produced),
  Fetch: perPartition('partitionIndex', { ...fetched, highWatermark: -1 }),
  ListOffsets: perPartition('partitionIndex', { timestamp: -1, offset: -1, leaderEpoch: -1 }),
  OffsetForLeaderEpoch: perPartition('partition', { leaderEpoch: -1, endOffset: -1 }),
  DeleteRecords: perPartition('partitionIndex', { lowWatermark: -1 }),
  OffsetCommit: perPartition('partitionIndex'),
  TxnOffsetCommit: perPartition('partitionIndex'),
  // The versions of brokers have one code for the whole request.
  AddPartitionsToTxn: (request, errorCode) => ({
    ...perPartition('partitionIndex')(request, errorCode),
    errorCode,
    transactions: [],
  }),
  Heartbeat: whole,
  AddOffsetsToTxn: whole,
  EndTxn: whole,
  InitProducerId: whole,
  FindCoordinator({ key = '', coordinatorKeys = [] }, errorCode) {
    const nowhere = { nodeId: -1, host: '', port: -1, errorCode, errorMessage: null }
    return {
      throttleTimeMs: 0,
      ...nowhere,
      coordinators: coordinatorKeys.map(one => ({ key: one, ...nowhere })),
      key,
    }
  },
  JoinGroup: ({ memberId = '' }, errorCode) => ({
    throttleTimeMs: 0,
    errorCode,
    generationId: -1,
    protocolType: null,
    protocolName: '',
    leader: '',
    skipAssignment: false,
    memberId,
    members: [],
  }),
  SyncGroup: (_, errorCode) => ({
    throttleTimeMs: 0,
    errorCode,
    protocolType: null,
    protocolName: null,
    assignment: Buffer.alloc(0),
  }),
  LeaveGroup: (_, errorCode) => ({ throttleTimeMs: 0, errorCode, members: [] }),
  OffsetFetch: (request, errorCode) => ({
    ...perPartition('partitionIndex', { committedOffset: -1, committedLeaderEpoch: -1, metadata: null })(
      request,
      errorCode,
    ),
    errorCode,
    groups: (request.groups ?? []).map(group => ({ ...(group as object), topics: [], errorCode })),
  }),
  OffsetDelete: whole,
  ListGroups: (_, errorCode) => ({ throttleTimeMs: 0, errorCode, groups: [] }),
  DescribeGroups: ({ groups = [] }, errorCode) => ({
    throttleTimeMs: 0,
    groups: groups.map(groupId => ({ groupId, errorCode, errorMessage: null, ...NO_GROUP })),
  }),
  DeleteGroups: ({ groupsNames = [] }, errorCode) => ({
    throttleTimeMs: 0,
    results: groupsNames.map(groupId => ({ groupId, errorCode })),
  }),
  ConsumerGroupHeartbeat: ({ memberId = '' }, errorCode) => ({
    throttleTimeMs: 0,
    errorCode,
    errorMessage: null,
    memberId,
    memberEpoch: 0,
    heartbeatIntervalMs: 0,
    assignment: null,
  }),
  ConsumerGroupDescribe: ({ groupIds = [] }, errorCode) => ({
    throttleTimeMs: 0,
    groups: groupIds.map(groupId => ({
      groupId,
      errorCode,
      errorMessage: null,
      groupEpoch: 0,
      assignmentEpoch: 0,
      assignorName: '',
      ...NO_GROUP,
    })),
  }),
  CreateTopics: perEntry('topics', 'topics', {
    topicId: NO_UUID,
    topicConfigErrorCode: 0,
    numPartitions: -1,
    replicationFactor: -1,
    configs: [],
  }),
  DeleteTopics: ({ topics, topicNames = [] }, errorCode) => ({
    throttleTimeMs: 0,
    responses: [...(topics ?? []), ...topicNames.map(name => ({ name, topicId: NO_UUID }))].map(topic => ({
      ...topic,
      errorCode,
      errorMessage: null,
    })),
  }),
  CreatePartitions: perEntry('topics', 'results'),
  DescribeConfigs: perEntry('resources', 'results', { configs: [] }),
  AlterConfigs: perEntry('resources', 'responses'),
  IncrementalAlterConfigs: perEntry('resources', 'responses'),
  DescribeCluster: (_, errorCode) => ({
    throttleTimeMs: 0,
    errorCode,
    errorMessage: null,
    endpointType: 1,
    clusterId: '',
    controllerId: -1,
    brokers: [],
    clusterAuthorizedOperations: 0,
  }),
  DescribeProducers: perPartition('partitionIndex', { errorMessage: null, activeProducers: [] }),
  AlterClientQuotas: perEntry('entries', 'entries'),
  DescribeClientQuotas: whole,
  DescribeQuorum: whole,
  UpdateFeatures: whole,
  UnregisterBroker: whole,
  AlterPartitionReassignments: whole,
  ListPartitionReassignments: whole,
  ListTransactions: whole,
  DescribeAcls: whole,
  DescribeUserScramCredentials: whole,
} satisfies Record<string, Refusal>

/** Makes an error of an answer to Metadata. Its brokers stay: clients ask them again. */
export function withoutTopics(answer: { readonly topics: readonly object[] }, errorCode: number): object {
  return { ...answer, topics: answer.topics.map(topic => ({ ...topic, errorCode, partitions: [] })) }
}
