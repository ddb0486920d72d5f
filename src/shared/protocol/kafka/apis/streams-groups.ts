/** Groups of Kafka Streams (KIP-1071). They are only refused, so what a refusal leaves empty has no fields here. */
import { bool, i8, i16, i32, i64, list, optional, struct, text, u16 } from '../fields.ts'
import { api } from './api.ts'

const empty = list(struct({}))
const absent = empty.nullable().or(null)
const error = { errorCode: i16, errorMessage: text.nullable() }

const pair = struct({ key: text, value: text })
const topicInfos = list(
  struct({ name: text, partitions: i32, replicationFactor: i16, topicConfigs: list(pair) }),
)
const tasks = list(struct({ subtopologyId: text, partitions: list(i32) })).nullable()
const taskOffsets = list(struct({ subtopologyId: text, partition: i32, offset: i64 })).nullable()
const subtopology = struct({
  subtopologyId: text,
  sourceTopics: list(text),
  sourceTopicRegex: list(text),
  stateChangelogTopics: topicInfos,
  repartitionSinkTopics: list(text),
  repartitionSourceTopics: topicInfos,
  copartitionGroups: list(
    struct({ sourceTopics: list(i16), sourceTopicRegex: list(i16), repartitionSourceTopics: list(i16) }),
  ),
})

export const streamsGroupHeartbeat = api({
  key: 88,
  name: 'StreamsGroupHeartbeat',
  versions: [0, 1],
  flexible: 0,
  request: {
    groupId: text,
    memberId: text,
    memberEpoch: i32,
    endpointInformationEpoch: i32,
    instanceId: text.nullable(),
    rackId: text.nullable(),
    rebalanceTimeoutMs: i32,
    topology: optional(struct({ epoch: i32, subtopologies: list(subtopology) })),
    activeTasks: tasks,
    standbyTasks: tasks,
    warmupTasks: tasks,
    processId: text.nullable(),
    userEndpoint: optional(struct({ host: text, port: u16 })),
    clientTags: list(pair).nullable(),
    taskOffsets,
    taskEndOffsets: taskOffsets,
    shutdownApplication: bool,
  },
  response: {
    throttleTimeMs: i32,
    ...error,
    memberId: text,
    memberEpoch: i32,
    heartbeatIntervalMs: i32,
    acceptableRecoveryLagLegacy: i32.until(0),
    taskOffsetIntervalMs: i32,
    acceptableRecoveryLag: i64.since(1).or(-1),
    status: empty.nullable(),
    activeTasks: absent,
    standbyTasks: absent,
    warmupTasks: absent,
    topologyDescriptionRequired: bool.since(1),
    endpointInformationEpoch: i32,
    partitionsByUserEndpoint: absent,
  },
})

const describedStreamsGroup = struct({
  ...error,
  groupId: text,
  groupState: text,
  groupEpoch: i32,
  assignmentEpoch: i32,
  topology: optional(struct({})),
  members: empty,
  authorizedOperations: i32.or(-(2 ** 31)),
  topologyDescription: optional(struct({})).since(1),
  topologyDescriptionStatus: i8.since(1),
  assignorName: text.since(1).nullable().or(null),
})

export const streamsGroupDescribe = api({
  key: 89,
  name: 'StreamsGroupDescribe',
  versions: [0, 1],
  flexible: 0,
  request: {
    groupIds: list(text),
    includeAuthorizedOperations: bool,
    includeTopologyDescription: bool.since(1),
  },
  response: { throttleTimeMs: i32, groups: list(describedStreamsGroup) },
  refuse: ({ groupIds }, error) => ({ groups: groupIds.map(groupId => ({ groupId, ...error })) }),
})

const node = struct({
  name: text,
  nodeType: i8,
  sourceTopics: list(text),
  sinkTopic: text.nullable(),
  stores: list(text),
  successors: list(text),
})

export const streamsGroupTopologyDescriptionUpdate = api({
  key: 93,
  name: 'StreamsGroupTopologyDescriptionUpdate',
  versions: [0, 0],
  flexible: 0,
  request: {
    groupId: text,
    memberId: text,
    topologyEpoch: i32,
    topologyDescription: struct({
      subtopologies: list(struct({ subtopologyId: text, nodes: list(node) })),
      globalStores: list(struct({ source: node, processor: node })),
    }),
  },
  response: { throttleTimeMs: i32, ...error },
})
