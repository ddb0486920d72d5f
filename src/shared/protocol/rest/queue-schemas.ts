import Type, { type Static } from 'typebox'
import { KEY_LIMITS, QUEUE_RANGES } from '../../base/queue-ranges.ts'
import { BACKOFF_MS_MAX, LOCK_MS_MAX, LOCK_MS_MIN } from '../../metadata/share-config.ts'
import { ConfigValue, closed, described, MapOf, Nullable, Version } from './fields.ts'
import { RUNNING_MAX } from './job-limits.ts'
import { PHASES } from './job-phases.ts'
import { NameQuery } from './named-path.ts'
import { recordContent } from './record-schemas.ts'
import { TRACKED_LIMITS } from './tracked-limits.ts'
import { TrackedSummary } from './tracked-schemas.ts'

/** What operators ask about queues, and do with them. `job-schemas.ts` has the requests of workers. */

const oneOf = <const T extends string>(words: readonly T[], description: string) =>
  Type.Unsafe<T>({ type: 'string', enum: words, description })
const count = (description: string) => Type.Integer({ description })

const Name = Type.String({ minLength: 1, maxLength: 1_000 })
const Config = MapOf(ConfigValue, { keyLengthMax: 200, entriesMax: 100 })
const From = oneOf(
  ['earliest', 'latest'],
  'latest: skip the existing records of the topic. Left out: earliest',
)

const limits = {
  rate: Type.Optional(
    Type.String({
      maxLength: 100,
      description: 'the most jobs that begin in a time, such as 100/1m. Empty: no limit',
    }),
  ),
  burst: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: 1_000_000,
      description: 'jobs of the rate that may begin at once. 0: as many as the rate allows in 100 ms',
    }),
  ),
  maxRunning: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: RUNNING_MAX,
      description: 'the maximum number of running jobs in all workers together. 0: no limit',
    }),
  ),
  maxRunningPerKey: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: 1_000,
      description: 'the maximum number of running jobs with one key. 0: no limit',
    }),
  ),
  ratePerKey: Type.Optional(
    Type.String({
      maxLength: 100,
      description: 'of a direct queue: the most jobs with one key that begin in a time. Empty: no limit',
    }),
  ),
  maxJobsPerKey: Type.Optional(
    Type.Integer({
      minimum: 0,
      maximum: KEY_LIMITS.maxJobs,
      description: 'of a direct queue: the maximum number of unfinished jobs with one key. 0: no limit',
    }),
  ),
}

export const CreateQueueBody = Type.Object(
  {
    name: Type.String({ ...Name, description: '1 to 200 of a-z A-Z 0-9 . _ -' }),
    topic: Type.Optional(
      Type.String({ ...Name, description: 'left out: the one that the queue has, or else its name' }),
    ),
    partitions: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 10_000,
        description:
          'of a new topic. Left out: num.partitions of the cluster, or 1 if the queue has a rate or maxRunning',
      }),
    ),
    replicationFactor: Type.Optional(
      Type.Integer({
        minimum: QUEUE_RANGES.replicationFactor[0],
        maximum: QUEUE_RANGES.replicationFactor[1],
        description: 'of new topics. Left out: 3, or the number of brokers if there are fewer',
      }),
    ),
    from: Type.Optional(From),
    attempts: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: 1_000,
        description: 'the maximum attempts before a job goes to the dead-letter queue. Left out: 5',
      }),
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
    backoffMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: BACKOFF_MS_MAX,
        description: 'the first retry delay. Left out: 2 s',
      }),
    ),
    backoffMaxMs: Type.Optional(
      Type.Integer({
        minimum: 0,
        maximum: BACKOFF_MS_MAX,
        description: 'the maximum retry delay. Left out: 1 min, or backoffMs if that is longer',
      }),
    ),
    order: Type.Optional(oneOf(['none', 'key'], 'key: one job at a time for each key')),
    ...limits,
    fair: Type.Optional(
      Type.Boolean({ description: "true: the keys of a direct queue share its workers' slots" }),
    ),
    track: Type.Optional(
      Type.Boolean({ description: 'true: each job gets a status, at the latest when a worker takes it' }),
    ),
    direct: Type.Optional(
      Type.Union([Type.Boolean(), Type.Literal('ifNew')], {
        description:
          "true: the leader of its schedule hands out the jobs, which takes two commits for each. All are tracked, and Kafka's consumers do not see those that are added there. It needs metadata.version 20. ifNew: only if the cluster has that, and neither the queue nor its topic exists",
      }),
    ),
    historyMax: Type.Optional(
      Type.Integer({
        minimum: 0,
        description: 'how many completed tracked jobs are kept, and how many failed ones. Left out: 100,000',
      }),
    ),
    historyMs: Type.Optional(
      Type.Integer({ minimum: 0, description: 'how long a finished tracked job is kept. Left out: 7 days' }),
    ),
    jobBytesMax: Type.Optional(
      Type.Integer({
        minimum: 1,
        maximum: TRACKED_LIMITS.jobBytes,
        description:
          'the queue takes jobs and results of this size. It raises max.message.bytes of its topics, and never lowers that. Left out: about 1 MiB',
      }),
    ),
    config: Type.Optional(described(Config, 'further configs of the share group, by name')),
    topicConfig: Type.Optional(described(Config, 'configs of the topic, by name')),
  },
  { ...closed, description: '`config` has configs of the share group, and `topicConfig` those of the topic' },
)
export type CreateQueueBody = Static<typeof CreateQueueBody>

export const LimitsBody = Type.Object(
  {
    ...limits,
    isPinned: Type.Optional(
      Type.Boolean({
        description: 'true: to create the queue again changes none of its limits. Left out: as it is',
      }),
    ),
  },
  { ...closed, description: 'limits that are left out stay' },
)
export type LimitsBody = Static<typeof LimitsBody>

export const CreatedQueue = Type.Object({
  name: Type.String({ description: 'the name of the queue' }),
  topic: Type.String({ description: 'the topic that holds its jobs' }),
  letterTopic: Nullable(
    Type.String({ description: 'the topic of its dead-letter queue; null: it has none' }),
  ),
  scheduleTopic: Type.String({ description: 'the topic that holds its delayed, unique and repeating jobs' }),
  isNew: Type.Boolean({ description: 'false: its share group was there already' }),
  createdTopics: Type.Array(Type.String(), { description: 'the topics that this request has created' }),
  keptLimits: Type.Optional(
    Type.Array(Type.String(), {
      description: 'configs that were given and not changed, since the limits are pinned',
    }),
  ),
  attempts: Type.Optional(Type.Integer({ description: 'the most that a job gets' })),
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
  from: Type.Optional(From),
})
export type OpenQueueBody = Static<typeof OpenQueueBody>
export const OpenedQueue = Type.Object({ isNew: Type.Boolean(), version: Version })

export const JOB_STATES = ['available', 'running', 'waiting', 'blocked', 'dying'] as const
export type JobState = (typeof JOB_STATES)[number]

const counts = {
  available: count('jobs that a worker can get now'),
  running: count('jobs that a worker holds'),
  waiting: count('jobs in a backoff'),
  blocked: count('jobs that wait for their key, or for their children'),
  dying: count('dead jobs whose letters are not written yet'),
  lag: count('all of these'),
  deleted: count('jobs that retention, compaction or DeleteRecords removed unfinished, since the last purge'),
  oldestAvailableMs: count('the age of the oldest available job; 0: there is none'),
}
export type JobCounts = Record<keyof typeof counts, number>

/** Nodes of release 0.4 tell none of these. */
const limitsAndTotals = {
  limitedBy: Type.Optional(
    Nullable(
      oneOf(
        ['hold', 'running', 'rate'],
        'the limit that is reached: a hold by a handler, the number of running jobs, or the rate',
      ),
    ),
  ),
  heldUntil: Type.Optional(Nullable(count('epoch milliseconds at which a hold ends'))),
  finished: Type.Optional(count('jobs that have succeeded, since the last purge')),
  failed: Type.Optional(count('attempts that have failed, since the last purge')),
  oldestRunningMs: Type.Optional(count('how long the oldest attempt has been running; 0: there is none')),
  oldestBlockedMs: Type.Optional(count('the age of the oldest job that waits for its key; 0: there is none')),
}

export const QueuePartition = Type.Object({
  topic: Type.String({ description: 'the topic of the partition' }),
  partition: Type.Integer({ description: 'the number of the partition' }),
  ...counts,
  ...limitsAndTotals,
  start: Nullable(count('the first offset that is not done')),
  end: Nullable(count('null: no leader answers, and jobs that nobody has fetched yet are not counted')),
  unfinished: count('jobs that the group has met and not finished; they take memory'),
  unfinishedMax: count('with this number of them, the partition hands out no new job'),
  isolated: Type.Optional(
    count('jobs that a worker gets few at a time, since one of them may have killed their earlier workers'),
  ),
  longestLine: Nullable(
    Type.Object(
      {
        offset: count('of the job that they wait for'),
        jobs: Type.Integer({ description: 'the number of jobs that wait for it' }),
      },
      { description: 'the key with the most blocked jobs' },
    ),
  ),
  isLeaderFull: Type.Boolean({ description: 'the memory for jobs at the leader is used up' }),
  waitsForTransaction: Type.Boolean({ description: 'an open transaction holds records back' }),
  letterFault: Nullable(Type.String({ description: 'why dead letters are not written' })),
})
export type QueuePartition = Static<typeof QueuePartition>

export const PhaseCounts = Type.Object(
  {
    scheduled: Nullable(count('jobs that wait for the time with which they were sent; null: not known now')),
    available: count('jobs that wait only for a worker'),
    running: count('jobs that a worker holds'),
    retrying: count('jobs in a backoff'),
    blocked: count('jobs that wait for their key, or for their children'),
    completed: Nullable(count('tracked jobs that have succeeded, and are still kept; null: not known now')),
    dead: Nullable(count('jobs whose last attempt has failed; null: not known now')),
  },
  { description: 'all jobs of the queue by their states, whether they are tracked or not' },
)
export type PhaseCounts = Static<typeof PhaseCounts>

const QueueWorker = Type.Object({
  name: Type.String({ description: 'the name of the worker' }),
  protocol: oneOf(['http', 'kafka'], 'kafka: a member of the share group'),
  running: Type.Integer({ description: '0: it is idle' }),
})

export const DirectCounts = Type.Object(
  {
    running: count('that the leader of the schedule has locked'),
    oldestRunningMs: count('how long the oldest of those has been running'),
    dying: count('that have failed, and whose dead letters are not written yet'),
    letterFault: QueuePartition.properties.letterFault,
    isolated: count('that may be poison jobs, and are kept apart'),
    limitedBy: limitsAndTotals.limitedBy,
    heldUntil: limitsAndTotals.heldUntil,
    finished: count('jobs that have succeeded'),
    failed: count('attempts that have failed'),
  },
  { description: 'the jobs that a direct queue has handed out. Left out: it has never been direct' },
)
export type DirectCounts = Static<typeof DirectCounts>

export const FlowCounts = Type.Object(
  {
    parents: count('jobs that wait for their children. They are among the blocked ones'),
    children: count('of all parents that are kept. Each takes the room of a job at their leader'),
    oldestParentMs: count('how long the first of them has waited'),
    unsent: Type.Array(
      Type.Object({
        queue: Nullable(
          Type.String({ description: 'the other queue. Null: the caller lacks DESCRIBE on its topic' }),
        ),
        count: count('children for it, and ends of children whose parents are there'),
        reason: Nullable(Type.String({ description: 'why it does not take them. Null if queue is null' })),
      }),
      { description: 'up to 10 queues that hold up flows of this one' },
    ),
  },
  { description: 'left out: no job has children or owes its parent a report' },
)
export type FlowCounts = Static<typeof FlowCounts>

export const KeyCounts = Type.Object(
  {
    count: count(
      'keys that have unfinished jobs, settings or a hold, or whose rate has counted a job lately',
    ),
    blocked: count('jobs that could run but for their key. They are among the blocked ones'),
    held: count('those of them whose key is paused, held, or at its rate'),
    oldestBlockedMs: count('the age of the oldest of the others; 0: there is none'),
  },
  { description: 'left out: the queue is not direct, or its keys make no difference' },
)
export type KeyCounts = Static<typeof KeyCounts>

export const StatusCounts = Type.Object(
  {
    retrying: count('in a backoff'),
    dead: count('that have failed, and have no dead letter'),
    oldestAvailableMs: count('how long the oldest has been available; 0: there is none'),
    nextRuns: Type.Object(
      {
        scheduled: count('of the scheduled jobs'),
        retrying: count('of those in a backoff'),
        available: count('of the available jobs'),
        running: count('of the running jobs'),
      },
      { description: 'the next jobs of job schedulers of BullMQ, which a purge leaves' },
    ),
    direct: Type.Optional(DirectCounts),
    flows: Type.Optional(FlowCounts),
    keys: Type.Optional(KeyCounts),
  },
  { description: 'tracked jobs that only their statuses know of. The other counts include them' },
)
export type StatusCounts = Static<typeof StatusCounts>

export const QueueRow = Type.Object({
  name: Type.String({ description: 'the name of the queue' }),
  displayName: Type.Optional(
    Type.String({
      description: 'the name that its application gave it. For a queue of BullMQ it may differ',
    }),
  ),
  isBullmq: Type.Optional(
    Type.Boolean({
      description: "true: BullMQ decides on attempts and backoffs, and the queue's own do not apply",
    }),
  ),
  phases: Type.Optional(PhaseCounts),
  ofStatuses: Type.Optional(StatusCounts),
  coordinator: Type.Integer({ description: 'the id of the broker that coordinates its share group' }),
  topics: Type.Array(Type.String(), { description: 'the topics that hold its jobs' }),
  isPaused: Type.Boolean({ description: 'true: workers get no jobs until the queue is resumed' }),
  isComplete: Type.Boolean({ description: 'false: a leader does not answer, so there may be more jobs' }),
  ...counts,
  ...limitsAndTotals,
  letterTopic: Nullable(
    Type.String({ description: 'the topic of its dead-letter queue; null: it has none' }),
  ),
  letterFault: QueuePartition.properties.letterFault,
  tracked: Type.Optional(described(TrackedSummary, 'its tracked jobs; left out if it never had one')),
  dead: Nullable(count('dead jobs that were not redriven yet, but for those in `dying`; null: not known')),
  lettersOfDying: Type.Optional(
    count('jobs that are in both `dying` and `dead`, since their dead letters have just been written'),
  ),
  schedule: Nullable(
    Type.Object(
      {
        topic: Type.String({ description: 'the topic that holds its delayed, unique and repeating jobs' }),
        count: Nullable(count('jobs that wait for their time; null: its leader does not answer')),
        nextDueAt: Nullable(count('epoch milliseconds')),
        lateMs: count('for so long the first job has been due'),
        fault: Nullable(Type.String({ description: 'why due jobs are not delivered' })),
        refused: count('jobs that the topic of the queue refuses; 100 at most are counted'),
        repeating: Type.Optional(count("repeating jobs, with BullMQ's job schedulers")),
        paused: Type.Optional(count('those of them that are paused')),
        nextRunAt: Type.Optional(Nullable(count('when the next of them is due'))),
        skipping: Type.Optional(
          Type.Array(Type.String(), { description: 'up to 10 of them whose last run was skipped' }),
        ),
        takenIds: Type.Optional(count('ids of unique jobs that were delivered, and are still taken')),
        isFull: Type.Optional(Type.Boolean({ description: 'its leader has no room for new ids' })),
      },
      { description: 'null: the queue has none' },
    ),
  ),
})
export type QueueRow = Static<typeof QueueRow>

export const QueueView = Type.Object({
  ...QueueRow.properties,
  settings: Nullable(
    Type.Object(
      {
        attempts: Type.Integer({ description: 'the maximum number of attempts of a job' }),
        lockMs: Type.Integer({
          description: 'the lock duration: a job is redelivered if its worker is silent this long',
        }),
        locksMax: Type.Integer({ description: 'the maximum number of locked jobs in one partition' }),
        backoff: Type.String({ description: 'how the retry delay grows: off, fixed or exponential' }),
        backoffMs: Type.Integer({ description: 'the first retry delay' }),
        backoffMaxMs: Type.Integer({ description: 'the maximum retry delay' }),
        order: Type.String({ description: 'none, or key: one job at a time for each key' }),
        rate: Type.Optional(
          Nullable(Type.String({ description: 'the rate limit, such as 100/1m; null: it has none' })),
        ),
        burst: Type.Optional(
          Nullable(Type.Integer({ description: 'how many jobs of the rate limit may start at once' })),
        ),
        maxRunning: Type.Optional(
          Nullable(
            Type.Integer({
              description: 'the maximum number of running jobs in all workers together; null: no limit',
            }),
          ),
        ),
        maxRunningPerKey: Type.Optional(
          Nullable(
            Type.Integer({ description: 'the maximum number of running jobs with one key; null: no limit' }),
          ),
        ),
        fair: Type.Optional(Type.Boolean({ description: "true: its keys share the workers' slots" })),
        ratePerKey: Type.Optional(
          Nullable(Type.String({ description: 'the rate limit of each key; null: there is none' })),
        ),
        maxJobsPerKey: Type.Optional(
          Nullable(
            Type.Integer({
              description: 'the maximum number of unfinished jobs with one key; null: no limit',
            }),
          ),
        ),
        areLimitsPinned: Type.Optional(
          Type.Boolean({ description: 'true: creating the queue again changes none of its limits' }),
        ),
        track: Type.Optional(
          Type.Boolean({ description: 'true: every job is tracked, at the latest when a worker takes it' }),
        ),
        direct: Type.Optional(
          Type.Boolean({ description: 'true: the leader of its schedule hands out the jobs' }),
        ),
        historyMax: Type.Optional(
          Type.Integer({ description: 'how many completed tracked jobs are kept, and how many failed ones' }),
        ),
        historyMs: Type.Optional(Type.Integer({ description: 'how long a finished tracked job is kept' })),
      },
      { description: 'null: the caller may not see the configs of the group' },
    ),
  ),
  isCoordinatorFull: Type.Boolean({ description: 'the memory for jobs at the coordinator is used up' }),
  workers: Type.Array(QueueWorker, {
    description: 'members, and the workers over HTTP that hold jobs or wait for some',
  }),
  partitions: Type.Array(QueuePartition, { description: 'its jobs by state in each partition' }),
})
export type QueueView = Static<typeof QueueView>

export const QueueList = Type.Object({
  queues: Type.Array(QueueRow, { description: 'the queues that the caller may describe' }),
  silent: Type.Optional(Type.Array(Type.Integer(), { description: 'brokers whose queues are missing' })),
})

export const LISTED_MAX = 1_000
const limit = Type.Optional(
  Type.Integer({
    minimum: 1,
    maximum: LISTED_MAX,
    description: 'the maximum number of jobs in the response. Left out: 100',
  }),
)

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

export const DeadFilter = Type.Object(
  {
    jobName: filterText('the whole name of the job'),
    key: filterText('the whole key of the job'),
    reason: filterText('a part of the reason, or its whole group in the counts by reason'),
    search: filterText('a part of the id, name, key, value, a header or the reason'),
    where: filterText('comparisons on the value, such as customer = "c-7"'),
  },
  { ...closed, description: 'the jobs that match all of it' },
)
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
    newestFirst: Type.Optional(Type.Boolean({ description: 'a filter implies it' })),
    before: Before,
  },
  closed,
)

export type LettersQuery = Static<typeof LettersQuery>

export const ReasonsQuery = Type.Object(
  {
    ...NameQuery.properties,
    ...DeadFilter.properties,
    before: Type.Optional(
      Type.String({
        pattern: '^(\\d{1,7}:\\d{1,15}(,\\d{1,7}:\\d{1,15})*|s[\\d .-]{0,80})$',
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
  count: count('dead jobs that match'),
  reasons: Type.Array(
    Type.Object({
      reason: Type.String({
        description:
          'without its stack frames, and with words such as <id> in the place of ids, addresses and numbers',
      }),
      count: Type.Integer({ description: 'the number of dead jobs with this reason' }),
      lastDiedAt: count('epoch milliseconds'),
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
  partition: Type.Integer({ description: 'the partition of its record; -1: a direct queue has the job' }),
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

const RedrivePlace = Type.Object(
  {
    node: Type.String({
      maxLength: 100,
      description: 'the process that has served the last request; pass it back unchanged',
    }),
    letterTopicId: Type.String({
      maxLength: 100,
      description: 'the id of the topic of the dead-letter queue; pass it back unchanged',
    }),
    ends: Type.Array(Type.Integer({ minimum: 0 }), {
      description:
        'by partition, the offset in the dead-letter queue at which the redrive ends; pass it back unchanged',
    }),
    statuses: Type.Optional(
      Type.String({
        maxLength: 100,
        description: 'how far it has come with the jobs that have no dead letter; pass it back unchanged',
      }),
    ),
  },
  { ...closed, description: 'how far a redrive has come' },
)
export type RedrivePlace = Static<typeof RedrivePlace>

export const RedriveBody = Type.Object(
  {
    append: Type.Optional(
      Type.Boolean({
        description: 'true: where the record of a job is deleted, its dead letter is sent as a new job',
      }),
    ),
    filter: Type.Optional(DeadFilter),
    drop: Type.Optional(Type.Boolean({ description: 'true: the jobs are dropped, and not run again' })),
    next: Type.Optional(RedrivePlace),
  },
  closed,
)

export const CoordinatedRedriveBody = Type.Object({
  ...RedriveBody.properties,
  letterTopic: Type.String({ description: 'empty: the queue has none' }),
  topics: Type.Array(Type.String(), { description: 'those for which the caller has the permissions' }),
})
export type CoordinatedRedriveBody = Static<typeof CoordinatedRedriveBody>

export const Redriven = Type.Object({
  reopened: count('jobs that are available again'),
  appended: count('letters that were sent as new jobs'),
  dropped: Type.Optional(count('jobs that were dropped')),
  repeated: count('second letters of one death, which were dropped'),
  deleted: count('letters that stay dead: their records are deleted. `append` sends them'),
  unusable: count('letters that stay dead: their records are deleted, and they cannot be sent'),
  idTaken: Type.Optional(count('unique jobs that stay dead: other jobs have their ids')),
  stalled: Nullable(Type.String({ description: 'why the redrive has ended early' })),
  next: Nullable(RedrivePlace),
})
export type Redriven = Static<typeof Redriven>

export const PURGED_STATES = [...PHASES, 'delayed', 'active', 'failed', 'waiting'] as const
export type PurgedState = (typeof PURGED_STATES)[number]
const PurgedState = Type.Optional(
  oneOf(
    PURGED_STATES,
    'only the jobs in this state. available has the blocked ones too. waiting is an older word for retrying',
  ),
)

export const PurgeBody = Type.Object(
  {
    state: PurgedState,
    dead: Type.Optional(Type.Boolean({ description: 'true: the dead jobs, and no others' })),
    dryRun: Type.Optional(Type.Boolean({ description: 'true: counts, and drops nothing' })),
  },
  closed,
)
export const Purged = Type.Object(
  {
    jobs: Type.Integer({ description: 'the number of unfinished jobs that are dropped' }),
    scheduled: Type.Integer({ description: 'the number of scheduled jobs that are dropped' }),
    dead: Type.Integer({ description: 'the number of dead jobs that are dropped' }),
    completed: Type.Optional(Type.Integer({ description: 'the number of completed jobs that are dropped' })),
  },
  { description: 'counted just before the purge' },
)
export type Purged = Static<typeof Purged>

export const CoordinatedResumeBody = Type.Object({ topics: Type.Array(Type.String()) })

export const CoordinatedPurgeBody = Type.Object({
  letterTopic: Type.Optional(
    Type.String({ description: 'purges the dead-letter queue, and no unfinished jobs' }),
  ),
  scheduleTopic: Type.Optional(Type.String()),
  state: Type.Optional(
    Type.Enum(['available', 'waiting', 'scheduled', 'running', 'blocked', 'completed', 'dead']),
  ),
})
export type CoordinatedPurgeBody = Static<typeof CoordinatedPurgeBody>

export const DeleteQueueQuery = Type.Object(
  {
    ...NameQuery.properties,
    keepTopics: Type.Optional(
      Type.Boolean({ description: 'true: only the group and its configs are deleted' }),
    ),
    validateOnly: Type.Optional(Type.Boolean({ description: 'true: tells the topics, and deletes nothing' })),
  },
  closed,
)
export const DeletedQueue = Type.Object({
  deletedTopics: Type.Array(Type.String(), { description: 'the topics that are deleted with the queue' }),
  keptTopics: Type.Array(Type.String(), { description: 'its topics that are not deleted' }),
})
