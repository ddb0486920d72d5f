import { bool, bytes, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

const NULL_PROTOCOLS_FROM = 7

/** Lets a member join its group, and wait for the others. */
export const joinGroup = api({
  key: 11,
  name: 'JoinGroup',
  versions: [0, 9],
  flexible: 6,
  request: {
    groupId: text,
    sessionTimeoutMs: i32,
    rebalanceTimeoutMs: i32.since(1).or(-1),
    memberId: text,
    groupInstanceId: text.since(5).nullable(5).or(null),
    protocolType: text,
    protocols: list(struct({ name: text, metadata: bytes })),
    reason: text.since(8).nullable(8).or(null),
  },
  response: {
    throttleTimeMs: i32.since(2),
    errorCode: i16,
    generationId: i32.or(-1),
    protocolType: text.since(7).nullable(7).or(null),
    protocolName: text.nullable(7),
    leader: text,
    skipAssignment: bool.since(9),
    memberId: text,
    members: list(
      struct({ memberId: text, groupInstanceId: text.since(5).nullable(5).or(null), metadata: bytes }),
    ),
  },
  refuse: (_request, _error, version) => ({ protocolName: version < NULL_PROTOCOLS_FROM ? '' : null }),
})
/** First version in which a member without an id gets one, and joins again with it. */
export const JOINS_WITH_ID_FROM = 4
