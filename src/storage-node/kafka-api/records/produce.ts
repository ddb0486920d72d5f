import { counted } from '../../../shared/base/counted.ts'
import { levelOf } from '../../../shared/metadata/features.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import { scheduleTargetOf } from '../../../shared/metadata/schedule-topic.ts'
import { isRegistryTopic } from '../../../shared/metadata/schemas-topic.ts'
import { COPY_OF, TAKES_DEAD_LETTERS } from '../../../shared/metadata/topic-config.ts'
import type { RequestOf, ResponseOf } from '../../../shared/protocol/kafka/apis/api.ts'
import {
  PRODUCE_ADDS_PARTITIONS_FROM,
  produce,
  produced,
} from '../../../shared/protocol/kafka/apis/produce.ts'
import { Turn } from '../../../shared/protocol/kafka/batch-content.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { BatchHeader } from '../../../shared/protocol/kafka/record-batch.ts'
import { isTransactional } from '../../../shared/protocol/kafka/record-batch.ts'
import { onTransaction } from '../../../shared/security/acl.ts'
import type { AppendResult, LocalPartition } from '../../broker/local-partition.ts'
import { CLOSE, handler, type KafkaCall, type KafkaContext, NO_RESPONSE } from '../handler.ts'
import type { NamedTopic } from '../named-topic.ts'
import { topicIn, unknownTopicCode } from '../named-topic.ts'
import { codeOf } from '../refusal.ts'
import { type Guard, onNamedTopic, refusalOf, split } from '../rights.ts'
import { writeFaultOf } from '../transactions/transaction-refusal.ts'
import type { Admitted } from './admit-batch.ts'
import { admitBatch } from './admit-batch.ts'
import type { BatchFault } from './batch-faults.ts'
import { limitsAt } from './batch-faults.ts'
import { LeaderHints } from './leader-hints.ts'
import { ALL, type Outcome, Outcomes } from './outcomes.ts'
import { jobJudgeOf, withJobs } from './scheduled-jobs.ts'
import { withKnownSchemas } from './schema-validation.ts'
import { rulesOf } from './topic-rules.ts'

const ACKS = [ALL, 0, 1]
/** A shorter batch has no attributes yet. The handler refuses it. */
const ATTRIBUTES_END = 23

type Request = {
  readonly acks: number
  readonly transactionalId: string | null
  readonly version: number
  /** True: a storage node writes in its own name. */
  readonly isOwn: boolean
  readonly turn: Turn
  readonly outcomes: Outcomes
}
type Topics = RequestOf<typeof produce>['topics']
type Wanted = { readonly index: number; readonly records: Buffer | null }
type Produced = typeof produced
/** `outcome` null: the batch was refused. */
type Taken = { readonly answer: Produced; readonly outcome: Outcome | null }

/** Each topic needs WRITE, and so does the transactional id if any batch is transactional. */
const guard: Guard<typeof produce> = async (request, { access, client, image, version, handle }) => {
  const { transactionalId, topics } = request
  const isInTransaction = topics.some(({ partitions }) =>
    partitions.some(
      ({ records }) => records !== null && records.length >= ATTRIBUTES_END && isTransactional(records),
    ),
  )
  const transaction = onTransaction('WRITE', transactionalId ?? '')
  const { allowed, denied } =
    isInTransaction && (transactionalId === null || !access.may(transaction))
      ? { allowed: [], denied: topics.map(item => ({ item, refusal: refusalOf(transaction) })) }
      : split(access, topics, topic => onNamedTopic('WRITE', image, topic))
  if (denied.length === 0) return handle(request)

  const answer = await handle({ ...request, topics: allowed })
  if (request.acks === 0) return closeFor(client, errorNameOf(denied[0]!.refusal.errorCode))
  const forbidden = denied.flatMap(
    ({ item, refusal }) => produce.refuse({ ...request, topics: [item] }, refusal, version).topics,
  )
  return { ...answer, topics: [...answer.topics, ...forbidden] }
}

export const handleProduce = handler(
  produce,
  guard,
  async (context, { acks, topics, transactionalId, timeoutMs }, { version, client, access, tookEffect }) => {
    const { broker } = context
    const capacity = broker.capacity()
    if (capacity !== null) await capacity

    const outcomes = new Outcomes(acks)
    const taken = await take(context, topics, {
      acks,
      transactionalId,
      version,
      isOwn: access.caller.mechanism === 'node',
      turn: new Turn(),
      outcomes,
    })
    if (acks === 0) return withoutAcks(taken, client)
    noteRefused(context, topics, taken)
    tookEffect()
    await outcomes.known(context.timeouts, timeoutMs)
    return responseOf(topics, taken, broker.clusterView.image, client.listener)
  },
)

/** Judges and appends all batches. It is no part of the handler, whose variables stay in memory until the answer. */
async function take(context: KafkaContext, topics: Topics, request: Request): Promise<Taken[][]> {
  const takings = topics.map(({ partitions }) => new Array<Taken | Promise<Taken>>(partitions.length))
  for (let i = 0; i < topics.length; i++) {
    const named = topics[i]!
    for (let j = 0; j < named.partitions.length; j++) {
      const wanted = named.partitions[j]!
      // One batch after the other: each may take 32 MiB while it is open.
      const judging = judge(context, named, wanted, request)
      const judged = judging instanceof Promise ? await judging : judging
      takings[i]![j] =
        'errorCode' in judged
          ? refused(wanted, judged)
          : append(context, named, wanted.index, judged, request)
    }
  }
  if (request.transactionalId === null) return takings as Taken[][]
  return Promise.all(takings.map(some => Promise.all(some)))
}

function withoutAcks(taken: readonly (readonly Taken[])[], client: KafkaCall['client']) {
  const failed = taken.flat().find(({ outcome }) => outcome === null)?.answer
  if (failed === undefined) return NO_RESPONSE
  return closeFor(client, failed.errorMessage ?? errorNameOf(failed.errorCode))
}

function noteRefused(
  { refusedBatches }: KafkaContext,
  topics: Topics,
  taken: readonly (readonly Taken[])[],
): void {
  topics.forEach((named, i) => {
    named.partitions.forEach(({ index, records }, j) => {
      const { answer, outcome } = taken[i]![j]!
      if (outcome === null) refusedBatches.note(named, index, records, answer.errorCode)
    })
  })
}

function responseOf(
  topics: Topics,
  taken: readonly (readonly Taken[])[],
  image: Image,
  listener: string,
): ResponseOf<typeof produce> {
  const hints = new LeaderHints(image, listener)
  const withHint = (named: NamedTopic, answer: Produced): Produced =>
    answer.errorCode === KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER
      ? { ...answer, ...hints.of(topicIn(image, named), answer.index) }
      : answer
  const answers = topics.map((named, i) => ({
    name: named.name,
    topicId: named.topicId,
    partitions: taken[i]!.map(one => withHint(named, answerOf(one))),
  }))
  return Object.assign({ topics: answers, throttleTimeMs: 0 }, hints.endpoints)
}

function closeFor(client: KafkaCall['client'], error: string): typeof CLOSE {
  const text = `it writes with acks=0, and can be told of an error in no other way: ${error}`
  client.explain?.({ reason: 'failed_without_acks', text })
  return CLOSE
}

/** Returns the batch as it is to be stored, or why the partition does not take it. */
function judge(
  { broker, registry, schedules, recordsFromLevel }: KafkaContext,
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
  const tooEarly = levelFault(image, recordsFromLevel)
  if (tooEarly !== null) return fault(KAFKA_ERRORS.NOT_ENOUGH_REPLICAS, tooEarly)
  const mayUseReserve = (): boolean =>
    request.isOwn && topic.config[TAKES_DEAD_LETTERS] === 'true' && broker.hasReserveFor(records?.length ?? 0)
  if (broker.writeFault !== null && !mayUseReserve())
    return fault(KAFKA_ERRORS.KAFKA_STORAGE_ERROR, broker.writeFault)

  const { config, limits: topicLimits, validatesSchemas } = rulesOf(image, topic, brokerId)
  const limits = limitsAt(topicLimits, version, broker.expiryClock.epoch(), transactionalId !== null)
  const admitted = admitBatch(records, { limits, config, turn: request.turn, clock: broker.clock })
  const validated = validatesSchemas ? withKnownSchemas(admitted, topic, registry, broker.clock) : admitted
  const jobJudge = jobJudgeOf(image, topic, brokerId)
  return jobJudge === null ? validated : withJobs(validated, jobJudge, led.held, schedules)
}

/** Returns a promise only if a transaction begins in the partition: its coordinator is asked first. */
function append(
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
    const result = led.held.appendAsLeader(records, {
      header,
      needsMinIsr,
      needsVerification,
      followsRefused,
    })
    if (result.kind === 'appended') {
      batch.onAppend?.(result.baseOffset)
      // A schedule that has begun since the batch was judged has not seen it, and reads its log again.
      if (scheduleTargetOf(led.topic) !== null) schedules.of(led.held)
      return written(led.held, result, batch, request.outcomes)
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
function levelFault({ cluster }: Image, least = 1): string | null {
  const level = levelOf(cluster)
  if (level >= least) return null
  return `records need metadata.version ${least}, and ${level} is in force: upgrade all nodes, then run dmq features upgrade`
}

function written(
  held: LocalPartition,
  result: Extract<AppendResult, { kind: 'appended' }>,
  { logAppendTimeMs }: Admitted,
  outcomes: Outcomes,
): Taken {
  const answer = {
    index: held.id,
    errorCode: KAFKA_ERRORS.NONE,
    baseOffset: result.baseOffset,
    logAppendTimeMs,
    logStartOffset: held.start,
    recordErrors: produced.recordErrors,
    errorMessage: null,
    currentLeader: produced.currentLeader,
  }
  // A repeat is answered on the same condition as the first one.
  return { answer, outcome: outcomes.of(held, result.endOffset) }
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

function refused(
  { index }: Pick<Wanted, 'index'>,
  { errorCode, message, recordErrors = [] }: Pick<BatchFault, 'errorCode'> & Partial<BatchFault>,
): Taken {
  return {
    answer: { ...produced, index, errorCode, errorMessage: message || null, recordErrors },
    outcome: null,
  }
}

function answerOf({ answer, outcome }: Taken): Produced {
  const errorCode = outcome?.errorCode ?? KAFKA_ERRORS.NONE
  return errorCode === KAFKA_ERRORS.NONE ? answer : { ...produced, index: answer.index, errorCode }
}
