import { withList } from 'dmq-wire/base/json-text'
import { lowerBound } from '../../shared/base/lower-bound.ts'
import type { Image } from '../../shared/metadata/image.ts'
import { PinnedImage } from '../../shared/metadata/pinned-image.ts'
import { membersOf } from '../../shared/metadata/replication.ts'
import type { Partition } from '../../shared/metadata/table/partition-table.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import type { StoragePageQuery } from '../../shared/protocol/rest/schemas.ts'

const PAGE_REPLICAS = 1_000

type LogStatus = {
  readonly start: number
  /** Offset after the last record. `highWatermark` is the offset after the last committed one. */
  readonly end: number
  readonly highWatermark: number
  readonly bytes: number
  readonly files: readonly { readonly base: number; readonly bytes: number }[]
}

/** The replicas of a broker, with its log of each. */
export type HostedReplicas = {
  readonly brokerId: number
  /** Null: the log has no record. */
  readonly logOf: (topicId: string, partition: number) => LogStatus | null
}

/** Returns `head` and the replicas of a broker as JSON text: as they are when its first part is asked for. */
export function* statusText(head: object, image: Image, hosted: HostedReplicas): Generator<string> {
  const { brokerId } = hosted
  const rows = image.rowsWithReplicaOn(brokerId)
  const topicOf = image.captureNumberedTopics()
  const pinned = new PinnedImage(image)
  try {
    yield* withList(head, 'partitions', replicaTexts(pinned, topicOf, rows, hosted))
  } finally {
    pinned.release()
  }
}

function* replicaTexts(
  pinned: PinnedImage,
  topicOf: (number: number) => Topic,
  rows: readonly number[],
  hosted: HostedReplicas,
): Generator<[string]> {
  for (const row of rows) {
    const { name: topic } = topicOf(pinned.topicNumber(row))
    yield [JSON.stringify({ topic, ...roleOf(pinned.partition(row), hosted) })]
  }
}

/** Returns a page of the replicas of a broker, in the order of their rows. `next` leads to the next page; null: this is the last. */
export function pageOf(
  image: Image,
  hosted: HostedReplicas,
  { after = -1, limit = PAGE_REPLICAS }: StoragePageQuery,
) {
  const rows = image.rowsWithReplicaOn(hosted.brokerId)
  const first = lowerBound(rows.length, i => rows[i]! <= after)
  const page = rows.slice(first, first + limit)

  const partitions = page.map(row => {
    const partition = image.partition(row)
    return { topic: image.topicById(partition.topicId)!.name, ...roleOf(partition, hosted) }
  })
  return { partitions, next: first + limit < rows.length ? page.at(-1)! : null }
}

/** Returns one replica, with its epochs and its log; null if the broker holds no replica of the partition. */
export function partitionOf(image: Image, hosted: HostedReplicas, topic: string, id: number) {
  const { brokerId, logOf } = hosted
  const row = image.topic(topic)?.rows[id]
  const partition = row === undefined ? null : image.partition(row)
  if (partition === null || !partition.replicas.includes(brokerId)) return null

  const { partitionEpoch, replicas, isr } = partition
  const { start, bytes, files } = logOf(partition.topicId, id) ?? { start: 0, bytes: 0, files: [] }
  return {
    topic,
    ...roleOf(partition, hosted),
    partitionEpoch,
    replicas,
    isr: membersOf(replicas, isr),
    logStartOffset: start,
    bytes,
    segments: files.map(({ base, bytes }) => ({ baseOffset: base, bytes })),
  }
}

function roleOf({ topicId, id, leader, leaderEpoch }: Partition, { brokerId, logOf }: HostedReplicas) {
  const role = leader === brokerId ? 'LEADER' : 'FOLLOWER'
  const { end: leo, highWatermark } = logOf(topicId, id) ?? { end: 0, highWatermark: 0 }
  return {
    partition: id,
    role,
    leader,
    leaderEpoch,
    leo,
    highWatermark,
    lag: Math.max(0, leo - highWatermark),
  }
}
