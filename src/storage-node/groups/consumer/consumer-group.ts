import { assert } from '../../../shared/base/assert.ts'
import { commonProtocols } from '../classic/member.ts'
import type { Caller, GroupError, LeaveRequest } from '../classic/messages.ts'
import type { Rebalance, RebalanceCause } from '../rebalance.ts'
import { ASSIGNORS, type Sizes, type Subscriber, sizesOf } from './assignors.ts'
import { type Change, Changes } from './changes.ts'
import {
  AWAY,
  type ConsumerDetails,
  type ConsumerMember,
  type Holding,
  NO_DETAILS,
  newConsumerMember,
  nextHolding,
  wantsOthers,
} from './consumer-member.ts'
import { Holders } from './holders.ts'
import type {
  ClassicJoin,
  ConsumerHeartbeat,
  HeartbeatAnswer,
  StoredConsumerGroup,
  Topics,
} from './messages.ts'
import { areSame, countOf, filtered, joined, NO_PARTITIONS, type Partitions, without } from './partitions.ts'

/** Kafka's names. */
export type ConsumerGroupState = 'Empty' | 'Reconciling' | 'Stable'

type PartitionById = { readonly topicId: string | null; readonly partition: number }

const NEVER = Number.POSITIVE_INFINITY
/** Kafka's `group.consumer.session.timeout.ms`. */
const SESSION_MS = 45_000
const DEFAULT_ASSIGNOR = 'uniform'

/**
 * A consumer group whose partitions the coordinator assigns (KIP-848), as a value: times are arguments, in milliseconds of one clock.
 *
 * ```
 * somebody joins, leaves or wants other topics:  the group has a new epoch, and each member a new target
 * each member, heartbeat by heartbeat:           gives up what others are to get -> says that it has -> gets what is free
 * ```
 *
 * No member waits for all others: members that a change does not concern go on reading.
 *
 * Members of the classic protocol can be in the group too. They hear that a rebalance has begun, and each
 * takes its next step when it joins again.
 */
export class ConsumerGroup {
  readonly #topics: Topics
  readonly #members = new Map<string, ConsumerMember>()
  readonly #holders = new Holders()
  readonly #changes = new Changes()
  readonly #rebalances: Rebalance[] = []
  #epoch = 0
  #sessionMs = SESSION_MS
  /** Version of the topics whose partitions are assigned. */
  #topicsVersion = -1

  constructor(topics: Topics, epoch = 0) {
    this.#topics = topics
    this.#epoch = epoch
  }

  /** Restores a group that an earlier coordinator has stored. */
  static from(
    { epoch, members }: StoredConsumerGroup,
    topics: Topics,
    now: number,
    sessionMs: number = SESSION_MS,
  ): ConsumerGroup {
    const group = new ConsumerGroup(topics, epoch)
    group.#sessionMs = sessionMs
    for (const [id, stored] of members) {
      const member = { ...newConsumerMember(id), ...stored }
      member.heldSince = heldSinceOf(member)
      group.#members.set(id, member)
      group.#holders.has(id, allOf(member))
      group.#isHeard(member, now)
      if (member.holding.revoking.size > 0) member.actsUntil = now + member.details.rebalanceTimeoutMs
    }
    return group
  }

  get state(): ConsumerGroupState {
    if (this.#members.size === 0) return 'Empty'
    return [...this.#members.values()].every(member => this.#isSettled(member)) ? 'Stable' : 'Reconciling'
  }

  /** True: the group has members, and all of them speak the classic protocol. */
  get isClassic(): boolean {
    return (
      this.#members.size > 0 && [...this.#members.values()].every(({ details }) => details.classic !== null)
    )
  }

  get epoch(): number {
    return this.#epoch
  }

  /** The assignor that most members want. */
  get assignor(): string {
    const votes = new Map<string, number>()
    for (const { details } of this.#members.values())
      if (details.assignor !== null) votes.set(details.assignor, (votes.get(details.assignor) ?? 0) + 1)
    return [...votes].sort(([, some], [, others]) => others - some)[0]?.[0] ?? DEFAULT_ASSIGNOR
  }

  /** Ids of the topics that members have, or are to get. */
  get topicIds(): Iterable<string> {
    return this.#members
      .values()
      .flatMap(({ target, holding }) => [...target.keys(), ...holding.assigned.keys()])
  }

  get members(): Iterable<Readonly<ConsumerMember>> {
    return this.#members.values()
  }

  /** Counts everything as changed: nothing of the group is stored yet. */
  changeAll(): void {
    this.#changes.add({ part: 'group', memberId: '', value: { epoch: this.#epoch } })
    for (const { id: memberId, details, target, holding } of this.#members.values()) {
      this.#changes.add({ part: 'member', memberId, value: details })
      this.#changes.add({ part: 'target', memberId, value: target })
      this.#changes.add({ part: 'holding', memberId, value: holding })
    }
  }

  /** Returns the changes that must be stored before any member hears of them. */
  takeChanges(): readonly Change[] {
    return this.#changes.take()
  }

  /** Rebalances that have begun since the last call. */
  takeRebalances(): readonly Rebalance[] {
    return this.#rebalances.splice(0)
  }

  /** Takes back changes that could not be stored now. */
  giveBack(changes: readonly Change[]): void {
    this.#changes.giveBack(changes)
  }

  // Members.

  heartbeat(request: ConsumerHeartbeat, now: number): GroupError | HeartbeatAnswer {
    this.#sessionMs = request.sessionMs ?? this.#sessionMs
    const error = request.epoch === 0 ? this.#joinFault(request) : this.#heartbeatFault(request)
    if (error !== null) return error
    if (request.epoch < 0) return this.#leave(this.#members.get(request.memberId)!, request.epoch, now)

    const count = this.#members.size
    const member = request.epoch === 0 ? this.#joining(request) : this.#members.get(request.memberId)!
    // A member that joins tells all its details. Details that a static member told before its restart do not count any more.
    const said = request.epoch === 0 ? { ...NO_DETAILS, ...request.details } : request.details
    const hasNewWish = this.#learn(member, said)
    if (this.#members.size > count) this.#shareOut('joined', [member])
    else if (hasNewWish) this.#shareOut('subscriptionChanged', [member])
    else if (!this.#areTopicsShared()) this.#shareOut('topicsChanged')

    const before = member.holding.assigned
    this.#isHeard(member, now)
    this.#advance(member, request, hasNewWish, now)
    const { epoch, assigned } = member.holding
    const hasChanged = !areSame(assigned, before)
    // Any answer may be lost. A member that was told only once would keep what it is to give up, and its group would wait for it.
    member.hasConfirmed =
      request.owned === null ? member.hasConfirmed && !hasChanged : areSame(request.owned, assigned)
    const isDue = request.epoch === 0 || request.asksForAll || hasChanged || !member.hasConfirmed
    return { epoch, assigned: isDue ? assigned : null }
  }

  #joinFault({ memberId, instanceId, details }: Omit<ConsumerHeartbeat, 'epoch'>): GroupError | null {
    const { assignor = null, classic = null } = details
    const known = this.#instance(instanceId)
    const isInUse = known !== undefined && known.id !== memberId && known.holding.epoch !== AWAY
    // Members of the classic protocol do not say that they are away. So the last member that joins with an instance id gets it.
    if (isInUse && classic === null && known.details.classic === null) return 'UNRELEASED_INSTANCE_ID'
    return assignor !== null && !Object.hasOwn(ASSIGNORS, assignor) ? 'UNSUPPORTED_ASSIGNOR' : null
  }

  #heartbeatFault({ memberId, instanceId, epoch, owned }: ConsumerHeartbeat): GroupError | null {
    const member = this.#members.get(memberId)
    const known = this.#instance(instanceId)
    if (known !== undefined && known !== member) return 'FENCED_INSTANCE_ID'
    if (member === undefined || (instanceId !== null && known === undefined)) return 'UNKNOWN_MEMBER_ID'
    const { holding } = member
    if (epoch < 0 || epoch === holding.epoch) return null
    // The member names its previous epoch if the answer with the newer one was lost.
    const isRepeated =
      epoch === holding.previousEpoch && owned !== null && without(owned, holding.assigned).size === 0
    return isRepeated ? null : 'FENCED_MEMBER_EPOCH'
  }

  #instance(instanceId: string | null): ConsumerMember | undefined {
    if (instanceId === null) return undefined
    return [...this.#members.values()].find(({ details }) => details.instanceId === instanceId)
  }

  /** Returns a new member, or one that begins again. A static member has what it had before it was away. */
  #joining({ memberId: id, instanceId }: Pick<ConsumerHeartbeat, 'memberId' | 'instanceId'>): ConsumerMember {
    const before = this.#members.get(id) ?? this.#instance(instanceId)
    if (before !== undefined && before.id === id && before.holding.epoch !== AWAY) return before
    if (before !== undefined) this.#remove(before)
    const member = { ...newConsumerMember(id), ...before, id }
    this.#members.set(id, member)
    this.#changes.add({ part: 'member', memberId: id, value: member.details })
    this.#setTarget(member, member.target)
    this.#setHolding(member, { ...member.holding, epoch: 0, revoking: NO_PARTITIONS })
    return member
  }

  /** Notes the details that a member has told. Returns whether it wants other partitions. */
  #learn(member: ConsumerMember, said: ConsumerHeartbeat['details']): boolean {
    const before = member.details
    const isNew = Object.entries(said).some(([name, value]) => value !== before[name as keyof typeof said])
    if (isNew) {
      member.details = { ...before, ...said }
      this.#changes.add({ part: 'member', memberId: member.id, value: member.details })
    }
    return wantsOthers(before, member.details)
  }

  #leave(member: ConsumerMember, epoch: number, now: number): HeartbeatAnswer {
    if (epoch === AWAY && member.details.instanceId !== null) {
      this.#isHeard(member, now)
      member.actsUntil = NEVER
      this.#setHolding(member, { ...member.holding, epoch, revoking: NO_PARTITIONS })
    } else this.#removeAll([member], 'left')
    return { epoch, assigned: null }
  }

  /** Returns why the caller may not commit offsets; null: it may. The request counts as a sign of life. */
  commitFault(
    { memberId, generation }: Caller,
    now: number,
    partitions?: readonly PartitionById[],
  ): GroupError | null {
    // These callers are administrators, and consumers that use a group only to store offsets.
    if (generation < 0 && this.#members.size === 0) return null
    const member = this.#members.get(memberId)
    if (member === undefined) return 'UNKNOWN_MEMBER_ID'
    const stale = member.details.classic === null ? 'STALE_MEMBER_EPOCH' : 'ILLEGAL_GENERATION'
    // A commit that crossed a change of the epoch counts for the partitions that the member has had ever since (KIP-1251).
    const isStillOwner = ({ topicId, partition }: PartitionById): boolean =>
      (member.heldSince.get(`${topicId} ${partition}`) ?? NEVER) <= generation
    const isLate =
      generation < member.holding.epoch && member.details.classic === null && partitions?.every(isStillOwner)
    if (generation !== member.holding.epoch && !isLate) return stale
    this.#isHeard(member, now)
    return null
  }

  // Members of the classic protocol.

  /** Returns the generation in which the member is. */
  join({ memberId, isNew, details, owned }: ClassicJoin, now: number): GroupError | number {
    const { instanceId, classic } = details
    const known = this.#instance(instanceId)
    if (!isNew && known !== undefined && known.id !== memberId) return 'FENCED_INSTANCE_ID'
    const others = [...this.#members.values()].filter(
      member => member.id !== memberId && (instanceId === null || member.details.instanceId !== instanceId),
    )
    const protocols = others.flatMap(member =>
      member.details.classic === null ? [] : [member.details.classic.protocols],
    )
    if (commonProtocols([classic.protocols, ...protocols]).length === 0) return 'INCONSISTENT_GROUP_PROTOCOL'

    const answer = this.heartbeat({ memberId, instanceId, epoch: 0, details, owned, asksForAll: true }, now)
    return typeof answer === 'string' ? answer : answer.epoch
  }

  /** Returns the partitions that the member has from now on. */
  sync(caller: Caller, now: number): GroupError | Partitions {
    const error = this.#callerFault(caller)
    if (error !== null) return error
    const member = this.#members.get(caller.memberId)!
    this.#isHeard(member, now)
    const { revoking, assigned } = member.holding
    return revoking.size === 0 && this.#isBehind(member) ? 'REBALANCE_IN_PROGRESS' : assigned
  }

  /** Null: all is well. */
  classicHeartbeat(caller: Caller, now: number): GroupError | null {
    const error = this.#callerFault(caller)
    if (error !== null) return error
    const member = this.#members.get(caller.memberId)!
    this.#isHeard(member, now)
    if (!this.#areTopicsShared()) this.#shareOut('topicsChanged')
    if (!this.#isBehind(member)) return null
    member.actsUntil = Math.min(member.actsUntil, now + member.details.rebalanceTimeoutMs)
    return 'REBALANCE_IN_PROGRESS'
  }

  #callerFault({ memberId, instanceId, generation }: Caller): GroupError | null {
    const known = this.#instance(instanceId)
    const member = this.#members.get(memberId)
    if (known !== undefined && known !== member) return 'FENCED_INSTANCE_ID'
    if (member === undefined || member.details.classic === null) return 'UNKNOWN_MEMBER_ID'
    return generation === member.holding.epoch ? null : 'ILLEGAL_GENERATION'
  }

  /** True if the member could take its next step now. */
  #isBehind({ id, target, holding }: ConsumerMember): boolean {
    if (holding.epoch !== this.#epoch || holding.revoking.size > 0) return true
    const isFree = this.#holders.isFreeFor.bind(this.#holders, id)
    return filtered(without(target, holding.assigned), isFree).size > 0
  }

  /** Removes a member. An administrator gives the instance id without a member id. Null: it is removed. */
  leave({ memberId, instanceId, reason }: LeaveRequest): GroupError | null {
    const known = this.#instance(instanceId)
    if (memberId !== '' && known !== undefined && known.id !== memberId) return 'FENCED_INSTANCE_ID'
    const member = this.#members.get(memberId) ?? known
    if (member === undefined) return 'UNKNOWN_MEMBER_ID'
    this.#removeAll([member], memberId === '' ? 'removed' : 'left', reason)
    return null
  }

  // Time.

  /** Time at which {@link pass} is to be called next. */
  get deadline(): number {
    return Math.min(
      NEVER,
      ...Array.from(this.#members.values(), each => Math.min(each.heardUntil, each.actsUntil)),
    )
  }

  /** Removes members that were silent for too long, or did not do in time what they were asked for. */
  pass(now: number): void {
    const gone = [...this.#members.values()].filter(each => Math.min(each.heardUntil, each.actsUntil) <= now)
    this.#removeAll(
      gone,
      gone.some(({ heardUntil }) => heardUntil <= now) ? 'sessionExpired' : 'rebalanceTimeout',
    )
  }

  #isHeard(member: ConsumerMember, now: number): void {
    member.heardUntil = now + (member.details.classic?.sessionTimeoutMs ?? this.#sessionMs)
  }

  // Partitions.

  #removeAll(members: readonly ConsumerMember[], cause: RebalanceCause, reason?: string | null): void {
    for (const member of members) this.#remove(member)
    if (members.length > 0) this.#shareOut(cause, members, reason)
  }

  #remove(member: ConsumerMember): void {
    const { id: memberId } = member
    assert(
      this.#members.get(memberId) === member,
      'a member is removed once, or it would free the partitions of another',
    )
    this.#members.delete(memberId)
    this.#holders.hasNot(memberId, allOf(member))
    for (const part of ['member', 'target', 'holding'] as const)
      this.#changes.add({ part, memberId, value: null })
  }

  /** True if the targets have exactly the partitions that members want. */
  #areTopicsShared(): boolean {
    const { version } = this.#topics
    if (version === this.#topicsVersion) return true
    const sizes = sizesOf(this.#subscribers())
    const targets = Array.from(this.#members.values(), ({ target }) => target)
    const isShared =
      targets.every(target => [...target.keys()].every(topicId => sizes.has(topicId))) &&
      sum(targets.map(countOf)) === sum(sizes.values())
    if (isShared) this.#topicsVersion = version
    return isShared
  }

  /** Assigns all partitions: the group gets a new epoch, and each member a target for it. */
  #shareOut(
    cause: RebalanceCause,
    members: readonly ConsumerMember[] = [],
    reason: string | null = null,
  ): void {
    this.#rebalances.push({ cause, generation: this.#epoch, members, reason })
    this.#epoch += 1
    this.#changes.add({ part: 'group', memberId: '', value: { epoch: this.#epoch } })
    // The version is read before the topics: it may change while they are read.
    this.#topicsVersion = this.#topics.version
    const targets = ASSIGNORS[this.assignor]!(this.#subscribers())
    for (const member of this.#members.values()) {
      const target = targets.get(member.id) ?? NO_PARTITIONS
      if (!areSame(member.target, target)) this.#setTarget(member, target)
    }
  }

  /** Returns what each member wants, in an order that does not depend on who came first. */
  #subscribers(): readonly Subscriber[] {
    const members = [...this.#members.values()].sort((a, b) => (nameOf(a) < nameOf(b) ? -1 : 1))
    const wishes = new Map<string, Sizes>()
    return members.map(({ id, details, target }) => {
      const wish = JSON.stringify([details.topicNames, details.pattern, details.pattern && details.viewer])
      const topics = wishes.get(wish) ?? this.#topicsFor(details)
      wishes.set(wish, topics)
      return { id, topics, before: target }
    })
  }

  #topicsFor({ topicNames, pattern, viewer }: ConsumerDetails): Sizes {
    const names = [
      ...topicNames,
      ...(pattern === null ? [] : this.#topics.matching(pattern, this.topicIds, viewer)),
    ]
    const topics = names.flatMap(name => this.#topics.named(name) ?? [])
    return new Map(topics.map(({ id, partitions }) => [id, partitions]))
  }

  #isSettled({ holding, target }: ConsumerMember): boolean {
    const { epoch, revoking, assigned } = holding
    if (epoch === AWAY) return true
    return epoch === this.#epoch && revoking.size === 0 && countOf(assigned) === countOf(target)
  }

  #advance(
    member: ConsumerMember,
    said: Pick<ConsumerHeartbeat, 'epoch' | 'owned'>,
    hasNewWish: boolean,
    now: number,
  ): void {
    if (!this.#isSettled(member)) {
      const isFree = this.#holders.isFreeFor.bind(this.#holders, member.id)
      const wanted = hasNewWish ? () => this.#topicsFor(member.details) : null
      const next = nextHolding(member, this.#epoch, said, isFree, wanted)
      if (next.revoking.size > 0 && next !== member.holding)
        member.actsUntil = now + member.details.rebalanceTimeoutMs
      if (!isSameHolding(next, member.holding)) this.#setHolding(member, next)
    }
    if (member.holding.revoking.size === 0) member.actsUntil = NEVER
  }

  #setTarget(member: ConsumerMember, target: Partitions): void {
    member.target = target
    this.#changes.add({ part: 'target', memberId: member.id, value: target })
  }

  #setHolding(member: ConsumerMember, holding: Holding): void {
    this.#holders.hasNot(member.id, allOf(member))
    member.holding = holding
    member.heldSince = heldSinceOf(member)
    this.#holders.has(member.id, allOf(member))
    this.#changes.add({ part: 'holding', memberId: member.id, value: holding })
  }
}

function nameOf({ id, details }: ConsumerMember): string {
  return details.instanceId ?? id
}

/** Returns the partitions that the member holds, including those that it still has to give up. */
function allOf({ holding }: ConsumerMember): Partitions {
  return joined(holding.assigned, holding.revoking)
}

/** Notes the epoch for partitions that the member has got just now, and forgets those that it has given up. */
function heldSinceOf(member: ConsumerMember): Map<string, number> {
  const keys = [...allOf(member)].flatMap(([topicId, some]) =>
    Array.from(some, partition => `${topicId} ${partition}`),
  )
  return new Map(keys.map(key => [key, member.heldSince.get(key) ?? member.holding.epoch]))
}

function isSameHolding(some: Holding, other: Holding): boolean {
  return (
    some.epoch === other.epoch &&
    areSame(some.assigned, other.assigned) &&
    areSame(some.revoking, other.revoking)
  )
}

function sum(numbers: Iterable<number>): number {
  return Iterator.from(numbers).reduce((all, each) => all + each, 0)
}
