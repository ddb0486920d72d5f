// The lists of jobs in the topic and of dead letters, and the redrive of those.

import Type, { type Static } from 'typebox'
import { closed, described, Nullable } from './fields.ts'
import { count, flag, object, oneOf, positive, text } from './job-fields.ts'
import { PHASES } from './job-phases.ts'
import { KeySha256 } from './key-schemas.ts'
import { NameQuery } from './named-path.ts'
import { Pending } from './pending-schemas.ts'
import { JOB_STATES } from './queue-view-schemas.ts'
import { recordContent } from './record-schemas.ts'

export const LISTED_MAX = 1_000
const limit = Type.Optional(positive('the maximum number of jobs in the response. Left out: 100', LISTED_MAX))

const page = {
  ...NameQuery.properties,
  partition: Type.Optional(
    Type.Integer({ minimum: 0, description: 'lists only this partition. Left out: all' }),
  ),
  from: Type.Optional(Type.Integer({ minimum: 0, description: 'the lowest offset' })),
  limit,
}

const filterText = (description: string) =>
  Type.Optional(Type.String({ minLength: 1, maxLength: 2_000, description }))

export const DeadFilter = object('the jobs that match all of it', {
  jobName: filterText('the whole name of the job'),
  key: Type.Optional(text('the whole key of the job', 2_000)),
  keySha256: KeySha256,
  reason: filterText('a part of the reason, or its whole group in the counts by reason'),
  reasonGroup: filterText('one group in the counts by reason, and no other'),
  search: filterText('a part of the id, name, key, value, a header or the reason'),
  where: filterText('comparisons on the value, such as customer = "c-7"'),
})
export type DeadFilter = Static<typeof DeadFilter>

export const Before = Type.Optional(
  Type.String({
    pattern: '^\\d{1,7}:\\d{1,15}(,\\d{1,7}:\\d{1,15})*$',
    maxLength: 200_000,
    description: 'offsets in the dead-letter queue, such as 0:250: the `next` of the last response',
  }),
)

export const LettersQuery = Type.Object(
  {
    ...page,
    ...DeadFilter.properties,
    newestFirst: flag('a filter implies it'),
    before: Before,
  },
  closed,
)

export type LettersQuery = Static<typeof LettersQuery>

export const ReasonsQuery = Type.Object(
  {
    ...NameQuery.properties,
    state: Type.Optional(oneOf(['dead', 'retrying'], 'which jobs are counted. Left out: dead')),
    ...DeadFilter.properties,
    before: Type.Optional(
      Type.String({
        pattern: '^(\\d{1,7}:\\d{1,15}(,\\d{1,7}:\\d{1,15})*|s[\\d .-]{0,80}|r.+)$',
        maxLength: 200_000,
        description: 'the `next` of the last response',
      }),
    ),
  },
  closed,
)

const searchedOn = Nullable(
  Type.String({ description: 'pass as `before` for older ones. One request reads 64 MiB, for 5 s at most' }),
)

export const ReasonCounts = Type.Object({
  count: count('jobs that match'),
  reasons: Type.Array(
    Type.Object({
      reason: Type.String({
        description:
          'without its stack frames, and with words such as <id> in the place of ids, addresses and numbers',
      }),
      count: Type.Integer({ description: 'the number of jobs with this reason' }),
      lastDiedAt: count('epoch milliseconds. Of retrying jobs: the last failure'),
    }),
    { description: 'the 1,000 newest, the most frequent first' },
  ),
  next: searchedOn,
})
export type ReasonCounts = Static<typeof ReasonCounts>

export const JobsQuery = Type.Object(
  {
    ...page,
    topic: Type.Optional(Type.String({ description: 'for a share group that reads several' })),
    state: Type.Optional(oneOf([...JOB_STATES, 'acquired'], "acquired is Kafka's word for running")),
  },
  closed,
)

export const ShownRecord = Type.Object({
  timestamp: Type.Integer({ description: 'of the record, in epoch milliseconds' }),
  ...recordContent,
  isCut: Type.Boolean({ description: 'true: only the beginning of a long record is shown' }),
})
export type ShownRecord = Static<typeof ShownRecord>

const jobId = Type.Optional(
  Nullable(Type.String({ description: 'as its handler sees it; null: its record is not shown' })),
)

export const JobView = Type.Object({
  id: jobId,
  name: Type.Optional(Nullable(Type.String({ description: 'as it was sent; null: it has none' }))),
  phase: Type.Optional(oneOf(PHASES, 'its state, in the words that fit every job')),
  topic: Type.String({ description: 'the topic of its record' }),
  partition: Type.Integer({ description: 'always -1' }),
  offset: Type.Integer({ description: 'the offset of its record' }),
  state: oneOf(JOB_STATES, 'as the counts of a queue have them'),
  sentAt: Nullable(count('the timestamp of its record; null: that cannot be read now')),
  deliveryCount: Type.Integer({ description: 'how often it was delivered to a worker' }),
  worker: Nullable(Type.String({ description: 'the name of the worker that holds it, if it is running' })),
  runningSince: Type.Optional(Nullable(count('epoch milliseconds at which its attempt began'))),
  until: Nullable(count('epoch milliseconds at which its lock or its backoff ends')),
  failure: Nullable(
    Type.String({ description: "how its last attempt ended; the worker's words need READ on the topic" }),
  ),
  record: Nullable(Type.Object(ShownRecord.properties, { description: 'it needs READ on the topic' })),
})
export type JobView = Static<typeof JobView>

export const JobList = Type.Object({
  jobs: Type.Array(JobView, { description: 'by partition and offset' }),
  hasMore: Type.Boolean({ description: 'true: more jobs match than `limit`' }),
})
export type JobList = Static<typeof JobList>

export const LetterView = Type.Object({
  id: jobId,
  partition: Type.Integer({ description: 'the partition of the dead letter in the dead-letter queue' }),
  offset: Type.Integer({ description: 'the offset of the dead letter' }),
  diedAt: count('epoch milliseconds'),
  job: Type.Object(
    {
      topic: Type.String({ description: 'the topic of the job' }),
      partition: Type.Integer({ description: 'the partition of the job' }),
      offset: Type.Integer({ description: 'the offset of the job' }),
    },
    { description: 'the position of the original record' },
  ),
  deliveryCount: Type.Integer({ description: 'how often the job was delivered before it died' }),
  reason: Type.String({ description: 'why its last attempt failed' }),
  omitted: Nullable(Type.String({ description: 'why the dead letter has no whole copy of its record' })),
  record: described(ShownRecord, "the copy of the job's record"),
})
export type LetterView = Static<typeof LetterView>

export const LetterList = Type.Object({
  letters: Type.Array(LetterView, { description: 'by partition and offset, or the newest first' }),
  hasMore: Type.Boolean({ description: 'true: this page is not the last one' }),
  next: Type.Optional(searchedOn),
})
export type LetterList = Static<typeof LetterList>

export const RedrivePlace = object('how far a redrive has come', {
  node: text('the name of this redrive; pass it back unchanged', 100),
  letterTopicId: text('the id of the topic of the dead-letter queue; pass it back unchanged', 100),
  ends: Type.Array(Type.Integer({ minimum: 0 }), {
    description:
      'by partition, the offset in the dead-letter queue at which the redrive ends; pass it back unchanged',
  }),
  statuses: Type.Optional(text('how far it has come; pass it back unchanged', 1_000)),
})
export type RedrivePlace = Static<typeof RedrivePlace>

export const RedriveBody = Type.Object(
  {
    append: flag('it has no effect'),
    filter: Type.Optional(DeadFilter),
    drop: flag('true: the jobs are dropped, and not run again'),
    next: Type.Optional(RedrivePlace),
  },
  closed,
)

export const Redriven = Type.Object({
  reopened: count('jobs that are available again'),
  appended: count('always 0'),
  dropped: Type.Optional(count('jobs that were dropped')),
  repeated: count('always 0'),
  deleted: count('always 0'),
  unusable: count('always 0'),
  cancelled: Type.Optional(count('cancelled jobs, which stay dead. Only a retry by its id revives one')),
  idTaken: Type.Optional(count('unique jobs that stay dead: other jobs have their ids')),
  pending: Type.Optional(Pending),
  stalled: Nullable(Type.String({ description: 'why the redrive has ended early' })),
  next: Nullable(RedrivePlace),
})
export type Redriven = Static<typeof Redriven>
