import { messageOf } from 'dmq-wire/base/errors'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import type { Image } from '../../../shared/metadata/image.ts'
import { awaitsMigration, whyNoQueue } from '../../../shared/metadata/old-queues.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { configNumber } from '../../../shared/metadata/topic-config.ts'
import { decompressed } from '../../../shared/protocol/kafka/compression.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { BATCH_HEADER_BYTES, isTransactional } from '../../../shared/protocol/kafka/record-batch.ts'
import {
  contentBytes,
  headerCounts,
  type KeyAndValue,
  recordsOneByOne,
} from '../../../shared/protocol/kafka/records.ts'
import {
  deliveredForm,
  dueOf,
  headerIn,
  INDEX_ID,
  isJobKey,
  RESERVED_ID,
} from '../../../shared/protocol/kafka/scheduled-record.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { HEADERS_MAX } from '../../delivery/opened-batch.ts'
import { RECORD_OVERHEAD } from '../../jobs/log/batch-rules.ts'
import { idHash } from '../../jobs/log/id-hash.ts'
import { isRepeatKey } from '../../jobs/log/own-records.ts'
import { isBatchKey } from '../../jobs/log/pending-batches.ts'
import type { Entry } from '../../jobs/log/queue-log-leader.ts'
import { giveUpIds } from '../../jobs/store/changes/scheduled-ids.ts'
import type { KafkaContext } from '../handler.ts'
import type { Admitted } from './admit-batch.ts'
import type { BatchFault } from './batch-faults.ts'

/** A batch enters the table of its schedule within one turn of the event loop. */
const BATCH_JOBS_MAX = 50_000
const BATCH_HEADERS_MAX = 200_000
const NAMED_MAX = 10_000

/** Returns when a record of a schedule is due, or why it is refused. Null: it cancels a job. */
export type JobJudge = (record: KeyAndValue, now: number) => number | null | BatchFault

function invalid(message: string): BatchFault {
  return { errorCode: KAFKA_ERRORS.INVALID_RECORD, message }
}

/** Null: the topic is no schedule. */
export function jobJudgeOf(image: Image, topic: Topic, brokerId: number): JobJudge | null {
  const name = scheduleTargetOf(topic)
  if (name === null) return null
  const target = image.topic(name)
  const bytesMax = configNumber(
    target === undefined ? {} : image.configOf(target, brokerId),
    'max.message.bytes',
  )
  return (record, now) => {
    if (record.key === null) return invalid('a record of a schedule needs a key: that is the id of its job')
    if (
      record.key.equals(RESERVED_ID) ||
      record.key.equals(INDEX_ID) ||
      isRepeatKey(record.key) ||
      isBatchKey(record.key) ||
      isJobKey(record.key)
    )
      return invalid('this key is reserved for the scheduler; choose another id')
    if (record.value === null) return null
    if (headerIn(record, SCHEDULE_HEADERS.state) !== null)
      return invalid(`only the scheduler writes the header ${SCHEDULE_HEADERS.state}; leave it out`)
    const due = dueOf(record, now)
    if (!due.ok) return invalid(due.error)
    const bytes = BATCH_HEADER_BYTES + RECORD_OVERHEAD + contentBytes(deliveredForm(record))
    if (bytes <= bytesMax) return due.value
    const message = `the job would have ${bytes} bytes in ${name}, whose max.message.bytes is ${bytesMax}`
    return { errorCode: KAFKA_ERRORS.MESSAGE_TOO_LARGE, message }
  }
}

const IS_LOADING: BatchFault = {
  errorCode: KAFKA_ERRORS.NOT_ENOUGH_REPLICAS,
  message: 'the new leader of the schedule is reading its jobs',
}

/** Judges the jobs of a batch for a schedule. The batch that it returns enters the schedule's table when it is appended. */
export async function withJobs(
  admitting: Admitted | BatchFault | Promise<Admitted | BatchFault>,
  judge: JobJudge,
  hosted: LocalPartition,
  { broker, schedules }: Pick<KafkaContext, 'broker' | 'schedules'>,
): Promise<Admitted | BatchFault> {
  const admitted = await admitting
  if ('errorCode' in admitted) return admitted
  const { records, header } = admitted
  if (isTransactional(records)) return invalid('a schedule takes no transactions; write its jobs without one')
  if (header.count > BATCH_JOBS_MAX)
    return tooLarge(`the batch has ${header.count} jobs; a schedule takes ${BATCH_JOBS_MAX} in one`)
  const led = await schedules.loaded(hosted)
  if (led === null) return IS_LOADING
  const { queueLog } = led
  const batch = await decompressed(records).catch(messageOf)
  if (typeof batch === 'string') return tooLarge(`the jobs of the batch cannot be read: ${batch}`)

  const counts = [...headerCounts(batch)]
  if (
    counts.some(count => count > HEADERS_MAX) ||
    counts.reduce((sum, count) => sum + count, 0) > BATCH_HEADERS_MAX
  )
    return tooLarge(
      `a schedule takes ${HEADERS_MAX} headers in a record, and ${BATCH_HEADERS_MAX} in a batch`,
    )

  const entries: Entry[] = []
  const faults: (BatchFault & { readonly batchIndex: number })[] = []
  for (const record of recordsOneByOne(batch)) {
    const due = judge(record, record.timestamp)
    if (due === null || typeof due === 'number') entries.push({ id: idHash(record.key!), due })
    else if (faults.push({ ...due, batchIndex: entries.length + faults.length }) === NAMED_MAX) break
  }
  if (faults.length > 0) {
    const recordErrors = faults.map(({ batchIndex, message }) => ({
      batchIndex,
      batchIndexErrorMessage: message,
    }))
    return { errorCode: faults[0]!.errorCode, message: faults[0]!.message, recordErrors }
  }

  const isNew = ({ id, due }: Entry): boolean => due !== null && queueLog.find(id) === undefined
  // A cancel must reach the jobs of the queue too.
  if (queueLog.statuses.table.size > 0 && (await led.migrated()) === null) {
    const { image } = broker.clusterView
    const { targetName } = queueLog
    if (hasSubscription(image, targetName) || awaitsMigration(image, targetName))
      return {
        errorCode: KAFKA_ERRORS.NOT_ENOUGH_REPLICAS,
        message: whyNoQueue(image, targetName)?.message ?? `the queue ${targetName} is being migrated`,
      }
  }
  const newIds = entries.length > schedules.capacityOf(queueLog) ? entries.filter(isNew).length : 0
  if (newIds > 0) await schedules.freeCapacity(queueLog, newIds)
  if (newIds > schedules.capacityOf(queueLog))
    return {
      errorCode: KAFKA_ERRORS.POLICY_VIOLATION,
      message: `the schedules at this storage node have no room for more than ${schedules.jobsMax} jobs. Jobs can still be replaced and cancelled. Raise --memory for more`,
    }
  const onAppend = (baseOffset: number): Promise<boolean> | null => {
    queueLog.appended(baseOffset, entries)
    // Not earlier: a batch that is refused replaces nothing, and a job that is added until now must not be missed.
    const store = led.queue?.store
    return store === undefined ? null : giveUpIds(store, idsIn(batch), baseOffset)
  }
  return { ...admitted, onAppend }
}

function* idsIn(batch: Buffer): Generator<string> {
  for (const { key } of recordsOneByOne(batch)) yield key!.toString()
}

function tooLarge(message: string): BatchFault {
  return { errorCode: KAFKA_ERRORS.MESSAGE_TOO_LARGE, message }
}
