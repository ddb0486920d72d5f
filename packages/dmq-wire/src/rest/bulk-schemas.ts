// Purges, bulk retries and bulk removals.

import Type, { type Static } from 'typebox'
import { closed, Nullable } from './fields.ts'
import { count, flag, nonEmpty } from './job-fields.ts'
import { DeadFilter } from './letter-schemas.ts'
import { Cursor, StateWord } from './one-job-schemas.ts'
import { Pending } from './pending-schemas.ts'

export const ChangeJobsBody = Type.Object(
  {
    action: Type.Enum(['retry', 'remove', 'purge'], {
      description:
        'retry: a scheduled, retrying or dead job runs now. purge: as remove, and the state available has the blocked jobs too. Without a filter it reads no record, emits no events, and for the state unfinished frees all ids',
    }),
    state: StateWord,
    filter: Type.Optional(DeadFilter),
    dryRun: flag('true: counts, and changes nothing'),
    asOf: Type.Optional(
      nonEmpty('that of a dry run of this change: jobs that have come to match since are left', 300_000),
    ),
    append: flag('it has no effect'),
    after: Type.Optional(Cursor),
  },
  closed,
)
export type ChangeJobsBody = Static<typeof ChangeJobsBody>
export type BulkAction = ChangeJobsBody['action']

export const Purged = Type.Object({
  jobs: count('the number of unfinished jobs, but for the scheduled ones'),
  scheduled: count('the number of scheduled jobs'),
  dead: count('the number of dead jobs'),
  completed: Type.Optional(count('the number of completed jobs')),
})
export type Purged = Static<typeof Purged>

export const FlowsTouched = Type.Object(
  {
    relatives: Type.Array(
      Type.Object({
        queue: Nullable(Type.String({ description: 'null: the caller lacks DESCRIBE on its topic' })),
        relation: Type.Enum(['parent', 'child'], {
          description: 'parent: it hears that its child has failed. child: it runs on without its parent',
        }),
        jobs: count('how many of the jobs have such a relative in that queue'),
        ids: Type.Array(Type.String(), {
          description: 'of up to three of the parents. It needs READ on their schedule',
        }),
      }),
      { description: 'by their queues' },
    ),
    isWhole: Type.Boolean({ description: 'false: only some of the jobs were looked at so far' }),
  },
  { description: 'the flows that lose jobs, since the first request. Left out: none, or nothing new' },
)
export type FlowsTouched = Static<typeof FlowsTouched>
export type Relative = FlowsTouched['relatives'][number]

const StayingDead = Type.Object(
  { idTaken: count('they are unique jobs, and other jobs have their ids') },
  { description: 'the dead jobs that this request could not retry' },
)

export const ChangedJobs = Type.Object({
  changed: count('the number of jobs that this request has retried or removed'),
  counts: Type.Optional(Type.Object(Purged.properties, { description: 'the same by their states' })),
  spared: count('the next jobs of job schedulers of BullMQ, which are not removed'),
  cancelled: Type.Optional(
    count('cancelled jobs, which a retry leaves out. Only a retry by its id revives one'),
  ),
  unread: Type.Optional(
    count('events that are no jobs yet. Those that match the filter are skipped, and are in no other count'),
  ),
  staysParked: Type.Optional(
    count(
      'unread events that wait behind the jobs of their keys. They stay, since the change does not take both available and blocked jobs',
    ),
  ),
  left: Type.Optional(count('how many jobs are still to be looked at')),
  flows: Type.Optional(FlowsTouched),
  staysDead: Type.Optional(StayingDead),
  pending: Type.Optional(Pending),
  asOf: Type.Optional(
    Type.String({
      description: 'in the first response of a dry run. Pass it on to change only the jobs that this counts',
    }),
  ),
  next: Nullable(
    Type.String({ description: 'pass it as `after`, with the same body; null: the change has ended' }),
  ),
})
export type ChangedJobs = Static<typeof ChangedJobs>
