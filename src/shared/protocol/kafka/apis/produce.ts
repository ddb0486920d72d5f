import { bytes, i16, i32, i64, list, struct, text } from '../fields.ts'
import { api, inEachPartition, topicBy } from './api.ts'
import { nodeEndpoints } from './leader-hints.ts'

const currentLeader = struct({ leaderId: i32.or(-1), leaderEpoch: i32.or(-1) })

const partition = struct({
  index: i32,
  errorCode: i16,
  baseOffset: i64.or(-1),
  logAppendTimeMs: i64.since(2).or(-1),
  logStartOffset: i64.since(5).or(-1),
  recordErrors: list(struct({ batchIndex: i32, batchIndexErrorMessage: text.nullable() })).since(8),
  errorMessage: text.since(8).nullable(8).or(null),
  currentLeader: currentLeader.tagged(0, 10),
})

/**
 * Versions 0 to 2 carry older formats of records, and are not served. They are advertised all the same, as Kafka does (KAFKA-18659): librdkafka
 * before 2.11.1 sends uncompressed batches if they are missing.
 */
export const produce = api({
  key: 0,
  name: 'Produce',
  versions: [0, 13],
  flexible: 9,
  request: {
    transactionalId: text.since(3).nullable(3),
    acks: i16,
    timeoutMs: i32,
    topics: list(
      struct({ ...topicBy(13), partitions: list(struct({ index: i32, records: bytes.nullable() })) }),
    ),
  },
  response: {
    topics: list(struct({ ...topicBy(13), partitions: list(partition) })),
    throttleTimeMs: i32.since(1),
    nodeEndpoints: nodeEndpoints.tagged(0, 10).omissible(),
  },
  refuse: ({ topics }, { errorCode }) => ({ topics: inEachPartition(topics, { errorCode }) }),
})
export const PRODUCE_SERVED_FROM = 3
/** First version in which partitions become a part of the transaction with their first records. */
export const PRODUCE_ADDS_PARTITIONS_FROM = 12

/** Answer for a partition in which nothing was written. */
export const produced = partition.initial
