// Gets a worker the jobs of queues whose topics hand them out.

import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { DeliveredJob } from '../../../shared/protocol/peers/job-messages.ts'
import type { ReceivedJob } from '../../../shared/protocol/rest/job-schemas.ts'
import { contentOf } from '../../../shared/protocol/rest/record-line.ts'
import { receiptText } from '../../delivery/workers/receipt.ts'
import type { Receiving } from '../../delivery/workers/receiver.ts'
import { statusesNotServed } from '../../jobs/faults.ts'
import { beginTracked, hasRun } from '../../jobs/tracked-attempts.ts'
import { type AskedQueue, isAnswer, type Received, type Reception } from './reception.ts'
import { requireStatuses } from './tracked-queue.ts'

/** So long a receive goes on beyond its wait, while it finds only records that count no more. */
const PASS_OVER_MS = 2_000

export type TopicLook = Pick<
  Receiving,
  'waitMs' | 'isRepeat' | 'beside' | 'isOutdated' | 'wantsWake' | 'takesNoMore'
>

export async function receiveFromTopics(
  reception: Reception,
  queues: readonly AskedQueue[],
  look: TopicLook,
): Promise<Received> {
  const { context, body, worker, left, stream, checkRights } = reception
  const {
    clock,
    node,
    jobs: { receiver, tracked },
  } = context
  const end = clock.monotonic() + look.waitMs
  const max = body.max ?? 1
  // A worker that asks for tracking, and does not wait, expects to get a job that has just been added.
  let unflushed = body.track === true ? queues.map(({ group }) => requireStatuses(context, group)) : []
  for (let { waitMs, beside } = look; ; beside = undefined) {
    const all = await receiver.receiveInOrder(
      queues.map(({ group, topic }) => ({ group, topicId: topic.id })),
      {
        ...look,
        worker,
        max,
        waitMs,
        lockMs: body.lockMs ?? 0,
        request: body.requestId?.toWellFormed() ?? '',
        left,
        stream,
        checkRights,
        beside,
      },
    )
    const received: ReceivedJob[][] = []
    let undecided: string | null = null
    let heldMs = 0
    for (const [i, { group, topic }] of queues.entries()) {
      const jobs = all[i] ?? []
      reception.count(
        group,
        jobs.reduce((sum, job) => sum + bytesOf(job), 0),
      )
      const rules = shareRulesOf(node.image.cluster, group)
      const tracks = body.track === true || rules.tracksAll
      received[i] = jobs.map(job => receivedJob(group, topic.id, job, rules.deliveriesMax))
      if (jobs.length === 0 || !(tracks || received[i].some(hasRun))) continue
      const locked = jobs.map((job, at) => ({ job, received: received[i]![at]! }))
      const begun = await beginTracked(
        context,
        { group, topic, worker, tracks, window: body.window, max },
        locked,
      )
      received[i] = begun.jobs
      heldMs ||= begun.heldMs
      if (begun.isUndecided) undecided = group
    }
    const got = { received, heldMs }
    if (isAnswer(got) || look.isOutdated?.()) return got
    if (all.every(jobs => jobs.length === 0)) {
      if (unflushed.length === 0 || (body.waitMs ?? 0) > 0 || look.takesNoMore) return got
      const areWaiting = await Promise.all(
        unflushed.map(async schedule => (await tracked.ask('flush', schedule, {})) === true),
      )
      unflushed = []
      if (areWaiting.includes(true)) continue
      return got
    }
    if (undecided !== null) throw statusesNotServed({ name: scheduleNameOf(undecided) })
    // All were records of jobs that are removed or finished. Others may lie behind them.
    waitMs = end - clock.monotonic()
    if (waitMs < -PASS_OVER_MS || left.aborted) return got
    waitMs = Math.max(0, Math.floor(waitMs))
  }
}

function bytesOf({ key, value, headers }: DeliveredJob): number {
  const ofHeaders = headers.reduce((sum, one) => sum + one.name.length + (one.value?.length ?? 0), 0)
  return (key?.length ?? 0) + (value?.length ?? 0) + ofHeaders
}

function receivedJob(group: string, topicId: string, job: DeliveredJob, attemptsMax: number): ReceivedJob {
  const { partition, offset, stateEpoch, lock, deliveryCount, lockMs, timestamp } = job
  return {
    receipt: receiptText(group, { topicId, partition, offset, stateEpoch, lock }),
    partition,
    offset,
    deliveryCount,
    attemptsMax,
    lockMs,
    timestamp,
    key: contentOf(job.key),
    value: contentOf(job.value),
    headers: job.headers.map(({ name, value }) => ({ name: name.toString(), value: contentOf(value) })),
  }
}
