import type { RequestOf, ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { wholeBatches } from '../../../src/shared/protocol/kafka/fetched-batches.ts'
import { baseOffsetOf } from '../../../src/shared/protocol/kafka/record-batch.ts'
import {
  ACQUIRE_MODES,
  incrementalAlterConfigs,
  RESOURCE,
  shareAcknowledge,
  shareFetch,
  shareGroupHeartbeat,
} from '../../harness/kafka/apis.ts'
import { batch, type Topic } from '../../harness/kafka/requests.ts'
import type { Given, Stage } from '../stage.ts'
import { write } from './requests.ts'

export const [GAP, ACCEPT, RELEASE, REJECT, RENEW] = [0, 1, 2, 3, 4]
/** For a fetch that must get records. Kafka loads a share partition while the first one waits. */
export const PATIENT = { maxWaitMs: 20_000 }

/** The first offset, the last, and the types. */
export type Range = readonly [first: number, last: number, ...types: number[]]
type Fetch = Given<RequestOf<typeof shareFetch>>

/** Shows each acquired offset with its delivery count: where ranges end means nothing. Nor does a partition without news. */
export function acquiredIn(
  { responses, ...rest }: ResponseOf<typeof shareFetch>,
  withBatches = false,
): object {
  const partitions = responses
    .flatMap(topic => topic.partitions)
    .filter(one => one.errorCode !== 0 || one.acknowledgeErrorCode !== 0 || one.acquiredRecords.length > 0)
  return {
    ...rest,
    partitions: partitions.map(({ records, acquiredRecords, ...others }) => ({
      ...others,
      acquired: acquiredRecords.flatMap(({ firstOffset, lastOffset, deliveryCount }) =>
        Array.from({ length: lastOffset - firstOffset + 1 }, (_, i) => `${firstOffset + i}:${deliveryCount}`),
      ),
      ...(withBatches && {
        baseOffsets: Array.from(wholeBatches(Buffer.concat(records)), one => baseOffsetOf(one)),
      }),
    })),
  }
}

/** A share group that reads a topic from its beginning, and the sessions of its members. */
export class ShareScene {
  readonly stage: Stage
  readonly topic: Topic
  readonly groupId: string
  version = 2
  readonly #epochs = new Map<string, number>()

  private constructor(stage: Stage, topic: Topic) {
    this.stage = stage
    this.topic = topic
    this.groupId = stage.name('g')
  }

  /** `batches`: the number of records in each. The group has the member `m`, whose locks outlast any case. */
  static async start(
    stage: Stage,
    batches: readonly number[],
    config: Readonly<Record<string, string>> = {},
  ): Promise<ShareScene> {
    const scene = new ShareScene(stage, await stage.topic('a'))
    await scene.configure({
      'share.assignment.interval.ms': '0',
      'share.auto.offset.reset': 'earliest',
      'share.record.lock.duration.ms': '60000',
      'share.session.timeout.ms': '60000',
      ...config,
    })
    for (const records of batches) await write(stage, scene.topic, batch(records))
    await scene.join('m')
    return scene
  }

  async configure(config: Readonly<Record<string, string>>): Promise<void> {
    const configs = Object.entries(config).map(([name, value]) => ({ name, value }))
    const { responses } = await this.stage.prepare(incrementalAlterConfigs, 1, {
      resources: [{ resourceType: RESOURCE.group, resourceName: this.groupId, configs }],
    })
    if (responses[0]!.errorCode !== KAFKA_ERRORS.NONE) throw new Error(`${responses[0]!.errorMessage}`)
  }

  /** Resolves with the epoch of the member when it has partitions. Kafka assigns them once it has made their states. */
  join(memberId: string): Promise<number> {
    const { stage, groupId, topic } = this
    return stage.until(`${memberId} has partitions`, async () => {
      const request = { groupId, memberId, rackId: null, subscribedTopicNames: [topic.name] }
      const { assignment, memberEpoch } = await stage.prepare(shareGroupHeartbeat, 1, request)
      return assignment?.topicPartitions.length ? memberEpoch : null
    })
  }

  leave(memberId: string): Promise<unknown> {
    return this.stage.prepare(shareGroupHeartbeat, 1, {
      groupId: this.groupId,
      memberId,
      memberEpoch: -1,
      rackId: null,
      subscribedTopicNames: null,
    })
  }

  /** Returns the next request of a member. One with an epoch of its own other than 0 is not counted. */
  request(memberId: string, ranges: readonly Range[] = [], more: Fetch = {}): Fetch {
    const { shareSessionEpoch = this.#epochs.get(memberId) ?? 0 } = more
    if (more.shareSessionEpoch === undefined || shareSessionEpoch === 0)
      this.#epochs.set(memberId, shareSessionEpoch + 1)
    const acknowledgementBatches = ranges.map(([firstOffset, lastOffset, ...acknowledgeTypes]) => ({
      firstOffset,
      lastOffset,
      acknowledgeTypes,
    }))
    return {
      groupId: this.groupId,
      memberId,
      shareSessionEpoch,
      minBytes: 1,
      maxBytes: 1 << 20,
      maxRecords: 500,
      batchSize: 500,
      shareAcquireMode: this.version === 1 ? ACQUIRE_MODES.batchOptimized : ACQUIRE_MODES.recordLimit,
      topics: [{ topicId: this.topic.topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }],
      ...more,
    }
  }

  fetch(what: string, memberId: string, more: Fetch = {}, ranges: readonly Range[] = []) {
    return this.stage.ask(what, shareFetch, this.version, this.request(memberId, ranges, more), acquiredIn)
  }

  /** Fetches until there are records. Kafka does not wake a fetch that waits when a connection of another member ends. */
  async take(what: string, memberId: string): Promise<void> {
    const answer = await this.stage.until(what, async () => {
      const answer = await this.stage.prepare(
        shareFetch,
        this.version,
        this.request(memberId, [], { maxWaitMs: 100 }),
      )
      return answer.responses[0]?.partitions[0]?.acquiredRecords.length ? answer : null
    })
    await this.stage.note(`ShareFetch ${this.version}: ${what}`, acquiredIn(answer))
  }

  acknowledge(what: string, memberId: string, ranges: readonly Range[], more: Fetch = {}) {
    return this.stage.ask(what, shareAcknowledge, this.version, this.request(memberId, ranges, more))
  }
}
