import type { Broker, Led } from '../../../broker/broker.ts'
import { abortedList, fetch, fetched, READ_COMMITTED } from '../../../protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../../protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../protocol/kafka/fields.ts'
import { bytesOf } from '../../../records/segments/segment-file.ts'
import { handler } from '../handler.ts'
import { codeOf } from '../refusal.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'
import { readLimitOf } from './isolation.ts'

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
  const { held } = led
  const { highWatermark, lastStableOffset, start: logStartOffset } = held
  const { fetchOffset: offset, lastFetchedEpoch } = wanted
  const state = { highWatermark, lastStableOffset, logStartOffset }
  const isStable = isolationLevel === READ_COMMITTED
  const empty = {
    ...fetched,
    ...state,
    abortedTransactions: isStable ? [] : null,
    partitionIndex: wanted.partition,
  }
  const nothing = { answer: empty, bytes: 0, isUrgent: false, led }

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
