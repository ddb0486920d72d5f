import { timeText } from 'dmq-wire/base/time-text'
import type { Phase } from 'dmq-wire/rest/job-phases'
import type { FoundJob, OldestJobs } from 'dmq-wire/rest/one-job-schemas'
import { isAtLimit, stuckKeyMsOf, unusualDeadIn, whyStopped } from 'dmq-wire/rest/queue-counts'
import type { QueuePartition, QueueRow, QueueView } from 'dmq-wire/rest/queue-view-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { durationText } from '../../../shared/base/duration.ts'
import { letterTopicFault } from '../../../shared/metadata/dead-letter-topic.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { whyNoQueue } from '../../../shared/metadata/old-queues.ts'
import { queueLogNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { subscribedTopicOf, topicOfQueue } from '../../../shared/metadata/subscriptions.ts'
import { COPY_OF, configNumber } from '../../../shared/metadata/topic-config.ts'
import { withoutStack } from '../../../shared/protocol/rest/reason-groups.ts'
import { advice, dmq } from './advice.ts'
import { type Finding, finding } from './finding.ts'
import { andUnread, command, contentText, many, shownName } from './queue-words.ts'

/** Jobs or a scheduler that are later than this are a finding. */
export const LATE_MS = 60_000
const PARTITIONS_TOLD = 5

export type KnownQueue = {
  readonly queue: QueueView
  readonly image: Image
  /** Null: there are none, or they are not known. */
  readonly jobs: OldestJobs | null
  /** Why they are not known. */
  readonly whyUnknown?: string | undefined
  /** Scheduled jobs that the topic refuses. */
  readonly refused: readonly { readonly id: Content; readonly reason: string }[]
  readonly ofFlows?: readonly Finding[]
  readonly ofKeys?: readonly Finding[]
}

/** Says why jobs of a queue do not move, or that they do. `whyNoLeader` explains a partition without a leader. */
export function explainQueue(
  known: KnownQueue,
  whyNoLeader: (topic: string, partition: number) => readonly Finding[],
): Finding[] {
  const { queue, jobs } = known
  const holds = [
    ...paused(queue),
    ...copied(known),
    ...partlyPromoted(queue, known.image),
    ...limited(queue),
    ...limits(queue),
    ...lacksDisk(queue),
    ...stoppedSubscription(queue),
    ...deletedTopic(known),
    ...migrating(known),
  ]
  const findings = [
    ...queue.partitions
      .filter(({ end }) => end === null)
      .slice(0, PARTITIONS_TOLD)
      .flatMap(({ topic, partition }) => whyNoLeader(topic, partition))
      .filter(({ code }) => code !== 'HEALTHY'),
    ...hungJob(queue),
    ...holds,
    ...(holds.length === 0 ? lagging(queue) : []),
    ...isolatedJobs(queue),
    ...(known.ofKeys ?? []),
    ...(known.ofFlows ?? []),
    ...letters(known),
    ...unwrittenEvents(queue),
    ...lateSchedule(queue),
    ...refusedJobs(known),
    ...skippedRuns(queue),
    ...pausedRepeats(queue),
    ...stoppedSchedulers(queue),
    ...fullSchedule(queue),
    ...droppedHistory(queue),
    ...lost(known),
    ...retention(known),
    ...transactions(queue),
  ]
  const first = findings.length === 0 ? [finding('HEALTHY', healthyText(known))] : findings
  return jobs?.oldest == null ? first : [...first, oldestJob(jobs.oldest, jobs.isSure, queue)]
}

/** A lack of workers is a finding only when jobs are late. But who asks sooner should hear of it too. */
function healthyText({ queue, whyUnknown }: KnownQueue): string {
  const { suspended = 0 } = queue.ofStatuses ?? {}
  const beside = suspended === 0 ? '' : `, beside ${many(suspended, 'job')} in a sleep or a wait for a signal`
  const has = `queue ${shownName(queue)} has ${many(queue.lag - (queue.unread ?? 0), 'unfinished job')}${andUnread(queue.unread)}${beside}`
  if (whyUnknown !== undefined)
    return `${has}, and nothing is known to hold it up. But its oldest jobs were not looked at: ${whyUnknown}`
  const isIdle = queue.available > 0 && queue.running === 0
  return `${has}, and ${isIdle ? 'no worker holds a job' : 'nothing holds it up'}`
}

function jobText({ id, name }: FoundJob): string {
  if (id === null) return 'one that you may not read'
  return `${name ? `${contentText(name)} with ` : 'the one with '}the id ${contentText(id)}`
}

function nameOf({ topic, partition }: Pick<QueuePartition, 'topic' | 'partition'>): string {
  return `${topic}-${partition}`
}

function stateText(
  { phase, worker, runningSince, dueAt, attempts, reason, status }: FoundJob,
  queue: QueueView,
): string {
  // BullMQ counts the attempts of its jobs itself.
  const attemptsMax = status.attemptsMax ?? (queue.isBullmq ? undefined : queue.settings?.attempts)
  const made = attempts ?? 0
  const attempt = (count: number): string =>
    `attempt ${count}${attemptsMax === undefined ? '' : ` of ${attemptsMax}`}`
  const texts: Partial<Record<Phase, string>> = {
    running: `${worker} runs it, as ${attempt(made)}${runningSince === null ? '' : `, since ${timeText(runningSince)}`}`,
    retrying: `${attempt(made + 1)} comes at ${timeText(dueAt)}`,
    blocked: status.children?.isWaiting ? 'it waits for its children' : 'it waits for its key',
  }
  const text = texts[phase] ?? `it is available for ${attempt(made + 1)}`
  const setback = reason === status.postponed?.reason ? 'Its handler has put it off' : 'Its last failure'
  return reason ? `${text}. ${setback}: ${withoutStack(reason)}` : text
}

function oldestJob(job: FoundJob, isSure: boolean, queue: QueueView): Finding {
  const which = isSure ? 'the oldest unfinished job' : 'of the jobs at the head of the queue, the oldest'
  return finding('OLDEST_JOB', `${which} is ${jobText(job)}: ${stateText(job, queue)}`, { since: job.sentAt })
}

export function paused(queue: QueueRow): Finding[] {
  if (!queue.isPaused) return []
  const what = `the queue ${shownName(queue)} is paused: it has ${many(queue.available, 'available job')}${andUnread(queue.unread)}`
  return [finding('QUEUE_PAUSED', what, { remedy: command('queue resume', queue) })]
}

function copied({ queue, image }: KnownQueue): Finding[] {
  return queue.topics
    .filter(topic => image.topic(topic)?.config[COPY_OF])
    .map(topic =>
      finding('TOPIC_IS_COPY', `${topic} is the target of dmq copy, so its jobs are not handed out here`, {
        remedy: advice`when its workers have stopped at the source: ${dmq('topic promote', [topic])}`,
      }),
    )
}

export function partlyPromoted({ name, topics, letterTopic }: QueueRow, image: Image): Finding[] {
  const isCopy = (topic: string | null): boolean =>
    topic !== null && Boolean(image.topic(topic)?.config[COPY_OF])
  if (topics.some(isCopy)) return []
  const waiting = [
    [queueLogNameOf(name), 'its jobs'],
    [letterTopic, 'its dead letters'],
  ] as const
  return waiting
    .filter(([topic]) => isCopy(topic))
    .map(([topic, what]) =>
      finding(
        'TOPIC_IS_COPY',
        `the queue ${name} is only partly promoted: ${topic} is still the target of dmq copy, so ${what} wait`,
        {
          remedy: dmq('topic promote', [topic!]),
        },
      ),
    )
}

/** These limits are intended, so nothing advises to raise them. */
function limited(queue: QueueView): Finding[] {
  const { heldUntil = null, settings, available } = queue
  const name = shownName(queue)
  if (!isAtLimit(queue)) return []
  const limitedBy = queue.limitedBy ?? 'rate'
  const waiting = many(available, 'available job')
  if (limitedBy === 'hold') {
    const what = `a handler holds the queue ${name} until ${timeText(heldUntil)}. It has ${waiting}`
    return [
      finding('QUEUE_LIMITED', what, {
        remedy: advice`it goes on by itself. To end the hold now: ${command('queue resume', queue)}`,
      }),
    ]
  }
  const until = queue.tracked?.limitedUntil ?? null
  const rate =
    until === null
      ? `its rate${settings?.rate ? ` of ${settings.rate}` : ''}`
      : `the rate limit of its workers, until ${timeText(until)}`
  const limit = limitedBy === 'rate' ? rate : `${many(queue.running, 'running job')}, which is its limit`
  return [
    finding(
      'QUEUE_LIMITED',
      `the queue ${name} is limited by ${limit}. It has ${waiting}, and more workers would not help`,
    ),
  ]
}

function skippedRuns(queue: QueueRow): Finding[] {
  const { skipping = [] } = queue.schedule ?? {}
  if (skipping.length === 0) return []
  const what = `the last run of ${skipping.map(contentText).join(', ')} was skipped, since the one before is unfinished`
  const remedy = advice`${command('cron list', queue)} counts them, and ${command('job show', queue, ['NAME'])} shows the unfinished run`
  return [finding('RUNS_SKIPPED', what, { remedy })]
}

function pausedRepeats(queue: QueueRow): Finding[] {
  const { paused = 0, topic } = queue.schedule ?? {}
  if (paused === 0) return []
  const remedy = advice`${command('cron list', queue)} shows which, and ${command('cron resume', queue, ['NAME'])} resumes one`
  return [finding('REPEATS_PAUSED', `${topic} has ${many(paused, 'paused repeating job')}`, { remedy })]
}

export function stoppedSchedulers(queue: QueueRow): Finding[] {
  const { stopped = [] } = queue.schedule ?? {}
  if (stopped.length === 0) return []
  const what = `the job scheduler ${stopped.map(contentText).join(', ')} of ${shownName(queue)} has no next job, and will not run again`
  const remedy = advice`call upsertJobScheduler for it again, as a restart of its application may do. If it is needed no more: ${command('cron delete', queue, [stopped.length === 1 ? stopped[0]! : 'NAME'])}`
  return [finding('SCHEDULER_STOPPED', what, { remedy })]
}

export function fullSchedule({ schedule, tracked, ofStatuses }: QueueRow): Finding[] {
  if (schedule?.isFull !== true) return []
  const { topic, count, takenIds = 0, repeating = 0 } = schedule
  const waiting = tracked === undefined ? 0 : tracked.prioritized + tracked.waiting
  const ofTracked = waiting === 0 ? '' : `${many(waiting, 'job')} that no worker has taken, `
  const children = ofStatuses?.flows?.children ?? 0
  const ofFlows = children === 0 ? '' : `${many(children, 'link')} from parents to their children, `
  const what = `${topic} is full, and refuses new jobs: it has ${ofTracked}${ofFlows}${many(count ?? 0, 'scheduled job')}, ${many(takenIds, 'taken id')} and ${many(repeating, 'repeating job')}, and its leader has no room for more`
  return [
    finding('SCHEDULE_FULL', what, {
      remedy: `${waiting + children === 0 ? 'give unique jobs a shorter time' : 'start more workers'}, or give that node more --memory`,
    }),
  ]
}

function droppedHistory(queue: QueueRow): Finding[] {
  const name = shownName(queue)
  const { completed = 0 } = queue.tracked?.droppedEarly ?? {}
  if (completed === 0) return []
  const what = `the queue ${name} has lost history to make room on its node: it has dropped ${many(completed, 'completed job')} early`
  const remedy = 'let workers catch up with the queues of that node, or give it more --memory'
  return [finding('HISTORY_DROPPED', what, { remedy })]
}

function limits(queue: QueueView): Finding[] {
  const { maxRunning, locksMax = Number.POSITIVE_INFINITY } = queue.settings ?? {}
  if (maxRunning || queue.available === 0 || queue.running < locksMax) return []
  const what = `${shownName(queue)} hands out no more jobs: ${queue.running} are running, which is the limit`
  const remedy = advice`raise it: ${command('queue create', queue, [], { '-c': 'share.partition.max.record.locks=10000' })}`
  return [finding('LIMIT_REACHED', what, { remedy })]
}

function lacksDisk(queue: QueueRow): Finding[] {
  const { diskFault } = queue.ofStatuses?.direct ?? {}
  if (diskFault === undefined) return []
  const what = `the queue ${shownName(queue)} hands out no jobs, since their ends would fill the disk: ${diskFault}`
  const remedy = advice`make room there: ${dmq('explain')} names the topics and queues that take it`
  return [finding('QUEUE_LACKS_DISK', what, { remedy })]
}

export function stoppedSubscription(queue: QueueRow): Finding[] {
  const { subscription, unread = 0 } = queue
  const why = subscription && whyStopped(subscription)
  if (why == null || unread === 0) return []
  const remedies = {
    dead: advice`fix their cause, then retry or drop them: ${command('queue redrive', queue)}`,
    full: 'let its workers catch up, or raise the --memory of the leader of its schedule',
    fault: 'it goes on by itself when that is fixed. Retention waits for it',
  }
  const what = `the queue ${shownName(queue)} makes no jobs of its ${many(unread, 'unread event')}: ${why}`
  return [finding('SUBSCRIPTION_STOPPED', what, { remedy: remedies[subscription!.stoppedBy!] })]
}

function migrating({ queue, image }: KnownQueue): Finding[] {
  const why =
    whyNoQueue(image, queue.name)?.message ?? (queue.schedule?.count === null ? queue.schedule.fault : null)
  return why === null ? [] : [finding('QUEUE_RESTS', why)]
}

function deletedTopic({ queue, image }: KnownQueue): Finding[] {
  const topic = topicOfQueue(image, queue.name)
  if (image.topic(topic) !== undefined) return []
  const what = `the topic of the queue ${shownName(queue)} is deleted, and until it is back workers get no jobs`
  return [
    finding('SUBSCRIPTION_STOPPED', what, {
      remedy: advice`restore it, or create it again: ${command('queue create', queue)}`,
    }),
  ]
}

export function lagging(queue: QueueRow, lateMs = LATE_MS): Finding[] {
  const { available, running, oldestAvailableMs } = queue
  const name = shownName(queue)
  if (oldestAvailableMs <= lateMs || isAtLimit(queue)) return []
  const why =
    running === 0
      ? finding('NOBODY_READS', 'no worker holds a job', {
          remedy: 'start its workers; if they have ended, their logs say why',
        })
      : finding('WORKERS_BUSY', `its workers run ${many(running, 'job')}, and take no more`, {
          remedy: 'start more workers, or raise their concurrency',
        })
  const what = `the queue ${name} is behind by ${durationText(oldestAvailableMs)}: it has ${many(available, 'available job')}${andUnread(queue.unread)}`
  return [finding('QUEUE_LAGS', what, { because: [why] })]
}

/** A long job is no finding by itself, but only if others wait for it. */
export function hungJob(queue: QueueRow, lateMs = LATE_MS): Finding[] {
  const { oldestRunningMs = 0, limitedBy, available, schedule, ofStatuses } = queue
  const blocked = queue.blocked - (ofStatuses?.keys?.held ?? 0) - (ofStatuses?.flows?.parents ?? 0)
  const name = shownName(queue)
  const lacksWorkers = !isAtLimit(queue) && !queue.isPaused && queue.oldestAvailableMs > lateMs
  const harms = [
    ...(lacksWorkers ? [`${many(available, 'job')} that no worker takes`] : []),
    ...(limitedBy === 'running' ? [`${many(available, 'job')} behind its limit of running jobs`] : []),
    ...(blocked > 0 ? [`${many(blocked, 'job')} blocked by their keys`] : []),
    ...(schedule?.skipping?.length
      ? [`skipped runs of ${schedule.skipping.map(contentText).join(', ')}`]
      : []),
  ]
  if (oldestRunningMs <= lateMs || harms.length === 0) return []
  const what = `a job of ${name} has run for ${durationText(oldestRunningMs)}: meanwhile the queue has ${harms.join(', and ')}`
  const remedy = advice`${command('job list', queue, [], { '--state': 'running' })} names its worker. If it hangs, restart that worker, and give the handler a timeout`
  return [finding('JOB_RUNS_LONG', what, { remedy })]
}

export function blockedForLong(queue: QueueRow, lateMs: number): Finding[] {
  const stuckMs = stuckKeyMsOf(queue)
  if (stuckMs <= lateMs || isAtLimit(queue)) return []
  const what = `a key of ${shownName(queue)} has kept its jobs waiting for ${durationText(stuckMs)}: the queue has ${many(queue.blocked, 'blocked job')}`
  return [finding('KEY_BLOCKS', what)]
}

function isolatedJobs(queue: QueueView): Finding[] {
  const count = queue.ofStatuses?.direct?.isolated ?? 0
  if (count === 0) return []
  const attempts = queue.settings?.attempts ?? 3
  const what = `the workers of ${many(count, 'job')} have died or lost their locks, perhaps by a poison job. So a worker gets only a few of these jobs at a time, and only one for a last attempt`
  const more =
    attempts < 3
      ? advice`. With ${many(attempts, 'attempt')}, every crash has this effect: ${command('queue create', queue, [], { '--attempts': '3' })}`
      : ''
  return [
    finding('JOBS_ISOLATED', what, {
      remedy: advice`look in the logs of the workers why they have died. A poison job ends in the dead-letter queue, and the others finish${more}`,
    }),
  ]
}

export function unwrittenLetters(queue: QueueRow, fault: string | null): Finding[] {
  if (fault === null) return []
  const what = `dead letters cannot be written: ${shownName(queue)} keeps ${many(queue.dying, 'dead job')} until they can`
  return [finding('LETTERS_UNWRITTEN', what, { because: [finding('LETTERS_UNWRITTEN', fault)] })]
}

export function unwrittenEvents(queue: QueueRow): Finding[] {
  return (queue.ofStatuses?.outbox?.stuck ?? []).map(({ topic, count, reason }) =>
    finding(
      'EVENTS_UNWRITTEN',
      `the jobs of ${shownName(queue)} have published ${many(count, 'event')} that ${topic ?? 'a topic'} has not taken yet`,
      {
        because: reason === null ? [] : [finding('EVENTS_UNWRITTEN', reason)],
        remedy: 'the queue keeps them, and writes them in their order when that topic exists and takes them',
      },
    ),
  )
}

function letters({ queue, image }: KnownQueue): Finding[] {
  const { letterTopic, letterFault } = queue
  const fault = (letterTopic === null ? null : letterTopicFault(image, letterTopic)) ?? letterFault
  return [...unwrittenLetters(queue, fault), ...deadJobs(queue), ...unreadDeadJobs(queue)]
}

function unreadDeadJobs(queue: QueueRow): Finding[] {
  const { lacksDead } = queue.ofStatuses ?? {}
  if (lacksDead === undefined) return []
  const what = `some dead letters in ${queue.letterTopic} are not among the dead jobs of ${shownName(queue)} yet: ${lacksDead}`
  return [finding('DEAD_JOBS_UNREAD', what)]
}

export function deadJobs(queue: QueueRow): Finding[] {
  const dead = unusualDeadIn(queue)
  if (dead === 0) return []
  const usual = queue.usualDead ? `: up to ${many(queue.usualDead, 'dead job')} would be usual` : ''
  const remedy = advice`${command('job list', queue, [], { '--state': 'dead' })} shows why. When that is fixed: ${command('queue redrive', queue)}, or for one ${command('job retry', queue, ['ID'])}. To drop them: ${command('queue purge', queue, [], { '--state': 'dead' })}`
  return [
    finding('JOBS_DEAD', `the queue ${shownName(queue)} has ${many(dead, 'dead job')}${usual}`, { remedy }),
  ]
}

export function lateSchedule({ schedule }: QueueRow): Finding[] {
  if (schedule?.count == null || (schedule.fault === null && schedule.lateMs <= LATE_MS)) return []
  const what = `scheduled jobs are late by ${durationText(schedule.lateMs)}: they wait in ${schedule.topic}`
  const why =
    schedule.fault ?? 'more jobs are due than its leader delivers, or the clock of that node is ahead'
  return [finding('SCHEDULE_LATE', what, { because: [finding('SCHEDULE_LATE', why)] })]
}

function refusedJobs({ queue, refused, image }: KnownQueue): Finding[] {
  const { schedule } = queue
  if (
    schedule?.count === null &&
    schedule.fault === null &&
    whyNoQueue(image, queue.name) === null &&
    !image.topic(schedule.topic)?.config[COPY_OF]
  )
    return [
      finding('SCHEDULE_LATE', `${schedule.topic} has no leader that is ready, so no job is handed out`, {
        remedy: dmq('explain partition', [`${schedule.topic}-0`]),
      }),
    ]
  if (refused.length === 0) return []
  const because = refused
    .slice(0, PARTITIONS_TOLD)
    .map(({ id, reason }) =>
      finding('JOB_REFUSED', `${id === null ? 'a job' : `job ${contentText(id)}`}: ${reason}`),
    )
  return [
    finding(
      'JOB_REFUSED',
      `the topic refuses ${many(refused.length, 'delayed record')}; each is tried every minute`,
      {
        because,
        remedy: advice`change the config of the topic, or cancel them: ${dmq('topic delayed', [queue.name], { '--cancel': 'ID' })}`,
      },
    ),
  ]
}

function lost({ queue }: KnownQueue): Finding[] {
  if (queue.deleted === 0) return []
  const topic = queue.partitions.find(({ deleted }) => deleted > 0)!.topic
  const remedy = `retention.ms waits for this queue. Look at retention.bytes and cleanup.policy of ${topic}, and at who deletes records`
  const what = `${many(queue.deleted, 'job')} of ${shownName(queue)} got lost: events were deleted before they were read`
  return [finding('JOBS_LOST', what, { remedy })]
}

function retention({ queue, image }: KnownQueue): Finding[] {
  const topic = subscribedTopicOf(image, queue.name)
  if (topic === undefined) return []
  const retentionMs = configNumber(image.configOf(topic, queue.coordinator), 'retention.ms')
  const behind = queue.partitions.find(
    ({ oldestAvailableMs }) => retentionMs >= 0 && oldestAvailableMs > retentionMs,
  )
  if (behind === undefined) return []
  const what = `retention of ${nameOf(behind)} waits at offset ${behind.start}: that event is unread and older than retention.ms, and the log grows`
  const remedy = advice`let its workers catch up, or drop all unfinished jobs and unread events: ${command('queue purge', queue)}`
  return [finding('RETENTION_WAITS', what, { remedy })]
}

/** A transaction that is open for a moment is no finding, so it is told only of a partition that has nothing else to hand out. */
function transactions({ partitions }: QueueView): Finding[] {
  const held = partitions.filter(
    ({ waitsForTransaction, available, unread = 0 }) => waitsForTransaction && available + unread === 0,
  )
  if (held.length === 0) return []
  const names = held.slice(0, PARTITIONS_TOLD).map(nameOf).join(', ')
  return [
    finding(
      'TRANSACTION_OPEN',
      `a transaction is open in ${names}, and the jobs behind it wait for its end`,
      {
        remedy: advice`if it stays: ${dmq('transaction list')} shows it, and ${dmq('transaction abort')} ends it`,
      },
    ),
  ]
}

/** Adds what follows from the other groups and queues that read the topic of a queue. */
export function withOtherReaders(
  findings: readonly Finding[],
  queue: QueueView,
  readers: readonly string[],
): Finding[] {
  if (readers.length === 0) return [...findings]
  const names = readers.slice(0, PARTITIONS_TOLD).map(contentText).join(', ')
  const what = `the events in the topic of ${shownName(queue)} become its jobs. Jobs that are sent to this queue do not enter that topic, which ${many(readers.length, 'other group')} ${readers.length === 1 ? 'reads' : 'read'}: ${names}`
  return [
    ...findings,
    finding('READERS_MISS_JOBS', what, {
      remedy: advice`nothing, if they need only the events. If they need the sent jobs too, write those with publish`,
    }),
  ]
}
