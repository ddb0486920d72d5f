import { GROUPS_TOPIC } from '../../../src/shared/metadata/internal-topics.ts'
import { groupHeartbeat } from '../../../src/shared/protocol/kafka/apis/group-heartbeat.ts'
import { joinGroup } from '../../../src/shared/protocol/kafka/apis/join-group.ts'
import { syncGroup } from '../../../src/shared/protocol/kafka/apis/sync-group.ts'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { assignedPartitions, writeAssignment } from '../../../src/shared/protocol/kafka/subscription.ts'
import { WireWriter } from '../../../src/shared/protocol/kafka/wire-writer.ts'
import type { Chance } from '../../harness/chance.ts'
import { coordinatorOf, isPassing } from './kafka-client.ts'
import type { Membership, MembershipParts, Share } from './membership.ts'

/** The shortest session timeout that there is. */
const SESSION_MS = 6_000
const REBALANCE_MS = 3_000
/** Long, because a round may wait for all of the time that members have. */
const JOIN_TIMEOUT_MS = 8_000

/** A member that speaks the classic protocol: the members share out the partitions themselves. */
export class ClassicMember implements Membership {
  readonly #parts: MembershipParts
  readonly #chance: Chance
  #memberId = ''
  share: Share | null = null

  constructor(parts: MembershipParts, chance: Chance) {
    this.#parts = parts
    this.#chance = chance
  }

  async join(): Promise<Share | null> {
    const { client, group, instanceId, topic, invariants } = this.#parts
    this.share = null
    const timing = { sessionTimeoutMs: SESSION_MS, rebalanceTimeoutMs: REBALANCE_MS }
    const protocols = [{ name: 'range', metadata: subscriptionTo(topic) }]
    const member = { groupId: group, memberId: this.#memberId, groupInstanceId: instanceId, reason: null }
    const request = { ...member, ...timing, protocolType: 'consumer', protocols }
    const joined = await client.ask(this.#coordinator, joinGroup, 9, request, JOIN_TIMEOUT_MS)
    if (joined === null) return null
    const { errorCode, memberId, generationId: generation, members } = joined
    if (errorCode === KAFKA_ERRORS.MEMBER_ID_REQUIRED) {
      this.#memberId = memberId
      return this.join()
    }
    if (await this.#isRefused(errorCode)) return null

    this.#memberId = memberId
    const ids = members.map(each => each.memberId)
    const partitions = await this.#sync(generation, ids)
    if (partitions === null) return null
    this.share = { memberId, instanceId, generation, partitions }
    invariants.owns(group, this.share)
    return this.share
  }

  get #coordinator() {
    return coordinatorOf(GROUPS_TOPIC, this.#parts.group)
  }

  /** `members`: if this member leads the group, the members to whom it shares out the partitions. Otherwise empty. */
  async #sync(generation: number, members: readonly string[]): Promise<readonly number[] | null> {
    const { client, topic, partitions } = this.#parts
    const count = members.length === 0 ? 0 : partitions
    const owners = Array.from({ length: count }, () => this.#chance.pick(members))
    const assignments = members.map(memberId => {
      const own = owners.flatMap((owner, partition) => (owner === memberId ? [partition] : []))
      return { memberId, assignment: Buffer.from(writeAssignment([{ topic, partitions: own }])) }
    })

    const request = {
      ...this.#caller(generation),
      protocolType: 'consumer',
      protocolName: 'range',
      assignments,
    }
    const answer = await client.ask(this.#coordinator, syncGroup, 5, request, JOIN_TIMEOUT_MS)

    if (answer === null || (await this.#isRefused(answer.errorCode))) return null
    return assignedPartitions(answer.assignment).flatMap(each => each.partitions)
  }

  async isCurrent({ generation }: Share): Promise<boolean> {
    const caller = this.#caller(generation)
    const answer = await this.#parts.client.ask(this.#coordinator, groupHeartbeat, 4, caller)
    return answer === null || isPassing(answer.errorCode) || !(await this.#isRefused(answer.errorCode))
  }

  #caller(generationId: number) {
    const { group: groupId, instanceId: groupInstanceId } = this.#parts
    return { groupId, generationId, memberId: this.#memberId, groupInstanceId }
  }

  async #isRefused(errorCode: number): Promise<boolean> {
    if (errorCode === KAFKA_ERRORS.FENCED_INSTANCE_ID) return this.#parts.client.end()
    if (errorCode === KAFKA_ERRORS.UNKNOWN_MEMBER_ID) this.#memberId = ''
    return errorCode !== KAFKA_ERRORS.NONE
  }
}

/** `ConsumerProtocolSubscription` in its first version: topics, and no bytes of its own. */
function subscriptionTo(topic: string): Buffer {
  const writer = new WireWriter()
  writer.i16(0)
  writer.i32(1)
  writer.i16(topic.length)
  writer.text(topic)
  writer.i32(-1)
  return Buffer.concat(writer.finish())
}
