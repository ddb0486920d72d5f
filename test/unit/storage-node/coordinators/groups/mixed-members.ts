import assert from 'node:assert/strict'
import { i32, list, struct, text } from '../../../../../src/shared/protocol/kafka/fields.ts'
import {
  assignedPartitions,
  ownedPartitions,
  writeAssignment,
} from '../../../../../src/shared/protocol/kafka/subscription.ts'
import { WireWriter } from '../../../../../src/shared/protocol/kafka/wire-writer.ts'
import type { JoinAnswer, JoinRequest } from '../../../../../src/storage-node/groups/classic/messages.ts'
import { partitionsOf } from '../../../../../src/storage-node/groups/consumer/partitions.ts'
import type { Coordinator } from './coordinator.ts'

export const PARTITIONS = 6
export const TOPIC_ID = '00000000-0000-0000-0000-000000000007'
const ALL = Array.from({ length: PARTITIONS }, (_, i) => i)

/** A client that reads topic `t` in group `g`. It takes one step at a time: one request is under way at most. */
export interface Client {
  readonly id: string
  readonly owned: readonly number[]
  /** Partitions that it reads. They include those that it must give up: it may read these until its next request. */
  readonly reads: readonly number[]
  /** True if it is not a member, and has no request under way. */
  readonly isOut: boolean
  step(one: Coordinator): void
  /** Leaves the group as a client does that stops. */
  leave(one: Coordinator): void
}

/** A member of the protocol of KIP-848. */
export class NewerClient implements Client {
  readonly id: string
  readonly #instanceId: string | null
  owned: readonly number[] = []
  reads: readonly number[] = []
  #epoch = 0
  #isUnsure = true
  #isBusy = false

  constructor(id: string, instanceId: string | null) {
    this.id = id
    this.#instanceId = instanceId
  }

  step(one: Coordinator): void {
    if (!this.#isBusy) void this.#heartbeat(one, this.#epoch)
  }

  get isOut(): boolean {
    return this.#epoch === 0 && !this.#isBusy
  }

  async #heartbeat(one: Coordinator, epoch: number): Promise<void> {
    this.#isBusy = true
    const owned = epoch === 0 ? [] : this.owned
    this.reads = owned

    const instanceId = this.#instanceId
    const all = { instanceId, topicNames: ['t'], rebalanceTimeoutMs: 60_000, classic: null }
    const details = this.#isUnsure ? all : {}
    const request = { memberId: this.id, epoch, instanceId, details, asksForAll: this.#isUnsure }
    const answer = await one.shard.consumerHeartbeat('g', {
      ...request,
      owned: partitionsOf([[TOPIC_ID, owned]]),
    })

    this.#isBusy = false
    this.#isUnsure = typeof answer === 'string'
    if (typeof answer !== 'string') {
      this.#epoch = answer.epoch
      const before = this.owned
      if (answer.assigned !== null) this.owned = [...(answer.assigned.get(TOPIC_ID) ?? [])]
      this.reads = [...new Set([...before, ...this.owned])]
    } else if (answer === 'UNKNOWN_MEMBER_ID' || answer === 'FENCED_MEMBER_EPOCH') {
      this.#epoch = 0
      this.owned = []
      this.reads = []
    }
  }

  leave(one: Coordinator): void {
    if (this.#isBusy || this.#epoch === 0) return
    this.owned = []
    this.reads = []
    void this.#heartbeat(one, this.#instanceId === null ? -1 : -2).then(() => {
      this.#epoch = 0
      this.#isUnsure = true
    })
  }
}

/** A member of the classic protocol. Before it joins, it gives up everything, or (if cooperative) only the partitions that it is told to give up. */
export class ClassicClient implements Client {
  readonly id: string
  readonly #instanceId: string | null
  readonly #isCooperative: boolean
  #joins = 0
  owned: readonly number[] = []
  #memberId = ''
  #generation = -1
  #isToJoin = true
  #isBusy = false

  constructor(id: string, instanceId: string | null, isCooperative: boolean) {
    this.id = id
    this.#instanceId = instanceId
    this.#isCooperative = isCooperative
  }

  step(one: Coordinator): void {
    if (this.#isBusy) return
    if (!this.#isToJoin) this.#handleError(one.shard.heartbeat('g', this.#caller))
    else {
      this.#isBusy = true
      void this.#join(one).finally(() => {
        this.#isBusy = false
      })
    }
  }

  get reads(): readonly number[] {
    return this.owned
  }

  get isOut(): boolean {
    return this.#memberId === '' && !this.#isBusy
  }

  get #caller() {
    return { memberId: this.#memberId, instanceId: this.#instanceId, generation: this.#generation }
  }

  #handleError(error: string | null): void {
    if (error === null) return
    this.#isToJoin = true
    if (error === 'UNKNOWN_MEMBER_ID') this.#memberId = ''
    if (error === 'UNKNOWN_MEMBER_ID' || error === 'ILLEGAL_GENERATION') this.owned = []
  }

  async #join(one: Coordinator): Promise<void> {
    if (!this.#isCooperative) this.owned = []
    const answer = await one.shard.join('g', this.#request)
    if (answer === null || answer.error !== null) return this.#handleError(answer?.error ?? 'NOT_COORDINATOR')
    this.#memberId = answer.memberId
    this.#generation = answer.generation
    const assignments = answer.leader === answer.memberId ? this.#assignments(answer) : []
    const request = { ...this.#caller, protocolType: null, protocol: null, assignments }
    const synced = await one.shard.sync('g', request)
    if (synced === null || synced.error !== null) return this.#handleError(synced?.error ?? 'NOT_COORDINATOR')

    const before = this.owned
    this.owned = assignedPartitions(synced.assignment).flatMap(({ partitions }) => partitions)
    this.#isToJoin = before.some(each => !this.owned.includes(each))
  }

  get #request(): JoinRequest {
    const writer = new WireWriter(64)
    writer.i16(1)
    list(text).codec(0, false).write(writer, ['t'])
    writer.i32(-1)

    const owned = this.owned.length === 0 ? [] : [{ topic: 't', partitions: this.owned }]
    const assigned = struct({ topic: text, partitions: list(i32) })
    list(assigned).codec(0, false).write(writer, owned)

    return {
      memberId: this.#memberId,
      newMemberId: `${this.id}/${++this.#joins}`,
      asksForId: false,
      instanceId: this.#instanceId,
      groupMaxSize: 100,
      protocolType: 'consumer',
      clientId: this.id,
      clientHost: 'host',
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 60_000,
      protocols: [{ name: 'assignor', metadata: Buffer.concat(writer.finish()) }],
    }
  }

  /** Shares out the partitions, except those that another member still has. */
  #assignments({ members }: JoinAnswer) {
    const owners = members.flatMap(({ memberId, metadata }) =>
      ownedPartitions(metadata).flatMap(({ partitions }) =>
        partitions.map(each => [each, memberId] as const),
      ),
    )
    return members.map(({ memberId }, i) => {
      const share = ALL.filter(each => each % members.length === i)
      const free = share.filter(each => owners.every(([owned, by]) => owned !== each || by === memberId))
      return { memberId, assignment: writeAssignment([{ topic: 't', partitions: free }]) }
    })
  }

  leave(one: Coordinator): void {
    if (this.#isBusy || this.#memberId === '') return
    this.owned = []
    if (this.#instanceId === null) one.shard.leave('g', { memberId: this.#memberId, instanceId: null })
    this.#memberId = ''
    this.#isToJoin = true
  }
}

export function assertNobodyShares(clients: readonly Client[]): void {
  const read = clients.flatMap(({ reads }) => reads)
  const stateText = clients.map(({ id, reads }) => `${id} reads ${reads}`).join('; ')
  assert.equal(new Set(read).size, read.length, stateText)
}

/** Waits until all requests are answered. Then `ms` pass. */
export async function pass(ms: number, { hosted, clock }: Coordinator): Promise<void> {
  for (let end = -1; end !== hosted.end;) {
    end = hosted.end
    await new Promise(resolve => hosted.whenCommitted(end, resolve))
    await clock.pass(0)
  }
  await clock.pass(ms)
}
