import { PHASES } from 'dmq-wire/rest/job-phases'
import { cancelledIn, isAtLimit, stuckKeyMsOf } from 'dmq-wire/rest/queue-counts'
import type { QueueRow } from 'dmq-wire/rest/queue-view-schemas'
import type { Exposition } from '../../shared/base/exposition.ts'
import type { LedQueueLog } from '../../storage-node/jobs/leader/led-queue-log.ts'
import { MARKS } from '../../storage-node/jobs/rules/table/turn.ts'
import type { Jobs } from '../../storage-node/wiring/jobs.ts'

/** The state of all queues. It comes from the survey, since a queue without workers has no leader that has loaded it. */
export function queueMetrics(exposition: Exposition, read: () => readonly QueueRow[]): void {
  const queues = exposition.once(read)
  exposition.gauges(
    {
      name: 'dmq_queue_phase_jobs',
      help: 'Jobs of a queue that are scheduled, available, running, retrying, blocked, completed or dead.',
      labels: ['queue', 'phase'],
    },
    tell => {
      for (const row of queues()) {
        const counts = row.phases
        for (const phase of PHASES)
          if (counts[phase] !== null) tell(counts[phase], { queue: row.name, phase })
      }
    },
  )
  exposition.gauges(
    {
      name: 'dmq_queue_info',
      help: 'Always 1. It has the name that its application gave a queue, which may differ for one of BullMQ.',
      labels: ['queue', 'display_name'],
    },
    tell => {
      for (const { name: queue, displayName = queue } of queues())
        tell(1, { queue, display_name: displayName })
    },
  )
  exposition.gauges(
    {
      name: 'dmq_queue_jobs',
      help: 'Jobs of a queue that are available, running, waiting, blocked, dying, scheduled or dead, and its unread events.',
      labels: ['queue', 'state'],
    },
    tell => {
      for (const {
        name: queue,
        available,
        running,
        waiting,
        blocked,
        dying,
        schedule,
        dead,
        unread,
      } of queues()) {
        const counts = {
          available,
          running,
          waiting,
          blocked,
          dying,
          scheduled: schedule?.count,
          dead,
          unread,
        }
        for (const [state, count] of Object.entries(counts)) if (count != null) tell(count, { queue, state })
      }
    },
  )
  exposition.counters(
    {
      name: 'dmq_queue_tracked_finished_total',
      help: 'Jobs of a queue that have completed or failed.',
      labels: ['queue', 'state'],
    },
    tell => {
      for (const { name: queue, tracked } of queues())
        if (tracked !== undefined)
          for (const state of ['completed', 'failed'] as const)
            tell(tracked[`${state}Total`], { queue, state })
    },
  )
  const ofEach = (name: string, help: string, figureOf: (queue: QueueRow) => number): void =>
    exposition.gauges({ name, help, labels: ['queue'] }, tell => {
      for (const queue of queues()) tell(figureOf(queue), { queue: queue.name })
    })
  ofEach(
    'dmq_queue_oldest_available_seconds',
    'Age of the oldest job that a worker could get; 0: there is none.',
    ({ oldestAvailableMs }) => oldestAvailableMs / 1_000,
  )
  ofEach(
    'dmq_queue_oldest_running_seconds',
    'Time for which the oldest attempt has been running; 0: there is none.',
    ({ oldestRunningMs = 0 }) => oldestRunningMs / 1_000,
  )
  ofEach(
    'dmq_queue_oldest_blocked_seconds',
    'Age of the oldest job that waits for another with its key; 0: there is none.',
    ({ oldestBlockedMs = 0 }) => oldestBlockedMs / 1_000,
  )
  ofEach(
    'dmq_queue_cancelled_jobs',
    'Dead jobs whose flows are cancelled. No redrive runs them.',
    cancelledIn,
  )
  ofEach(
    'dmq_queue_startable_jobs',
    'Jobs that all limits would let begin now, if there were enough workers.',
    ({ available, startable = available }) => startable,
  )
  ofEach(
    'dmq_queue_usual_dead_jobs',
    'Up to this number of dead jobs raise no alert.',
    ({ usualDead = 0 }) => usualDead,
  )
  ofEach(
    'dmq_queue_holding_dead_jobs',
    'Dead jobs behind which the other jobs of their keys wait.',
    ({ ofStatuses }) => ofStatuses?.keys?.heldByDead ?? 0,
  )
  ofEach(
    'dmq_queue_stuck_key_seconds',
    'Time for which a key has begun no new job, since its earlier ones run or are retried.',
    queue => stuckKeyMsOf(queue) / 1_000,
  )
  exposition.gauges(
    {
      name: 'dmq_queue_oldest_held_seconds',
      help: 'How long a job has waited that a pause or a hold keeps back, of its key or of the whole queue.',
      labels: ['queue', 'scope'],
    },
    tell => {
      for (const { name: queue, ofStatuses, isPaused, heldUntil, oldestAvailableMs } of queues()) {
        tell((ofStatuses?.keys?.oldestHeldMs ?? 0) / 1_000, { queue, scope: 'key' })
        tell(isPaused || heldUntil ? oldestAvailableMs / 1_000 : 0, { queue, scope: 'queue' })
      }
    },
  )
  ofEach(
    'dmq_queue_held_jobs',
    'Blocked jobs whose key is paused, held by a handler, or at its rate.',
    ({ ofStatuses }) => ofStatuses?.keys?.held ?? 0,
  )
  ofEach(
    'dmq_queue_skipping_jobs',
    'Repeating jobs whose last run was skipped; 10 at most are counted.',
    ({ schedule }) => schedule?.skipping?.length ?? 0,
  )
  ofEach(
    'dmq_queue_at_max_running',
    '1: jobs are available, and as many run as the queue allows.',
    ({ limitedBy }) => Number(limitedBy === 'running'),
  )
  ofEach(
    'dmq_queue_suspended_jobs',
    'Scheduled jobs that sleep, or wait for a signal.',
    ({ ofStatuses }) => ofStatuses?.suspended ?? 0,
  )
  ofEach(
    'dmq_queue_unwritten_events',
    'Events that completed jobs have published, and that are not in their topics yet.',
    ({ ofStatuses }) => ofStatuses?.outbox?.count ?? 0,
  )
  ofEach('dmq_queue_paused', '1: the queue is paused.', ({ isPaused }) => Number(isPaused))
  ofEach(
    'dmq_queue_limited',
    '1: a rate, a number of running jobs or a hold keeps workers from available jobs.',
    queue => Number(isAtLimit(queue)),
  )
  ofEach(
    'dmq_queue_lost_jobs',
    'Jobs whose records were deleted before they were finished, since the last purge.',
    ({ deleted }) => deleted,
  )
}

/** What happens to jobs at the node that leads their partitions or their schedule. */
export function deliveryMetrics(exposition: Exposition, jobs: Jobs): void {
  const { shares: delivery, schedules } = jobs
  const times = exposition.once(() => jobs.timesByQueue())
  const ofQueues = (name: string, help: string, kind: 'waits' | 'runs'): void =>
    exposition.latencies({ name, help, labels: ['queue'] }, tell => {
      for (const [queue, one] of times()) tell(one[kind], { queue })
    })
  ofQueues(
    'dmq_queue_wait_seconds',
    'Time from when a job is due, or its backoff ends, until a worker gets it.',
    'waits',
  )
  ofQueues(
    'dmq_queue_run_seconds',
    'Time from when a worker gets a job until it reports a success or a failure.',
    'runs',
  )
  exposition.counters(
    {
      name: 'dmq_queue_outcomes_total',
      help: 'Jobs that were delivered, accepted, released, postponed or rejected here, whose locks expired, that died, were removed, or were found deleted.',
      labels: ['queue', 'outcome'],
    },
    tell => {
      for (const [queue, { directOutcomes }] of jobs.timesByQueue())
        for (const [outcome, count] of Object.entries(directOutcomes)) tell(count, { queue, outcome })
    },
  )
  exposition.counters(
    {
      name: 'dmq_share_group_outcomes_total',
      help: 'Records of a share group that were delivered, accepted, released or rejected here, whose locks expired, that died, or were found deleted.',
      labels: ['group', 'outcome'],
    },
    tell => {
      for (const [group, tally] of jobs.shares.counters)
        for (const [outcome, count] of Object.entries(tally)) tell(count, { group, outcome })
    },
  )
  exposition.counter(
    {
      name: 'dmq_queue_fetched_bytes_total',
      help: 'Bytes of events that queues have fetched from this node. Those of parked keys are fetched again.',
    },
    () => jobs.fetchedBytes,
  )
  exposition.gauge(
    {
      name: 'dmq_queue_memory_bytes',
      help: 'Memory of the unfinished jobs in partitions that this node leads.',
    },
    () => delivery.memory.used,
  )

  const ofEach = (name: string, help: string, figureOf: (led: LedQueueLog) => number): void =>
    exposition[name.endsWith('_total') ? 'counters' : 'gauges']({ name, help, labels: ['topic'] }, tell => {
      for (const led of schedules.all) {
        const topic = delivery.broker.clusterView.image.topicById(led.queueLog.hosted.topicId)?.name
        if (topic !== undefined && led.queueLog.isLoaded) tell(figureOf(led), { topic })
      }
    })
  ofEach(
    'dmq_schedule_jobs',
    'Jobs that wait in a schedule that this node leads.',
    one => one.queueLog.jobs.size,
  )
  ofEach(
    'dmq_schedule_late_seconds',
    'Time for which the first job of the schedule has been due.',
    ({ lateMs }) => lateMs / 1_000,
  )
  ofEach(
    'dmq_schedule_refused_jobs',
    'Jobs of the schedule that its target refuses; 100 at most are counted.',
    ({ rounds }) => rounds.refused.length,
  )
  ofEach('dmq_schedule_taken_ids', 'Ids that unique jobs have reserved for a time.', one =>
    one.queueLog.statuses.table.countMarked('notes', MARKS.reservesId),
  )
  ofEach(
    'dmq_schedule_duplicates_total',
    'Jobs that were not stored, since their ids were taken.',
    one => one.queue?.duplicates ?? 0,
  )
  ofEach('dmq_schedule_repeating_jobs', 'Repeating jobs of the schedule.', one => one.queueLog.repeats.size)
  ofEach(
    'dmq_schedule_skipped_runs_total',
    'Runs of repeating jobs that were skipped, since the one before was unfinished.',
    one => one.repeating.skipped,
  )
  exposition.gauge(
    {
      name: 'dmq_schedule_room',
      help: 'For how many more jobs, delayed records and reserved ids this node has room.',
    },
    () => Math.max(0, schedules.capacity),
  )
}
