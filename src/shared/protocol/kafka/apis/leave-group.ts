import { i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Members leave their group, or an administrator removes them. */
export const leaveGroup = api({
  key: 13,
  name: 'LeaveGroup',
  versions: [0, 5],
  flexible: 4,
  request: {
    groupId: text,
    memberId: text.until(2),
    members: list(
      struct({
        memberId: text,
        groupInstanceId: text.nullable().or(null),
        reason: text.since(5).nullable(5).or(null),
      }),
    ).since(3),
  },
  response: {
    throttleTimeMs: i32.since(1),
    errorCode: i16,
    members: list(
      struct({ memberId: text, groupInstanceId: text.nullable().or(null), errorCode: i16 }),
    ).since(3),
  },
})
export const LEAVES_IN_LISTS_FROM = 3
