import { i8, i16, i32, list, struct, text } from '../fields.ts'
import { api } from './api.ts'

export const GROUP = 0
export const TRANSACTION = 1

const coordinator = struct({
  key: text,
  nodeId: i32.or(-1),
  host: text,
  port: i32.or(-1),
  errorCode: i16,
  errorMessage: text.nullable().or(null),
})

/** Finds the coordinator of a consumer group, or of a transactional id. */
export const findCoordinator = api({
  key: 10,
  name: 'FindCoordinator',
  versions: [0, 6],
  flexible: 3,
  request: { key: text.until(3), keyType: i8.since(1), coordinatorKeys: list(text).since(4) },
  response: {
    throttleTimeMs: i32.since(1),
    errorCode: i16.until(3),
    errorMessage: text.since(1).until(3).nullable(1),
    nodeId: i32.until(3),
    host: text.until(3),
    port: i32.until(3),
    coordinators: list(coordinator).since(4),
  },
  refuse: ({ coordinatorKeys }, error) => ({
    nodeId: -1,
    port: -1,
    coordinators: coordinatorKeys.map(key => ({ key, ...error })),
  }),
})
