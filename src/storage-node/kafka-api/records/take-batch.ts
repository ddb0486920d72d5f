// The rules by which a leader takes a batch, whether it comes in a Produce request or from a REST endpoint of this node.

import { counted } from 'dmq-wire/base/counted'
import { after, type Soon } from 'dmq-wire/base/soon'
import { onTopic } from 'dmq-wire/security/acl'
import type { Caller } from 'dmq-wire/security/caller'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { isRegistryTopic } from '../../../shared/metadata/schemas-topic.ts'
import { COPY_OF, TAKES_DEAD_LETTERS } from '../../../shared/metadata/topic-config.ts'
import { PRODUCE_ADDS_PARTITIONS_FROM, produced } from '../../../shared/protocol/kafka/apis/produce.ts'
import { Turn } from '../../../shared/protocol/kafka/batch-content.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { BatchHeader } from '../../../shared/protocol/kafka/record-batch.ts'
import { isTransactional } from '../../../shared/protocol/kafka/record-batch.ts'
import type { AppendResult, LocalPartition } from '../../broker/local-partition.ts'
import type { KafkaContext } from '../handler.ts'
import type { NamedTopic } from '../named-topic.ts'
import { topicIn, unknownTopicCode } from '../named-topic.ts'
import { codeOf } from '../refusal.ts'
import { lacking } from '../rights.ts'
import { writeFaultOf } from '../transactions/transaction-refusal.ts'
import type { Admitted } from './admit-batch.ts'
import { admitBatch } from './admit-batch.ts'
import type { BatchFault } from './batch-faults.ts'
import { limitsAt } from './batch-faults.ts'
import { ALL, type Outcome, type Outcomes } from './outcomes.ts'
import { jobJudgeOf, withJobs } from './scheduled-jobs.ts'
import { withKnownSchemas } from './schema-validation.ts'
import { rulesOf } from './topic-rules.ts'

const ACKS = [ALL, 0, 1]

export type Request = {
  readonly acks: number
  readonly transactionalId: string | null
  readonly version: number
  /** True: a storage node writes in its own name. */
  readonly isOwn: boolean
  readonly turn: Turn
  readonly outcomes: Outcomes
}
type Wanted = { readonly index: number; readonly records: Buffer | null }
export type Produced = typeof produced
/** `outcome` null: the batch was refused. */
export type Taken = { readonly answer: Produced; readonly outcome: Outcome | null }

/** The version of Produce by whose rules, and in whose requests, storage nodes write. */
export const OWN_VERSION = 9

/** Takes a batch that this node has made for a caller. Its outcome is among `outcomes`. */
export function takeOwnBatch(
  context: KafkaContext,
  caller: Caller,
  name: string,
  wanted: Wanted,
  outcomes: Outcomes,
): Soon<Taken> {
  const access = context.security.accessOf(caller)
  const refusal = access.isJudged ? lacking(access, [onTopic('WRITE', name)]) : null
  if (refusal !== null)
    return refused(wanted, { errorCode: refusal.errorCode, message: refusal.errorMessage ?? '' })

  const named = { name }
  const isOwn = caller.mechanism === 'node'
  const request = {
    acks: ALL,
    transactionalId: null,
    version: OWN_VERSION,
    isOwn,
    turn: new Turn(),
    outcomes,
  }
  return after(judge(context, named, wanted, request), judged =>
    'errorCode' in judged ? refused(wanted, judged) : append(context, named, wanted.index, judged, request),
  )
}

/** Returns the batch as it is to be stored, or why the partition does not take it. */
export function judge(
  { broker, registry, schedules }: KafkaContext,
  named: NamedTopic,
  { index, records }: Wanted,
  request: Request,
) {
  const { image, brokerId } = broker.clusterView
  const { acks, version, transactionalId } = request
  const fault = (errorCode: number, message = ''): BatchFault => ({ errorCode, message })
  const topic = topicIn(image, named)
  if (topic === undefined) return fault(unknownTopicCode(named))
  if (topic.rows[index] === undefined) return fault(KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION)
  if (!ACKS.includes(acks))
    return fault(KAFKA_ERRORS.INVALID_REQUIRED_ACKS, `acks is ${acks}; expected -1, 0 or 1`)
  if (INTERNAL_TOPICS.has(topic.name) || isRegistryTopic(topic))
    return fault(KAFKA_ERRORS.INVALID_TOPIC_EXCEPTION, `only brokers write to ${topic.name}`)

  if (topic.config[COPY_OF])
    return fault(
      KAFKA_ERRORS.POLICY_VIOLATION,
      `${topic.name} is being copied, and takes no other records. End that with dmq copy --finish, or dmq topic promote`,
    )
  const led = broker.led(topic, index)
  if ('refused' in led) return fault(codeOf(led))
  const mayUseReserve = (): boolean =>
    request.isOwn && topic.config[TAKES_DEAD_LETTERS] === 'true' && broker.hasReserveFor(records?.length ?? 0)
  if (broker.writeFault !== null && !mayUseReserve())
    return fault(KAFKA_ERRORS.KAFKA_STORAGE_ERROR, broker.writeFault)

  const { config, limits: topicLimits, validatesSchemas } = rulesOf(image, topic, brokerId)
  const limits = limitsAt(topicLimits, version, broker.expiryClock.epoch(), transactionalId !== null)
  const admitted = admitBatch(records, { limits, config, turn: request.turn, clock: broker.clock })
  const validated = validatesSchemas ? withKnownSchemas(admitted, topic, registry, broker.clock) : admitted
  const jobJudge = jobJudgeOf(image, topic, brokerId)
  return jobJudge === null ? validated : withJobs(validated, jobJudge, led.hosted, { broker, schedules })
}

/** Returns a promise only if a transaction begins in the partition: its coordinator is asked first. */
export function append(
  { broker, writeCheck, refusedBatches, schedules }: KafkaContext,
  named: NamedTopic,
  index: number,
  batch: Admitted,
  request: Request,
): Taken | Promise<Taken> {
  const { records, header } = batch
  const needsMinIsr = request.acks === ALL
  // The leader may change during the wait, so each attempt asks for it.
  const attempt = (needsVerification: boolean): Taken | Promise<Taken> => {
    const led = broker.led(topicIn(broker.clusterView.image, named), index)
    if ('refused' in led) return refused({ index }, { errorCode: codeOf(led) })
    const earlier = refusedBatches.faultBefore(named, index, header)
    const followsRefused = earlier !== null
    const result = led.hosted.appendAsLeader(records, {
      header,
      needsMinIsr,
      needsVerification,
      followsRefused,
    })
    if (result.kind === 'appended') {
      const sequel = batch.onAppend?.(result.baseOffset)
      // A schedule that has begun since the batch was judged has not seen it, and reads its log again.
      if (scheduleTargetOf(led.topic) !== null) schedules.of(led.hosted)
      // A repeat is answered on the same condition as the first one.
      const { outcomes } = request
      return written(
        led.hosted,
        result,
        batch,
        sequel ? outcomes.after(sequel) : outcomes.of(led.hosted, result.endOffset),
      )
    }
    if (result.kind === 'mayLeaveGap') return refused({ index }, earlier!)
    if (result.kind !== 'unverified')
      return refused({ index }, faultOf(result, header, `${led.topic.name}-${index}`))

    const addsPartition = request.version >= PRODUCE_ADDS_PARTITIONS_FROM
    const writer = { ...header, transactionalId: request.transactionalId!, addsPartition }
    const verified = (errorCode: number): Taken | Promise<Taken> =>
      errorCode === KAFKA_ERRORS.NONE
        ? attempt(false)
        : refused({ index }, { errorCode: writeFaultOf(errorCode, request.version) })
    return writeCheck.begin(led, writer, header.baseSequence)?.then(verified) ?? attempt(false)
  }
  return attempt(isTransactional(records))
}

/**
 * Returns why records are refused at the level in force; null: they are accepted. Below `least`, a storage node may run a release without records.
 * If it became leader, the other replicas would cut their logs to its empty one.
 */
function written(
  hosted: LocalPartition,
  result: Extract<AppendResult, { kind: 'appended' }>,
  { logAppendTimeMs }: Admitted,
  outcome: Outcome,
): Taken {
  const answer = {
    index: hosted.id,
    errorCode: KAFKA_ERRORS.NONE,
    baseOffset: result.baseOffset,
    logAppendTimeMs,
    logStartOffset: hosted.start,
    recordErrors: produced.recordErrors,
    errorMessage: null,
    currentLeader: produced.currentLeader,
  }
  return { answer, outcome }
}

function faultOf(
  result: Exclude<AppendResult, { kind: 'appended' | 'mayLeaveGap' | 'unverified' }>,
  { producerId, producerEpoch, baseSequence }: BatchHeader,
  name: string,
): BatchFault {
  switch (result.kind) {
    case 'notEnoughReplicas':
      return {
        errorCode: KAFKA_ERRORS.NOT_ENOUGH_REPLICAS,
        message: `${name} has ${counted(result.inSync, 'in-sync replica')}; min.insync.replicas is ${result.minIsr}`,
      }
    case 'fenced':
      return {
        errorCode: KAFKA_ERRORS.INVALID_PRODUCER_EPOCH,
        message: `producer ${producerId} sent epoch ${producerEpoch} to ${name}; it has written there with epoch ${result.epoch}`,
      }
    case 'outOfOrder':
      return {
        errorCode: KAFKA_ERRORS.OUT_OF_ORDER_SEQUENCE_NUMBER,
        message: `producer ${producerId} sent sequence ${baseSequence} to ${name}; expected ${result.expected}`,
      }
    case 'outsideTransaction':
      return {
        errorCode: KAFKA_ERRORS.INVALID_TXN_STATE,
        message: `producer ${producerId} has a transaction open in ${name}, and the batch is not a part of it`,
      }
  }
}

export function refused(
  { index }: Pick<Wanted, 'index'>,
  { errorCode, message, recordErrors = [] }: Pick<BatchFault, 'errorCode'> & Partial<BatchFault>,
): Taken {
  return {
    answer: { ...produced, index, errorCode, errorMessage: message || null, recordErrors },
    outcome: null,
  }
}

export function answerOf({ answer, outcome }: Taken): Produced {
  const errorCode = outcome?.errorCode ?? KAFKA_ERRORS.NONE
  return errorCode === KAFKA_ERRORS.NONE ? answer : { ...produced, index: answer.index, errorCode }
}
