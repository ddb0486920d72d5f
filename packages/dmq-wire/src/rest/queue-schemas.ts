// Creating and deleting a queue.

import Type, { type Static } from 'typebox'
import { FlowsTouched } from './bulk-schemas.ts'
import { ConfigValue, closed, described, Id, MapOf, Nullable, Version } from './fields.ts'
import { flag } from './job-fields.ts'
import { QueueParams } from './job-schemas.ts'
import { NameQuery } from './named-path.ts'
import { settingFields } from './queue-setting-schemas.ts'

const Name = Type.String({ minLength: 1, maxLength: 1_000 })
const Config = MapOf(ConfigValue, { keyLengthMax: 200, entriesMax: 100 })
const From = Type.Union([Type.String({ maxLength: 100 }), Type.Object({ group: Name }, closed)], {
  description:
    'the first event of a new queue: earliest, latest, a time ago such as 7d, a time in ISO 8601, or the committed offsets of a consumer group. Left out: earliest',
})

export const CreateQueueBody = Type.Object(
  {
    name: Type.String({ ...Name, description: '1 to 200 of a-z A-Z 0-9 . _ -' }),
    topic: Type.Optional(
      Type.Union([Name, Type.Literal(false)], {
        description:
          'the topic whose records become its jobs. false: none. Left out: the one that the queue has, or else its name',
      }),
    ),
    from: Type.Optional(From),
    takesOver: flag(
      'true: a share group with this name becomes the queue permanently. Left out: that is refused',
    ),
    ...settingFields('about'),
    track: flag('it has no effect: every job has a status'),
    direct: Type.Optional(
      Type.Union([Type.Boolean(), Type.Literal('ifNew')], {
        description:
          'it has no effect, and false is refused: the jobs that are sent to a queue never enter its topic',
      }),
    ),
    isBullmq: flag(
      "whether it is BullMQ's, unless its config dmq.share.bullmq says so already. Left out: a queue with 100 attempts is. With true, a new topic has one partition, and a new queue is refused beside a topic of its name, unless `topic` names it",
    ),
    config: Type.Optional(described(Config, 'further configs of the queue, by name')),
    topicConfig: Type.Optional(described(Config, 'configs of the topic, by name')),
  },
  { ...closed, description: '`config` has configs of the queue, and `topicConfig` those of the topic' },
)
export type CreateQueueBody = Static<typeof CreateQueueBody>

export const CreatedQueue = Type.Object({
  name: Type.String({ description: 'the name of the queue' }),
  topic: Type.String({ description: 'the topic that it reads, or its schedule if it has none' }),
  letterTopic: Nullable(
    Type.String({ description: 'the topic of its dead-letter queue; null: it has none' }),
  ),
  scheduleTopic: Type.String({ description: 'the topic that holds its jobs' }),
  isNew: Type.Boolean({ description: 'false: it was there already, as a queue or a share group' }),
  isDirect: flag('always true'),
  createdTopics: Type.Array(Type.String(), { description: 'the topics that this request has created' }),
  keptLimits: Type.Optional(
    Type.Array(Type.String(), {
      description: 'configs that were given and not changed, since the limits are pinned',
    }),
  ),
  attempts: Type.Optional(Type.Integer({ description: 'the most that a job gets' })),
  isMarkedBullmq: flag("true: this request has marked the queue as BullMQ's"),
  retryMs: Type.Optional(
    Type.Integer({
      description: 'about how long a job that fails at once is tried: the sum of its backoffs',
    }),
  ),
})
export type CreatedQueue = Static<typeof CreatedQueue>

export const OpenQueueBody = Type.Object({
  version: Version,
  topic: Type.Optional(Type.String({ description: 'left out: only asks whether there may be such a queue' })),
})
export type OpenQueueBody = Static<typeof OpenQueueBody>
export const ShareGroupFacts = Type.Object({
  topics: Type.Array(Type.String()),
  members: Type.Array(Type.String()),
  hasShareConsumers: Type.Boolean({ description: 'it has members, or has had some' }),
  hasOwnJobs: Type.Boolean({
    description: 'it has unfinished statuses, unique or repeating jobs of an older release',
  }),
})
export type ShareGroupFacts = Static<typeof ShareGroupFacts>

export const OpenedQueue = Type.Object({ isNew: Type.Boolean(), version: Version })

const Place = (description: string) =>
  Type.Union(
    [
      Type.String({ maxLength: 100 }),
      Type.Record(
        Type.String({ pattern: '^\\d{1,7}$' }),
        Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }),
        closed,
      ),
    ],
    { description },
  )
const Ends = (description: string) =>
  Type.Array(Type.Integer({ minimum: 0, maximum: Number.MAX_SAFE_INTEGER }), { description })
export const ReplayBody = Type.Object(
  {
    from: Place(
      'earliest, a time ago such as 2h, a time in ISO 8601, or offsets by partition. With offsets, only their partitions are read',
    ),
    to: Type.Optional(
      Place('the first event that is left out. Left out: the first that the queue has not read yet'),
    ),
    ends: Type.Optional(Ends('those of a dry run: events that the queue has read since then are left out')),
    requestId: Type.Optional(
      Type.String({ maxLength: 100, description: 'a repeat with the same one begins no second replay' }),
    ),
    dryRun: flag('true: it only counts'),
  },
  closed,
)
export type ReplayBody = Static<typeof ReplayBody>
export const Replayed = Type.Object({
  events: Type.Integer({
    description:
      'the offsets that are read again: no more jobs than these are made. If `to` is a time, they reach to the first unread event, since an event of that time may have been written late. Events of other times, aborted records and those that `where` skips give no job',
  }),
  beforeTo: Type.Integer({ description: 'those of these offsets that lie before the first event at `to`' }),
  ends: Ends('by partition, the first offset that is not read again'),
})

const Database = described(Id, 'the `connection.db` of the program')
export const ClaimDatabaseBody = Type.Object({ db: Database }, closed)
export const RecordOutputBody = Type.Object(
  { name: QueueParams.properties.groupId, topic: Type.String({ pattern: '^[\\w.-]{1,249}$' }) },
  closed,
)
export const RecordDatabaseBody = Type.Object({ name: QueueParams.properties.groupId, db: Database }, closed)
export const ClaimedDatabase = Type.Object({
  db: Type.Optional(described(Id, 'that of the queue. Left out: it has none')),
})

export const DeleteQueueQuery = Type.Object(
  {
    ...NameQuery.properties,
    keepTopics: flag('true: only the group and its configs are deleted'),
    dropsEvents: flag(
      'true: also if its jobs have published events that are not written yet, or its leader cannot say so',
    ),
    validateOnly: flag('true: tells the topics, and deletes nothing'),
  },
  closed,
)
const SparedTopic = Type.Object({
  topic: Type.String({ description: 'its name' }),
  isOlder: Type.Boolean({ description: 'it was there before the queue' }),
  groups: Type.Array(Type.String(), { description: 'the consumer groups that read it' }),
})
export type SparedTopic = Static<typeof SparedTopic>
export const DeletedQueue = Type.Object({
  deletedTopics: Type.Array(Type.String(), { description: 'the topics that are deleted with the queue' }),
  keptTopics: Type.Array(Type.String(), { description: 'its topics that are not deleted' }),
  spared: Type.Optional(
    Type.Array(SparedTopic, { description: 'those of them that stay because others may need them' }),
  ),
  flows: Type.Optional(FlowsTouched),
  unwrittenEvents: Type.Optional(
    Type.Integer({ description: 'events of its jobs that are in no topic yet. Left out: none' }),
  ),
})
