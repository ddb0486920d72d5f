import type { Clock } from '../../../shared/io/clock.ts'
import type { GroupRecord } from '../../../shared/protocol/kafka/group-records.ts'
import { refusedJoin, refusedSync } from '../../groups/classic/answers.ts'
import { Group } from '../../groups/classic/group.ts'
import type {
  Answer,
  Caller,
  GroupError,
  JoinAnswer,
  JoinRequest,
  LeaveRequest,
  StoredGroup,
  SyncAnswer,
  SyncRequest,
} from '../../groups/classic/messages.ts'
import { ConsumerGroup } from '../../groups/consumer/consumer-group.ts'
import type { ConsumerHeartbeat, HeartbeatAnswer } from '../../groups/consumer/messages.ts'
import type { Rebalance } from '../../groups/rebalance.ts'
import type { CoordinatorLog } from '../runtime/coordinator-log.ts'
import type { ShardError } from '../runtime/shards.ts'
import { joinAnswer, syncAnswer } from './classic-members.ts'
import type { ClusterTopics } from './cluster-topics.ts'
import { toClassicGroup, toConsumerGroup } from './converted-groups.ts'
import type { Kept, KeptGroup } from './kept-group.ts'
import { consumerRecord, consumerTombstones } from './stored-consumer-groups.ts'
import { groupRecord } from './stored-groups.ts'

/** Called when a consumer group begins a rebalance. */
export type OnRebalance = (group: string, rebalance: Rebalance) => void

export type GroupMembersParts = {
  readonly log: Pick<CoordinatorLog<GroupRecord>, 'isOver' | 'whyNot'>
  /** {@link CoordinatorLog.write} for the records of a group. */
  readonly write: (group: KeptGroup, records: readonly GroupRecord[]) => Promise<boolean> | null
  readonly clock: Clock
  readonly topics: ClusterTopics
  readonly initialDelayMs: number
  readonly onRebalance?: OnRebalance | undefined
  /** Called when a group may have changed. A group that exists only because a request named it can be forgotten then. */
  readonly changed: (kept: Kept) => void
}

/**
 * The members of the groups in one partition of `__consumer_offsets`.
 *
 * A group of the classic protocol assigns its partitions itself. For a group of KIP-848, the coordinator does it. A group is of the second kind while
 * it has a member that asks for that.
 */
export class GroupMembers {
  readonly #parts: GroupMembersParts
  readonly #waiting = new Map<number, (answer: Answer | null) => void>()
  #tickets = 0

  constructor(parts: GroupMembersParts) {
    this.#parts = parts
  }

  /** Tells the waiting clients that another node coordinates the groups now. */
  resign(): void {
    for (const resolve of this.#waiting.values()) resolve(null)
    this.#waiting.clear()
  }

  get #now(): number {
    return this.#parts.clock.monotonic()
  }

  // The classic protocol.

  /** Null: this node is not the coordinator any more. */
  async join(kept: Kept, request: JoinRequest): Promise<JoinAnswer | null> {
    if (kept.group instanceof ConsumerGroup && kept.group.state === 'Empty')
      void this.#becomeClassic(kept, kept.group)
    const { group } = kept
    if (group instanceof ConsumerGroup) {
      const answer = joinAnswer(group, request, this.#parts.topics, this.#now)
      return (await this.#keep(kept, group)) ? answer : refusedJoin('', this.#parts.log.whyNot)
    }
    const answer = await this.#ask(kept, ticket => group.join(request, ticket, this.#now))
    return answer !== null && 'join' in answer ? answer.join : null
  }

  async sync(kept: Kept, request: SyncRequest): Promise<SyncAnswer | null> {
    const { group } = kept
    if (group instanceof ConsumerGroup) {
      const answer = syncAnswer(group, request, this.#parts.topics, this.#now)
      return (await this.#keep(kept, group)) ? answer : refusedSync(this.#parts.log.whyNot)
    }
    const answer = await this.#ask(kept, ticket => group.sync(request, ticket))
    return answer !== null && 'sync' in answer ? answer.sync : null
  }

  async #ask(kept: Kept, ask: (ticket: number) => void): Promise<Answer | null> {
    if (this.#parts.log.isOver) return null
    const ticket = ++this.#tickets
    const answer = new Promise<Answer | null>(resolve => this.#waiting.set(ticket, resolve))
    ask(ticket)
    this.settle(kept)
    return answer
  }

  heartbeat(kept: Kept, caller: Caller): GroupError | null {
    const { group } = kept
    const isClassic = group instanceof Group
    const error = isClassic ? group.heartbeat(caller, this.#now) : group.classicHeartbeat(caller, this.#now)
    this.settle(kept)
    return error
  }

  leave(kept: Kept, request: LeaveRequest): GroupError | null {
    const error = kept.group.leave(request, this.#now)
    this.settle(kept)
    return error
  }

  // The protocol of KIP-848.

  async consumerHeartbeat(
    kept: Kept,
    request: ConsumerHeartbeat,
  ): Promise<GroupError | ShardError | HeartbeatAnswer> {
    const group = this.#consumerGroup(kept, request.epoch === 0)
    const answer = typeof group === 'string' ? group : group.heartbeat(request, this.#now)
    if (typeof group === 'string' || typeof answer === 'string') {
      this.#parts.changed(kept)
      return answer
    }
    const isKept = this.#keep(kept, group)
    this.#parts.changed(kept)
    return (await isKept) ? answer : this.#parts.log.whyNot
  }

  /** Returns the group if this coordinator assigns its partitions. A classic group becomes such a group when a member of KIP-848 joins. */
  #consumerGroup({ group }: Kept, isJoining: boolean): ConsumerGroup | GroupError | ShardError {
    const { topics } = this.#parts
    if (group instanceof ConsumerGroup) return group
    // A member that was removed while the group became a classic one must join anew. It would end at any other error.
    if (!isJoining)
      return group.isNew || group.protocolType !== 'consumer' ? 'GROUP_ID_NOT_FOUND' : 'UNKNOWN_MEMBER_ID'
    if (group.state === 'Empty') return new ConsumerGroup(topics, Math.max(1, group.generation))
    if (group.protocolType !== 'consumer') return 'GROUP_ID_NOT_FOUND'
    // A classic group cannot be converted during a rebalance. Clients retry after this error.
    if (group.state !== 'Stable') return 'COORDINATOR_LOAD_IN_PROGRESS'
    return toConsumerGroup(group.storedForm(0), topics, this.#now)
  }

  /** Writes the changes of the group to its log. Resolves with whether these and all earlier changes are committed: the answer must wait for that. */
  #keep(kept: Kept, group: ConsumerGroup): Promise<boolean> {
    this.#reportRebalances(kept.id, group)
    if (group.isClassic) return this.#becomeClassic(kept, group)
    const { write, clock } = this.#parts
    const changes = group.takeChanges()
    // The group was a classic one until now. The record of the classic group is deleted.
    const replaced = kept.group === group ? [] : [groupRecord(kept.id, null)]
    const records = [...replaced, ...changes.map(change => consumerRecord(kept.id, change, clock.epoch()))]
    const committing = write(kept, records)
    if (committing === null) group.giveBack(changes)
    else kept.group = group
    this.#watch(kept)
    return committing ?? Promise.resolve(false)
  }

  /** Turns the group into a classic one: no member of KIP-848 is left. */
  async #becomeClassic(kept: Kept, group: ConsumerGroup): Promise<boolean> {
    const { write, clock, topics, initialDelayMs } = this.#parts
    const stored = toClassicGroup(group, topics, clock.epoch())
    const records = [...consumerTombstones(kept.id, kept.written.consumer), groupRecord(kept.id, stored)]

    const committing = write(kept, records)
    if (committing === null) {
      this.#watch(kept)
      return false
    }

    kept.group = Group.from(stored, initialDelayMs, this.#now)
    this.settle(kept)
    return committing
  }

  // Both protocols.

  /** Sends the answers that are due, writes what has changed, and sets the timer for the next deadline. */
  settle(kept: Kept): void {
    const { group } = kept
    if (group instanceof ConsumerGroup) void this.#keep(kept, group)
    else {
      this.#reportRebalances(kept.id, group)
      const stored = group.toStore(this.#parts.clock.epoch())
      if (stored !== null) void this.store(kept, group, stored)
      this.#answer(group)
      this.#watch(kept)
    }
    this.#parts.changed(kept)
  }

  #reportRebalances(id: string, group: Group | ConsumerGroup): void {
    for (const rebalance of group.takeRebalances()) this.#parts.onRebalance?.(id, rebalance)
  }

  async store(kept: Kept, group: Group, stored: StoredGroup): Promise<void> {
    const { log, write } = this.#parts
    const isKept = (await write(kept, [groupRecord(kept.id, stored)])) ?? false
    if (log.isOver) return
    group.stored(stored, isKept, this.#now)
    // The group may be of the other kind by now.
    this.#answer(group)
    this.settle(kept)
  }

  #answer(group: Group): void {
    for (const answer of group.takeAnswers()) {
      this.#waiting.get(answer.ticket)?.(answer)
      this.#waiting.delete(answer.ticket)
    }
  }

  #watch(kept: Kept): void {
    const { clock, log } = this.#parts
    const { deadline } = kept.group
    // A timer that fires too early only sets the next one. So a heartbeat, which moves the deadline, needs no new timer.
    if (deadline >= kept.timerAt || log.isOver) return
    kept.timer?.cancel()
    kept.timerAt = deadline
    kept.timer = clock.timer(Math.max(0, deadline - this.#now), () => {
      kept.timerAt = Number.POSITIVE_INFINITY
      kept.group.pass(this.#now)
      this.settle(kept)
    })
  }
}
