// From the leader of a queue to the leaders of the topic to which it subscribes, and to that leader about its cursor.

import { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import { ReplayBody, Replayed } from 'dmq-wire/rest/queue-schemas'
import type { SubscriptionView } from 'dmq-wire/rest/queue-view-schemas'
import Type, { type Static } from 'typebox'
import { QUEUES_SUBSCRIBE } from '../../metadata/features.ts'
import { bool, bytes, i32, i64, list, oneOf, optional, struct, uuid } from '../kafka/fields.ts'
import { Shown } from './bulk-messages.ts'
import { binaryMessage } from './message.ts'
import { toSchedule } from './to-schedule.ts'

const since = QUEUES_SUBSCRIBE

/**
 * Reads committed records. `leaderEpoch`: as the metadata of the sender has it. `readTo`: the queue has read so far. `lastEpoch`: of the
 * record before that; -1: it is not known. The node `wakes` gets {@link wakeSubscription} when a partition has more than it has told.
 */
export const fetchEvents = binaryMessage({
  name: 'subscription-fetch',
  version: 0,
  since,
  isIdempotent: true,
  request: {
    topicId: uuid,
    schedule: uuid,
    wakes: i32,
    partitions: list(struct({ partition: i32, leaderEpoch: i32, offset: i64, readTo: i64, lastEpoch: i32 })),
  },
  response: {
    // The reader goes on at `next`, and `epoch` is that of the record before. `cut`: that is before `readTo`. `deleted`: the log begins there.
    partitions: list(
      struct({
        result: oneOf(['unknown', 'read', 'cut', 'deleted']),
        batches: list(bytes),
        next: i64,
        epoch: i32,
        end: i64,
      }),
    ),
  },
})

export const wakeSubscription = { ...toSchedule('subscription-wake', {}, Type.Boolean()), since }

const Offsets = Type.Array(Type.Number())

/** `next`: the cursor, less the number of parked events, so that the lag has those. `neededFrom`: the first record that is still to be read. */
const CommittedCursor = Type.Object({ topicId: Type.String(), next: Offsets, neededFrom: Offsets })
export type CommittedCursor = Static<typeof CommittedCursor>

export const showCursor = { ...toSchedule('subscription-cursor', {}, CommittedCursor), since }

/** The response counts the events that are unread. Without a filter all of them are skipped. */
export const skipUnread = {
  ...toSchedule(
    'subscription-skip',
    {
      filter: Type.Optional(DeadFilter),
      shown: Type.Optional(Shown),
      sparesParked: Type.Optional(Type.Boolean()),
    },
    Type.Number(),
  ),
  since,
}

export const countWorkers = { ...toSchedule('count-workers', {}, Type.Number()), since }

/** For the delayed jobs of an older release. `after`: the `next` of the last response. `upTo`: later ones stay. */
export const dropOldDelayed = {
  ...toSchedule(
    'old-delayed-drop',
    {
      filter: Type.Optional(DeadFilter),
      isDryRun: Type.Boolean(),
      after: Type.Number(),
      upTo: Type.Optional(Type.Number()),
    },
    Type.Object({ count: Type.Number(), next: Type.Union([Type.Number(), Type.Null()]) }),
  ),
  since,
}

/** Asks where a job of an older release may be that has no status. */
export const locateOldJob = {
  ...toSchedule(
    'old-job-locate',
    { id: Type.Optional(Type.String()) },
    Type.Enum(['delayed', 'unread', 'nowhere']),
  ),
  since,
}

export const replayEvents = {
  ...toSchedule('subscription-replay', { body: ReplayBody }, Replayed),
  since,
}

/** For those who watch a queue. The lists are by partition. `lost`: offsets that were deleted before they were read. */
export type CursorFacts = Pick<SubscriptionView, 'stoppedBy' | 'fault' | 'parkedBlocked'> & {
  readonly next: readonly number[]
  readonly lost: readonly number[]
  readonly replaying: readonly number[]
  readonly parked: readonly number[]
  /** No parked event lies before these offsets. */
  readonly parkedFrom: readonly number[]
  /** The parked events that the limits of their keys would let begin. */
  readonly parkedStartable: number
}

/** Asks what the partitions have from the offset `next` on; -1: only where they end. An item is null if the node does not lead its partition. */
export const inspectEvents = binaryMessage({
  name: 'subscription-inspect',
  version: 0,
  since,
  isIdempotent: true,
  request: { partitions: list(struct({ topicId: uuid, partition: i32, next: i64 })) },
  response: {
    // `end`: of the committed events. `logEnd`: of all. `ageMs`: of the first that is unread.
    partitions: list(
      optional(
        struct({ start: i64, end: i64, logEnd: i64, unread: i64, ageMs: i64, waitsForTransaction: bool }),
      ),
    ),
  },
})
