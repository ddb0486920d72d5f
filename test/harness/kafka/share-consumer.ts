import { randomBytes } from 'node:crypto'
import type { RequestOf, ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import {
  ACKNOWLEDGE_TYPES,
  ACQUIRE_MODES,
  CLOSES_SESSION,
  OPENS_SESSION,
  shareAcknowledge,
  shareFetch,
  shareGroupHeartbeat,
} from '../../../src/shared/protocol/kafka/apis/share-groups.ts'
import type { ClientConnection } from '../../../src/shared/protocol/kafka/client-connection.ts'
import { decompressed } from '../../../src/shared/protocol/kafka/compression.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { wholeBatches } from '../../../src/shared/protocol/kafka/fetched-batches.ts'
import { type ReadRecord, recordsIn } from '../../../src/shared/protocol/kafka/records.ts'

type Connection = Pick<ClientConnection, 'ask'>
export type Place = { readonly topicId: string; readonly partition: number }
export type Acknowledgement = Place & {
  readonly offset: number
  readonly type: (typeof ACKNOWLEDGE_TYPES)[number]
}
/** `record` undefined: compaction has removed it, and the offset is to be acknowledged as a gap. */
export type SharedRecord = Place & {
  readonly offset: number
  readonly deliveryCount: number
  readonly record: ReadRecord | undefined
}
export type FetchOptions = Partial<
  Pick<RequestOf<typeof shareFetch>, 'maxWaitMs' | 'maxRecords' | 'maxBytes' | 'shareAcquireMode'>
>

/** After these a session is opened anew. */
const SESSION_ERRORS: readonly number[] = [
  KAFKA_ERRORS.SHARE_SESSION_NOT_FOUND,
  KAFKA_ERRORS.INVALID_SHARE_SESSION_EPOCH,
  KAFKA_ERRORS.SHARE_SESSION_LIMIT_REACHED,
]

/**
 * A member of a share group that sends exactly what it is told, and repeats nothing. It counts its own epoch, and that of its
 * session on each connection. The caller finds the coordinator and the leaders.
 */
export class ShareConsumer {
  readonly groupId: string
  readonly memberId: string
  memberEpoch = 0
  assigned: readonly Place[] = []
  readonly #epochs = new WeakMap<Connection, number>()

  constructor(groupId: string, memberId = randomBytes(16).toString('base64url')) {
    this.groupId = groupId
    this.memberId = memberId
  }

  /** Joins the group, or stays in it. */
  async heartbeat(
    coordinator: Connection,
    topics: readonly string[],
  ): Promise<ResponseOf<typeof shareGroupHeartbeat>> {
    const answer = await this.#beat(coordinator, this.memberEpoch, this.memberEpoch === 0 ? topics : null)
    this.memberEpoch = answer.errorCode === KAFKA_ERRORS.NONE ? answer.memberEpoch : 0
    this.assigned =
      answer.assignment?.topicPartitions.flatMap(({ topicId, partitions }) =>
        partitions.map(partition => ({ topicId, partition })),
      ) ?? this.assigned
    return answer
  }

  leave(coordinator: Connection): Promise<ResponseOf<typeof shareGroupHeartbeat>> {
    this.memberEpoch = 0
    return this.#beat(coordinator, -1, null)
  }

  #beat(coordinator: Connection, memberEpoch: number, subscribedTopicNames: readonly string[] | null) {
    const { groupId, memberId } = this
    return coordinator.ask(shareGroupHeartbeat, 1, {
      groupId,
      memberId,
      memberEpoch,
      rackId: null,
      subscribedTopicNames,
    })
  }

  /** The first fetch on a connection opens a session, and cannot have acknowledgements. */
  async fetch(
    leader: Connection,
    places = this.assigned,
    acknowledgements: readonly Acknowledgement[] = [],
    options: FetchOptions = {},
  ): Promise<ResponseOf<typeof shareFetch>> {
    const answer = await leader.ask(shareFetch, 2, {
      ...this.#session(leader),
      maxWaitMs: 500,
      minBytes: 1,
      maxBytes: 1 << 20,
      maxRecords: 500,
      batchSize: 500,
      shareAcquireMode: ACQUIRE_MODES.recordLimit,
      isRenewAck: false,
      topics: shareTopics(places, acknowledgements),
      forgottenTopicsData: [],
      ...options,
    })
    if (SESSION_ERRORS.includes(answer.errorCode)) this.#epochs.delete(leader)
    return answer
  }

  /** `closes`: the session ends, and with it the other locks of the member. */
  async acknowledge(
    leader: Connection,
    acknowledgements: readonly Acknowledgement[],
    closes = false,
  ): Promise<ResponseOf<typeof shareAcknowledge>> {
    const answer = await leader.ask(shareAcknowledge, 2, {
      ...this.#session(leader),
      ...(closes && { shareSessionEpoch: CLOSES_SESSION }),
      isRenewAck: acknowledgements.some(({ type }) => type === 'renew'),
      topics: shareTopics([], acknowledgements),
    })
    if (closes || SESSION_ERRORS.includes(answer.errorCode)) this.#epochs.delete(leader)
    return answer
  }

  #session(leader: Connection) {
    const shareSessionEpoch = this.#epochs.get(leader) ?? OPENS_SESSION
    this.#epochs.set(leader, shareSessionEpoch + 1)
    return { groupId: this.groupId, memberId: this.memberId, shareSessionEpoch }
  }
}

/** Returns the topics of a request. Neighbours with one type make one range. */
export function shareTopics(
  places: readonly Place[],
  acknowledgements: readonly Acknowledgement[],
): RequestOf<typeof shareFetch>['topics'] {
  const all: readonly (Place | Acknowledgement)[] = [...places, ...acknowledgements]
  return Array.from(
    Map.groupBy(all, ({ topicId }) => topicId),
    ([topicId, inTopic]) => ({
      topicId,
      partitions: Array.from(
        Map.groupBy(inTopic, ({ partition }) => partition),
        ([partitionIndex, own]) => {
          const acknowledgementBatches: {
            firstOffset: number
            lastOffset: number
            acknowledgeTypes: number[]
          }[] = []
          for (const { offset, type } of own
            .filter(one => 'offset' in one)
            .sort((a, b) => a.offset - b.offset)) {
            const [last, code] = [acknowledgementBatches.at(-1), ACKNOWLEDGE_TYPES.indexOf(type)]
            if (last?.lastOffset === offset - 1 && last.acknowledgeTypes[0] === code) last.lastOffset = offset
            else
              acknowledgementBatches.push({
                firstOffset: offset,
                lastOffset: offset,
                acknowledgeTypes: [code],
              })
          }
          return { partitionIndex, acknowledgementBatches }
        },
      ),
    }),
  )
}

/** Returns what a fetch has acquired. */
export async function sharedRecords({ responses }: ResponseOf<typeof shareFetch>): Promise<SharedRecord[]> {
  const shared: SharedRecord[] = []
  for (const { topicId, partitions } of responses)
    for (const { partitionIndex: partition, records, acquiredRecords } of partitions) {
      const byOffset = new Map<number, ReadRecord>()
      for (const batch of wholeBatches(Buffer.concat(records)))
        for (const record of recordsIn(await decompressed(batch))) byOffset.set(record.offset, record)
      for (const { firstOffset, lastOffset, deliveryCount } of acquiredRecords)
        for (let offset = firstOffset; offset <= lastOffset; offset++)
          shared.push({ topicId, partition, offset, deliveryCount, record: byOffset.get(offset) })
    }
  return shared
}
