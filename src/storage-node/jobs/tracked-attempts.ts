// Tracked jobs among those that a worker receives and acknowledges. Their statuses decide first, and the queue follows.

import { timeoutOf } from '../../shared/io/clock.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import type { DeliveredJob } from '../../shared/protocol/peers/job-messages.ts'
import type { Beginning, Begun, Ending, FollowUp } from '../../shared/protocol/peers/tracked-messages.ts'
import type { ReceivedJob } from '../../shared/protocol/rest/job-schemas.ts'
import { requestOf } from '../../shared/protocol/rest/request.ts'
import * as routes from '../../shared/protocol/rest/routes.ts'
import type { RateWindow } from '../../shared/protocol/rest/take-schemas.ts'
import { RUN_HEADER } from '../../shared/protocol/rest/tracked-limits.ts'
import { RETRY_TIMEOUT_MS, UNKNOWN } from '../broker/peer-client.ts'
import { rejectionOf } from '../delivery/job-store/changes/adoption.ts'
import { jobIdOf } from '../delivery/job-store/job-id.ts'
import { beginningAt, runHeaderAmong, runHeaderIn } from '../delivery/job-store/job-record.ts'
import { resultBytesMaxOf } from '../delivery/job-store/job-size.ts'
import { areStatusesCopied, statusesOf } from '../delivery/job-store/statuses-of.ts'
import { idHash } from '../delivery/schedule/id-hash.ts'
import { keyOf } from '../delivery/schedule/tracked-keys.ts'
import type { Acknowledgement, AcknowledgeResult } from '../delivery/workers/leaders.ts'
import { trackedReceipt } from '../delivery/workers/receipt.ts'
import { isDirect } from '../queues/tracked/attempt.ts'
import type { JobAccess } from './record-access.ts'

/** A job whose status is out of reach comes again after this time. Meanwhile its worker gets others. */
const UNDECIDED_MS = 1_000
/** The jobs are locked meanwhile. */
const CATCH_UP_MS = 500

export type Locked = { readonly job: DeliveredJob; readonly received: ReceivedJob }
export type AskingWorker = {
  readonly group: string
  readonly topic: Topic
  readonly worker: string
  readonly tracks: boolean
  /** How many jobs it has asked for. */
  readonly max: number
  readonly window: RateWindow | undefined
}

function runOf({ received }: Locked): string | null {
  return runHeaderAmong(received.headers)
}

export function hasRun({ headers }: ReceivedJob): boolean {
  return headers.some(({ name }) => name === RUN_HEADER)
}

/** Resolves with the jobs that the worker gets. `isUndecided`: some are given back, since their statuses are out of reach. */
export async function beginTracked(
  context: JobAccess,
  asker: AskingWorker,
  all: readonly Locked[],
): Promise<{ readonly jobs: ReceivedJob[]; readonly isUndecided: boolean; readonly heldMs: number }> {
  const { group, topic } = asker
  const results = await decide(context, asker, all)
  const jobs: ReceivedJob[] = []
  const passed: Acknowledgement[] = []
  const resultBytesMax = resultBytesMaxOf(context.node, group)
  for (const [i, { job, received }] of all.entries()) {
    const result = results[i]!
    const headers = received.headers.filter(({ name }) => name !== RUN_HEADER)
    if (result === 'untracked') jobs.push({ ...received, headers })
    else if (typeof result === 'object' && 'status' in result) {
      const { status, value = received.value } = result
      const receipt = trackedReceipt(received.receipt, idHash(keyOf('status', status.id)))
      const attemptsMax = status.attemptsMax ?? received.attemptsMax!
      jobs.push({
        ...received,
        receipt,
        value,
        headers,
        deliveryCount: status.attempts + 1,
        attemptsMax,
        ...(resultBytesMax !== undefined && { resultBytesMax }),
        status,
      })
    } else {
      const { partition, offset, stateEpoch, lock } = job
      const claim = { topicId: topic.id, partition, offset, stateEpoch, lock }
      if (result === 'accept') passed.push({ ...claim, type: result })
      else if (result === 'reject')
        passed.push({ ...claim, type: result, reason: rejectionOf(received.headers) })
      else passed.push({ ...claim, type: 'giveBack', delayMs: typeof result === 'object' ? 0 : UNDECIDED_MS })
    }
  }
  if (passed.length > 0) await context.jobs.leaders.acknowledge(group, passed, true)
  const heldMs = results.find(result => typeof result === 'object' && 'heldMs' in result)?.heldMs ?? 0
  return { jobs, isUndecided: passed.some(({ delayMs }) => delayMs === UNDECIDED_MS), heldMs }
}

async function decide(context: JobAccess, asker: AskingWorker, all: readonly Locked[]): Promise<Begun[]> {
  const { group, topic } = asker
  if (group !== topic.name) return all.map(forOtherQueue)
  const { image } = context.node
  const schedule = all.some(({ received }) => hasRun(received))
    ? await statusesOfRuns(context, group)
    : areStatusesCopied(image, group)
      ? UNKNOWN
      : statusesOf(image, group)
  if (schedule === UNKNOWN) {
    const waitsAll = asker.tracks && areStatusesCopied(image, group)
    return all.map(locked => (runOf(locked) === null && !waitsAll ? 'untracked' : UNKNOWN))
  }
  // Without statuses nobody knows whether the attempt before a retry has run, so each record does.
  return schedule === null ? all.map(() => 'untracked') : begin(context, schedule, asker, all)
}

/**
 * For a queue that has runs of tracked jobs. Null: its schedule is gone. One that is still a copy is waited for. A node whose metadata lags may not know the schedule yet,
 * or the level that it needs, so it asks the controller before it says that.
 */
export async function statusesOfRuns(
  { node, broker, clock }: JobAccess,
  queue: string,
): Promise<Topic | null | typeof UNKNOWN> {
  const known = statusesOf(node.image, queue)
  if (known !== null) return known
  if (areStatusesCopied(node.image, queue)) return UNKNOWN
  const timeoutMs = timeoutOf(clock, CATCH_UP_MS)
  const { body, version } = await node.controller.change(requestOf(routes.describeController), timeoutMs)
  if (body?.nodeState !== 'LEADER') return UNKNOWN
  await broker.waitForMetadata(image => image.version >= version, timeoutMs)
  const isGone = node.image.version >= version && !areStatusesCopied(node.image, queue)
  return statusesOf(node.image, queue) ?? (isGone ? null : UNKNOWN)
}

/** Another queue on the topic runs each job once, and knows nothing of its retries in the first. */
function forOtherQueue(locked: Locked): Begun {
  const run = runOf(locked)
  return run === null || runHeaderIn(run).isFirst ? 'untracked' : 'accept'
}

async function begin(
  context: JobAccess,
  schedule: Topic,
  { worker, tracks, window, max }: AskingWorker,
  all: readonly Locked[],
): Promise<Begun[]> {
  const { clock } = context
  // The worker counts its lock from the response, and renews it after a third.
  const end = clock.monotonic() + all[0]!.job.lockMs / 3
  const results = all.map((locked): Begun => (tracks || runOf(locked) !== null ? 'unknown' : 'untracked'))
  for (const wanted of ['unknown', 'needsRecord']) {
    const indexes = [...all.keys()].filter(i => results[i] === wanted)
    if (indexes.length === 0) continue
    const jobs = indexes.map(i => beginningOf(all[i]!, wanted === 'needsRecord'))
    const begun = await context.jobs.tracked.ask(
      'begin',
      schedule,
      { worker, jobs, wanted: all.length < max ? max : 0, ...(window && { window }) },
      Math.min(RETRY_TIMEOUT_MS, end - clock.monotonic()),
    )
    for (const [j, i] of indexes.entries()) results[i] = begun === UNKNOWN ? UNKNOWN : begun[j]!
  }
  return results
}

function beginningOf(locked: Locked, needsRecord: boolean): Beginning {
  const { key, value, headers, timestamp } = locked.received
  const run = runOf(locked)
  return {
    ...beginningAt(locked.job, jobIdOf(headers, locked.job), run),
    ...((needsRecord || run === null) && { record: { key, value, headers, timestamp } }),
  }
}

/** `hash`: of the id of a tracked job whose attempt ends, or whose direct lock is renewed. */
export type Outcome = Acknowledgement & {
  readonly hash?: number[] | undefined
  readonly result?: string | undefined
  readonly resultError?: string | undefined
  readonly holdsKey?: true
}

const OUTCOMES = {
  accept: 'completed',
  reject: 'failed',
  release: 'released',
  giveBack: 'postponed',
  renew: 'postponed',
} as const

/** Acknowledges jobs of which some are tracked. */
export async function acknowledgeTracked(
  context: JobAccess,
  group: string,
  all: readonly Outcome[],
  isPartial: boolean,
): Promise<AcknowledgeResult[]> {
  const tracked = all.filter(({ hash }) => hash !== undefined)
  const ended = (await endTracked(context, group, tracked)).values()
  const steps = all.map(one => (one.hash === undefined ? one : ended.next().value!))
  const sent = steps.filter(step => typeof step === 'object')
  const results = (
    sent.length === 0 ? [] : await context.jobs.leaders.acknowledge(group, sent, isPartial)
  ).values()
  return steps.map((step, i) => {
    if (typeof step !== 'object') return step
    const result = results.next().value!
    // Its status has taken the outcome, so it counts. The record is passed over if it comes again.
    return result === 'lockLost' && all[i]!.hash !== undefined ? 'applied' : result
  })
}

/** Ends attempts at their statuses. Resolves with what the queue has to hear of each, or with its result if that is nothing. */
async function endTracked(
  context: JobAccess,
  group: string,
  all: readonly Outcome[],
): Promise<(Acknowledgement | AcknowledgeResult)[]> {
  const schedule = await statusesOfRuns(context, group)
  if (schedule === UNKNOWN) return all.map(() => UNKNOWN)
  if (schedule === null) return all.map(one => (isDirect(one) ? 'lockLost' : one))
  const changed = await context.jobs.tracked.ask('end', schedule, { endings: all.map(endingOf) })
  if (changed === UNKNOWN) return all.map(() => UNKNOWN)
  const followUps = changed.followUps.values()
  return all.map((one, i) => {
    const { error } = changed.results[i]!
    // Only the renewal of a removed job fails: its handler is to stop.
    if (isDirect(one))
      return error === undefined || (error.code === 'UNKNOWN_JOB' && one.type !== 'renew')
        ? 'applied'
        : 'lockLost'
    // The job is removed, or has finished and was not to be kept.
    if (error?.code === 'UNKNOWN_JOB') return { ...one, type: 'accept' }
    if (error !== undefined) return 'lockLost'
    const { type, delayMs, reason, countsAs } = followUps.next().value as FollowUp
    return { ...one, type: type as Acknowledgement['type'], delayMs, reason, countsAs }
  })
}

function endingOf(outcome: Outcome): Ending {
  const { hash, partition, offset, lock, type, result, resultError, reason, delayMs, holdsQueue } = outcome
  return {
    hash: hash!,
    partition,
    offset,
    ...(type === 'renew' && { renews: true }),
    ...(resultError !== undefined && { resultError }),
    ...(holdsQueue && { holdsQueue }),
    end: {
      lock,
      outcome: OUTCOMES[type as keyof typeof OUTCOMES],
      ...(result !== undefined && { result }),
      ...(reason !== undefined && { reason }),
      ...(delayMs !== undefined && { delayMs }),
      ...(outcome.holdsKey && { holdsKeyMs: delayMs! }),
    },
  }
}
