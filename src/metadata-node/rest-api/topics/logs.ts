import { requestOf } from 'dmq-wire/rest/request'
import type { TopicPartition } from '../../../shared/base/topic-partition.ts'
import type { Image } from '../../../shared/metadata/image.ts'
import type { CopyList, LogsAnswer, LostTransactionView } from '../../../shared/protocol/rest/log-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { askAboutLogs, askLeaders, askStorage } from '../../node/storage-requests.ts'
import { type Context, metadataEndpoint } from '../context.ts'
import { unknownTopic } from './texts.ts'

/** A leader that hangs holds up no answer for longer. */
const TIMEOUT_MS = 500

type Copy = CopyList['copies'][number]

export const handleTopicLogs = metadataEndpoint(routes.topicLogs, async (context, { params: { name } }) => {
  const topic = context.metadata.image.topic(name)
  if (topic === undefined) throw unknownTopic(name)
  const found = await logsOf(
    context,
    topic.rows.map((_, partition) => ({ topic: name, partition })),
  )
  const partitions = found.map(
    ({ partition, startOffset, endOffset, bytes, lastRecordAt, records = null, ...log }) => ({
      partition,
      startOffset,
      endOffset,
      bytes,
      lastRecordAt,
      records,
      ...(log.remoteBytes !== undefined && {
        localStartOffset: log.localStartOffset!,
        remoteEndOffset: log.remoteEndOffset!,
        remoteBytes: log.remoteBytes,
        uploadLagBytes: log.uploadLagBytes!,
      }),
    }),
  )
  return { partitions: partitions.toSorted((a, b) => a.partition - b.partition) }
})

export const handleListCopies = metadataEndpoint(routes.listCopies, async context => ({
  copies: await copiesOf(context, () => true),
}))

/** Returns the bytes that are still to be copied before the broker holds nothing; null: only the controller knows. */
export async function bytesLeftOn(context: Context, brokerId: number): Promise<number | null> {
  const broker = context.metadata.image.broker(brokerId)
  const held = broker === undefined ? undefined : context.controller.resourcesOf(broker).recordsBytes
  if (held === undefined || context.controller.dutiesOrNull === null) return null
  const copies = await copiesOf(context, replicas => replicas.includes(brokerId))
  return copies.reduce((left, { bytes, bytesLeft }) => Math.max(0, left - bytes + bytesLeft), held)
}

/** Asks the leaders for the transactions whose outcome nobody knows. Returns a function that gives those of one partition. */
export async function lostTransactionsIn(
  context: Context,
  places: readonly TopicPartition[],
): Promise<(place: TopicPartition) => LostTransactionView[]> {
  const found = await logsOf(context, places)
  const byName = new Map(found.map(log => [`${log.topic}-${log.partition}`, log.lostTransactions]))
  return ({ topic, partition }) => byName.get(`${topic}-${partition}`) ?? []
}

/** Returns the copies of moves that have begun; `concerns` chooses partitions by their replicas. */
async function copiesOf(
  context: Context,
  concerns: (replicas: readonly number[]) => boolean,
): Promise<Copy[]> {
  const found = await logsOf(context, movingIn(context.metadata.image, concerns))
  return found.flatMap(({ topic, partition, bytes, behind }) =>
    behind.map(each => ({ topic, partition, bytes, ...each })),
  )
}

function movingIn(image: Image, concerns: (replicas: readonly number[]) => boolean): TopicPartition[] {
  return Array.from(image.moves.begun.keys(), row => image.partition(row))
    .filter(({ replicas }) => concerns(replicas))
    .map(({ topicId, id }) => ({ topic: image.topicById(topicId)!.name, partition: id }))
}

/** Asks the leaders for the logs of their partitions. Logs are missing if their leader does not answer. */
export async function logsOf(
  context: Context,
  places: readonly TopicPartition[],
): Promise<LogsAnswer['logs']> {
  const found = await askLeaders(context, places, (leader, led) =>
    askAboutLogs(led, body => askStorage(context, leader, requestOf(routes.ledLogs, { body }), TIMEOUT_MS)),
  )
  return found.flat()
}
