import { i16, i32, text } from '../fields.ts'
import { api } from './api.ts'

/** Tells that a member of a group lives. The answer says whether it has to join again. */
export const groupHeartbeat = api({
  key: 12,
  name: 'Heartbeat',
  versions: [0, 4],
  flexible: 4,
  request: {
    groupId: text,
    generationId: i32,
    memberId: text,
    groupInstanceId: text.since(3).nullable(3).or(null),
  },
  response: { throttleTimeMs: i32.since(1), errorCode: i16 },
})
