// What several messages about tracked jobs carry.

import Type, { type Static } from 'typebox'
import { ShownRecord } from '../rest/letter-schemas.ts'
import { JobStatus } from '../rest/status-schemas.ts'
import { ACCEPTED_ENDS } from './job-codes.ts'

const number = Type.Number()
const position = { partition: number, offset: number }

/** What the queue has to hear after a status has changed. The node that has asked sees to it. */
export const FollowUp = Type.Object({
  ...position,
  type: Type.Enum(['accept', 'reject', 'release', 'giveBack', 'remove']),
  stateEpoch: Type.Optional(number),
  lock: Type.Optional(number),
  delayMs: Type.Optional(number),
  reason: Type.Optional(Type.String()),
  countsAs: Type.Optional(Type.Enum(ACCEPTED_ENDS)),
})
export type FollowUp = Static<typeof FollowUp>

/** A failed job with a dead letter that has been retried or removed. It has the position of the job's record. */
export const LeftLetter = Type.Object({ id: Type.String(), ...position, failedAt: number })
export type LeftLetter = Static<typeof LeftLetter>

export const ListedStatus = Type.Object({
  status: JobStatus,
  record: ShownRecord,
  cursor: Type.String(),
  isDying: Type.Optional(Type.Boolean()),
  /** The queues in which it has descendants. */
  childQueues: Type.Optional(Type.Array(Type.String())),
  /** Of its last move. */
  sequence: Type.Optional(number),
  /** The record that it was before it got its status, and when that was due if it was delayed. */
  origin: Type.Optional(Type.Object({ ...position, dueAt: Type.Optional(number) })),
})
export type ListedStatus = Static<typeof ListedStatus>
