import { counted } from '../../../base/counted.ts'
import type { Led } from '../../../broker/broker.ts'
import type { AppendResult, HeldPartition } from '../../../broker/held-partition.ts'
import type { Clock } from '../../../io/clock.ts'
import type { Image } from '../../../metadata/image.ts'
import { INTERNAL_TOPICS } from '../../../metadata/internal-topics.ts'
import {
  PRODUCE_ADDS_PARTITIONS_FROM,
  PRODUCE_SERVED_FROM,
  produce,
  produced,
} from '../../../protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import type { BatchHeader } from '../../../protocol/kafka/record-batch.ts'
import { isTransactional } from '../../../protocol/kafka/record-batch.ts'
import { CLOSE, handler, type KafkaContext, NO_RESPONSE } from '../handler.ts'
import { codeOf } from '../refusal.ts'
import { writeFaultOf } from '../transactions/transaction-refusal.ts'
import type { BatchFault } from './batch-faults.ts'
import { checkBatch, limitsOf, stampTimes } from './batch-faults.ts'

const ALL = -1
const ACKS = [ALL, 0, 1]

type Request = {
  readonly acks: number
  readonly transactionalId: string | null
  readonly version: number
}
type Wanted = { readonly index: number; readonly records: Buffer | null }
type Valid = { readonly header: BatchHeader; readonly logAppendTimeMs: number }
type Produced = typeof produced
/** `behind`: the offset after the batch. `errorCode`: null until the outcome is known. */
type Appended = { readonly held: HeldPartition; readonly behind: number; errorCode: number | null }
type Taken = { readonly answer: Produced; readonly appended: Appended | null }

export const handleProduce = handler(produce, async (context, request, { version, tookEffect }) => {
  const { broker } = context
  const { acks, topics, transactionalId } = request
  if (version < PRODUCE_SERVED_FROM) return CLOSE
  const capacity = broker.capacity()
  if (capacity !== null) await capacity

  const taking = topics.map(({ name, partitions }) => {
    const fault = requestFault(acks, name)
    return partitions.map(wanted =>
      fault === null
        ? append(context, name, wanted, { acks, transactionalId, version })
        : refusedWith(wanted, fault),
    )
  })
  const taken =
    transactionalId === null
      ? (taking as Taken[][])
      : await Promise.all(taking.map(some => Promise.all(some)))
  if (acks === 0) {
    const hasFailed = taken.flat().some(({ answer }) => answer.errorCode !== KAFKA_ERRORS.NONE)
    return hasFailed ? CLOSE : NO_RESPONSE
  }
  tookEffect()
  await outcomes(
    taken.flatMap(some => some.flatMap(({ appended }) => appended ?? [])),
    { isCommitted: acks === ALL, clock: broker.clock, timeoutMs: request.timeoutMs },
  )
  return {
    topics: topics.map(({ name }, i) => ({ name, partitions: taken[i]!.map(answerOf) })),
    throttleTimeMs: 0,
  }
})

function requestFault(acks: number, topic: string): number | null {
  if (!ACKS.includes(acks)) return KAFKA_ERRORS.INVALID_REQUIRED_ACKS
  return INTERNAL_TOPICS.has(topic) ? KAFKA_ERRORS.INVALID_TOPIC_EXCEPTION : null
}

/** Returns a promise only if a transaction begins in the partition: its coordinator is asked first. */
function append(
  { broker, writeCheck, recordsFromLevel }: KafkaContext,
  name: string,
  wanted: Wanted,
  request: Request,
): Taken | Promise<Taken> {
  const led = broker.led(broker.place.image.topic(name), wanted.index)
  if ('refused' in led) return refusedWith(wanted, codeOf(led))
  const tooEarly = levelFault(broker.place.image, recordsFromLevel)
  if (tooEarly !== null) return refusedWith(wanted, KAFKA_ERRORS.NOT_ENOUGH_REPLICAS, tooEarly)
  if (broker.writeFault !== null)
    return refusedWith(wanted, KAFKA_ERRORS.KAFKA_STORAGE_ERROR, broker.writeFault)
  const { version, transactionalId } = request
  const limits = {
    version,
    now: broker.ages.epoch(),
    isInTransaction: transactionalId !== null,
    ...limitsOf(broker.place.image.configOf(led.topic)),
  }
  const header = checkBatch(wanted.records, limits)
  if ('errorCode' in header) return refusedWith(wanted, header.errorCode, header.message)
  const valid = { header, logAppendTimeMs: stampTimes(wanted.records!, limits) }

  const asking = isTransactional(wanted.records!) ? beginTransaction(writeCheck, led, header, request) : null
  if (asking === null) return write(led, wanted, valid, request)
  return asking.then(errorCode => {
    if (errorCode !== KAFKA_ERRORS.NONE) return refusedWith(wanted, writeFaultOf(errorCode, version))
    const still = broker.led(broker.place.image.topic(name), wanted.index)
    return 'refused' in still ? refusedWith(wanted, codeOf(still)) : write(still, wanted, valid, request)
  })
}

/**
 * Returns why records are refused at the level in force; null: they are accepted. Below `least`, a storage node may run a release without records.
 * If it became leader, the other replicas would cut their logs to its empty one.
 */
function levelFault({ cluster }: Image, least = 1): string | null {
  const level = cluster.features['metadata.version']!
  if (level >= least) return null
  return `records need metadata.version ${least}, and ${level} is in force: upgrade all nodes, then run dmq features upgrade`
}

/** Null: the batch may be written at once. Else resolves with an error code. */
function beginTransaction(
  writeCheck: KafkaContext['writeCheck'],
  led: Led,
  header: BatchHeader,
  { transactionalId, version }: Request,
): Promise<number> | null {
  // A batch that is here already is answered as before, though its transaction may have ended.
  if (led.held.producers.judge(header).kind === 'duplicate') return null
  const addsPartition = version >= PRODUCE_ADDS_PARTITIONS_FROM
  const writer = { ...header, transactionalId: transactionalId!, addsPartition }
  return writeCheck.begin(led, writer, header.baseSequence)
}

function write(
  { held, topic }: Led,
  wanted: Wanted,
  { header, logAppendTimeMs }: Valid,
  { acks }: Request,
): Taken {
  const result = held.appendAsLeader(wanted.records!, { header, needsMinIsr: acks === ALL })
  if (result.kind !== 'appended') {
    const { errorCode, message } = faultOf(result, header, `${topic.name}-${held.id}`)
    return refusedWith(wanted, errorCode, message)
  }

  const answer = {
    ...produced,
    index: wanted.index,
    baseOffset: result.baseOffset,
    logAppendTimeMs,
    logStartOffset: held.start,
  }
  // A repeat is answered on the same condition as the first one.
  return { answer, appended: { held, behind: result.endOffset, errorCode: null } }
}

function faultOf(
  result: Exclude<AppendResult, { kind: 'appended' }>,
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
        message: `producer ${producerId} has a transaction open in ${name}, and the batch is no part of it`,
      }
  }
}

function refusedWith({ index }: Wanted, errorCode: number, errorMessage: string | null = null): Taken {
  return { answer: { ...produced, index, errorCode, errorMessage }, appended: null }
}

/**
 * Reports a timeout for a batch that was not synced or committed in time. That may still happen: the client sends it
 * again, and idempotent producers are recognised.
 */
function answerOf({ answer, appended }: Taken): Produced {
  const errorCode =
    appended === null ? KAFKA_ERRORS.NONE : (appended.errorCode ?? KAFKA_ERRORS.REQUEST_TIMED_OUT)
  return errorCode === KAFKA_ERRORS.NONE ? answer : { ...produced, index: answer.index, errorCode }
}

type Condition = {
  /** True: the condition is that every member of the ISR has the batch. False: the leader has synced it. */
  readonly isCommitted: boolean
  readonly clock: Clock
  readonly timeoutMs: number
}

/** Resolves when the outcome of every batch is known, or the time is over. */
function outcomes(all: readonly Appended[], { isCommitted, clock, timeoutMs }: Condition): Promise<void> {
  return new Promise(resolve => {
    const timer = clock.timer(timeoutMs, resolve)
    let left = all.length
    const end = (): void => {
      timer.cancel()
      resolve()
    }

    for (const one of all) {
      const done = (isReached: boolean): void => {
        one.errorCode = isReached ? KAFKA_ERRORS.NONE : KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER
        left -= 1
        if (left === 0) end()
      }
      if (isCommitted) one.held.whenCommitted(one.behind, done)
      else one.held.whenSynced(one.behind, done)
    }
    if (all.length === 0) end()
  })
}
