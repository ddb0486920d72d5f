import type { HeartbeatAnswer, Topics } from '../consumer/messages.ts'
import { areSame, NO_PARTITIONS, type Partitions } from '../consumer/partitions.ts'
import { assignShares, type SubscribedTopic } from './assignment.ts'

export const JOINING = 0
export const LEAVING = -1
/** As in Kafka, so that the first member gets epoch 2. */
export const FIRST_EPOCH = 1

/** A member, as it is stored. Its partitions follow from the subscriptions of all. */
export type ShareMember = {
  readonly epoch: number
  /** The epoch that it has named last. It still has that one if an answer was lost. */
  readonly previousEpoch: number
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly subscribedTopicNames: readonly string[]
}

export type ShareHeartbeat = Pick<ShareMember, 'clientId' | 'clientHost'> & {
  readonly memberId: string
  readonly epoch: number
  /** Null: as before. */
  readonly rackId: string | null
  readonly subscribedTopicNames: readonly string[] | null
  readonly sessionMs: number
  readonly membersMax: number
}

/** What is to be stored. `members`: those that change; null removes one. */
export type MembersChange = {
  readonly epoch: number
  readonly members: readonly (readonly [id: string, member: ShareMember | null])[]
}

export type HeartbeatError = 'UNKNOWN_MEMBER_ID' | 'FENCED_MEMBER_EPOCH' | 'GROUP_MAX_SIZE_REACHED'

/** `told`: what it knows if it has got all answers; null: this coordinator has given it none. */
type Session = { endsAt: number; told: { readonly epoch: number; readonly assigned: Partitions } | null }

type Assignment = {
  readonly epoch: number
  readonly topicsVersion: number
  /** Names the subscribed topics and their sizes. */
  readonly signature: string
  readonly partitions: ReadonlyMap<string, Partitions>
}

/**
 * The members of a share group (KIP-932). Partitions are not exclusive, so none is ever revoked, and there is no rebalance.
 * Steps return their change. It takes effect when the caller has written it, and calls {@link setMember}.
 */
export class ShareGroup {
  /** Grows when the subscriptions change, or the topics that they name. */
  epoch = FIRST_EPOCH
  readonly #members = new Map<string, ShareMember>()
  readonly #sessions = new Map<string, Session>()
  #assignment: Assignment | null = null

  get members(): ReadonlyMap<string, ShareMember> {
    return this.#members
  }

  get state(): 'Empty' | 'Stable' {
    return this.#members.size === 0 ? 'Empty' : 'Stable'
  }

  setMember(id: string, member: ShareMember | null): void {
    if (member !== null) this.#members.set(id, member)
    else {
      this.#members.delete(id)
      this.#sessions.delete(id)
    }
  }

  /** Gives each member a whole session: it could not reach this coordinator before. */
  beginSessions(endsAt: number): void {
    for (const id of this.#members.keys()) this.#sessions.set(id, { endsAt, told: null })
  }

  /** Lets the session of a member last longer: the clock is about to leap, and the member does not know it. */
  extendSession(id: string, ms: number): void {
    const session = this.#sessions.get(id)
    if (session !== undefined) session.endsAt += ms
  }

  /** Judges a heartbeat. {@link answer} follows when the change has taken effect. */
  heartbeat(request: ShareHeartbeat, topics: Topics): MembersChange | HeartbeatError {
    const { memberId, epoch: named, clientId, clientHost } = request
    const known = this.#members.get(memberId)
    if (known === undefined && named !== JOINING) return 'UNKNOWN_MEMBER_ID'
    if (named === LEAVING) return { epoch: this.epoch + 1, members: [[memberId, null]] }
    if (known === undefined && this.#members.size >= request.membersMax) return 'GROUP_MAX_SIZE_REACHED'
    if (named !== JOINING && named !== known!.epoch && named !== known!.previousEpoch)
      return 'FENCED_MEMBER_EPOCH'

    const before = known?.subscribedTopicNames ?? []
    const subscribedTopicNames = request.subscribedTopicNames
      ? [...new Set(request.subscribedTopicNames)].sort()
      : before
    const isSame = known !== undefined && areEqual(before, subscribedTopicNames) && !this.#haveChanged(topics)
    const epoch = isSame ? this.epoch : this.epoch + 1
    const rackId = request.rackId ?? known?.rackId ?? null
    const isStored =
      isSame &&
      known.epoch === epoch &&
      known.rackId === rackId &&
      known.clientId === clientId &&
      known.clientHost === clientHost
    const member = { epoch, previousEpoch: named, rackId, clientId, clientHost, subscribedTopicNames }
    return { epoch, members: isStored ? [] : [[memberId, member]] }
  }

  /** Answers a heartbeat, and extends the session of its member. */
  answer(request: ShareHeartbeat, topics: Topics, now: number): HeartbeatAnswer {
    const { memberId, epoch: named, sessionMs } = request
    const member = this.#members.get(memberId)
    if (member === undefined) return { epoch: LEAVING, assigned: null }

    const session = this.#sessions.get(memberId) ?? { endsAt: 0, told: null }
    this.#sessions.set(memberId, session)
    const assigned = this.assignmentOf(memberId, topics)
    const isKnown =
      session.told?.epoch === named &&
      request.subscribedTopicNames === null &&
      (session.told.assigned === assigned || areSame(session.told.assigned, assigned))
    session.endsAt = now + sessionMs
    session.told = { epoch: member.epoch, assigned }
    return { epoch: member.epoch, assigned: isKnown ? null : assigned }
  }

  /** The time at which the first session ends. */
  get deadline(): number {
    return this.#sessions.values().reduce((first, { endsAt }) => Math.min(first, endsAt), Infinity)
  }

  /** Returns the change that removes the members whose sessions have ended. */
  expire(now: number): MembersChange {
    const members = [...this.#sessions].flatMap(([id, { endsAt }]) =>
      endsAt <= now ? [[id, null] as const] : [],
    )
    return { epoch: members.length === 0 ? this.epoch : this.epoch + 1, members }
  }

  /** Returns the partitions of a member in the present epoch. */
  assignmentOf(memberId: string, topics: Topics): Partitions {
    if (this.#assignment?.epoch !== this.epoch) {
      const subscribed = this.#subscribed(topics)
      this.#assignment = {
        epoch: this.epoch,
        topicsVersion: topics.version,
        signature: signatureOf(subscribed),
        partitions: assignShares(subscribed),
      }
    }
    return this.#assignment.partitions.get(memberId) ?? NO_PARTITIONS
  }

  /** True if a subscribed topic was created, deleted or extended since the assignment of this epoch. */
  #haveChanged(topics: Topics): boolean {
    const made = this.#assignment
    if (made?.epoch !== this.epoch || made.topicsVersion === topics.version) return false
    if (made.signature !== signatureOf(this.#subscribed(topics))) return true
    this.#assignment = { ...made, topicsVersion: topics.version }
    return false
  }

  /** In an order that each coordinator finds again. */
  #subscribed(topics: Topics): SubscribedTopic[] {
    const byName = new Map<string, string[]>()
    for (const id of [...this.#members.keys()].sort())
      for (const name of this.#members.get(id)!.subscribedTopicNames) {
        if (!byName.has(name)) byName.set(name, [])
        byName.get(name)!.push(id)
      }
    return [...byName.keys()].sort().flatMap(name => {
      const topic = topics.named(name)
      return topic === undefined ? [] : { ...topic, members: byName.get(name)! }
    })
  }
}

function signatureOf(topics: readonly SubscribedTopic[]): string {
  return topics.map(({ id, partitions }) => `${id} ${partitions}`).join()
}

function areEqual(some: readonly string[], others: readonly string[]): boolean {
  return some === others || (some.length === others.length && some.every((one, i) => one === others[i]))
}
