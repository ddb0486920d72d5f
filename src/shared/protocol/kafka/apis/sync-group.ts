import { bytes, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

/** Takes the assignments from the leader of a group, and gives each member its own. */
export const syncGroup = api({
  key: 14,
  name: 'SyncGroup',
  versions: [0, 5],
  flexible: 4,
  request: {
    groupId: text,
    generationId: i32,
    memberId: text,
    groupInstanceId: text.since(3).nullable(3).or(null),
    protocolType: text.since(5).nullable(5).or(null),
    protocolName: text.since(5).nullable(5).or(null),
    assignments: list(struct({ memberId: text, assignment: bytes })),
  },
  response: {
    throttleTimeMs: i32.since(1),
    errorCode: i16,
    protocolType: text.since(5).nullable(5).or(null),
    protocolName: text.since(5).nullable(5).or(null),
    assignment: bytes,
  },
})
