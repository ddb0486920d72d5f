import type { Broker, Led } from '../../../broker/broker.ts'
import type { Topic } from '../../../metadata/topic.ts'
import { abortedList, fetch, fetched, READ_COMMITTED } from '../../../protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { bytesOf } from '../../../records/segments/segment-file.ts'
import { handler } from '../handler.ts'
import { topicIn, unknownTopicCode } from '../named-topic.ts'
import { codeOf } from '../refusal.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'
import { readLimitOf } from './isolation.ts'
import { LeaderHints } from './leader-hints.ts'
import type { Reader } from './nearest-replica.ts'
import { nearestReplica } from './nearest-replica.ts'

/** Limit for the bytes of an answer, whatever a client wants. */
const BYTES_MAX = 16 * 1024 * 1024
/** Limit for the wait of a request: the client may have left. */
const WAIT_MS_MAX = 60_000

const HINTS_FROM = 16
/** Errors after which a client looks for the leader. */
const MISLED: readonly number[] = [KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER, KAFKA_ERRORS.FENCED_LEADER_EPOCH]

type Wanted = {
  readonly partition: number
  readonly currentLeaderEpoch: number
  readonly fetchOffset: number
  readonly lastFetchedEpoch: number
  readonly partitionMaxBytes: number
}
type Asked = Reader & {
  readonly isolationLevel: number
  readonly version: number
  readonly topics: readonly WantedTopic[]
}
type WantedTopic = { readonly name: string; readonly topicId: string; readonly partitions: readonly Wanted[] }
type Fetched = typeof fetched
/** `isUrgent`: the answer says something beside records, and does not wait for more. */
type Found = {
  readonly answer: Fetched
  readonly bytes: number
  readonly isUrgent: boolean
  readonly led?: Led
}

export const handleFetch = handler(fetch, async ({ broker, memory }, request, { version, client }) => {
  const asked = { ...request, version, listener: client.listener }
  refuseRepeatedPartitions(request.topics, ({ partitions }) => partitions.map(each => each.partition))

  // No session is ever given out. A client that had one with an earlier broker at this address begins anew.
  if (request.sessionEpoch > 0)
    return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.FETCH_SESSION_ID_NOT_FOUND, sessionId: 0, topics: [] }

  const bytesMax = Math.max(0, Math.min(request.maxBytes, BYTES_MAX))
  const bytesMin = Math.min(request.minBytes, bytesMax)
  const deadline = broker.clock.monotonic() + Math.min(request.maxWaitMs, WAIT_MS_MAX)
  for (;;) {
    const leftMs = deadline - broker.clock.monotonic()
    const giveBack = await memory.reserve(bytesMax)
    const looking = look(broker, asked, bytesMax, leftMs > 0 ? bytesMin : 0)
    const { answer, waitsFor } = await looking.finally(giveBack)
    if (answer !== null) return answer
    await more(broker, waitsFor, leftMs)
  }
})

/** Returns the answer if there is enough for it. Otherwise the records are let go: a request that waits holds no memory. */
async function look(broker: Broker, asked: Asked, bytesMax: number, bytesMin: number) {
  const hints = new LeaderHints(broker.place.image, asked.listener)
  const found = await readAll(broker, asked, bytesMax, hints)
  const all = found.flat()
  const bytes = all.reduce((sum, one) => sum + one.bytes, 0)
  const isEnough = bytes >= bytesMin || all.some(({ isUrgent }) => isUrgent) || all.length === 0
  return {
    answer: isEnough ? { ...answerOf(asked.topics, found), ...hints.endpoints } : null,
    waitsFor: all.flatMap(({ led, answer }) =>
      led === undefined
        ? []
        : { held: led.held, answer, leads: led.partition.leader === broker.place.brokerId },
    ),
  }
}

/** Makes an answer without a fetch session: a client that asks for one is answered in full, and goes on like that. */
function answerOf(topics: readonly WantedTopic[], found: readonly (readonly Found[])[]) {
  return {
    throttleTimeMs: 0,
    errorCode: KAFKA_ERRORS.NONE,
    sessionId: 0,
    topics: topics.map(({ name, topicId }, i) => ({
      name,
      topicId,
      partitions: found[i]!.map(({ answer }) => answer),
    })),
  }
}

/** Reads partitions in the order of the request, until the answer is full. The first batch of all comes whatever its size. */
async function readAll(
  broker: Broker,
  asked: Asked,
  bytesMax: number,
  hints: LeaderHints,
): Promise<Found[][]> {
  let left = bytesMax
  const found: Found[][] = []
  for (const named of asked.topics) {
    const topic = topicIn(broker.place.image, named)
    const some: Found[] = []
    for (const wanted of named.partitions) {
      const one =
        topic === undefined
          ? failed(wanted, unknownTopicCode(named))
          : await fetchOne(broker, topic, wanted, asked, { bytesMax: left, isFirst: left === bytesMax })
      const isMisled = MISLED.includes(one.answer.errorCode) && asked.version >= HINTS_FROM
      some.push(isMisled ? { ...one, answer: { ...one.answer, ...hints.of(topic, wanted.partition) } } : one)
      left -= one.bytes
    }
    found.push(some)
  }
  return found
}

async function fetchOne(
  broker: Broker,
  topic: Topic,
  wanted: Wanted,
  asked: Asked,
  allowance: Allowance,
): Promise<Found> {
  const { image } = broker.place
  const { partition, currentLeaderEpoch, fetchOffset } = wanted
  // A consumer without a rack was never sent to a follower. It has old metadata, and is told so.
  const led =
    asked.rackId === ''
      ? broker.led(topic, partition, currentLeaderEpoch)
      : broker.readable(topic, partition, currentLeaderEpoch)
  if ('refused' in led) return failed(wanted, codeOf(led))

  const preferredReadReplica = nearestReplica(image, led, asked, fetchOffset)
  if (preferredReadReplica !== null)
    return {
      answer: { ...emptyAnswer(led, asked.isolationLevel), preferredReadReplica },
      bytes: 0,
      isUrgent: true,
    }

  const found = await read(led, wanted, asked.isolationLevel, allowance)
  // Only the leader can say that an offset is wrong. A consumer that heard it here would skip records, or read them twice.
  const isDoubtful =
    found.answer.errorCode !== KAFKA_ERRORS.NONE || found.answer.divergingEpoch.endOffset >= 0
  return isDoubtful && !led.held.replica.isLeader
    ? failed(wanted, KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER)
    : found
}

function emptyAnswer({ held }: Led, isolationLevel: number): Fetched {
  const { highWatermark, lastStableOffset, start: logStartOffset } = held
  const abortedTransactions = isolationLevel === READ_COMMITTED ? [] : null
  return {
    ...fetched,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    abortedTransactions,
    partitionIndex: held.id,
  }
}

type Allowance = { readonly bytesMax: number; readonly isFirst: boolean }

async function read(led: Led, wanted: Wanted, isolationLevel: number, allowance: Allowance): Promise<Found> {
  const { held } = led
  const { fetchOffset: offset, lastFetchedEpoch } = wanted
  const empty = emptyAnswer(led, isolationLevel)
  const { highWatermark, lastStableOffset, logStartOffset } = empty
  const state = { highWatermark, lastStableOffset, logStartOffset }
  const isStable = isolationLevel === READ_COMMITTED
  const nothing = { answer: empty, bytes: 0, isUrgent: false, led }

  if (lastFetchedEpoch > led.partition.leaderEpoch)
    return failed(wanted, KAFKA_ERRORS.OFFSET_OUT_OF_RANGE, state)
  const diverging = lastFetchedEpoch < 0 || offset < logStartOffset ? null : held.endOfEpoch(lastFetchedEpoch)
  if (diverging !== null && (diverging.epoch < lastFetchedEpoch || diverging.end < offset)) {
    const divergingEpoch = { epoch: diverging.epoch, endOffset: diverging.end }
    return { ...nothing, answer: { ...empty, divergingEpoch }, isUrgent: true }
  }

  const { isFirst } = allowance
  const bytesMax = Math.max(0, Math.min(wanted.partitionMaxBytes, allowance.bytesMax))
  if (bytesMax === 0 && !isFirst && offset >= logStartOffset && offset <= held.end) return nothing

  const found = await held.read({ offset, bytesMax, upTo: readLimitOf(isolationLevel) })
  if (found.kind === 'outOfRange')
    return failed(wanted, KAFKA_ERRORS.OFFSET_OUT_OF_RANGE, { ...state, logStartOffset: held.start })
  if (found.kind === 'damaged') return failed(wanted, KAFKA_ERRORS.KAFKA_STORAGE_ERROR, state)

  const bytes = bytesOf(found.batches)
  // Only the very first batch of an answer may be larger than what was asked for.
  if (bytes > bytesMax && !isFirst) return nothing
  const answer = {
    ...empty,
    records: found.batches,
    abortedTransactions: isStable ? abortedList(found.aborted) : null,
  }
  return { answer, bytes, isUrgent: false, led }
}

function failed({ partition }: Wanted, errorCode: number, state: Partial<Fetched> = {}): Found {
  const answer = { ...fetched, highWatermark: -1, ...state, partitionIndex: partition, errorCode }
  return { answer, bytes: 0, isUrgent: true }
}

type Awaited = { readonly held: Led['held']; readonly answer: Fetched; readonly leads: boolean }

/** Resolves when one of the partitions has more or changes its leader, or when the time is over. */
function more(broker: Broker, all: readonly Awaited[], ms: number): Promise<void> {
  // Records may have come while other partitions were read. Nothing tells this request of them, so it must look itself.
  if (
    all.some(
      ({ held, answer, leads }) =>
        held.highWatermark > answer.highWatermark || (leads && !held.replica.isLeader),
    )
  )
    return Promise.resolve()

  return new Promise(resolve => {
    const stops: (() => void)[] = []
    const wake = (): void => {
      timer.cancel()
      for (const stop of stops) stop()
      resolve()
    }

    const timer = broker.clock.timer(ms, wake)
    stops.push(broker.whenMetadata(wake))
    for (const { held } of all) stops.push(held.whenMore(wake))
  })
}
