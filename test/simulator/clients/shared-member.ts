import { GROUPS_TOPIC } from '../../../src/shared/metadata/internal-topics.ts'
import { consumerGroupHeartbeat } from '../../../src/shared/protocol/kafka/apis/consumer-group-heartbeat.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { coordinatorOf, isPassing } from './kafka-client.ts'
import type { Membership, MembershipParts, Share } from './membership.ts'

const REBALANCE_MS = 3_000

type Assigned = readonly { readonly topicId: string; readonly partitions: readonly number[] }[]

/** A member whose partitions the coordinator shares out (KIP-848). It hears of changes with its heartbeats. */
export class SharedMember implements Membership {
  readonly #parts: MembershipParts
  readonly #memberId: string
  #epoch = 0
  #assigned: Assigned = []
  /** Set when an answer was lost: the member then says everything again, and wants to hear everything. */
  #isUnsure = true
  share: Share | null = null

  constructor(parts: MembershipParts, memberId: string) {
    this.#parts = parts
    this.#memberId = memberId
  }

  async join(): Promise<Share | null> {
    if (this.#epoch === 0) await this.#heartbeat()
    if (this.#epoch === 0) return null
    const { group, instanceId, invariants } = this.#parts
    const partitions = this.#assigned.flatMap(each => each.partitions)
    this.share = { memberId: this.#memberId, instanceId, generation: this.#epoch, partitions }
    invariants.owns(group, this.share)
    return this.share
  }

  /** Called only when nothing reads for the share any more: the member has then given up all partitions that it is to give up. */
  async isCurrent({ generation }: Share): Promise<boolean> {
    const before = this.#assigned
    await this.#heartbeat()
    const isSame = this.#epoch === generation && this.#assigned === before
    if (!isSame) this.share = null
    return isSame
  }

  async #heartbeat(): Promise<void> {
    const { client, group } = this.#parts
    const coordinator = coordinatorOf(GROUPS_TOPIC, group)
    const answer = await client.ask(coordinator, consumerGroupHeartbeat, 1, this.#request())
    this.#isUnsure = answer === null || answer.errorCode !== KAFKA_ERRORS.NONE
    if (answer?.errorCode === KAFKA_ERRORS.FENCED_INSTANCE_ID) return client.end()
    if (answer === null || isPassing(answer.errorCode)) return
    this.#epoch = answer.memberEpoch
    if (this.#isUnsure) this.#assigned = []
    else if (answer.assignment !== null) this.#assigned = answer.assignment.topicPartitions
  }

  #request() {
    const { group, instanceId, topic } = this.#parts
    const sendsAllFields = this.#isUnsure || this.#epoch === 0
    const self = { groupId: group, memberId: this.#memberId, memberEpoch: this.#epoch, instanceId }
    return {
      ...self,
      rackId: null,
      subscribedTopicRegex: null,
      serverAssignor: null,
      rebalanceTimeoutMs: sendsAllFields ? REBALANCE_MS : -1,
      subscribedTopicNames: sendsAllFields ? [topic] : null,
      topicPartitions: this.#assigned,
    }
  }
}
