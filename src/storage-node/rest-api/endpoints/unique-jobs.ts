import { delayIn } from '../../../shared/base/due-time.ts'
import type { TopicIdPartition } from '../../../shared/base/topic-partition.ts'
import { produce } from '../../../shared/protocol/kafka/apis/produce.ts'
import { contentBytes, type Header } from '../../../shared/protocol/kafka/records.ts'
import { SCHEDULE_HEADERS } from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { RequestIn } from '../../../shared/protocol/peers/message.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { UniqueJob, UniqueResult } from '../../../shared/protocol/rest/schedule-schemas.ts'
import { wrongUnique } from '../../../shared/protocol/rest/tracked-id-rule.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { noRoom } from '../../jobs/faults.ts'
import { storageEndpoint } from '../context.ts'
import { refuseIfDirect } from '../queues/direct-sends.ts'
import { type JobFault, otherQueueOf, ownJobsOf } from '../queues/own-job.ts'
import { nameLeader } from './leader-hint.ts'
import { awaitQuota } from './quota.ts'
import { scheduleOf } from './schedules.ts'

type Put = RequestIn<typeof messages.putUniqueJobs>['jobs'][number] & TopicIdPartition

/** Numbers the sends that have no id of their own. */
let sends = 0

export const handleSendUniqueJobs = storageEndpoint(routes.sendUniqueJobs, async (context, call) => {
  const schedule = scheduleOf(context, call.params.topic)
  refuseIfDirect(context, call, schedule.name)
  const client = context.client.as(call.caller)
  const { peers, node } = context
  await awaitQuota(client, produce, call, brokerId => brokerId === node.brokerId)

  const recordOf = ownJobsOf(context, schedule)
  let bytes = 0
  const checked = call.body.jobs.map((job): Put | JobFault => {
    const forMs = takenMsOf(job)
    const time = timeOf(job)
    if (typeof forMs === 'string') return { code: 'INVALID_REQUEST', message: forMs }
    if (time === null) return { code: 'INVALID_REQUEST', message: 'give either deliverAt or delayMs' }
    const record = recordOf(job, time)
    if ('code' in record) return record
    bytes += contentBytes(record)
    const headers = record.headers.map(({ name, value }) => ({ name: Buffer.from(name), value }))
    const sendId = job.sendId?.toWellFormed() ?? `${node.incarnationId}.${++sends}`
    return { topicId: schedule.id, partition: 0, id: record.key, value: record.value, headers, forMs, sendId }
  })
  client.countProduced(bytes)

  const puts = checked.filter(one => 'id' in one)
  const queue = otherQueueOf(schedule, call.body.queue) ?? null
  const outcomes = await peers.askLeaders(puts, {
    message: messages.putUniqueJobs,
    requestOf: jobs => ({ topicId: schedule.id, queue, jobs }),
    resultsOf: ({ results }) => results,
    ifDeleted: UNKNOWN,
  })
  const faults = {
    noRoom: { code: 'SCHEDULE_FULL', message: noRoom(schedule).message },
    unknown: {
      code: 'COMMIT_TIMEOUT',
      message: `it is not known whether the job is stored: ${schedule.name} cannot commit, or no leader says whether the last job with this id is finished. Send it again`,
    },
  }
  let next = 0
  const results = checked.map((one): UniqueResult => {
    if ('code' in one) return { error: one }
    const outcome = outcomes[next++]!
    return outcome === 'noRoom' || outcome === UNKNOWN
      ? { error: faults[outcome] }
      : { isDuplicate: outcome === 'duplicate' }
  })
  nameLeader(context, call, schedule)
  return { results }
})

/** -1: until the job is finished. A text says what is wrong. */
function takenMsOf({ unique }: UniqueJob): number | string {
  if (unique === 'untilDone') return -1
  const ms = delayIn(unique)
  if (typeof ms === 'number' && ms > 0) return ms
  return wrongUnique(unique)
}

/** Null: both are given. */
function timeOf({ delayMs, deliverAt }: UniqueJob): Header | null {
  if (deliverAt === undefined) return { name: SCHEDULE_HEADERS.delay, value: Buffer.from(`${delayMs ?? 0}`) }
  return delayMs === undefined
    ? { name: SCHEDULE_HEADERS.deliverAt, value: Buffer.from(`${deliverAt}`) }
    : null
}
