import { setTimeout as pause } from 'node:timers/promises'
import { nodeRandom } from '../../src/shared/io/node-random.ts'
import type { ResponseOf } from '../../src/shared/protocol/kafka/apis/api.ts'
import { consumerGroupHeartbeat } from '../../src/shared/protocol/kafka/apis/consumer-group-heartbeat.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { RawClient } from '../../test/harness/kafka/raw-client.ts'

const LEAVES = -1

type Assigned = NonNullable<ResponseOf<typeof consumerGroupHeartbeat>['assignment']>['topicPartitions']

/** Like {@link GroupMember}, with the newer protocol (KIP-848): the coordinator shares out the partitions. */
export class SharedGroupMember {
  readonly #client: RawClient
  readonly #groupId: string
  readonly #topic: string
  readonly #memberId = nodeRandom.uuid()
  #owned: Assigned = []
  #isOver = false
  /** Epoch of the group in which the member has its share; 0 while it has none. */
  generation = 0

  private constructor(client: RawClient, groupId: string, topic: string) {
    this.#client = client
    this.#groupId = groupId
    this.#topic = topic
  }

  static async join(
    port: number,
    groupId: string,
    heartbeatMs: number,
    topic: string,
  ): Promise<SharedGroupMember> {
    const member = new SharedGroupMember(await RawClient.connect(port), groupId, topic)
    void member.#live(heartbeatMs).catch(error => {
      if (!member.#isOver) throw error
    })
    return member
  }

  async #live(heartbeatMs: number): Promise<void> {
    while (!this.#isOver) {
      const { errorCode, memberEpoch, assignment } = await this.#heartbeat(this.generation)
      if (errorCode !== KAFKA_ERRORS.NONE) throw new Error(`a heartbeat was refused with error ${errorCode}`)
      if (assignment !== null) this.#owned = assignment.topicPartitions
      this.generation = memberEpoch
      await pause(heartbeatMs)
    }
  }

  #heartbeat(memberEpoch: number) {
    const isNew = memberEpoch === 0
    return this.#client.ask(consumerGroupHeartbeat, 1, {
      groupId: this.#groupId,
      memberId: this.#memberId,
      memberEpoch,
      instanceId: null,
      rackId: null,
      subscribedTopicRegex: null,
      serverAssignor: null,
      rebalanceTimeoutMs: isNew ? 60_000 : -1,
      subscribedTopicNames: isNew ? [this.#topic] : null,
      topicPartitions: this.#owned,
    })
  }

  /** Closes the connection without a word, as a crashed member would. */
  kill(): void {
    this.#isOver = true
    this.#client.close()
  }

  /** Tells the coordinator that the member leaves. */
  async leave(): Promise<void> {
    this.#isOver = true
    await this.#heartbeat(LEAVES)
    this.#client.close()
  }
}
