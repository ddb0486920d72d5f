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
    'the first record of a new queue: earliest or latest. A direct queue also takes a time ago such as 7d, a time in ISO 8601, or the committed offsets of a consumer group. Left out: earliest',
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
    ...settingFields('about'),
    track: flag('true: each job gets a status, at the latest when a worker takes it'),
    direct: Type.Optional(
      Type.Union([Type.Boolean(), Type.Literal('ifNew')], {
        description:
          "Left out, or ifNew: a new queue is direct, and an existing one stays as it is. true also switches an existing one. false: the jobs of a new queue are records of its topic, which Kafka's consumers see",
      }),
    ),
    isBullmq: flag(
      "whether it is BullMQ's, unless its config dmq.share.bullmq says so already. Left out: a queue with 100 attempts is. It has an effect from metadata.version 21 on. With true, a new topic has one partition, and a new queue is refused beside a topic of its name, unless `topic` names it or `direct` is false",
    ),
    config: Type.Optional(described(Config, 'further configs of the share group, by name')),
    topicConfig: Type.Optional(described(Config, 'configs of the topic, by name')),
  },
  { ...closed, description: '`config` has configs of the share group, and `topicConfig` those of the topic' },
)
export type CreateQueueBody = Static<typeof CreateQueueBody>

export const CreatedQueue = Type.Object({
  name: Type.String({ description: 'the name of the queue' }),
  topic: Type.String({ description: 'the topic that it reads, or its schedule if it has none' }),
  letterTopic: Nullable(
    Type.String({ description: 'the topic of its dead-letter queue; null: it has none' }),
  ),
  scheduleTopic: Type.String({ description: 'the topic that holds its delayed, unique and repeating jobs' }),
  isNew: Type.Boolean({ description: 'false: its share group was there already' }),
  isDirect: flag('false: its jobs are records of its topic'),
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
  topic: Type.Optional(Type.String({ description: 'left out: only asks whether there may be such a group' })),
  from: Type.Optional(Type.Enum(['earliest', 'latest'])),
})
export type OpenQueueBody = Static<typeof OpenQueueBody>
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
export const ReplayBody = Type.Object(
  {
    from: Place(
      'earliest, a time ago such as 2h, a time in ISO 8601, or offsets by partition. With offsets, only their partitions are read',
    ),
    to: Type.Optional(
      Place('the first event that is left out. Left out: the first that the queue has not read yet'),
    ),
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
    description: 'the offsets that are read again. Aborted records and those that `where` skips give no job',
  }),
})

const Database = described(Id, 'the `connection.db` of the program')
export const ClaimDatabaseBody = Type.Object({ db: Database }, closed)
export const RecordDatabaseBody = Type.Object({ name: QueueParams.properties.groupId, db: Database }, closed)
export const ClaimedDatabase = Type.Object({
  db: Type.Optional(described(Id, 'that of the queue. Left out: it has none')),
})

export const DeleteQueueQuery = Type.Object(
  {
    ...NameQuery.properties,
    keepTopics: flag('true: only the group and its configs are deleted'),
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
})
