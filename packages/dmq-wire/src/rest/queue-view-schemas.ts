// A queue as it is now: its partitions, its counts and its workers.

import Type, { type Static } from 'typebox'
import { described, Nullable } from './fields.ts'
import { count, flag, oneOf } from './job-fields.ts'
import { JobSummary } from './job-read-schemas.ts'

export const JOB_STATES = ['available', 'running', 'waiting', 'blocked', 'dying'] as const
export type JobState = (typeof JOB_STATES)[number]

const counts = {
  available: count('jobs that a worker can get now'),
  running: count('jobs that a worker holds'),
  waiting: count('jobs in a backoff'),
  blocked: count('jobs that wait for their key, or for their children'),
  dying: count('dead jobs whose letters are not written yet'),
  lag: count('all of these, and the unread events'),
  deleted: count('jobs that retention, compaction or DeleteRecords removed unfinished, since the last purge'),
  oldestAvailableMs: count('the age of the oldest available job or unread event; 0: there is none'),
}
export type JobCounts = Record<keyof typeof counts, number>

const limitsAndTotals = {
  unread: Type.Optional(
    count('events that a subscription has yet to make jobs of, or to skip. Left out: the queue has none'),
  ),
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
    scheduled: Nullable(
      count(
        'jobs that wait for the time with which they were sent, sleep, or wait for a signal; null: not known now',
      ),
    ),
    available: count('jobs that wait only for a worker'),
    running: count('jobs that a worker holds'),
    retrying: count('jobs in a backoff'),
    blocked: count('jobs that wait for their key, or for their children'),
    completed: Nullable(count('jobs that have succeeded, and are still kept; null: not known now')),
    dead: Nullable(count('jobs whose last attempt has failed; null: not known now')),
  },
  { description: 'all jobs of the queue by their states' },
)
export type PhaseCounts = Static<typeof PhaseCounts>

const QueueWorker = Type.Object({
  name: Type.String({ description: 'the name of the worker' }),
  protocol: oneOf(['http', 'kafka'], 'always http'),
  running: Type.Integer({ description: '0: it is idle' }),
})

export const DispatchCounts = Type.Object(
  {
    running: count('that the leader of the schedule has locked'),
    oldestRunningMs: count('how long the oldest of those has been running'),
    dying: count('that have failed, and whose dead letters are not written yet'),
    letterFault: QueuePartition.properties.letterFault,
    diskFault: Type.Optional(
      Type.String({
        description: 'why it hands out no jobs: the disk of its leader lacks room for their ends',
      }),
    ),
    isolated: count('that may be poison jobs, and are kept apart'),
    limitedBy: limitsAndTotals.limitedBy,
    heldUntil: limitsAndTotals.heldUntil,
    finished: count('jobs that have succeeded'),
    failed: count('attempts that have failed'),
  },
  { description: 'the jobs that the queue has handed out' },
)
export type DispatchCounts = Static<typeof DispatchCounts>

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

export const OutboxCounts = Type.Object(
  {
    count: count('events that completed jobs have published, and that are not in their topics yet'),
    stuck: Type.Array(
      Type.Object({
        topic: Nullable(Type.String({ description: 'null: the caller lacks DESCRIBE on it' })),
        count: count('events for it'),
        reason: Nullable(Type.String({ description: 'why it does not take them. Null if topic is null' })),
      }),
      { description: 'up to 10 topics that do not take their events' },
    ),
  },
  { description: 'left out: all published events are written' },
)
export type OutboxCounts = Static<typeof OutboxCounts>

export const KeyCounts = Type.Object(
  {
    count: count(
      'keys that have unfinished jobs, settings or a hold, or whose rate has counted a job lately',
    ),
    blocked: count('jobs that could run but for their key. They are among the blocked ones'),
    held: count(
      'those of them whose key is paused, held, at its rate, or kept by a job that sleeps or waits for a signal',
    ),
    oldestBlockedMs: count('the age of the oldest of the others; 0: there is none'),
    heldKeys: Type.Optional(count('the keys of the held jobs')),
    heldByDead: Type.Optional(count('dead jobs that hold their keys. Left out: none')),
    oldestHeldMs: Type.Optional(
      count(
        'the age of the oldest job whose key is paused, or the time for which holds have let a key begin no new job',
      ),
    ),
    stuckMs: Type.Optional(
      count(
        'the longest time for which a key has begun no new job, since its earlier ones still run or are retried',
      ),
    ),
    behindTopic: Type.Optional(
      count('under order by key: jobs that wait until the earlier records of the topic are taken in'),
    ),
  },
  { description: 'left out: its keys make no difference' },
)
export type KeyCounts = Static<typeof KeyCounts>

export const StatusCounts = Type.Object(
  {
    retrying: count('in a backoff'),
    dead: count('that have failed, and have no dead letter'),
    lacksDead: Type.Optional(
      Type.String({
        description: 'why some dead letters of an older release are not among its dead jobs yet',
      }),
    ),
    deadMs: Type.Optional(count('how long a dead job is kept. Left out: no age ends it')),
    cancelled: Type.Optional(count('those of the dead whose flows are cancelled; left out: none')),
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
    direct: Type.Optional(DispatchCounts),
    suspended: Type.Optional(count('scheduled jobs that sleep, or wait for a signal; left out: none')),
    outbox: Type.Optional(OutboxCounts),
    flows: Type.Optional(FlowCounts),
    keys: Type.Optional(KeyCounts),
  },
  { description: 'further counts of its jobs. Left out: its leader does not answer' },
)
export type StatusCounts = Static<typeof StatusCounts>

export const SubscriptionView = Type.Object(
  {
    replaying: count('those of the unread events that a replay reads again'),
    parked: count('those of them that stay in the topic until their keys have fewer jobs; an upper bound'),
    parkedBlocked: count('those of the parked events whose keys have blocked jobs, or are held by dead ones'),
    stoppedBy: Nullable(
      oneOf(
        ['dead', 'full', 'fault'],
        'why it reads no more: the queue has too many dead jobs, its node has no room, or see fault',
      ),
    ),
    fault: Nullable(Type.String({ description: 'what it waits for, such as the schema registry' })),
  },
  { description: 'left out: the queue has no subscription, or its leader does not answer' },
)
export type SubscriptionView = Static<typeof SubscriptionView>

export const QueueRow = Type.Object({
  name: Type.String({ description: 'the name of the queue' }),
  displayName: Type.Optional(
    Type.String({
      description: 'the name that its application gave it. For a queue of BullMQ it may differ',
    }),
  ),
  isBullmq: flag("true: BullMQ decides on attempts and backoffs, and the queue's own do not apply"),
  phases: PhaseCounts,
  ofStatuses: Type.Optional(StatusCounts),
  subscription: Type.Optional(SubscriptionView),
  coordinator: Type.Integer({
    description: "the id of the broker that shows it to Kafka's tools as a consumer group",
  }),
  topics: Type.Array(Type.String(), {
    description: 'the topic that it reads. For a queue without a topic it is its schedule',
  }),
  isPaused: Type.Boolean({ description: 'true: workers get no jobs until the queue is resumed' }),
  isComplete: Type.Boolean({ description: 'false: a leader does not answer, so there may be more jobs' }),
  ...counts,
  ...limitsAndTotals,
  letterTopic: Nullable(
    Type.String({ description: 'the topic of its dead-letter queue; null: it has none' }),
  ),
  letterFault: QueuePartition.properties.letterFault,
  tracked: Type.Optional(
    described(JobSummary, "its jobs by BullMQ's states. Left out: its leader does not answer"),
  ),
  dead: Nullable(count('dead jobs that were not redriven yet, but for those in `dying`; null: not known')),
  usualDead: Type.Optional(count('up to this number of dead jobs raise no alert; left out: 0')),
  startable: Type.Optional(
    count(
      'available jobs and unread events that the limits of the queue would let begin now, if there were enough workers',
    ),
  ),
  lettersOfDying: Type.Optional(
    count('jobs that are in both `dying` and `dead`, since their dead letters have just been written'),
  ),
  schedule: Nullable(
    Type.Object(
      {
        topic: Type.String({ description: 'the topic that holds its jobs' }),
        count: Nullable(count('jobs that wait for their time; null: its leader does not answer')),
        delayedRecords: Type.Optional(
          count('delayed records of its topic, which reach it as events. Left out: none'),
        ),
        nextDueAt: Nullable(count('epoch milliseconds')),
        lateMs: count('for so long the first job has been due'),
        fault: Nullable(Type.String({ description: 'why due jobs are not delivered' })),
        refused: count('delayed records that its topic refuses; 100 at most are counted'),
        repeating: Type.Optional(count("repeating jobs, with BullMQ's job schedulers")),
        paused: Type.Optional(count('those of them that are paused')),
        nextRunAt: Type.Optional(Nullable(count('when the next of them is due'))),
        skipping: Type.Optional(
          Type.Array(Type.String(), { description: 'up to 10 of them whose last run was skipped' }),
        ),
        stopped: Type.Optional(
          Type.Array(Type.String(), {
            description: 'up to 10 job schedulers of BullMQ that lack their next job',
          }),
        ),
        takenIds: Type.Optional(count('ids of unique jobs that were delivered, and are still taken')),
        isFull: flag('its leader has no room for new ids'),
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
        locksMax: Type.Integer({ description: 'the maximum number of running jobs, if maxRunning is null' }),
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
        fair: flag("true: its keys share the workers' slots"),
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
        areLimitsPinned: flag('true: creating the queue again changes none of its limits'),
        track: flag('always true'),
        direct: flag('always true'),
        topic: Type.Optional(Type.Literal(false, { description: 'it reads no topic' })),
        where: Type.Optional(Type.String({ description: 'only the events that match become jobs' })),
        keyBy: Type.Optional(
          Type.String({ description: 'the field of an event that is the key of its job' }),
        ),
        historyMax: Type.Optional(Type.Integer({ description: 'how many completed jobs are kept' })),
        historyMs: Type.Optional(Type.Integer({ description: 'how long a completed job is kept' })),
        deadMax: Type.Optional(count('how many dead jobs are kept. Left out: all')),
        deadMs: Type.Optional(count('how long a dead job is kept. Left out: until it is retried or removed')),
        deadHoldsKey: Type.Optional(Type.Boolean({ description: 'whether a dead job holds its key' })),
      },
      { description: 'null: the caller may not see the configs of the group' },
    ),
  ),
  isCoordinatorFull: Type.Boolean({ description: 'always false' }),
  workers: Type.Array(QueueWorker, {
    description: 'the workers that hold jobs or wait for some',
  }),
  partitions: Type.Array(QueuePartition, { description: 'the unread events in each partition of its topic' }),
})
export type QueueView = Static<typeof QueueView>

export const QueueList = Type.Object({
  queues: Type.Array(QueueRow, { description: 'the queues that the caller may describe' }),
  silent: Type.Optional(Type.Array(Type.Integer(), { description: 'brokers whose queues are missing' })),
  awaitingMigration: Type.Optional(
    Type.Array(Type.String(), {
      description: 'queues of an older release that are missing until they are migrated',
    }),
  ),
})
