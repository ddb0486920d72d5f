import type { Broker, Led } from '../../../broker/broker.ts'
import { fetch, fetched } from '../../../protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../protocol/kafka/fields.ts'
import { lastOffsetOf } from '../../../protocol/kafka/record-batch.ts'
import type { PartitionLog } from '../../../records/partition-log.ts'
import { readUnbroken } from '../../../records/read-unbroken.ts'
import { DamagedRecords } from '../../../records/segments/segment-file.ts'
import { handler } from '../handler.ts'
import { codeOf } from '../refusal.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'
import { READ_COMMITTED, readableEnd } from './isolation.ts'

/** Limit for the bytes of an answer, whatever a client wants. */
const BYTES_MAX = 16 * 1024 * 1024
/** Limit for the wait of a request: the client may have left. */
const WAIT_MS_MAX = 60_000

type Wanted = {
  readonly partition: number
  readonly currentLeaderEpoch: number
  readonly fetchOffset: number
  readonly lastFetchedEpoch: number
  readonly partitionMaxBytes: number
}
type Asked = { readonly isolationLevel: number; readonly topics: readonly WantedTopic[] }
type WantedTopic = { readonly name: string; readonly topicId: string; readonly partitions: readonly Wanted[] }
type Fetched = typeof fetched
/** `isUrgent`: the answer says something beside records, and does not wait for more. */
type Found = {
  readonly answer: Fetched
  readonly bytes: number
  readonly isUrgent: boolean
  readonly led?: Led
}

export const handleFetch = handler(fetch, async ({ broker, memory }, request) => {
  refuseRepeatedPartitions(request.topics, ({ partitions }) => partitions.map(each => each.partition))

  const bytesMax = Math.max(0, Math.min(request.maxBytes, BYTES_MAX))
  const bytesMin = Math.min(request.minBytes, bytesMax)
  const deadline = broker.clock.monotonic() + Math.min(request.maxWaitMs, WAIT_MS_MAX)
  for (;;) {
    const leftMs = deadline - broker.clock.monotonic()
    const giveBack = await memory.reserve(bytesMax)
    const looking = look(broker, request, bytesMax, leftMs > 0 ? bytesMin : 0)
    const { answer, waitsFor } = await looking.finally(giveBack)
    if (answer !== null) return answer
    await more(broker, waitsFor, leftMs)
  }
})

/** Returns the answer if there is enough for it. Otherwise the records are let go: a request that waits holds no memory. */
async function look(broker: Broker, asked: Asked, bytesMax: number, bytesMin: number) {
  const found = await readAll(broker, asked, bytesMax)
  const all = found.flat()
  const bytes = all.reduce((sum, one) => sum + one.bytes, 0)
  const isEnough = bytes >= bytesMin || all.some(({ isUrgent }) => isUrgent) || all.length === 0
  return {
    answer: isEnough ? answerOf(asked.topics, found) : null,
    waitsFor: all.flatMap(({ led, answer }) => (led === undefined ? [] : { held: led.held, answer })),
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
  { topics, isolationLevel }: Asked,
  bytesMax: number,
): Promise<Found[][]> {
  let left = bytesMax
  const found: Found[][] = []

  for (const { name, topicId, partitions } of topics) {
    const { image } = broker.place
    const topic = topicId === NO_UUID ? image.topic(name) : image.topicById(topicId)
    const some: Found[] = []
    for (const wanted of partitions) {
      const led = broker.led(topic, wanted.partition, wanted.currentLeaderEpoch)
      const isUnknownId = topic === undefined && topicId !== NO_UUID
      const one =
        'refused' in led
          ? failed(wanted, isUnknownId ? KAFKA_ERRORS.UNKNOWN_TOPIC_ID : codeOf(led))
          : await read(led, wanted, isolationLevel, { bytesMax: left, isFirst: left === bytesMax })
      left -= one.bytes
      some.push(one)
    }
    found.push(some)
  }

  return found
}

type Allowance = { readonly bytesMax: number; readonly isFirst: boolean }

async function read(led: Led, wanted: Wanted, isolationLevel: number, allowance: Allowance): Promise<Found> {
  const { log, highWatermark, stableEnd } = led.held
  const { fetchOffset, lastFetchedEpoch } = wanted
  const state = { highWatermark, lastStableOffset: stableEnd, logStartOffset: log.start }
  const abortedTransactions = isolationLevel === READ_COMMITTED ? [] : null
  const empty = { ...fetched, ...state, abortedTransactions, partitionIndex: wanted.partition }
  if (fetchOffset < log.start) return failed(wanted, KAFKA_ERRORS.OFFSET_OUT_OF_RANGE, state)
  const diverging = lastFetchedEpoch < 0 ? null : log.endOfEpoch(lastFetchedEpoch)
  if (diverging !== null && (diverging.epoch < lastFetchedEpoch || diverging.end < fetchOffset)) {
    const divergingEpoch = { epoch: diverging.epoch, endOffset: diverging.end }
    return { answer: { ...empty, divergingEpoch }, bytes: 0, isUrgent: true, led }
  }
  if (fetchOffset > log.end) return failed(wanted, KAFKA_ERRORS.OFFSET_OUT_OF_RANGE, state)
  const { isFirst } = allowance
  const bytesMax = Math.min(wanted.partitionMaxBytes, allowance.bytesMax)
  const end = readableEnd(led.held, isolationLevel)
  if (fetchOffset >= end || (bytesMax <= 0 && !isFirst))
    return { answer: empty, bytes: 0, isUrgent: false, led }

  try {
    const batches = await readUnbroken(log, fetchOffset, Math.max(0, bytesMax))
    // Older records were deleted meanwhile, and with them the state of their transactions.
    if (fetchOffset < log.start)
      return failed(wanted, KAFKA_ERRORS.OFFSET_OUT_OF_RANGE, { ...state, logStartOffset: log.start })
    const committed = batches.filter(batch => lastOffsetOf(batch) < end)
    const bytes = committed.reduce((sum, batch) => sum + batch.length, 0)
    // Only the very first batch of an answer may be larger than what was asked for.
    if (bytes > bytesMax && !isFirst) return { answer: empty, bytes: 0, isUrgent: false, led }
    const last = committed.at(-1)
    const aborted =
      abortedTransactions && last && abortedIn(log.transactions, fetchOffset, lastOffsetOf(last) + 1)
    const answer = { ...empty, records: committed, abortedTransactions: aborted ?? abortedTransactions }
    return { answer, bytes, isUrgent: false, led }
  } catch (error) {
    if (!(error instanceof DamagedRecords)) throw error
    return failed(wanted, KAFKA_ERRORS.KAFKA_STORAGE_ERROR, state)
  }
}

/** Returns the aborted transactions. Clients leave out the records of their producers, each from its first offset up to its next marker. */
function abortedIn(transactions: PartitionLog['transactions'], from: number, to: number) {
  return transactions.aborted(from, to).map(({ producerId, first }) => ({ producerId, firstOffset: first }))
}

function failed({ partition }: Wanted, errorCode: number, state: Partial<Fetched> = {}): Found {
  const answer = { ...fetched, highWatermark: -1, ...state, partitionIndex: partition, errorCode }
  return { answer, bytes: 0, isUrgent: true }
}

type Awaited = { readonly held: Led['held']; readonly answer: Fetched }

/** Resolves when one of the partitions has more or changes its leader, or when the time is over. */
function more(broker: Broker, all: readonly Awaited[], ms: number): Promise<void> {
  // Records may have come while other partitions were read. Nothing tells this request of them, so it must look itself.
  if (all.some(({ held, answer }) => held.highWatermark > answer.highWatermark || !held.replica.isLeader))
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
