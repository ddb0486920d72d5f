import { bool, bytes, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'
import { NO_OPERATIONS } from './metadata.ts'

/** Describes groups with their members, and the partitions of each member. */
export const describeGroups = api({
  key: 15,
  name: 'DescribeGroups',
  versions: [0, 6],
  flexible: 5,
  request: { groups: list(text), includeAuthorizedOperations: bool.since(3) },
  response: {
    throttleTimeMs: i32.since(1),
    groups: list(
      struct({
        errorCode: i16,
        errorMessage: text.since(6).nullable(6).or(null),
        groupId: text,
        groupState: text,
        protocolType: text,
        protocolData: text,
        members: list(
          struct({
            memberId: text,
            groupInstanceId: text.since(4).nullable(4).or(null),
            clientId: text,
            clientHost: text,
            memberMetadata: bytes,
            memberAssignment: bytes,
          }),
        ),
        authorizedOperations: i32.since(3).or(NO_OPERATIONS),
      }),
    ),
  },
  refuse: ({ groups }, { errorCode }) => ({ groups: groups.map(groupId => ({ groupId, errorCode })) }),
})
/** First version in which it is an error if a group does not exist. */
export const GROUPS_MUST_BE_FROM = 6
