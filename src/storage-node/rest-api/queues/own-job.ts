import { DmqError } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { bytesOf } from 'dmq-wire/rest/record-line'
import type { UniqueJob } from 'dmq-wire/rest/schedule-schemas'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import { errorNameOf } from '../../../shared/protocol/kafka/error-codes.ts'
import { contentBytes, type Header } from '../../../shared/protocol/kafka/records.ts'
import { STATE_BYTES_MAX } from '../../jobs/log/own-records.ts'
import { jobJudgeOf } from '../../kafka-api/records/scheduled-jobs.ts'
import type { StorageContext } from '../context.ts'

const OWN_HEADERS: readonly string[] = Object.values(SCHEDULE_HEADERS)

export type OwnJob = { readonly key: Buffer; readonly value: Buffer; readonly headers: readonly Header[] }
export type JobFault = { readonly code: string; readonly message: string }
type Given = Pick<UniqueJob, 'id' | 'key' | 'value' | 'headers'>

/**
 * Returns a function that makes the record of a repeating job, or says why a schedule or its target would refuse it.
 * The record has the header `time`, as any job of a schedule has.
 */
export function ownJobsOf(
  context: StorageContext,
  schedule: Topic,
): (job: Given, time: Header) => OwnJob | JobFault {
  const { image, brokerId } = context.node
  const judge = jobJudgeOf(image, schedule, brokerId)!
  const topics = [schedule, image.topic(scheduleTargetOf(schedule)!) ?? schedule]
  const bytesMax = Math.min(
    ...topics.map(one => configNumber(image.configOf(one, brokerId), 'max.message.bytes')),
  )
  const now = context.broker.expiryClock.epoch()
  return ({ id, key = null, value, headers = [] }, time) => {
    const invalid = (message: string): JobFault => ({ code: 'INVALID_REQUEST', message })
    const own = headers.find(({ name }) => OWN_HEADERS.includes(name))
    if (own !== undefined) return invalid(`the header ${own.name} is set by the schedule; leave it out`)
    if (value === null) return invalid('the value is null; expected the job')
    const all = [...headers, ...(key === null ? [] : [{ name: SCHEDULE_HEADERS.key, value: key }])]
    const record = {
      key: Buffer.from(id),
      value: bytesOf(value)!,
      headers: [...all.map(({ name, value }) => ({ name, value: bytesOf(value) })), time],
    }
    const due = judge(record, now)
    if (typeof due === 'object' && due !== null)
      return { code: errorNameOf(due.errorCode), message: due.message }
    const bytes = contentBytes(record) + STATE_BYTES_MAX
    if (bytes <= bytesMax) return record
    return {
      code: 'MESSAGE_TOO_LARGE',
      message: `the job would have ${bytes} bytes with its state, and max.message.bytes of its queue is ${bytesMax}`,
    }
  }
}

/** Returns the queue whose log this is. `named`: the one that a request names beside the log. */
export function queueOfLog(log: Topic, named: string | undefined): string {
  const queue = scheduleTargetOf(log)!
  if (named === undefined || named === queue) return queue
  throw new DmqError(
    'INVALID_REQUEST',
    `${log.name} has only the jobs of ${queue}. Those of the queue ${named} are in ${queueLogNameOf(named)}: name that, or upgrade dmq-queue`,
  )
}
