import { bool, i8, i16, i32, list, struct, text, uuid } from '../fields.ts'
import { api } from './api.ts'
import { NO_OPERATIONS } from './metadata.ts'

const assignment = struct({
  topicPartitions: list(struct({ topicId: uuid, topicName: text, partitions: list(i32) })),
})

/** Describes groups whose partitions the coordinator assigns (KIP-848). */
export const consumerGroupDescribe = api({
  key: 69,
  name: 'ConsumerGroupDescribe',
  versions: [0, 1],
  flexible: 0,
  request: { groupIds: list(text), includeAuthorizedOperations: bool },
  response: {
    throttleTimeMs: i32,
    groups: list(
      struct({
        errorCode: i16,
        errorMessage: text.nullable(),
        groupId: text,
        groupState: text,
        groupEpoch: i32,
        assignmentEpoch: i32,
        assignorName: text,
        members: list(
          struct({
            memberId: text,
            instanceId: text.nullable(),
            rackId: text.nullable(),
            memberEpoch: i32,
            clientId: text,
            clientHost: text,
            subscribedTopicNames: list(text),
            subscribedTopicRegex: text.nullable(),
            assignment,
            targetAssignment: assignment,
            /** 0: classic, 1: consumer. */
            memberType: i8.since(1),
          }),
        ),
        authorizedOperations: i32,
      }),
    ),
  },
  refuse: ({ groupIds }, { errorCode }) => ({
    groups: groupIds.map(groupId => ({
      groupId,
      errorCode,
      errorMessage: null,
      authorizedOperations: NO_OPERATIONS,
    })),
  }),
})
