import { assert } from '../../../shared/base/assert.ts'
import type { Rebalance, RebalanceCause } from '../rebalance.ts'
import { Answers } from './answers.ts'
import { type Joined, joinFault } from './join-fault.ts'
import {
  detailsOf,
  electProtocol,
  endOf,
  instanceOf,
  type Member,
  NOTHING,
  newMember,
  protocolOf,
  sameProtocols,
  storedMember,
} from './member.ts'
import type {
  Answer,
  Caller,
  GroupError,
  JoinAnswer,
  JoinRequest,
  LeaveRequest,
  StoredGroup,
  SyncRequest,
} from './messages.ts'

/** States of a classic group, named as in Kafka. */
export type GroupState = 'Empty' | 'PreparingRebalance' | 'CompletingRebalance' | 'Stable'

const NEVER = Number.POSITIVE_INFINITY
/** Minimum time by which a rebalance is prolonged if no member has joined. */
const AGAIN_MS = 1_000
/** Maximum time that a new member waits for its first answer. It cannot send heartbeats, so its client may be gone. */
const NEW_MEMBER_MS = 300_000

/**
 * A consumer group of Kafka's classic protocol, as a value: times are arguments, in milliseconds of one clock, and requests that wait are
 * tickets.
 *
 * ```
 * Empty --join--> PreparingRebalance --all have joined--> CompletingRebalance --assignments are stored--> Stable
 *                        ^                                        |                                       |
 *                        +-------- somebody joins, leaves, is not heard, or wants other partitions --------+
 * ```
 *
 * Each rebalance starts a generation, which members name in all their requests. The members assign partitions
 * themselves: one of them, the leader of the group, decides who gets what.
 */
export class Group {
  readonly #members = new Map<string, Member>()
  /** Member ids that were given to clients which have not joined with them yet. The value is the time when the id expires. */
  readonly #pending = new Map<string, number>()
  /** Time that the first rebalance of an empty group waits for more members. */
  readonly #initialDelayMs: number
  #state: GroupState = 'Empty'
  #generation = 0
  #protocolType: string | null = null
  #protocol: string | null = null
  #leader: string | null = null
  #rebalanceStartedAt = 0
  /** The join phase of the rebalance does not end before this time, even if all have joined. */
  #waitsFor = 0
  /** Members that have not joined, or synced, by this time are removed. */
  #rebalanceDeadline = NEVER
  readonly #answers = new Answers()
  readonly #rebalances: Rebalance[] = []
  #isToStore = false
  /** The stored state that has the assignments of this rebalance. */
  #rebalanceResult: StoredGroup | null = null

  constructor(initialDelayMs: number) {
    this.#initialDelayMs = initialDelayMs
  }

  /** Restores a group that an earlier coordinator has stored. */
  static from({ members, ...stored }: StoredGroup, initialDelayMs: number, now: number): Group {
    const group = new Group(initialDelayMs)
    group.#generation = stored.generation
    group.#protocolType = stored.protocolType
    group.#protocol = stored.protocol
    group.#leader = stored.leader

    for (const { id, subscription, assignment, ...details } of members) {
      const protocols = [{ name: stored.protocol ?? '', metadata: subscription }]
      const member = { ...newMember(id, { ...details, protocols }), assignment }
      member.heardUntil = now + details.sessionTimeoutMs
      group.#members.set(id, member)
    }

    group.#state = members.length === 0 ? 'Empty' : 'Stable'
    if (members.length > 0 && stored.leader === null) group.#prepareRebalance(now, 'protocolChanged')
    return group
  }

  get state(): GroupState {
    return this.#state
  }

  /** True: the group has never had a member. */
  get isNew(): boolean {
    return this.#generation === 0 && this.#members.size === 0 && this.#pending.size === 0
  }

  get generation(): number {
    return this.#generation
  }

  get protocolType(): string {
    return this.#protocolType ?? ''
  }

  get protocol(): string {
    return this.#protocol ?? ''
  }

  get members(): Iterable<Readonly<Member>> {
    return this.#members.values()
  }

  /**
   * True if the rebalance waits for this member: it has not joined yet, or it leads the group and has not
   * assigned the partitions yet.
   */
  awaits({ id, joining, syncing }: Readonly<Member>): boolean {
    if (this.#state === 'PreparingRebalance') return joining === null
    return this.#state === 'CompletingRebalance' && id === this.#leader && syncing === null
  }

  /** Answers that are due since the last call. */
  takeAnswers(): readonly Answer[] {
    return this.#answers.take()
  }

  /** Rebalances that have begun since the last call. */
  takeRebalances(): readonly Rebalance[] {
    return this.#rebalances.splice(0)
  }

  /** Returns the state that must be stored now; null: nothing is new. Members that wait for it are answered when {@link stored} is called. */
  toStore(since: number): StoredGroup | null {
    if (!this.#isToStore) return null
    this.#isToStore = false
    const stored = this.storedForm(since)
    this.#answers.storing(stored)
    if (this.#state === 'CompletingRebalance') this.#rebalanceResult = stored
    return stored
  }

  /** `since`: the time when the state began, in epoch milliseconds. */
  storedForm(since: number): StoredGroup {
    return {
      since,
      generation: this.#generation,
      protocolType: this.protocolType,
      protocol: this.#protocol,
      leader: this.#leader,
      members: Array.from(this.#members.values(), member => storedMember(member, this.#protocol)),
    }
  }

  // Requests.

  join(request: JoinRequest, ticket: number, now: number): void {
    const error = joinFault(this.#joined, request)
    // A member that finds the group full has lost its place in it.
    if (error === 'GROUP_MAX_SIZE_REACHED')
      this.#leave({ memberId: request.memberId, instanceId: null }, now, 'removed')
    if (error !== null) return this.#answers.refuseJoin(ticket, request.memberId, error)

    const member = this.#members.get(request.memberId)
    if (member !== undefined) return this.#joinAgain(member, request, ticket, now)
    const before = request.memberId === '' ? instanceOf(this.#members, request.instanceId) : undefined
    if (before !== undefined) return this.#replace(before, request, ticket, now)

    if (request.memberId === '' && request.instanceId === null && request.asksForId) {
      this.#pending.set(request.newMemberId, now + request.sessionTimeoutMs)
      return this.#answers.refuseJoin(ticket, request.newMemberId, 'MEMBER_ID_REQUIRED')
    }

    this.#pending.delete(request.memberId)
    this.#add(newMember(request.memberId || request.newMemberId, detailsOf(request)), request, ticket, now)
  }

  get #joined(): Joined {
    return {
      members: this.#members,
      pending: this.#pending,
      protocolType: this.#protocolType,
      isRound: this.#state === 'PreparingRebalance',
    }
  }

  #add(member: Member, { protocolType, reason }: JoinRequest, ticket: number, now: number): void {
    assert(!this.#members.has(member.id), 'a member that is known joins again, and is not added')
    this.#protocolType = protocolType
    this.#members.set(member.id, member)
    member.joining = ticket
    member.isNew = true
    member.heardUntil = now + NEW_MEMBER_MS
    if (this.#state !== 'PreparingRebalance') return this.#prepareRebalance(now, 'joined', [member], reason)
    // The first rebalance of an empty group waits longer each time a member joins.
    if (now < this.#waitsFor) this.#waitsFor = Math.min(now + this.#initialDelayMs, this.#rebalanceDeadline)
    this.#maybeCompleteJoin(now)
  }

  #joinAgain(member: Member, request: JoinRequest, ticket: number, now: number): void {
    const isSame = sameProtocols(member.details.protocols, request.protocols)
    const goesOn =
      (this.#state === 'CompletingRebalance' && isSame) ||
      (this.#state === 'Stable' && isSame && member.id !== this.#leader)
    member.details = detailsOf(request)
    // A member that asks again has given up on its earlier request.
    if (member.joining !== null) this.#answers.refuseJoin(member.joining, member.id, 'UNKNOWN_MEMBER_ID')
    if (goesOn) return this.#answerJoin(member, ticket, now)
    member.joining = ticket
    if (this.#state === 'PreparingRebalance') this.#maybeCompleteJoin(now)
    else
      this.#prepareRebalance(now, isSame ? 'leaderRejoined' : 'subscriptionChanged', [member], request.reason)
  }

  /** Takes a static member back after a restart. It gets a new id, and keeps its partitions. */
  #replace(before: Member, request: JoinRequest, ticket: number, now: number): void {
    const member = { ...before, ...newMember(request.newMemberId, detailsOf(request)) }
    member.assignment = before.assignment

    if (before.joining !== null) this.#answers.refuseJoin(before.joining, before.id, 'FENCED_INSTANCE_ID')
    if (before.syncing !== null) this.#answers.refuseSync(before.syncing, 'FENCED_INSTANCE_ID')

    this.#members.delete(before.id)
    this.#members.set(member.id, member)
    const wasLeader = this.#leader === before.id
    if (wasLeader) this.#leader = member.id

    const all = Array.from(this.#members.values(), ({ details }) => details.protocols)
    if (this.#state === 'Stable' && electProtocol(all) === this.#protocol) {
      this.#isToStore = true
      this.#isHeard(member, now)
      this.#answers.whenStored({ ticket, join: this.#joinAnswer(member, wasLeader) })
      return
    }

    member.joining = ticket
    if (this.#state === 'PreparingRebalance') this.#maybeCompleteJoin(now)
    else this.#prepareRebalance(now, 'restarted', [member], request.reason)
  }

  sync(request: SyncRequest, ticket: number): void {
    const error = this.#callerFault(request) ?? this.#syncFault(request)
    if (error !== null) return this.#answers.refuseSync(ticket, error)

    const member = this.#members.get(request.memberId)!
    member.isAwaited = false
    if (this.#state === 'Stable') return this.#answerSync(member, ticket)

    // A member that asks again has given up on its earlier request.
    if (member.syncing !== null) this.#answers.refuseSync(member.syncing, 'UNKNOWN_MEMBER_ID')
    member.syncing = ticket
    if (member.id !== this.#leader) return

    const assignments = new Map(request.assignments.map(({ memberId, assignment }) => [memberId, assignment]))
    for (const each of this.#members.values()) each.assignment = assignments.get(each.id) ?? NOTHING
    this.#isToStore = true
  }

  #syncFault({ protocolType, protocol }: SyncRequest): GroupError | null {
    if (this.#state === 'PreparingRebalance') return 'REBALANCE_IN_PROGRESS'
    const isSame =
      (protocolType ?? this.#protocolType) === this.#protocolType &&
      (protocol ?? this.#protocol) === this.#protocol
    return isSame ? null : 'INCONSISTENT_GROUP_PROTOCOL'
  }

  /** Called when the state from {@link toStore} is stored. `isKept` is false if that failed: then clients get an error, and look for the coordinator. */
  stored(stored: StoredGroup, isKept: boolean, now: number): void {
    this.#answers.stored(stored, isKept)
    if (this.#rebalanceResult !== stored) return
    assert(this.#state !== 'PreparingRebalance', 'a new rebalance discards the assignments of the last')
    if (isKept) this.#state = 'Stable'
    for (const member of this.#members.values()) {
      if (member.syncing === null) continue
      if (isKept) this.#answerSync(member, member.syncing)
      else this.#answers.refuseSync(member.syncing, 'COORDINATOR_NOT_AVAILABLE')
      member.syncing = null
      this.#isHeard(member, now)
    }
    if (!isKept) this.#prepareRebalance(now, 'assignmentNotStored')
  }

  /** Null: all is well. */
  heartbeat(caller: Caller, now: number): GroupError | null {
    const error = this.#callerFault(caller)
    if (error !== null) return error
    this.#isHeard(this.#members.get(caller.memberId)!, now)
    return this.#state === 'PreparingRebalance' ? 'REBALANCE_IN_PROGRESS' : null
  }

  /** Returns why the caller may not commit offsets; null: it may. The request counts as a sign of life. */
  commitFault(caller: Caller, now: number, _partitions?: unknown): GroupError | null {
    // These callers are administrators, and consumers that use a group only to store offsets.
    if (caller.generation < 0 && this.#state === 'Empty') return null
    const error = this.#callerFault(caller)
    if (error !== null) return error
    this.#isHeard(this.#members.get(caller.memberId)!, now)
    return this.#state === 'CompletingRebalance' ? 'REBALANCE_IN_PROGRESS' : null
  }

  #callerFault({ memberId, instanceId, generation }: Caller): GroupError | null {
    const instance = instanceOf(this.#members, instanceId)
    if (instance !== undefined && instance.id !== memberId) return 'FENCED_INSTANCE_ID'
    if (!this.#members.has(memberId) || (instanceId !== null && instance === undefined))
      return 'UNKNOWN_MEMBER_ID'
    return generation === this.#generation ? null : 'ILLEGAL_GENERATION'
  }

  /** Removes a member. An administrator gives the instance id without a member id. Null: it is removed. */
  leave(request: LeaveRequest, now: number): GroupError | null {
    return this.#leave(request, now, request.memberId === '' ? 'removed' : 'left')
  }

  #leave(
    { memberId, instanceId, reason }: LeaveRequest,
    now: number,
    cause: RebalanceCause,
  ): GroupError | null {
    if (this.#pending.delete(memberId)) {
      this.#maybeCompleteJoin(now)
      return null
    }
    const instance = instanceOf(this.#members, instanceId)
    if (memberId !== '' && instance !== undefined && instance.id !== memberId) return 'FENCED_INSTANCE_ID'
    const member = instanceId === null ? this.#members.get(memberId) : instance
    if (member === undefined) return 'UNKNOWN_MEMBER_ID'
    this.#remove([member], now, cause, reason)
    return null
  }

  // Time.

  /** Time at which {@link pass} is to be called next. */
  get deadline(): number {
    let next = this.#nextLook()
    for (const until of this.#pending.values()) next = Math.min(next, until)
    for (const member of this.#members.values()) next = Math.min(next, endOf(member))
    return next
  }

  #nextLook(): number {
    if (this.#state === 'PreparingRebalance')
      return this.#haveAllJoined() ? this.#waitsFor : this.#rebalanceDeadline
    return [...this.#members.values()].some(({ isAwaited }) => isAwaited) ? this.#rebalanceDeadline : NEVER
  }

  pass(now: number): void {
    for (const [id, until] of this.#pending) if (until <= now) this.#pending.delete(id)
    // A new member may have waited for as long as it may when the join phase ends. It joins then.
    this.#maybeCompleteJoin(now)
    const silent = [...this.#members.values()].filter(one => endOf(one) <= now)
    const isOver = this.#state !== 'PreparingRebalance' && this.#rebalanceDeadline <= now
    const late = isOver ? [...this.#members.values()].filter(({ isAwaited }) => isAwaited) : []
    this.#remove(
      [...new Set([...silent, ...late])],
      now,
      silent.length > 0 ? 'sessionExpired' : 'rebalanceTimeout',
    )
  }

  #isHeard(member: Member, now: number): void {
    member.heardUntil = now + member.details.sessionTimeoutMs
  }

  // Rebalances.

  #remove(gone: readonly Member[], now: number, cause: RebalanceCause, reason?: string | null): void {
    if (gone.length === 0) return
    for (const { id, joining, syncing } of gone) {
      this.#members.delete(id)
      if (joining !== null) this.#answers.refuseJoin(joining, id, 'UNKNOWN_MEMBER_ID')
      if (syncing !== null) this.#answers.refuseSync(syncing, 'UNKNOWN_MEMBER_ID')
    }
    if (this.#state === 'PreparingRebalance') this.#maybeCompleteJoin(now)
    else this.#prepareRebalance(now, cause, gone, reason)
  }

  #prepareRebalance(
    now: number,
    cause: RebalanceCause,
    members: readonly Member[] = [],
    reason: string | null = null,
  ): void {
    assert(this.#state !== 'PreparingRebalance', 'a rebalance that is under way is not begun again')
    this.#rebalances.push({ cause, generation: this.#generation, members, reason })
    for (const member of this.#members.values()) {
      if (member.syncing === null) continue
      this.#answers.refuseSync(member.syncing, 'REBALANCE_IN_PROGRESS')
      member.syncing = null
      this.#isHeard(member, now)
    }
    this.#rebalanceResult = null
    this.#waitsFor = this.#state === 'Empty' ? now + this.#initialDelayMs : now
    this.#state = 'PreparingRebalance'
    this.#rebalanceStartedAt = now
    this.#maybeCompleteJoin(now)
  }

  #haveAllJoined(): boolean {
    return this.#pending.size === 0 && [...this.#members.values()].every(({ joining }) => joining !== null)
  }

  #maybeCompleteJoin(now: number): void {
    if (this.#state !== 'PreparingRebalance') return
    this.#rebalanceDeadline = this.#rebalanceStartedAt + this.#patienceMs()
    const isComplete = this.#haveAllJoined() && (now >= this.#waitsFor || this.#members.size === 0)
    if (isComplete || now >= this.#rebalanceDeadline) this.#completeJoin(now)
  }

  #patienceMs(): number {
    return Math.max(0, ...Array.from(this.#members.values(), ({ details }) => details.rebalanceTimeoutMs))
  }

  /**
   * Ends the join phase of a rebalance. Members that have not joined are removed, but not static ones: they
   * may be back before their sessions end.
   */
  #completeJoin(now: number): void {
    assert(this.#state === 'PreparingRebalance', 'a generation ends only in a rebalance')
    for (const { id, joining, details } of this.#members.values())
      if (joining === null && details.instanceId === null) this.#members.delete(id)

    const members = [...this.#members.values()]
    const joined = members.filter(({ joining }) => joining !== null)
    if (joined.length === 0 && members.length > 0) return this.#goOnWaiting(now)

    this.#generation += 1
    if (joined.length === 0) return this.#becomeEmpty()

    this.#protocol = electProtocol(members.map(({ details }) => details.protocols))
    if (!joined.some(({ id }) => id === this.#leader)) this.#leader = joined[0]!.id
    this.#state = 'CompletingRebalance'
    this.#rebalanceDeadline = now + this.#patienceMs()

    for (const member of joined) {
      this.#answerJoin(member, member.joining!, now)
      member.joining = null
      member.isAwaited = true
    }
  }

  /**
   * Prolongs a rebalance to which no member has come. Static members that are left keep their partitions
   * until their sessions end.
   */
  #goOnWaiting(now: number): void {
    this.#waitsFor = now
    this.#rebalanceStartedAt = now
    this.#rebalanceDeadline = now + Math.max(this.#patienceMs(), AGAIN_MS)
  }

  #becomeEmpty(): void {
    assert(this.#members.size === 0, 'an empty group has no members')
    this.#state = 'Empty'
    this.#protocol = null
    this.#leader = null
    this.#isToStore = true
  }

  // Answers.

  #answerJoin(member: Member, ticket: number, now: number): void {
    member.isNew = false
    this.#isHeard(member, now)
    this.#answers.push({ ticket, join: this.#joinAnswer(member) })
  }

  #joinAnswer(member: Member, skipsAssignment = false): JoinAnswer {
    const isLeader = member.id === this.#leader
    const members = Array.from(isLeader ? this.#members.values() : [], ({ id, details }) => ({
      memberId: id,
      instanceId: details.instanceId,
      metadata: protocolOf(details.protocols, this.#protocol),
    }))
    return {
      error: null,
      memberId: member.id,
      generation: this.#generation,
      members,
      skipsAssignment,
      protocolType: this.#protocolType,
      protocol: this.#protocol,
      leader: this.#leader!,
    }
  }

  #answerSync({ assignment }: Member, ticket: number): void {
    const sync = { error: null, protocolType: this.#protocolType, protocol: this.#protocol, assignment }
    this.#answers.push({ ticket, sync })
  }
}
