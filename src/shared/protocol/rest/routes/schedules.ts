import Type, { type Static } from 'typebox'
import { onTopic } from '../../../security/acl.ts'
import { rights, textIn, topicRight } from '../needs.ts'
import { Content, RecordsParams } from '../record-schemas.ts'
import { metadataRoute, storageRoute } from '../route.ts'

const closed = { additionalProperties: false }
const Id = Type.String({ description: 'the id of a job, which is the key of its record' })
const Time = Type.Integer({ description: 'epoch milliseconds' })

const ScheduleView = Type.Object({
  target: Type.String({ description: 'the topic that gets the jobs' }),
  count: Type.Integer({ description: 'jobs that wait' }),
  nextDueAt: Type.Union([Time, Type.Null()]),
  lateMs: Type.Integer({ description: 'for so long the first job has been due' }),
  fault: Type.Union([Type.String(), Type.Null()], { description: 'why due jobs are not delivered' }),
  refused: Type.Array(Type.Object({ id: Content, reason: Type.String() }), {
    description:
      'up to 100 jobs that the target refuses. Their ids are null for a caller who may not read the schedule',
  }),
  jobs: Type.Array(
    Type.Object({
      id: Content,
      dueAt: Time,
      scheduledAt: Time,
      key: Content,
      value: Content,
      headers: Type.Array(Type.Object({ name: Type.String(), value: Content })),
    }),
  ),
})
export type ScheduleView = Static<typeof ScheduleView>

const SHOW = {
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
    params: RecordsParams,
    querystring: Type.Object(
      {
        id: Type.Optional(Id),
        limit: Type.Optional(
          Type.Integer({
            minimum: 1,
            maximum: 1_000,
            description: 'lists this many of the jobs that are due next',
          }),
        ),
      },
      closed,
    ),
    response: { 200: ScheduleView },
  },
} as const
export const showSchedule = storageRoute(SHOW)
/** For those who reach only a metadata node, as a browser does. */
export const relayedShowSchedule = metadataRoute(SHOW)

export const moveScheduledJob = storageRoute({
  name: 'moveScheduledJob',
  method: 'POST',
  path: '/schedules/:topic/move',
  needs: topicRight('WRITE'),
  audit: 'use',
  isIdempotent: true,
  schema: {
    summary: 'Gives a scheduled job another time.',
    description:
      'It answers UNKNOWN_JOB if no job waits with this id: it was delivered or cancelled, or is on its way. With the header `X-Schedule-Version`, a request that arrives late changes nothing: send 0, and then the `version` in the details of VERSION_CHANGED.',
    params: RecordsParams,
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
    response: { 200: Type.Object({ dueAt: Time }) },
  },
})
