import { bool, i16, i32, list, struct, text, u16, uuid } from '../fields.ts'
import { api } from './api.ts'

const outcome = { throttleTimeMs: i32, errorCode: i16, errorMessage: text.nullable() }

export const addRaftVoter = api({
  key: 80,
  name: 'AddRaftVoter',
  versions: [0, 1],
  flexible: 0,
  request: {
    clusterId: text.nullable(),
    timeoutMs: i32,
    voterId: i32,
    voterDirectoryId: uuid,
    listeners: list(struct({ name: text, host: text, port: u16 })),
    ackWhenCommitted: bool.since(1).or(true),
  },
  response: outcome,
})

export const removeRaftVoter = api({
  key: 81,
  name: 'RemoveRaftVoter',
  versions: [0, 0],
  flexible: 0,
  request: { clusterId: text.nullable(), voterId: i32, voterDirectoryId: uuid },
  response: outcome,
})

export const unregisterController = api({
  key: 94,
  name: 'UnregisterController',
  versions: [0, 0],
  flexible: 0,
  request: { controllerId: i32 },
  response: outcome,
})
