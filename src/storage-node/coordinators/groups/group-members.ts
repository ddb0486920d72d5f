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
import type { GroupAndOffsets, LoadedGroup } from './loaded-group.ts'
import { consumerRecord, consumerTombstones } from './stored-consumer-groups.ts'
import { groupRecord } from './stored-groups.ts'

/** Called when a consumer group begins a rebalance. */
export type OnRebalance = (group: string, rebalance: Rebalance) => void

export type GroupMembersParts = {
  readonly log: Pick<CoordinatorLog<GroupRecord>, 'isOver' | 'whyNot'>
  /** {@link CoordinatorLog.write} for the records of a group. */
  readonly write: (group: GroupAndOffsets, records: readonly GroupRecord[]) => Promise<boolean> | null
  readonly clock: Clock
  readonly topics: ClusterTopics
  readonly initialDelayMs: number
  readonly onRebalance?: OnRebalance | undefined
  /** Called when a group may have changed. A group that exists only because a request named it can be forgotten then. */
  readonly changed: (loaded: LoadedGroup) => void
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
  async join(loaded: LoadedGroup, request: JoinRequest): Promise<JoinAnswer | null> {
    if (loaded.group instanceof ConsumerGroup && loaded.group.state === 'Empty')
      void this.#becomeClassic(loaded, loaded.group)
    const { group } = loaded
    if (group instanceof ConsumerGroup) {
      const answer = joinAnswer(group, request, this.#parts.topics, this.#now)
      return (await this.#keep(loaded, group)) ? answer : refusedJoin('', this.#parts.log.whyNot)
    }
    const answer = await this.#ask(loaded, ticket => group.join(request, ticket, this.#now))
    return answer !== null && 'join' in answer ? answer.join : null
  }

  async sync(loaded: LoadedGroup, request: SyncRequest): Promise<SyncAnswer | null> {
    const { group } = loaded
    if (group instanceof ConsumerGroup) {
      const answer = syncAnswer(group, request, this.#parts.topics, this.#now)
      return (await this.#keep(loaded, group)) ? answer : refusedSync(this.#parts.log.whyNot)
    }
    const answer = await this.#ask(loaded, ticket => group.sync(request, ticket))
    return answer !== null && 'sync' in answer ? answer.sync : null
  }

  async #ask(loaded: LoadedGroup, ask: (ticket: number) => void): Promise<Answer | null> {
    if (this.#parts.log.isOver) return null
    const ticket = ++this.#tickets
    const answer = new Promise<Answer | null>(resolve => this.#waiting.set(ticket, resolve))
    ask(ticket)
    this.settle(loaded)
    return answer
  }

  heartbeat(loaded: LoadedGroup, caller: Caller): GroupError | null {
    const { group } = loaded
    const isClassic = group instanceof Group
    const error = isClassic ? group.heartbeat(caller, this.#now) : group.classicHeartbeat(caller, this.#now)
    this.settle(loaded)
    return error
  }

  leave(loaded: LoadedGroup, request: LeaveRequest): GroupError | null {
    const error = loaded.group.leave(request, this.#now)
    this.settle(loaded)
    return error
  }

  // The protocol of KIP-848.

  async consumerHeartbeat(
    loaded: LoadedGroup,
    request: ConsumerHeartbeat,
  ): Promise<GroupError | ShardError | HeartbeatAnswer> {
    const group = this.#consumerGroup(loaded, request.epoch === 0)
    const answer = typeof group === 'string' ? group : group.heartbeat(request, this.#now)
    if (typeof group === 'string' || typeof answer === 'string') {
      this.#parts.changed(loaded)
      return answer
    }
    const isKept = this.#keep(loaded, group)
    this.#parts.changed(loaded)
    return (await isKept) ? answer : this.#parts.log.whyNot
  }

  /** Returns the group if this coordinator assigns its partitions. A classic group becomes such a group when a member of KIP-848 joins. */
  #consumerGroup({ group }: LoadedGroup, isJoining: boolean): ConsumerGroup | GroupError | ShardError {
    const { topics } = this.#parts
    if (group instanceof ConsumerGroup) return group
    // A member that was removed while the group became a classic one must join again. It would end at any other error.
    if (!isJoining)
      return group.isNew || group.protocolType !== 'consumer' ? 'GROUP_ID_NOT_FOUND' : 'UNKNOWN_MEMBER_ID'
    if (group.state === 'Empty') return new ConsumerGroup(topics, Math.max(1, group.generation))
    if (group.protocolType !== 'consumer') return 'GROUP_ID_NOT_FOUND'
    // A classic group cannot be converted during a rebalance. Clients retry after this error.
    if (group.state !== 'Stable') return 'COORDINATOR_LOAD_IN_PROGRESS'
    return toConsumerGroup(group.storedForm(0), topics, this.#now)
  }

  /** Writes the changes of the group to its log. Resolves with whether these and all earlier changes are committed: the answer must wait for that. */
  #keep(loaded: LoadedGroup, group: ConsumerGroup): Promise<boolean> {
    this.#reportRebalances(loaded.id, group)
    if (group.isClassic) return this.#becomeClassic(loaded, group)
    const { write, clock } = this.#parts
    const changes = group.takeChanges()
    // The group was a classic one until now. The record of the classic group is deleted.
    const replaced = loaded.group === group ? [] : [groupRecord(loaded.id, null)]
    const records = [...replaced, ...changes.map(change => consumerRecord(loaded.id, change, clock.epoch()))]
    const committing = write(loaded, records)
    if (committing === null) group.giveBack(changes)
    else loaded.group = group
    this.#watch(loaded)
    return committing ?? Promise.resolve(false)
  }

  /** Turns the group into a classic one: no member of KIP-848 is left. */
  async #becomeClassic(loaded: LoadedGroup, group: ConsumerGroup): Promise<boolean> {
    const { write, clock, topics, initialDelayMs } = this.#parts
    const stored = toClassicGroup(group, topics, clock.epoch())
    const records = [
      ...consumerTombstones(loaded.id, loaded.written.consumer),
      groupRecord(loaded.id, stored),
    ]

    const committing = write(loaded, records)
    if (committing === null) {
      this.#watch(loaded)
      return false
    }

    loaded.group = Group.from(stored, initialDelayMs, this.#now)
    this.settle(loaded)
    return committing
  }

  // Both protocols.

  /** Sends the answers that are due, writes what has changed, and sets the timer for the next deadline. */
  settle(loaded: LoadedGroup): void {
    const { group } = loaded
    if (group instanceof ConsumerGroup) void this.#keep(loaded, group)
    else {
      this.#reportRebalances(loaded.id, group)
      const stored = group.toStore(this.#parts.clock.epoch())
      if (stored !== null) void this.store(loaded, group, stored)
      this.#answer(group)
      this.#watch(loaded)
    }
    this.#parts.changed(loaded)
  }

  #reportRebalances(id: string, group: Group | ConsumerGroup): void {
    for (const rebalance of group.takeRebalances()) this.#parts.onRebalance?.(id, rebalance)
  }

  async store(loaded: LoadedGroup, group: Group, stored: StoredGroup): Promise<void> {
    const { log, write } = this.#parts
    const isKept = (await write(loaded, [groupRecord(loaded.id, stored)])) ?? false
    if (log.isOver) return
    group.stored(stored, isKept, this.#now)
    // The group may be of the other kind by now.
    this.#answer(group)
    this.settle(loaded)
  }

  #answer(group: Group): void {
    for (const answer of group.takeAnswers()) {
      this.#waiting.get(answer.ticket)?.(answer)
      this.#waiting.delete(answer.ticket)
    }
  }

  #watch(loaded: LoadedGroup): void {
    const { clock, log } = this.#parts
    const { deadline } = loaded.group
    // A timer that fires too early only sets the next one. So a heartbeat, which moves the deadline, needs no new timer.
    if (deadline >= loaded.timerAt || log.isOver) return
    loaded.timer?.cancel()
    loaded.timerAt = deadline
    loaded.timer = clock.timer(Math.max(0, deadline - this.#now), () => {
      loaded.timerAt = Number.POSITIVE_INFINITY
      loaded.group.pass(this.#now)
      this.settle(loaded)
    })
  }
}
