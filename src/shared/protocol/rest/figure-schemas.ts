import { closed, Id, Nullable, Text, Time } from 'dmq-wire/rest/fields'
import Type, { type Static } from 'typebox'
import { LostOffsets, RetentionUsed } from './group-schemas.ts'

/** Sizes, rates and lag. Storage nodes know them; each metadata node collects them, and keeps the last day. */

const Count = Type.Integer()
const Unknown = (description: string) =>
  Nullable(Type.Number({ description: `${description}; null: not known` }))

const timeSums = {
  waits: Type.Integer({ description: 'a counter of the jobs that workers have got' }),
  waitMs: Type.Number({ description: 'the sum of their waits' }),
  runs: Type.Integer({ description: 'a counter of the attempts that workers have ended' }),
  runMs: Type.Number({ description: 'the sum of their durations' }),
}
export type TimeSums = Readonly<Record<keyof typeof timeSums, number>>

export const LedTopicsQuery = Type.Object({ after: Type.Optional(Text(249)) }, closed)
export const LedTopics = Type.Object({
  bytes: Type.Integer({ description: 'of all replicas on this node' }),
  topics: Type.Array(
    Type.Object({
      topic: Type.String(),
      led: Type.Integer({ description: 'partitions that the figures are about' }),
      bytes: Count,
      records: Nullable(Count),
      written: Type.Integer({ description: 'a counter of the records that were committed under its lead' }),
      readBytes: Type.Optional(
        Type.Integer({ description: 'a counter of what clients have fetched from it' }),
      ),
      lastRecordAt: Nullable(Time),
    }),
  ),
  jobTimes: Type.Optional(
    Type.Array(Type.Object({ queue: Type.String(), ...timeSums }), {
      description: 'on the last page: of the queues whose partitions or schedules this node leads',
    }),
  ),
  next: Type.Optional(Type.String({ description: 'pass as `after` for the next page' })),
})
export type LedTopics = Static<typeof LedTopics>

export const CoordinatedGroupsQuery = Type.Object({ after: Type.Optional(Id) }, closed)
export const CoordinatedGroups = Type.Object({
  groups: Type.Array(
    Type.Object({
      groupId: Type.String(),
      state: Type.String(),
      members: Count,
      topics: Type.Array(Type.String(), { description: 'assigned, or with offsets' }),
      committedAt: Nullable(Time),
      offsets: Type.Array(
        Type.Object({
          topic: Type.String(),
          partition: Id,
          offset: Count,
          done: Type.Optional(
            Type.Integer({ description: 'of a share group: the later records that it has finished' }),
          ),
        }),
      ),
    }),
  ),
  hasQueues: Type.Optional(
    Type.Boolean({ description: 'on the last page: this node coordinates share groups' }),
  ),
  next: Type.Optional(Type.Integer({ description: 'pass as `after` for the next page' })),
})
export type CoordinatedGroups = Static<typeof CoordinatedGroups>

const TopicFigures = Type.Object({
  name: Type.String(),
  partitions: Count,
  replicationFactor: Count,
  leaderless: Count,
  underMinIsr: Type.Integer({ description: 'partitions that have a leader, and refuse acks=all' }),
  underReplicated: Type.Integer({ description: 'other partitions that lack a replica' }),
  bytes: Unknown('of one replica'),
  records: Unknown('those that consumers get'),
  rate: Unknown('records a second'),
  lastRecordAt: Nullable(Time),
})
export type TopicFigures = Static<typeof TopicFigures>

const GroupFigures = Type.Object({
  name: Type.String(),
  state: Type.String(),
  members: Count,
  topics: Type.Array(Type.String()),
  committedAt: Nullable(Time),
  lag: Unknown('records'),
  lagMs: Unknown('age of the oldest record that is not committed'),
  lagRate: Unknown('records a second by which the lag has grown in the last minutes'),
  retentionUsed: RetentionUsed,
  lostOffsets: LostOffsets,
  uncommitted: Type.Optional(
    Type.Integer({
      description: 'partitions of its topics that have records, and no commit. The lag leaves them out',
    }),
  ),
})
export type GroupFigures = Static<typeof GroupFigures>

function listQuery<const Key extends string>(keys: readonly Key[]) {
  return {
    contains: Type.Optional(Type.String({ maxLength: 1_000, description: 'in the name, in any case' })),
    sort: Type.Optional(Type.Unsafe<Key>({ type: 'string', enum: [...keys] })),
    descending: Type.Optional(Type.Boolean()),
    skip: Type.Optional(Type.Integer({ minimum: 0, maximum: 2 ** 31 })),
    limit: Type.Optional(Type.Integer({ minimum: 1, maximum: 1_000 })),
  }
}

export const TopicFiguresQuery = Type.Object(
  {
    ...listQuery(['name', 'partitions', 'bytes', 'records', 'rate', 'lastRecordAt', 'trouble']),
    name: Type.Optional(Text(249)),
    internal: Type.Optional(Type.Boolean({ description: 'true: also the topics of the coordinators' })),
  },
  closed,
)
export const GroupFiguresQuery = Type.Object(
  {
    ...listQuery(['name', 'state', 'members', 'lag', 'lagMs', 'lagRate', 'committedAt']),
    topic: Type.Optional(Text(249)),
  },
  closed,
)

const list = {
  total: Type.Integer({ description: 'on all pages' }),
  measuredAt: Nullable(Time),
  silent: Type.Array(Id, { description: 'brokers that did not answer' }),
}
export const TopicFiguresList = Type.Object({ ...list, topics: Type.Array(TopicFigures) })
export type TopicFiguresList = Static<typeof TopicFiguresList>
export const GroupFiguresList = Type.Object({ ...list, groups: Type.Array(GroupFigures) })
export type GroupFiguresList = Static<typeof GroupFiguresList>

export const TrendsQuery = Type.Object(
  {
    topic: Type.Optional(Text(249)),
    group: Type.Optional(Text(1_000)),
    queue: Type.Optional(Text(1_000)),
    broker: Type.Optional(Id),
    range: Type.Optional(
      Type.Unsafe<'hour' | 'day'>({ type: 'string', enum: ['hour', 'day'], description: 'left out: hour' }),
    ),
  },
  { ...closed, description: 'At most one topic, group, queue or broker; none: the cluster.' },
)
const Series = (description: string) => Type.Optional(Type.Array(Nullable(Type.Number()), { description }))
export const TrendsView = Type.Object({
  times: Type.Array(Time, { description: 'oldest first; each list has a value for each time' }),
  rate: Series('records that were written, a second'),
  readRate: Series('bytes that clients have fetched, a second'),
  bytes: Series('of a topic: one replica; else all that is on the disks'),
  lag: Series('records; of a queue: its unfinished jobs'),
  lagMs: Series('milliseconds'),
  finishedRate: Series('jobs that have succeeded, a second'),
  failedRate: Series('attempts that have failed, a second'),
  waitMs: Series('the mean time for which jobs have waited for a worker; null: none has begun'),
  runMs: Series('the mean duration of attempts; null: none has ended'),
})
export type TrendsView = Static<typeof TrendsView>
