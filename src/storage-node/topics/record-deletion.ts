import { DmqError } from 'dmq-wire/base/errors'
import { parseTime } from 'dmq-wire/base/time-text'
import type { DeletedRecords } from 'dmq-wire/rest/record-schemas'
import { inParallel } from '../../shared/base/in-parallel.ts'
import { timeoutOf } from '../../shared/io/clock.ts'
import { INTERNAL_TOPICS } from '../../shared/metadata/internal-topics.ts'
import { deleteRecords } from '../../shared/protocol/kafka/apis/delete-records.ts'
import { EARLIEST, LATEST } from '../../shared/protocol/kafka/apis/list-offsets.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../shared/protocol/kafka/error-codes.ts'
import { isDeleting } from '../broker/cleanup/cleanup-policy.ts'
import type { LeaderClient } from '../kafka-api/leader-client.ts'
import { offsetsOf } from './records-from.ts'

/** The leader waits this long for its followers. */
const TIMEOUT_MS = 5_000
const AT_ONCE = 32

export type Deletion = {
  readonly client: LeaderClient
  readonly topic: string
  readonly partitions: readonly number[]
}
type Planned = DeletedRecords['partitions'][number]

/** Finds where each partition would begin. `before`: an offset, a time, or `latest`. Throws INVALID_REQUEST. */
export async function planDeletion(
  { client, topic, partitions }: Deletion,
  before: string,
): Promise<Planned[]> {
  const { image } = client.broker.clusterView
  const refusal = (why: string): DmqError => new DmqError('INVALID_REQUEST', why)
  if (INTERNAL_TOPICS.has(topic))
    throw refusal(`storage nodes keep their own state in ${topic}, and delete there by themselves`)
  if (!isDeleting(image.configOf(image.topic(topic)!)))
    throw refusal(
      `${topic} keeps the newest record of each key. To delete old ones too, set cleanup.policy=compact,delete`,
    )

  const offset = /^\d{1,15}$/.test(before) ? Number(before) : null
  const time = parseTime(before)
  if (offset === null && time === null && before !== 'latest')
    throw refusal(
      `before is ${JSON.stringify(before)}; expected an offset, a time as 2026-12-24T18:00:00Z, or latest`,
    )
  if (offset !== null && partitions.length > 1)
    throw refusal(
      `${topic} has ${partitions.length} partitions, each with offsets of its own: name one, or give a time`,
    )

  const at = (timestamp: number) => offsetsOf(client, topic, partitions, timestamp)
  const [starts, ends, since] = await Promise.all([
    at(EARLIEST),
    at(LATEST),
    time === null ? null : at(Math.max(0, time)),
  ])
  return partitions.map(partition => {
    const from = starts.get(partition)!
    const end = ends.get(partition)!
    if (offset !== null && offset > end)
      throw refusal(
        `before is ${offset}, and ${topic}-${partition} ends at ${end}. To delete all its records, give latest`,
      )
    // No record is as new as the time: its offset is -1.
    const found = offset ?? since?.get(partition) ?? -1
    return { partition, from, to: found < 0 ? end : Math.max(from, found) }
  })
}

/** Resolves when no replica in sync has the records any more. Throws LEADER_NOT_AVAILABLE; other partitions may be done then. */
export function deletePlanned({ client, topic }: Deletion, planned: readonly Planned[]): Promise<void> {
  return inParallel(planned, AT_ONCE, async ({ partition, to }) => {
    const leader = client.leaderOf(topic, partition)
    const request = {
      timeoutMs: timeoutOf(client.broker.clock, TIMEOUT_MS),
      topics: [{ name: topic, partitions: [{ partitionIndex: partition, offset: to }] }],
    }
    const answer = leader === null ? null : await client.ask(leader, deleteRecords, 2, request)
    const errorCode = answer?.topics[0]?.partitions[0]?.errorCode
    if (errorCode === KAFKA_ERRORS.NONE) return
    const why = errorCode === undefined ? 'its leader does not answer' : errorNameOf(errorCode)
    throw new DmqError(
      'LEADER_NOT_AVAILABLE',
      `not all replicas of ${topic}-${partition} have deleted the records (${why}). Try again`,
    )
  })
}
