import { parseDelay } from 'dmq-wire/base/due-time'
import { DmqError } from 'dmq-wire/base/errors'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { onStatuses } from 'dmq-wire/rest/change-needs'
import { contentOf } from 'dmq-wire/rest/record-line'
import type { RepeatBody, RepeatList } from 'dmq-wire/rest/schedule-schemas'
import { onTopic, type Permission } from 'dmq-wire/security/acl'
import { CRON_HAS_SECONDS, requireSupport } from '../../../shared/metadata/features.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import type { RequestIn, ResponseIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Call } from '../../../shared/rest/endpoint.ts'
import { refusal } from '../../../shared/rest/rights/judge.ts'
import { detailOf, resourceOf } from '../../../shared/security/audit-event.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import { hasSeconds, longStepIn } from '../../jobs/repeating/times/cron.ts'
import { EVERY_MS_MIN, nextRunAfter, type Timing } from '../../jobs/repeating/times/run-times.ts'
import { noRoom, queueLogNotServed } from '../../jobs/views/faults.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { ownJobsOf, queueOfLog } from '../queues/own-job.ts'
import { requireLog } from '../queues/queue-log.ts'
import { removeJobScheduler } from '../queues/remove-job-scheduler.ts'
import { scheduleOf } from './schedules.ts'

const LIMIT = 1_000
/** Stands in for the time of a run while its record is checked. */
const AT_ONCE = { name: SCHEDULE_HEADERS.delay, value: Buffer.from('0') }

type Change = RequestIn<typeof messages.changeRepeat | typeof messages.pauseRepeat>['change']
type Changed = ResponseIn<typeof messages.changeRepeat>
type Named = Call<
  { readonly topic: string },
  unknown,
  { readonly name: string; readonly queue?: string; readonly version?: number }
>

export const handleListRepeats = storageEndpoint(routes.listRepeats, async (context, call) => {
  const { name, search, after = -1, limit = LIMIT } = call.query
  const schedule = logIn(context, { params: call.params, body: call.query })
  const page = await listOf(context, schedule, { name, search, after, limit })
  const list = { ...page, takesQueue: true }
  const read = onTopic('READ', schedule.name)
  if (!context.security.accessOf(call.caller).sees(read))
    return { ...list, repeats: list.repeats.map(one => ({ ...one, job: null })) }
  context.security.audit.used(call.caller, read)
  return list
})

export const handleDefineRepeat = storageEndpoint(routes.defineRepeat, async (context, call) => {
  const { name, overlap = 'skip' } = call.body
  const schedule = logIn(context, call)
  const timing = timingOf(call.body, context.clock.epoch())
  if ('cron' in timing) await checkPattern(context, schedule, { name }, timing.cron)
  const record = ownJobsOf(context, schedule)({ ...call.body, id: name }, AT_ONCE)
  if ('code' in record)
    throw new DmqError(
      record.code === 'MESSAGE_TOO_LARGE' ? 'BODY_TOO_LARGE' : 'INVALID_REQUEST',
      record.message,
    )
  // A program declares its repeating jobs again at each start, so one that exists keeps its name.
  if (await isSchedulerMeant(context, call))
    throw new DmqError(
      'INVALID_REQUEST',
      `${JSON.stringify(name)} is the id of a job scheduler of BullMQ in ${schedule.name}. Choose another name, or delete that first`,
    )
  const headers = record.headers.slice(0, -1).map(({ name, value }) => ({ name, value: contentOf(value) }))
  const definition = {
    timing,
    overlap,
    value: contentOf(record.value),
    headers,
  }
  const result = await change(context, call, { action: 'define', ...definition }, { ...timing, overlap })

  const [view] = (await listOf(context, schedule, { name, after: -1, limit: 1 })).repeats
  if (view === undefined) throw unknownRepeat(name, schedule)
  return { ...view, job: null, isChanged: result === 'changed' }
})

export const handleStopRepeat = storageEndpoint(routes.stopRepeat, async (context, call) => {
  const schedule = logIn(context, call)
  const { isBullmq } = call.body
  // Never by its name alone: a program of `dmq-queue` may stop all repeating jobs that it does not know.
  if (isBullmq === true) return { wasRepeating: await stopScheduler(context, call, schedule) }
  requirePermission(context, call, onTopic('WRITE', schedule.name))
  return { wasRepeating: (await change(context, call, { action: 'stop' })) !== 'missing' }
})

async function stopScheduler(context: StorageContext, call: Named, schedule: Topic): Promise<boolean> {
  const access = context.security.accessOf(call.caller)
  const queue = scheduleTargetOf(schedule)!
  for (const operation of ['READ', 'WRITE'] as const)
    requirePermission(context, call, onStatuses(access, operation, queue))
  const result = await removeJobScheduler(context, schedule, call.body.name)
  if (result !== false) audit(context, call, { isBullmq: true }, result === UNKNOWN)
  if (result === UNKNOWN) throw queueLogNotServed(schedule, 'COMMIT_TIMEOUT')
  return result
}

function requirePermission({ security }: StorageContext, { caller }: Named, need: Permission): void {
  if (caller.mechanism !== 'node' && !security.accessOf(caller).may(need)) throw refusal(caller, need)
}

/** Resolves with whether a job scheduler of BullMQ has the name in a request, and no repeating job. */
async function isSchedulerMeant(
  context: StorageContext,
  { params, body: { name } }: Named,
): Promise<boolean> {
  const schedule = scheduleOf(context, params.topic)
  const [first] = (await listOf(context, schedule, { name, after: -1, limit: 1 })).repeats
  return first?.isBullmq === true
}

/** Resolves with the error for a request that has found no repeating job. `what`: it cannot be done to a job scheduler. */
async function missing(context: StorageContext, call: Named, what: string): Promise<DmqError> {
  const { name } = call.body
  const schedule = logIn(context, call)
  if (!(await isSchedulerMeant(context, call))) return unknownRepeat(name, schedule)
  return new DmqError(
    'INVALID_REQUEST',
    `${JSON.stringify(name)} is a job scheduler of BullMQ, and cannot be ${what} here: its workers add each next job. It can be deleted, and its application can define it again with upsertJobScheduler`,
  )
}

export const handleRunRepeat = storageEndpoint(routes.runRepeat, async (context, call) => {
  const { requestId = `${context.node.brokerId}.${context.clock.epoch()}` } = call.body
  if ((await change(context, call, { action: 'runNow', requestId })) !== 'missing') return {}
  throw await missing(context, call, 'run out of turn')
})

function pausing(route: typeof routes.pauseRepeat | typeof routes.resumeRepeat, action: 'pause' | 'resume') {
  return storageEndpoint(route, async (context, call) => {
    if ((await change(context, call, { action })) !== 'missing') return { isPaused: action === 'pause' }
    throw await missing(context, call, `${action}d`)
  })
}

export const handlePauseRepeat = pausing(routes.pauseRepeat, 'pause')
export const handleResumeRepeat = pausing(routes.resumeRepeat, 'resume')

/** `told`: what the audit log says beside the name. */
async function change(
  context: StorageContext,
  call: Named,
  change: Change,
  told: object = {},
): Promise<'changed' | 'unchanged' | 'missing'> {
  const { name, version } = call.body
  const schedule = logIn(context, call)
  const response = await askToChange(context, { topicId: schedule.id, name, version }, change)
  const result = response === UNKNOWN ? UNKNOWN : response.result
  if (result === 'changed' || result === UNKNOWN) audit(context, call, told, result === UNKNOWN)
  if (response === UNKNOWN || result === UNKNOWN) throw queueLogNotServed(schedule, 'COMMIT_TIMEOUT')
  if (result === 'noRoom') throw noRoom(schedule)
  if (result !== 'stale') return result
  throw new DmqError(
    'VERSION_CHANGED',
    `the repeating job may have changed since version ${version} of ${schedule.name}, and nothing was done. Name version ${response.version}`,
    { version: response.version },
  )
}

function audit({ security }: StorageContext, call: Named, told: object, isInDoubt: boolean): void {
  if (!security.audit.isOn) return
  security.audit.changed(call.caller, {
    action: call.operation,
    ...resourceOf(onTopic('WRITE', call.params.topic)),
    detail: detailOf({ name: call.body.name, ...told }),
    ...(isInDoubt && { error: 'COMMIT_TIMEOUT' }),
  })
}

/** Throws unless the request names the log of a queue that can serve. */
function logIn(
  context: StorageContext,
  {
    params,
    body,
  }: { readonly params: { readonly topic: string }; readonly body: { readonly queue?: string } },
): Topic {
  return requireLog(context, queueOfLog(scheduleOf(context, params.topic), body.queue))
}

function askToChange(
  { peers }: StorageContext,
  named: Omit<RequestIn<typeof messages.changeRepeat>, 'change'>,
  change: Change,
): Promise<Changed | Unknown> {
  const decided = (found: Changed): Changed | Unknown => (found.result === UNKNOWN ? UNKNOWN : found)
  return change.action === 'define' || change.action === 'stop' || change.action === 'runNow'
    ? peers.askSchedule(messages.changeRepeat, { ...named, change }, decided)
    : peers.askSchedule(messages.pauseRepeat, { ...named, change }, decided)
}

async function listOf(
  context: StorageContext,
  schedule: Topic,
  page: Omit<RequestIn<typeof messages.listRepeats>, 'topicId'>,
): Promise<RepeatList> {
  const list = await context.peers.askSchedule(
    messages.listRepeats,
    { topicId: schedule.id, ...page },
    found => found,
  )
  if (list === UNKNOWN) throw queueLogNotServed(schedule, 'COORDINATOR_NOT_AVAILABLE')
  return list
}

async function checkPattern(
  context: StorageContext,
  schedule: Topic,
  named: { readonly name: string },
  cron: string,
): Promise<void> {
  if (hasSeconds(cron))
    requireSupport(context.node.image.cluster, CRON_HAS_SECONDS, 'cron patterns with seconds need')
  const fault = longStepIn(cron)
  if (fault === null) return
  // Release 0.5 took such patterns, and a program declares its own again at each start.
  const [stored] = (await listOf(context, schedule, { ...named, after: -1, limit: 1 })).repeats
  if (stored?.cron !== cron) throw new DmqError('INVALID_REQUEST', fault)
}

function timingOf({ cron, zone, every }: RepeatBody, now: number): Timing {
  const invalid = (message: string): DmqError => new DmqError('INVALID_REQUEST', message)
  if ((cron === undefined) === (every === undefined))
    throw invalid('give either a cron pattern, such as "30 2 * * *", or an interval, such as every "5m"')
  if (cron !== undefined) {
    const timing = { cron: cron.trim(), zone: zone ?? 'UTC' }
    const next = nextRunAfter(timing, now)
    if (typeof next === 'string') throw invalid(next)
    return timing
  }
  if (zone !== undefined)
    throw invalid(
      'an interval has no time zone. Leave that out, or give a cron pattern such as "0 */6 * * *"',
    )
  const interval = parseDelay(every!)
  if (interval.ok && interval.value >= EVERY_MS_MIN) return { everyMs: interval.value }
  throw invalid(
    `the interval is ${JSON.stringify(every)}; expected one from a second to a year, such as "5m", or 300000 for milliseconds`,
  )
}

function unknownRepeat(name: string, schedule: Topic): DmqError {
  return new DmqError(
    'UNKNOWN_JOB',
    `${schedule.name} has no repeating job ${JSON.stringify(name)}. List them with: dmq cron list`,
  )
}
