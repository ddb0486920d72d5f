import { DmqError } from '../../base/errors.ts'
import { timeIn } from '../../base/time-text.ts'
import { READ_COMMITTED } from '../../protocol/kafka/apis/fetch.ts'
import { EARLIEST, LATEST, listOffsets } from '../../protocol/kafka/apis/list-offsets.ts'
import { KAFKA_ERRORS } from '../../protocol/kafka/error-codes.ts'
import type { LeaderClient } from '../kafka/leader-client.ts'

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

/** Reads `earliest`, `latest`, an offset, `-10` for the ten newest, a time as 2026-12-24T18:00:00Z, or offsets by partition as `0:17,1:5`. */
export function fromOf(text: string): From {
  if (text === 'earliest' || text === 'latest') return { kind: text }
  if (/^-\d{1,6}$/.test(text)) return { kind: 'newest', count: -Number(text) }
  if (/^\d{1,15}$/.test(text)) return { kind: 'offset', at: Number(text) }
  if (/^\d{1,7}:\d{1,15}(,\d{1,7}:\d{1,15})*$/.test(text)) return { kind: 'offsets', by: offsetsIn(text) }
  const time = timeIn(text)
  if (time !== null) return { kind: 'time', at: time }
  throw new DmqError('INVALID_REQUEST', `from is ${JSON.stringify(text)}; expected ${EXPECTED}`)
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
  const [firsts, ends, since] = await Promise.all([
    offsetsAt(EARLIEST),
    offsetsAt(LATEST),
    from.kind === 'time' ? offsetsAt(from.at) : null,
  ])

  return partitions.map(partition => {
    const [first, end] = [firsts.get(partition)!, ends.get(partition)!]
    const wanted = from.kind === 'offsets' ? (from.by.get(partition) ?? first) : startOf(from, first, end)
    const found = since?.get(partition) ?? wanted
    // No record is as new as the time: its offset is -1.
    const start = found < 0 ? end : Math.min(Math.max(found, first), end)
    return { partition, start, end, isWhole: start === first }
  })
}

function startOf(from: Exclude<From, { kind: 'offsets' }>, first: number, end: number): number {
  if (from.kind === 'newest') return Math.max(first, end - from.count)
  if (from.kind === 'offset') return from.at
  return from.kind === 'latest' ? end : first
}

/** Partitions of one request. Their leader searches them by time one after the other. */
const TOGETHER = 100

/** Resolves with an offset for each partition: the first one at or after a time, or that of {@link EARLIEST} or {@link LATEST}. */
async function offsetsOf(
  client: LeaderClient,
  topic: string,
  partitions: readonly number[],
  timestamp: number,
): Promise<Map<number, number>> {
  const leaderOf = (partition: number) => client.leaderOf(topic, partition)
  const groups = Map.groupBy(partitions, one => `${leaderOf(one)} ${Math.floor(one / TOGETHER)}`)
  const found = await Promise.all(
    Array.from(groups.values(), async some => {
      const leader = leaderOf(some[0]!)
      const wanted = some.map(partitionIndex => ({ partitionIndex, currentLeaderEpoch: -1, timestamp }))
      const request = {
        replicaId: -1,
        isolationLevel: READ_COMMITTED,
        timeoutMs: 0,
        topics: [{ name: topic, partitions: wanted }],
      }
      const answer = leader === null ? null : await client.ask(leader, listOffsets, 6, request)
      return answer?.topics[0]?.partitions ?? []
    }),
  )

  const good = found.flat().filter(({ errorCode }) => errorCode === KAFKA_ERRORS.NONE)
  const offsets = new Map(good.map(({ partitionIndex, offset }) => [partitionIndex, offset]))
  const missing = partitions.filter(partition => !offsets.has(partition))
  if (missing.length === 0) return offsets
  throw new DmqError('LEADER_NOT_AVAILABLE', `${topic}: partition ${missing.join(', ')} cannot be read now`)
}
