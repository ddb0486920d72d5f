// To the leader of a queue about its jobs.

import { CheckedEvent } from 'dmq-wire/rest/durable-schemas'
import { Nullable } from 'dmq-wire/rest/fields'
import { Change, ChangeResult, ChangesBody } from 'dmq-wire/rest/job-change-schemas'
import type { JobSummary } from 'dmq-wire/rest/job-read-schemas'
import { EventsAnswer, ReadAnswer, ReadBody } from 'dmq-wire/rest/job-read-schemas'
import { Presence, PresenceBody } from 'dmq-wire/rest/presence-schemas'
import type { DispatchCounts, StatusCounts } from 'dmq-wire/rest/queue-view-schemas'
import { Take, Taken } from 'dmq-wire/rest/take-schemas'
import Type, { type Static } from 'typebox'
import { i32, text, uuid } from '../kafka/fields.ts'
import { ListedStatus } from './listed-status.ts'
import { binaryMessage } from './message.ts'
import type { CursorFacts } from './subscription-messages.ts'
import { Reach, toSchedule } from './to-schedule.ts'

const number = Type.Number()
const position = { partition: number, offset: number }

const Changed = Type.Object({
  results: Type.Array(ChangeResult),
})
export type Changed = Static<typeof Changed>

/** `call`: names this attempt at a `take`. `faults`: the changes that the asked node has refused, by their indexes. */
export const changeTracked = toSchedule(
  'tracked-change',
  {
    body: ChangesBody,
    call: Type.Optional(Type.String()),
    faults: Type.Optional(Type.Record(Type.String(), Type.Required(ChangeResult).properties.error)),
    reach: Type.Optional(Reach),
    /** True: the jobs of its `take` need no headers. */
    omitsHeaders: Type.Optional(Type.Boolean()),
    /** One of DMQ's own commands. A child of BullMQ that it removes has failed, and a redrive leaves a cancelled job, with the `count` 0. */
    by: Type.Optional(Type.Literal('command')),
  },
  Changed,
)

/** The end of an attempt, by its receipt. That has the hash of the job's id. `renews`: it goes on. */
const Ending = Type.Object({
  hash: Type.Array(number),
  renews: Type.Optional(Type.Boolean()),
  ...position,
  end: Type.Omit(Type.Required(Change).properties.end, ['id']),
  resultError: Type.Optional(Type.String()),
  holdsQueue: Type.Optional(Type.Boolean()),
  /** Only a receipt brings these. A signal counts on that: no wait begins in its request. */
  durable: Type.Optional(
    Type.Object({
      wait: Type.Optional(Type.Object({ name: Type.String(), signal: Type.Optional(Type.String()) })),
      events: Type.Optional(Type.Array(CheckedEvent)),
      resetsSteps: Type.Optional(Type.Boolean()),
    }),
  ),
})
export type Ending = Static<typeof Ending>
export const endAttempts = toSchedule('tracked-end', { endings: Type.Array(Ending) }, Changed)

/**
 * It does not wait. `wakes`: the node that is told when there are jobs; -1: none. `waitMs`: how long its worker still waits there.
 * `ageMs`: how long ago that worker has asked. `isOver`: it has left, or has repeated this request.
 */
export const takeJobs = toSchedule(
  'direct-take',
  { take: Take, call: Type.String(), wakes: number, waitMs: number, ageMs: number },
  Type.Union([Taken, Type.Literal('isOver')]),
)

/** What the leader of a queue tells of it, within the summary of its jobs. `workers`: each with its running jobs. */
export type DispatchFacts = {
  readonly counts: DispatchCounts
  readonly workers: readonly (readonly [name: string, running: number])[]
}

/** What the leader of a schedule tells of its jobs, as JSON. */
export type Summary = JobSummary & {
  readonly ofStatuses: StatusCounts
  readonly workers: DispatchFacts['workers']
  readonly cursor?: CursorFacts
}

/** Gives back what a worker holds; with `call`, only what no other has got. */
export const giveBackDirect = toSchedule(
  'direct-give-back',
  { worker: Type.String(), call: Nullable(Type.String()) },
  Type.Boolean(),
)

/** `holdMs` -1 ends a hold. */
export const holdDirect = toSchedule('direct-hold', { holdMs: number }, Type.Boolean())

/** Asks a replica of a schedule for the leader epoch that its metadata has; -1: it has none. */
export const askLeaderEpoch = binaryMessage({
  name: 'schedule-epoch',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid },
  response: { leaderEpoch: i32 },
})

export const readTracked = toSchedule('tracked-read', { body: ReadBody }, ReadAnswer)

/** `cursor` and `next`: to be given as `after`. `next` null: there are no more. */
export const listStatuses = toSchedule(
  'tracked-list',
  {
    which: Type.Union([
      Type.Object({ directOffset: number }),
      Type.Object({ runId: Type.String() }),
      /** The job of the event that the topic has there now. */
      Type.Object({ partition: number, offset: number }),
      /** The job that has this id, and the newest of those that are set aside. */
      Type.Object({ sentAs: Type.String(), max: number }),
      Type.Object({
        phase: Type.Enum(['scheduled', 'retrying', 'available', 'running', 'blocked', 'completed', 'dead']),
        after: Nullable(Type.String()),
        limit: number,
        /** Most jobs with other keys are passed over. */
        keyHash: Type.Optional(number),
        /** With it, finished jobs come oldest first. */
        fromSequence: Type.Optional(number),
      }),
    ]),
    valueBytes: number,
  },
  Type.Object({
    jobs: Type.Array(ListedStatus),
    next: Nullable(Type.String()),
    /** True: some dead letters of an older release are no jobs yet. */
    lacksJobs: Type.Optional(Type.Boolean()),
  }),
)

/** `wakes`: the node that is to get {@link wakeEventReaders} at the next event; -1: none. */
export const readEvents = toSchedule(
  'tracked-events',
  { after: Nullable(Type.String()), wakes: number },
  EventsAnswer,
)

export const wakeEventReaders = binaryMessage({
  name: 'tracked-wake',
  version: 0,
  isIdempotent: true,
  request: { topicId: uuid },
  response: {},
})

export const tellPresence = toSchedule('tracked-presence', { body: PresenceBody }, Presence)

/** To a node at which workers wait. */
export const wakeWorkers = binaryMessage({
  name: 'queue-wake',
  version: 0,
  isIdempotent: true,
  request: { queue: text },
  response: {},
})

/** Asks when an id is free for a unique job. -1: it is. 0: when a job is finished. */
export const askTakenUntil = toSchedule('tracked-taken-until', { id: Type.String() }, number)
