import { requestOf } from 'dmq-wire/rest/request'
import { onTopic } from 'dmq-wire/security/acl'
import { within } from '../../../shared/io/clock.ts'
import { DELETIONS_ARE_RECORDED, supports } from '../../../shared/metadata/features.ts'
import { INTERNAL_TOPICS } from '../../../shared/metadata/internal-topics.ts'
import type { OffsetRange } from '../../../shared/metadata/tier.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { deleteRecords } from '../../../shared/protocol/kafka/apis/delete-records.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import type { Broker } from '../../broker/broker.ts'
import { isDeleting } from '../../broker/cleanup/cleanup-policy.ts'
import { change } from '../admin/controller-change.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { codeOf } from '../refusal.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'

const ALL_COMMITTED = -1
const RECORD_MS = 3_000

type Range = { readonly partition: number } & OffsetRange
type Wanted = { readonly partitionIndex: number; readonly offset: number }

/** Answers when no in-sync replica has the records any more: then no later leader brings them back. */
export const handleDeleteRecords = handler(
  deleteRecords,
  { each: 'topics', need: ({ name }) => onTopic('DELETE', name), answeredIn: 'topics' },
  async (context, { topics, timeoutMs }) => {
    refuseRepeatedPartitions(topics, ({ partitions }) => partitions.map(each => each.partitionIndex))

    const { broker } = context
    const answers = topics.map(async ({ name, partitions }) => {
      const topic = broker.clusterView.image.topic(name)
      const ranges: Range[] = []
      const results = await Promise.all(
        partitions.map(wanted => deleted(broker, name, wanted, { timeoutMs, ranges })),
      )
      if (ranges.length > 0) await record(context, topic!, ranges)
      return { name, partitions: results }
    })
    return { throttleTimeMs: 0, topics: await Promise.all(answers) }
  },
)

/** The records are gone in any case, since a full disk must be freed without a controller too. Then a restore brings them back. */
async function record(context: KafkaContext, { name, id: topicId }: Topic, ranges: Range[]): Promise<void> {
  if (!supports(context.broker.clusterView.image.cluster, DELETIONS_ARE_RECORDED)) return
  await change(
    context,
    requestOf(routes.noteDeletedRecords, { params: { name }, body: { topicId, ranges } }),
    RECORD_MS,
  )
}

/** Adds the offsets that it deletes to `ranges`. */
async function deleted(
  broker: Broker,
  name: string,
  { partitionIndex, offset }: Wanted,
  { timeoutMs, ranges }: { readonly timeoutMs: number; readonly ranges: Range[] },
) {
  const failed = (errorCode: number) => ({ partitionIndex, lowWatermark: -1, errorCode })
  const led = broker.led(broker.clusterView.image.topic(name), partitionIndex)
  if ('refused' in led) return failed(codeOf(led))
  const { topic, hosted } = led
  if (INTERNAL_TOPICS.has(name)) return failed(KAFKA_ERRORS.INVALID_TOPIC_EXCEPTION)
  if (!isDeleting(broker.clusterView.image.configOf(topic))) return failed(KAFKA_ERRORS.POLICY_VIOLATION)

  const from = offset === ALL_COMMITTED ? hosted.highWatermark : offset
  if (from < 0 || from > hosted.highWatermark) return failed(KAFKA_ERRORS.OFFSET_OUT_OF_RANGE)
  if (from > hosted.start) {
    ranges.push({ partition: partitionIndex, from: hosted.start, to: from })
    await hosted.deleteBefore(from)
  }

  const everywhere = new Promise<boolean>(done => hosted.whenDeleted(from, done))
  const isDone = await within<boolean | null>(everywhere, timeoutMs, broker.clock, null)
  if (isDone === null) return failed(KAFKA_ERRORS.REQUEST_TIMED_OUT)
  if (!isDone) return failed(KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER)
  return { partitionIndex, lowWatermark: hosted.start, errorCode: KAFKA_ERRORS.NONE }
}
