import Type, { type Static } from 'typebox'
import { onCluster, onTopic, type Permission } from '../../security/acl.ts'
import { closed, described } from '../fields.ts'
import { flag, positive } from '../job-fields.ts'
import type { Grants } from '../needs.ts'
import { rights, textIn, topicPermission } from '../needs.ts'
import { Content, RecordsParams, recordContent } from '../record-schemas.ts'
import { WRITE_BYTES_MAX } from '../record-writes.ts'
import { relayed, storageRoute } from '../route.ts'
import {
  PauseRepeatBody,
  RepeatBody,
  RepeatList,
  RepeatsQuery,
  RepeatView,
  RunRepeatBody,
  StopRepeatBody,
  UniqueJobsBody,
  UniqueResult,
} from '../schedule-schemas.ts'

const Id = Type.String({ description: 'the id of a job, which is the key of its record' })
const Time = Type.Integer({ description: 'epoch milliseconds' })

const ScheduleParams = Type.Object({
  topic: described(RecordsParams.properties.topic, 'the topic of the schedule: `scheduleTopic` of its queue'),
})

const ScheduleView = Type.Object({
  target: Type.String({ description: 'the topic that gets the jobs' }),
  count: Type.Integer({ description: 'jobs that wait' }),
  nextDueAt: Type.Union([Time, Type.Null()], {
    description: 'when the next job is due, in epoch milliseconds; null: no job waits',
  }),
  lateMs: Type.Integer({ description: 'for so long the first job has been due' }),
  fault: Type.Union([Type.String(), Type.Null()], { description: 'why due jobs are not delivered' }),
  refused: Type.Array(
    Type.Object({
      id: described(Content, 'the id of the job'),
      reason: Type.String({ description: 'why the target refuses it' }),
    }),
    {
      description:
        'up to 100 jobs that the target refuses. Their ids are null for a caller who may not read the schedule',
    },
  ),
  repeating: Type.Optional(Type.Integer({ description: 'repeating jobs' })),
  takenIds: Type.Optional(
    Type.Integer({ description: 'ids of unique jobs that were delivered, and are still taken' }),
  ),
  jobs: Type.Array(
    Type.Object({
      id: described(Content, 'the id of the job'),
      dueAt: described(Time, 'when it is due, in epoch milliseconds'),
      scheduledAt: described(Time, 'when it was scheduled, in epoch milliseconds'),
      ...recordContent,
    }),
    { description: 'the job with `id`, or up to `limit` jobs that are due next' },
  ),
})
export type ScheduleView = Static<typeof ScheduleView>

export const showSchedule = storageRoute({
  name: 'showSchedule',
  method: 'GET',
  path: '/schedules/:topic',
  needs: rights(({ params, query }) => [
    onTopic(query.id === undefined && query.limit === undefined ? 'DESCRIBE' : 'READ', textIn(params.topic)),
  ]),
  audit: 'use',
  schema: {
    summary: 'The state of a schedule, and the jobs that wait in it.',
    description:
      'Any storage node serves it. With id or limit it returns jobs, and needs READ on the schedule.',
    params: ScheduleParams,
    querystring: Type.Object(
      {
        id: Type.Optional(Id),
        limit: Type.Optional(positive('lists this many of the jobs that are due next', 1_000)),
        onlyRecords: flag(
          'true: counts and lists the delayed records of the topic, and no jobs of its queue',
        ),
      },
      closed,
    ),
    response: { 200: ScheduleView },
  },
})
export const relayedShowSchedule = relayed(showSchedule, 'use')

export const cancelDelayedRecords = storageRoute({
  name: 'cancelDelayedRecords',
  method: 'POST',
  path: '/schedules/:topic/cancel-records',
  needs: rights(({ params }) => [
    onTopic('READ', textIn(params.topic)),
    onTopic('WRITE', textIn(params.topic)),
  ]),
  audit: 'change',
  isIdempotent: true,
  schema: {
    summary: 'Cancels all delayed records of a topic.',
    description: 'It needs READ and WRITE on the schedule. The jobs of a queue stay.',
    params: ScheduleParams,
    response: {
      200: Type.Object({
        count: Type.Integer({ description: 'the records that this request has cancelled' }),
        isDone: Type.Boolean({ description: 'false: some are left. Send it again' }),
      }),
    },
  },
})

export const moveScheduledJob = storageRoute({
  name: 'moveScheduledJob',
  method: 'POST',
  path: '/schedules/:topic/move',
  needs: topicPermission('WRITE'),
  audit: 'use',
  isIdempotent: true,
  schema: {
    summary: 'Gives a scheduled job another time.',
    description:
      'It answers UNKNOWN_JOB if no job waits with this id: it was delivered or cancelled, or is on its way. With the header `X-Schedule-Version`, a request that arrives late changes nothing: send 0, and then the `version` in the details of VERSION_CHANGED.',
    params: ScheduleParams,
    body: Type.Object(
      {
        id: Id,
        deliverAt: Type.Optional(
          Type.Union([Type.Number(), Type.String()], {
            description: 'epoch milliseconds, or ISO 8601 with a zone',
          }),
        ),
        delayMs: Type.Optional(
          Type.Union([Type.Number(), Type.String()], {
            description: 'from now: milliseconds, or such as 90s or 3d',
          }),
        ),
      },
      closed,
    ),
    response: {
      200: Type.Object({ dueAt: described(Time, 'when the job is due now, in epoch milliseconds') }),
    },
  },
})

export const sendUniqueJobs = storageRoute({
  name: 'sendUniqueJobs',
  method: 'POST',
  path: '/schedules/:topic/unique',
  needs: topicPermission('WRITE'),
  audit: 'use',
  bodyBytesMax: WRITE_BYTES_MAX + 1_024,
  isIdempotent: true,
  schema: {
    summary: 'Sends jobs, unless their ids are taken.',
    description:
      'An id is taken while a job with it waits in the schedule. That of a unique job stays taken for the given time, or until the job is finished. The response has a result for each job.',
    params: ScheduleParams,
    body: UniqueJobsBody,
    response: {
      200: Type.Object({
        results: Type.Array(UniqueResult, { description: 'one for each job, in the order of the request' }),
      }),
    },
  },
})

/** An operator lists and pauses repeating jobs, and sees none of their values. */
function toPause(access: Pick<Grants, 'isGranted'>, topic: string): Permission {
  return onTopic(access.isGranted(onCluster('ALTER')) ? 'DESCRIBE' : 'WRITE', topic)
}

export const listRepeats = storageRoute({
  name: 'listRepeats',
  method: 'GET',
  path: '/schedules/:topic/repeats',
  needs: rights(({ params }, access) => {
    const write = toPause(access, textIn(params.topic))
    return [access.isGranted(write) ? write : onTopic('READ', textIn(params.topic))]
  }),
  schema: {
    summary: 'The repeating jobs of a schedule, with their next runs.',
    params: ScheduleParams,
    querystring: RepeatsQuery,
    response: { 200: RepeatList },
  },
})
export const relayedListRepeats = relayed(listRepeats)

/** Their handlers tell the audit log what has changed. Every process may define its jobs at each start, and the body has a value. */
const OF_REPEATS = { needs: topicPermission('WRITE'), audit: 'none', isIdempotent: true } as const

export const defineRepeat = storageRoute({
  ...OF_REPEATS,
  name: 'defineRepeat',
  method: 'PUT',
  path: '/schedules/:topic/repeats',
  bodyBytesMax: WRITE_BYTES_MAX,
  schema: {
    summary: 'Defines a repeating job, by a cron pattern or an interval.',
    description:
      'An unchanged definition changes nothing. A new value keeps the next time, and a new pattern, zone or interval counts from now. A new repeating job cannot have the id of a job scheduler of BullMQ as its name.',
    params: ScheduleParams,
    body: RepeatBody,
    response: {
      200: Type.Object({
        ...RepeatView.properties,
        isChanged: Type.Boolean({ description: 'false: it was already defined like this' }),
      }),
    },
  },
})

export const stopRepeat = storageRoute({
  ...OF_REPEATS,
  // What more it needs depends on what has this name, so its handler asks.
  needs: rights(({ params }, access) => [toPause(access, textIn(params.topic))]),
  name: 'stopRepeat',
  method: 'POST',
  path: '/schedules/:topic/repeats/stop',
  schema: {
    summary: 'Deletes a repeating job. Its runs that are in the queue stay.',
    description:
      'It needs WRITE on the schedule. A job scheduler of BullMQ is deleted with its delayed job, whatever `version` says. That needs READ and WRITE on the schedule, or ALTER on the cluster.',
    params: ScheduleParams,
    body: StopRepeatBody,
    response: {
      200: Type.Object({
        wasRepeating: Type.Boolean({ description: 'false: there was no repeating job with this name' }),
      }),
    },
  },
})
export const relayedStopRepeat = relayed(stopRepeat)

export const runRepeat = storageRoute({
  ...OF_REPEATS,
  name: 'runRepeat',
  method: 'POST',
  path: '/schedules/:topic/repeats/run',
  schema: {
    summary: 'Runs a repeating job now, beside its usual times, even if its last run is unfinished.',
    params: ScheduleParams,
    body: RunRepeatBody,
    response: { 200: Type.Object({}) },
  },
})
export const relayedRunRepeat = relayed(runRepeat)

function pausing(verb: 'pause' | 'resume', summary: string) {
  return storageRoute({
    ...OF_REPEATS,
    needs: rights(({ params }, access) => [toPause(access, textIn(params.topic))]),
    name: `${verb}Repeat`,
    method: 'POST',
    path: `/schedules/:topic/repeats/${verb}`,
    schema: {
      summary,
      params: ScheduleParams,
      body: PauseRepeatBody,
      response: {
        200: Type.Object({
          isPaused: Type.Boolean({ description: 'whether the repeating job is paused now' }),
        }),
      },
    },
  })
}
export const pauseRepeat = pausing(
  'pause',
  'Leaves out the runs of a repeating job until it is resumed, also if it is defined again.',
)
export const resumeRepeat = pausing('resume', 'Lets a paused repeating job run again, from its next time on.')
export const relayedPauseRepeat = relayed(pauseRepeat)
export const relayedResumeRepeat = relayed(resumeRepeat)
