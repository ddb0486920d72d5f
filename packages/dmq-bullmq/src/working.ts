// The beginning and the end of attempts.

import { setTimeout as pause } from 'node:timers/promises'
import type { IQueueBackend, JobsOptions, MinimalJob, WorkerOptions } from 'bullmq'
import { DELAY_MS_MAX } from 'dmq-wire/base/due-time'
import { after, type Soon } from 'dmq-wire/base/soon'
import { successorNoteName } from 'dmq-wire/rest/bullmq-deduplication'
import type { ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { resultFault, STATUS_LIMITS, unstoredResultReason } from 'dmq-wire/rest/status-limits'
import { QueueError, throughOutages } from '../../dmq-queue/src/internal.ts'
import { withKey } from './adding.ts'
import type { Claim, Claims } from './claims.ts'
import type { Fetched, Fetcher } from './fetcher.ts'
import type { HoldsGroups } from './groups.ts'
import { addOf, delayMsOf, type Fields, failureFields, jobJsonOf, keepOf } from './job-json.ts'
import type { Link } from './link.ts'
import { queueIn, queueNameOf } from './names.ts'
import {
  failedChildren,
  isRefusal,
  isTooLarge,
  missingJob,
  missingLock,
  openChildren,
  otherLock,
  unrecoverable,
  unsupported,
} from './refusals.ts'
import { windowLeftMs } from './settings.ts'

/** BullMQ asks again at once after an error. */
const AFTER_ERROR_MS = 1_000
/** A response takes no longer, unless something is wrong. */
const JUST_NOW_MS = 2_000

type End = Omit<ChangeOf<'end'>, 'id' | 'lock'>
type Next = [job: unknown, id: string | 0, heldMs: number, dueAt: 0]

export type WorkingParts = {
  readonly link: Link
  readonly options: Partial<WorkerOptions>
  readonly fetcher: Fetcher
  readonly claims: Claims
  readonly report: (error: unknown) => void
  /** Aborts when the worker closes. */
  readonly closing: AbortSignal
}

export function working({ link, options, fetcher, claims, report, closing }: WorkingParts) {
  const stalled: string[] = []
  /** For how long the group of a job is to be held when its attempt ends. */
  const holds = new WeakMap<Claim, number>()
  const patiently = <T>(call: () => Promise<T>): Promise<T> => throughOutages(call, link.patience)

  function begin({ job, heldMs }: Fetched, token: string): Soon<Next> {
    if (job === null) return [0, 0, heldMs, 0]
    const status = job.status!
    const { id, stalls, fields } = status
    const json = { ...jobJsonOf(status, job), processedOn: ownTimeOf(status.startedAt!) }
    if (stalls > Number(fields.stalls ?? 0)) {
      if (!options.skipStalledCheck) stalled.push(id)
      if (stalls > (options.maxStalledCount ?? 1) && json.repeatJobKey === undefined)
        json.deferredFailure = 'job stalled more than allowable limit'
    }
    const adding = claims.add(
      id,
      {
        token,
        lock: status.lock!,
        addedAt: status.addedAt,
        receipt: job.receipt,
        lockMs: job.lockMs,
        stalls,
        resultBytesMax: job.resultBytesMax ?? null,
      },
      status.starts,
    )
    return after(adding, (): Next => [json, id, 0, 0])
  }

  /** Resolves with the time of the end; 0: the attempt goes on, since no child is waited for. */
  async function end(
    id: string,
    token: string | undefined,
    command: string,
    given: End,
    opts?: JobsOptions,
  ): Promise<number> {
    const own = claims.own(id)
    const claim =
      own !== undefined && own.token === token ? own : await patiently(() => claims.find(id, token, command))
    const fault = given.result && tooLarge(given.result, claim)
    if (fault) throw new QueueError('MESSAGE_TOO_LARGE', fault)
    const fields = claim?.stalls ? { ...given.fields, stalls: `${claim.stalls}` } : given.fields
    const {
      fields: _,
      lifo,
      metrics,
      ...change
    }: ChangeOf<'end'> = { id, ...given, ...(claim && { lock: claim.lock }) }
    if (lifo) Object.assign(change, { lifo })
    if (claim !== undefined && holds.has(claim)) Object.assign(change, { holdsKeyMs: holds.get(claim) })
    if (metrics) Object.assign(change, { metrics })
    const { error, state, at } = await sendWith(change, fields, opts)
    if (error?.code === 'CHILDREN_ARE_OPEN') throw openChildren(id, command)
    if (error?.code === 'CHILDREN_HAVE_FAILED') throw failedChildren(id, command)
    if (error === undefined && at === undefined) return 0
    claims.delete(id, claim)
    if (error === undefined) return ownTimeOf(at!)
    if (error.code === 'UNKNOWN_JOB' && claim !== undefined) await link.giveBackRemoved(claim.receipt)
    throw error.code === 'UNKNOWN_JOB'
      ? missingJob(id, command)
      : state === 'active'
        ? otherLock(id, command)
        : missingLock(id, command)
  }

  /** The limit is not known for a job that another process has taken. The cluster has the last word. */
  function tooLarge(result: string, claim: Claim | undefined): string | null {
    const { resultBytesMax = STATUS_LIMITS.resultLength } = claim ?? {}
    return resultFault(link.queue, result, resultBytesMax ?? undefined)
  }

  /** A job whose options leave no space for its stacks must still end. Its failure has the reason too. */
  function sendWith(
    change: ChangeOf<'end'>,
    fields: Fields | undefined,
    opts?: JobsOptions,
  ): Promise<ChangeResult> {
    const whole = fields === undefined ? change : { ...change, fields }
    const rule = opts?.deduplication
    const sending = rule?.keepLastIfActive
      ? patiently(() => sendWithSuccessor(whole, rule.id))
      : link.tryChange(change.lock === undefined ? 'manage' : 'work', { end: whole })
    return fields === undefined
      ? sending
      : sending.catch(error => {
          if (!isTooLarge(error)) throw error
          const shorter = fields.stacktrace ? { ...fields, stacktrace: '', failedReason: '' } : undefined
          return sendWith(change, shorter, opts)
        })
  }

  /** The job that has waited for this one is added in the same commit. */
  async function sendWithSuccessor(change: ChangeOf<'end'>, deduplicationId: string): Promise<ChangeResult> {
    for (const name = successorNoteName(deduplicationId); ;) {
      const value = (await link.note(name))?.value ?? null
      // As the successor of an active job it is taken also where there is no space.
      const state = value === null ? undefined : (await link.status(change.id))?.state
      const next = value === null ? null : { ...JSON.parse(value), timestamp: Date.now() }
      const following =
        next === null
          ? []
          : [
              { note: { name, value: null } },
              { add: withKey(addOf(next, next.opts.jobId), next.opts.deduplication) },
            ]
      const results = await link.changeIf(
        'manage',
        {
          ifNotes: [{ name, value }],
          ...(state !== undefined && { ifJobs: [{ id: change.id, state: state }] }),
        },
        [{ end: change }, ...following],
      )
      if (results !== null) return results[0]!
    }
  }

  /** A job that is fetched beside the end of the last shares its commits. An error of that fetch is left to the next. */
  async function finish(job: MinimalJob, token: string, fetchesNext: boolean, given: End) {
    const points = Math.min(STATUS_LIMITS.dataPoints, Math.floor(options.metrics?.maxDataPoints ?? 0))
    const counted = points > 0 ? { ...given, metrics: { at: Date.now(), points } } : given
    const ending = end(job.id!, token, 'moveToFinished', counted, job.opts)
    const isBeside =
      fetchesNext && claims.own(job.id!)?.token === token && !job.opts.deduplication?.keepLastIfActive
    const fetch = (): Promise<Fetched | null> => fetcher.next(token, isBeside).catch(() => null)
    const fetching = isBeside ? fetch() : null
    let finishedOn: number
    try {
      finishedOn = await ending
    } catch (error) {
      const spare = (await fetching)?.job
      if (spare != null) fetcher.keep(spare)
      const isResultTooLarge = given.outcome === 'completed' && isTooLarge(error as QueueError)
      throw isResultTooLarge
        ? unrecoverable('MESSAGE_TOO_LARGE', unstoredResultReason((error as QueueError).message))
        : error
    }
    const fetched = fetchesNext ? await (fetching ?? fetch()) : null
    const beginning = fetched === null ? undefined : begin(fetched, token)
    return { finishedOn, result: beginning instanceof Promise ? await beginning : beginning }
  }

  return {
    async moveToActive(token) {
      // BullMQ asks once more when the close has ended its wait.
      if (closing.aborted) return [0, 0, 0, 0]
      try {
        return await begin(await fetcher.next(token), token)
      } catch (error) {
        await pause(AFTER_ERROR_MS, null, { signal: closing }).catch(() => {})
        throw error
      }
    },

    async waitForJob(seconds) {
      try {
        return !closing.aborted && (await fetcher.wait(1_000 * seconds)) ? { member: '0', score: 0 } : null
      } catch (error) {
        await pause(AFTER_ERROR_MS, null, { signal: closing }).catch(() => {})
        throw error
      }
    },

    async moveToCompleted(job, returned, removeOnComplete, token, fetchesNext) {
      const json: string | undefined = JSON.stringify(returned)
      const keep = keepOf(removeOnComplete, options.removeOnComplete)
      const given = {
        outcome: 'completed',
        ...(json !== undefined && { result: json }),
        ...(keep && { keep }),
      } as const
      return await finish(job, token, fetchesNext, given)
    },

    // The list of failed jobs is BullMQ's dead-letter queue. A second one would keep what has been retried or cleaned there.
    async moveToFailed(job, reason, removeOnFail, token, fetchesNext, changed) {
      const keep = keepOf(removeOnFail, options.removeOnFail)
      const fields = failureFields(changed)
      return finish(job, token, fetchesNext, {
        outcome: 'failed',
        reason: fields.failedReason ?? `${reason}`,
        fields,
        hasNoLetter: true,
        ...(keep && { keep }),
      })
    },

    async moveToDelayed(id, timestamp, delay, token, { skipAttempt, fieldsToUpdate, fetchNext } = {}) {
      const fields: Record<string, string> = { ...failureFields(fieldsToUpdate), delay: `${delay}` }
      const why = skipAttempt
        ? ({ outcome: 'postponed', reason: 'its handler has moved it to delayed' } as const)
        : ({ outcome: 'retried', reason: fields.failedReason ?? '' } as const)
      const ms = timestamp + delay - Date.now()
      // An exponential backoff gets there, and an error would leave the job without an end.
      if (ms > DELAY_MS_MAX)
        report(unsupported(`a delay of over a year, as the job ${id} has got`, 'It is due in a year'))
      await end(id, token, 'moveToDelayed', {
        ...why,
        delayMs: delayMsOf(Math.min(ms, DELAY_MS_MAX)),
        fields,
      })
      const fetched = fetchNext ? await fetcher.next(token!).catch(() => null) : null
      return fetched?.job ? begin(fetched, token!) : []
    },

    async retryJob(id, lifo, token, { fieldsToUpdate } = {}) {
      const fields = failureFields(fieldsToUpdate)
      await end(id, token, 'retryJob', {
        outcome: 'retried',
        reason: fields.failedReason ?? '',
        fields,
        lifo,
      })
    },

    async moveToWaitingChildren(id, token, { child } = {}) {
      const { name, prefix } = queueIn(child?.queue ?? '')
      const ifOpen = child?.id === undefined ? {} : { queue: queueNameOf(name, prefix), id: `${child.id}` }
      return (await end(id, token, 'moveToWaitingChildren', { outcome: 'waiting', ifOpen })) > 0
    },

    async moveJobFromActiveToWait(id, token) {
      await end(id, token, 'moveJobFromActiveToWait', {
        outcome: 'postponed',
        reason: 'its handler has met a rate limit, or has moved it back to waiting',
      })
      return Math.max(
        0,
        await patiently(() => windowLeftMs(link)).catch(error =>
          isRefusal(error) ? 0 : Promise.reject(error),
        ),
      )
    },

    // Locks end in the cluster. This only tells of the stalled jobs that this worker has got since.
    moveStalledJobsToWait: async () => stalled.splice(0),

    extendLock: async (id, token, ms) => 1 - (await patiently(() => claims.extend([id], [token], ms))).length,
    extendLocks: (ids, tokens, ms) => claims.extend(ids, tokens, ms),

    holdGroup(id, ms) {
      const claim = claims.own(id)
      if (claim === undefined) throw missingLock(id, 'rateLimitGroup')
      holds.set(claim, ms)
    },
  } satisfies Partial<IQueueBackend> & HoldsGroups
}

/** BullMQ compares the times of an attempt with its own clock: by `processedOn` it knows when to renew a lock. */
function ownTimeOf(justNow: number): number {
  const now = Date.now()
  return justNow <= now && justNow > now - JUST_NOW_MS ? justNow : now
}
