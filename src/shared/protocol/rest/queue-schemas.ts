// Creating and deleting a queue.

import Type, { type Static } from 'typebox'
import { QUEUE_RANGES } from '../../base/queue-ranges.ts'
import { BACKOFF_MS_MAX, LOCK_MS_MAX, LOCK_MS_MIN } from '../../metadata/share-config.ts'
import { FlowsTouched } from './bulk-schemas.ts'
import { ConfigValue, closed, described, Id, MapOf, Nullable, Version } from './fields.ts'
import { flag, oneOf, positive, whole } from './job-fields.ts'
import { QueueParams } from './job-schemas.ts'
import { NameQuery } from './named-path.ts'
import { limits } from './queue-limit-schemas.ts'
import { TRACKED_LIMITS } from './tracked-limits.ts'

const Name = Type.String({ minLength: 1, maxLength: 1_000 })
const Config = MapOf(ConfigValue, { keyLengthMax: 200, entriesMax: 100 })
const From = Type.Union([Type.String({ maxLength: 100 }), Type.Object({ group: Name }, closed)], {
  description:
    'the first record of a new queue: earliest or latest. A direct queue also takes a time ago such as 7d, a time in ISO 8601, or the committed offsets of a consumer group. Left out: earliest',
})
const OfEvents = (description: string) => Type.Optional(Type.String({ maxLength: 1_000, description }))

export const CreateQueueBody = Type.Object(
  {
    name: Type.String({ ...Name, description: '1 to 200 of a-z A-Z 0-9 . _ -' }),
    topic: Type.Optional(
      Type.Union([Name, Type.Literal(false)], {
        description:
          'the topic whose records become its jobs. false: none. Left out: the one that the queue has, or else its name',
      }),
    ),
    partitions: Type.Optional(
      positive(
        'of a new topic. Left out: num.partitions of the cluster, or 1 if the queue has a rate or maxRunning',
        10_000,
      ),
    ),
    replicationFactor: Type.Optional(
      Type.Integer({
        minimum: QUEUE_RANGES.replicationFactor[0],
        maximum: QUEUE_RANGES.replicationFactor[1],
        description: 'of new topics. Left out: 3, or the number of brokers if there are fewer',
      }),
    ),
    from: Type.Optional(From),
    where: OfEvents('only the events that match become jobs, such as type = "uploaded". Empty: all'),
    keyBy: OfEvents("the field of an event's value that is the key of its job. Empty: the record's key"),
    attempts: Type.Optional(
      positive('the attempts of a job before it is dead. Left out: 20 in a direct queue, and else 5', 1_000),
    ),
    lockMs: Type.Optional(
      Type.Integer({
        minimum: LOCK_MS_MIN,
        maximum: LOCK_MS_MAX,
        description:
          'the lock duration (visibility timeout): a job is redelivered if its worker is silent this long. Left out: 30 s',
      }),
    ),
    backoff: Type.Optional(
      oneOf(['off', 'fixed', 'exponential'], 'how the retry delay grows. Left out: exponential'),
    ),
    backoffMs: Type.Optional(whole('the first retry delay. Left out: 2 s', BACKOFF_MS_MAX)),
    backoffMaxMs: Type.Optional(
      whole(
        'the maximum retry delay. Left out: 5 min in a direct queue and else 1 min, or backoffMs if that is longer',
        BACKOFF_MS_MAX,
      ),
    ),
    order: Type.Optional(oneOf(['none', 'key'], 'key: one job at a time for each key')),
    ...limits,
    fair: flag("true: the keys of a direct queue share its workers' slots"),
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
    deadMax: Type.Optional(whole('how many dead jobs a direct queue keeps. Left out or 0: all')),
    deadMs: Type.Optional(
      whole('how long a direct queue keeps a dead job. Left out or 0: until it is retried or removed'),
    ),
    deadHoldsKey: flag(
      'false: under order by key, the later jobs of a key run although one is dead. Left out: true',
    ),
    usualDead: Type.Optional(
      Type.Integer({
        minimum: 0,
        description: 'up to this number of dead jobs raise no alert, and are no finding. Left out: 0',
      }),
    ),
    historyMax: Type.Optional(
      Type.Integer({
        minimum: 0,
        description: 'how many completed jobs are kept. Left out: 100,000',
      }),
    ),
    historyMs: Type.Optional(
      Type.Integer({ minimum: 0, description: 'how long a completed job is kept. Left out: 7 days' }),
    ),
    jobBytesMax: Type.Optional(
      positive(
        'the queue takes jobs and results of this size. It raises max.message.bytes of its topics, and never lowers that. Left out: about 1 MiB',
        TRACKED_LIMITS.jobBytes,
      ),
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
