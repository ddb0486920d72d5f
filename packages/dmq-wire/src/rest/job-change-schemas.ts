// The changes of jobs, and their results.

import Type, { type Static } from 'typebox'
import { BACKOFF_MS_MAX } from '../base/queue-settings.ts'
import { NewSignal, NewStep } from './durable-schemas.ts'
import { closed, Nullable } from './fields.ts'
import {
  AnyState,
  Fields,
  flag,
  NoteName,
  nonEmpty,
  object,
  optional,
  positive,
  QueueName,
  RunId,
  text,
  time,
  whole,
} from './job-fields.ts'
import { Add, Descendants, Keep, lifo, when } from './new-job-schemas.ts'
import { Pending } from './pending-schemas.ts'
import { recordContent } from './record-schemas.ts'
import { STATUS_LIMITS as LIMITS } from './status-limits.ts'
import { BullmqQueue, JobId, Priority, Result } from './status-schemas.ts'
import { Take, Taken } from './take-schemas.ts'

const Lock = optional(
  whole("from the job's status, as its worker has got it. It counts only while that attempt does"),
)

const End = object('ends the attempt of an active job', {
  id: JobId,
  lock: Lock,
  outcome: Type.Enum(['completed', 'failed', 'released', 'retried', 'postponed', 'waiting'], {
    description:
      'released: it is retried if it has an attempt left. retried: in any case. postponed: the same, and the attempt does not count. waiting: it runs again when its children have finished, and the attempt does not count',
  }),
  result: optional(Result),
  reason: optional(Type.String({ description: `the first ${LIMITS.reasonLength} characters are kept` })),
  ...when,
  keep: optional(Keep),
  fields: optional(Fields),
  wasUnseen: flag('true, with postponed: no handler has got it, and its start does not count either'),
  holdsKeyMs: optional(whole('no job with its key begins for this long', BACKOFF_MS_MAX)),
  hasNoLetter: flag('true: a failed job gets no dead letter'),
  lifo,
  descendants: optional(Descendants),
  ifOpen: optional(
    object('with waiting: the attempt goes on unless this child is open, or any if none is named', {
      queue: optional(QueueName),
      id: optional(JobId),
    }),
  ),
  metrics: optional(
    object('counts a job that finishes by the minute', {
      at: time("the worker's time"),
      points: positive('how many minutes are kept', LIMITS.dataPoints),
    }),
  ),
})

const skipsPriority = flag(
  'true: this once it waits among the jobs without a priority. It needs metadata.version 20',
)

const leavesChildren = flag('true: a parent runs again without its failed descendants, as in BullMQ')

const many = {
  state: AnyState,
  from: optional(whole('the number of the oldest to skip: the `passed` of the last response')),
  isInBackoff: flag('true: only jobs that wait for a retry. false: only the others'),
  before: optional(time('only jobs that have finished, or else were sent, by then')),
  limit: optional(positive(`left out: ${LIMITS.page}`, LIMITS.page)),
}

export const Change = Type.Object(
  {
    add: optional(Add),
    end: optional(End),
    take: optional(Take),
    step: optional(NewStep),
    signal: optional(NewSignal),
    attach: optional(
      object(
        'gives a job more children, and leaves its state. Those that it has already are passed over. A cancelled job takes none',
        {
          id: JobId,
          runId: optional(RunId),
          lock: Lock,
          bullmqQueue: BullmqQueue,
          descendants: Descendants,
        },
      ),
    ),
    unschedule: optional(
      object(
        'removes the job or the delayed record that waits with this id for its first run, and frees the id',
        { id: Type.String({ minLength: 1, maxLength: 10_000, description: 'with which it was sent' }) },
      ),
    ),
    detach: optional(object('takes a job from its parent, if that still waits for it', { id: JobId })),
    cancel: optional(
      object(
        'removes the unfinished descendants of a job. It fails, and so do those between, unless they have finished',
        {
          id: JobId,
          runId: optional(RunId),
          sparesRunning: flag(
            'true: only descendants that neither run nor have failed are removed, and nothing fails',
          ),
        },
      ),
    ),
    update: optional(
      object('changes a job in any state', {
        id: JobId,
        runId: optional(RunId),
        lock: Lock,
        value: optional(recordContent.value),
        progress: optional(text('usually a number or an object, as JSON', LIMITS.progressLength)),
        fields: optional(Fields),
      }),
    ),
    log: optional(
      object("adds a line to a job's log, or shortens that. A full log drops its oldest lines", {
        id: JobId,
        lock: Lock,
        line: optional(text('the new line', LIMITS.logLength)),
        skipped: optional(
          whole(
            'lines before this one that the client has dropped, since the log would not have kept them',
            2 ** 40,
          ),
        ),
        keep: optional(whole('the maximum number of lines; the oldest go', LIMITS.logLines)),
      }),
    ),
    move: optional(
      object(
        'gives a job that does not run another time or priority. A finished one runs again, and a parent first runs its failed descendants again',
        {
          id: JobId,
          runId: optional(RunId),
          from: optional(Type.Array(AnyState, { description: 'nothing is done in another state' })),
          ...when,
          priority: optional(Priority),
          skipsPriority,
          lifo,
          leavesChildren,
          resets: optional(
            Type.Array(Type.Enum(['attempts', 'starts', 'steps']), {
              description: 'these counts begin at 0, and these steps are deleted',
            }),
          ),
          fields: optional(Fields),
        },
      ),
    ),
    remove: optional(
      object('removes a job with its data and log', {
        id: JobId,
        runId: optional(RunId),
        evenIfActive: flag('true: its worker loses its lock'),
        isSilent: flag('true: no event tells of it'),
        withDescendants: flag('true: those go too. Left out: they go on without it'),
      }),
    ),
    moveAll: optional(
      object('makes the oldest jobs of a state due now', {
        ...many,
        skipsPriority,
        leavesChildren,
        fields: optional(Fields),
      }),
    ),
    removeAll: optional(
      object('removes the oldest jobs of a state', {
        ...many,
        unlessField: optional(text('jobs stay in which this field is not empty', 1_000)),
        skipsUnread: flag('true: the events that the queue has not read yet are skipped first'),
      }),
    ),
    note: optional(
      object('sets or deletes a text that the queue keeps for its clients', {
        name: NoteName,
        value: Nullable(text('null deletes it', LIMITS.noteLength)),
        forMs: optional(whole('it expires after this time')),
        sortKey: optional(
          Type.Number({ description: 'with it the note is in the sorted list, and does not expire' }),
        ),
      }),
    ),
    removeNotes: optional(object('deletes the first notes', { from: many.from })),
    freeIds: optional(
      object('frees the next reserved ids. While `count` of its result is not 0, more may be left', {
        before: time('only those of jobs that were added up to this time'),
        from: optional(whole('the `passed` of the last response')),
      }),
    ),
    publish: optional(object('adds an event', { event: text('its name', 1_000), fields: optional(Fields) })),
    count: optional(
      object('moves the counter from which jobs get their ids', {
        lastId: whole('the next job gets the number after it'),
        onlyRaises: flag('true: a higher count stays'),
      }),
    ),
  },
  { ...closed, minProperties: 1, maxProperties: 1, description: 'one of these' },
)
export type Change = Static<typeof Change>
export type ChangeOf<Name extends keyof Change> = NonNullable<Change[Name]>

export const ChangesBody = Type.Object(
  {
    changes: Type.Array(Change, {
      maxItems: LIMITS.changes,
      description: 'in their order. None: only asks for `jobBytesMax`',
    }),
    client: optional(
      object('with it a request is carried out once, however often it is sent', {
        id: nonEmpty('such as a UUID. It has one request under way at a time', 64),
        request: whole('higher than that of its last request'),
      }),
    ),
    ifNotes: optional(
      Type.Array(
        object('a note as it was read', {
          name: NoteName,
          value: Nullable(Type.String({ description: 'null: there is none' })),
        }),
        {
          maxItems: 100,
          description:
            'nothing is done unless all are so. With it, all changes are stored together or not at all',
        },
      ),
    ),
    ifJobs: optional(
      Type.Array(object('a job as it was read', { id: JobId, state: Nullable(AnyState) }), {
        maxItems: 100,
        description: 'the same for the states of jobs; null: there is none',
      }),
    ),
  },
  closed,
)
export type ChangesBody = Static<typeof ChangesBody>

export const ChangeResult = Type.Object({
  id: optional(Type.String({ description: 'of the job. For a duplicate, that of the first one' })),
  duplicateOf: optional(Type.Enum(['id', 'note'], { description: 'why nothing was added' })),
  state: optional(AnyState),
  at: optional(time('when an attempt has ended')),
  count: optional(
    whole('of log lines, of the jobs that are left to do, or of children that were attached or detached'),
  ),
  passed: optional(whole('jobs that were looked at, and stay. For freeIds: where to go on')),
  taken: optional(Taken),
  runId: optional(Type.String({ description: 'of a job that is added with children' })),
  pending: optional(Pending),
  endsKey: flag(
    'true: the job is refused for now, and its queue has order by key. Send no later job of its key before it',
  ),
  isDelivered: flag('of a signal. True: a job was waiting for it. False: it is kept'),
  cursor: optional(Type.String({ description: 'of an event that was published' })),
  ids: optional(Type.Array(Type.String(), { description: 'of the jobs that were moved or removed' })),
  error: optional(
    Type.Object(
      {
        code: Type.String({ description: 'such as UNKNOWN_JOB, WRONG_JOB_STATE or LOCK_LOST' }),
        message: Type.String({ description: 'for people' }),
      },
      { description: 'nothing of this change is done' },
    ),
  ),
})
export type ChangeResult = Static<typeof ChangeResult>
export type ChangeError = NonNullable<ChangeResult['error']>

export const ChangesAnswer = Type.Object({
  results: Type.Array(ChangeResult, {
    description:
      'for the first changes, as many as one write takes. Send the others again. Empty: a note or a job is not as it was read',
  }),
  isDirect: optional(
    Type.Boolean({ description: 'true for a caller who may add jobs. `dmq-queue` 0.8 reads it' }),
  ),
  jobBytesMax: optional(
    whole(
      'the largest job or result that the queue takes. Only for a request without changes, from metadata.version 20 on',
    ),
  ),
})
