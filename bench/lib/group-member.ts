import { setTimeout as pause } from 'node:timers/promises'
import { findCoordinator, GROUP } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { groupHeartbeat } from '../../src/shared/protocol/kafka/apis/group-heartbeat.ts'
import { joinGroup } from '../../src/shared/protocol/kafka/apis/join-group.ts'
import { leaveGroup } from '../../src/shared/protocol/kafka/apis/leave-group.ts'
import { offsetCommit } from '../../src/shared/protocol/kafka/apis/offset-commit.ts'
import { syncGroup } from '../../src/shared/protocol/kafka/apis/sync-group.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { RawClient } from '../../test/harness/kafka/raw-client.ts'

const { NONE, MEMBER_ID_REQUIRED } = KAFKA_ERRORS
/** The shortest session that brokers accept. */
export const SESSION_MS = 6_000

/** Resolves when the broker coordinates groups. */
export async function coordinates(port: number): Promise<void> {
  const client = await RawClient.connect(port)
  const asked = { key: 'any', keyType: GROUP, coordinatorKeys: [] }
  while ((await client.ask(findCoordinator, 3, asked)).errorCode !== NONE) await pause(100)
  client.close()
}

/** A member of a consumer group that reads nothing. Its coordinator has as much to do as for any other. */
export class GroupMember {
  readonly #client: RawClient
  readonly #groupId: string
  readonly #heartbeatMs: number
  #memberId = ''
  #isOver = false
  /** Generation in which the member has its share; 0 while it has none. */
  generation = 0

  private constructor(client: RawClient, groupId: string, heartbeatMs: number) {
    this.#client = client
    this.#groupId = groupId
    this.#heartbeatMs = heartbeatMs
  }

  static async join(port: number, groupId: string, heartbeatMs: number): Promise<GroupMember> {
    const member = new GroupMember(await RawClient.connect(port), groupId, heartbeatMs)
    void member.#live().catch(error => {
      if (!member.#isOver) throw error
    })
    return member
  }

  async #live(): Promise<void> {
    while (!this.#isOver) {
      if (this.generation === 0) await this.#getShare()
      else if ((await this.#client.ask(groupHeartbeat, 3, this.#caller)).errorCode !== NONE)
        this.generation = 0
      else await pause(this.#heartbeatMs)
    }
  }

  get #caller() {
    return {
      groupId: this.#groupId,
      generationId: this.generation,
      memberId: this.#memberId,
      groupInstanceId: null,
    }
  }

  async #getShare(): Promise<void> {
    const { errorCode, memberId, generationId, leader, members } = await this.#client.ask(joinGroup, 5, {
      ...this.#caller,
      sessionTimeoutMs: SESSION_MS,
      rebalanceTimeoutMs: 60_000,
      protocolType: 'consumer',
      reason: null,
      protocols: [{ name: 'range', metadata: Buffer.from([0, 0, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0xff]) }],
    })
    this.#memberId = errorCode === NONE || errorCode === MEMBER_ID_REQUIRED ? memberId : ''
    if (errorCode !== NONE) return

    const isLeader = leader === memberId
    const assignments = isLeader
      ? members.map(each => ({ memberId: each.memberId, assignment: Buffer.alloc(100) }))
      : []
    const asks = { ...this.#caller, generationId, protocolType: null, protocolName: null, assignments }
    if ((await this.#client.ask(syncGroup, 3, asks)).errorCode === NONE) this.generation = generationId
  }

  /** Says nothing more, and keeps the connection open. */
  fallSilent(): void {
    this.#isOver = true
  }

  /** Closes the connection without a word, as a crashed member would. */
  kill(): void {
    this.#isOver = true
    this.#client.close()
  }

  /** Tells the coordinator that the member leaves. */
  async leave(port: number): Promise<void> {
    this.kill()
    const client = await RawClient.connect(port)
    const members = [{ memberId: this.#memberId, groupInstanceId: null, reason: null }]
    await client.ask(leaveGroup, 3, { groupId: this.#groupId, memberId: '', members })
    client.close()
  }
}

/** Commits one offset after the other, for `forMs`, for a group without members. Resolves with the number of commits. */
export async function commits(port: number, groupId: string, topic: string, forMs: number): Promise<number> {
  const client = await RawClient.connect(port)
  const partition = { partitionIndex: 0, committedLeaderEpoch: -1, committedMetadata: '' }
  const nobody = { generationId: -1, memberId: '', groupInstanceId: null, retentionTimeMs: -1 }
  let count = 0

  for (const end = performance.now() + forMs; performance.now() < end; count++) {
    const topics = [{ name: topic, partitions: [{ ...partition, committedOffset: count }] }]
    const answer = await client.ask(offsetCommit, 7, { groupId, ...nobody, topics })
    const { errorCode } = answer.topics[0]!.partitions[0]!
    if (errorCode !== NONE) throw new Error(`a commit was refused with error ${errorCode}`)
  }

  client.close()
  return count
}
