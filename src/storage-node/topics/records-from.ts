import { DmqError } from 'dmq-wire/base/errors'
import { parseTime, timeMeantBy } from 'dmq-wire/base/time-text'
import { READ_COMMITTED } from '../../shared/protocol/kafka/apis/fetch.ts'
import { EARLIEST, LATEST, listOffsets } from '../../shared/protocol/kafka/apis/list-offsets.ts'
import { KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import type { LeaderClient } from '../kafka-api/leader-client.ts'

/**
 * The place where reading begins in each partition: an end, an offset, a time (epoch milliseconds), a number of records before the end, or an offset by
 * partition. A partition that has none there is read from its start: it is newer than the list.
 */
export type From =
  | { readonly kind: 'earliest' | 'latest' }
  | { readonly kind: 'offset' | 'time'; readonly at: number }
  | { readonly kind: 'newest'; readonly count: number }
  | { readonly kind: 'offsets'; readonly by: ReadonlyMap<number, number> }

const EXPECTED =
  'earliest, latest, an offset, -10 for the ten newest, a time as 2026-12-24T18:00:00Z, or offsets by partition as 0:17,1:5'

/** Reads one of the forms of {@link EXPECTED}. `partitions`: those that are to be read. */
export function fromOf(given: string, partitions: readonly number[]): From {
  const text = given.trim()
  const word = text.toLowerCase()
  if (word === 'earliest' || word === 'latest') return { kind: word }
  if (/^-\d{1,6}$/.test(text)) return { kind: 'newest', count: -Number(text) }
  if (/^\d{1,15}$/.test(text)) return { kind: 'offset', at: Number(text) }
  const time = parseTime(text)
  if (time !== null) return { kind: 'time', at: time }

  const refusal = (why: string): DmqError =>
    new DmqError('INVALID_REQUEST', `from is ${JSON.stringify(given.slice(0, 200))}${why}`)
  if (!/^\d{1,7}:\d{1,15}(,\d{1,7}:\d{1,15})*$/.test(text)) throw refusal(`; expected ${EXPECTED}`)
  const by = offsetsIn(text)
  if (isTimeOfDay(text, partitions))
    throw refusal(
      ', which may be a time of day or an offset of a partition. Give a time with its day and zone, as 2026-12-24T10:30:00Z, or name the partition too',
    )
  if (!partitions.some(partition => by.has(partition))) throw refusal(', and names no partition that is read')
  return { kind: 'offsets', by }
}

/** A `next` looks like this only where its partition alone is read, or was the only one of its topic. */
function isTimeOfDay(text: string, partitions: readonly number[]): boolean {
  const isNext = [0, partitions.length === 1 ? partitions[0] : 0].some(one => text.startsWith(`${one}:`))
  return /^([01]?\d|2[0-4]):[0-5]\d$/.test(text) && !isNext
}

function offsetsIn(text: string): Map<number, number> {
  const pairs = text.split(',').map(pair => pair.split(':').map(Number) as [number, number])
  return new Map(pairs)
}

/** `end`: the offset after the last record that counts. `isWhole`: there is nothing before `start`. */
export type Range = {
  readonly partition: number
  readonly start: number
  readonly end: number
  readonly isWhole?: boolean
}

export async function rangesFrom(
  client: LeaderClient,
  topic: string,
  partitions: readonly number[],
  from: From,
): Promise<Range[]> {
  const offsetsAt = (timestamp: number) => offsetsOf(client, topic, partitions, timestamp)
  const [firsts, ends] = await Promise.all([offsetsAt(EARLIEST), offsetsAt(LATEST)])
  const time = timeOf(
    from,
    [...ends.values()].reduce((a, b) => Math.max(a, b), 0),
  )
  const since = time === null ? null : await offsetsAt(time)

  return partitions.map(partition => {
    const first = firsts.get(partition)!
    const end = ends.get(partition)!
    const wanted = from.kind === 'offsets' ? (from.by.get(partition) ?? first) : startOf(from, first, end)
    const found = since?.get(partition) ?? wanted
    // No record is as new as the time: its offset is -1.
    const start = found < 0 ? end : Math.min(Math.max(found, first), end)
    return { partition, start, end, isWhole: start === first }
  })
}

function timeOf(from: From, end: number): number | null {
  if (from.kind === 'offset') return timeMeantBy(from.at, end)
  // Negative times are orders in Kafka's protocol.
  return from.kind === 'time' ? Math.max(0, from.at) : null
}

function startOf(from: Exclude<From, { kind: 'offsets' }>, first: number, end: number): number {
  if (from.kind === 'newest') return Math.max(first, end - from.count)
  if (from.kind === 'offset') return from.at
  return from.kind === 'latest' ? end : first
}

/** Partitions of one request. Their leader searches them by time one after the other. */
const TOGETHER = 100

/** Resolves with an offset for each partition: the first one at or after a time, or that of {@link EARLIEST} or {@link LATEST}. */
export async function offsetsOf(...asked: Parameters<typeof recordsAt>): Promise<Map<number, number>> {
  return new Map(Array.from(await recordsAt(...asked), ([partition, { offset }]) => [partition, offset]))
}

/** The same with the time of each record that a search by time has found. */
export async function recordsAt(
  client: LeaderClient,
  topic: string,
  partitions: readonly number[],
  timestamp: number,
  isolationLevel: number = READ_COMMITTED,
): Promise<Map<number, { readonly offset: number; readonly timestamp: number }>> {
  const leaderOf = (partition: number) => client.leaderOf(topic, partition)
  const groups = Map.groupBy(partitions, one => `${leaderOf(one)} ${Math.floor(one / TOGETHER)}`)
  const found = await Promise.all(
    Array.from(groups.values(), async some => {
      const leader = leaderOf(some[0]!)
      const wanted = some.map(partitionIndex => ({ partitionIndex, currentLeaderEpoch: -1, timestamp }))
      const request = {
        replicaId: -1,
        isolationLevel,
        timeoutMs: 0,
        topics: [{ name: topic, partitions: wanted }],
      }
      const answer = leader === null ? null : await client.ask(leader, listOffsets, 7, request)
      return answer?.topics[0]?.partitions ?? []
    }),
  )

  const good = found.flat().filter(({ errorCode }) => errorCode === KAFKA_ERRORS.NONE)
  const offsets = new Map(good.map(one => [one.partitionIndex, one]))
  const missing = partitions.filter(partition => !offsets.has(partition))
  if (missing.length === 0) return offsets
  throw new DmqError(
    'LEADER_NOT_AVAILABLE',
    `${topic}: partition ${missing.slice(0, 20).join(', ')}${missing.length > 20 ? ` and ${missing.length - 20} more` : ''} cannot be read now`,
  )
}
