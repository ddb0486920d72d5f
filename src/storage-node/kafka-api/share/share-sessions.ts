import type { TopicIdPartition } from '../../../shared/base/topic-partition.ts'
import type { Client } from '../../../shared/io/request-client.ts'
import { clusterNumber } from '../../../shared/metadata/cluster-config.ts'
import { INT32_MAX } from '../../../shared/metadata/config-rule.ts'
import type { ApiError } from '../../../shared/protocol/kafka/apis/api.ts'
import { CLOSES_SESSION } from '../../../shared/protocol/kafka/apis/share-groups.ts'
import { shareName } from '../../coordinators/groups/share/share-groups.ts'
import type { ShareLeaders } from '../../share-groups/share-leaders.ts'
import type { Consumer } from '../../shares/job.ts'
import { refusal } from '../admin/controller-change.ts'

/** What one member fetches at this broker. */
export class ShareSession {
  readonly group: string
  readonly holder: Consumer
  /** The connection with which it ends. */
  readonly client: Client
  /** The epoch of its next request. */
  epoch = 1
  /** The partitions that it fetches, by {@link shareName}. */
  readonly partitions = new Map<string, TopicIdPartition>()
  /** The partitions in which its member may hold locks, also those that it fetches no more. */
  readonly locked: Map<string, TopicIdPartition>
  /** The fetch that is not answered yet. One that finds another here has been superseded, and hands out nothing. */
  fetch: { readonly call: string; wake: () => void } | null = null

  constructor(group: string, memberId: string, client: Client, before: ShareSession | undefined) {
    this.group = group
    this.holder = { name: memberId, isSession: true }
    this.client = client
    this.locked = before?.locked ?? new Map()
  }

  noteLocks(place: TopicIdPartition): void {
    this.locked.set(shareName(place), place)
  }

  supersedeFetch(): void {
    const { fetch } = this
    this.fetch = null
    fetch?.wake()
  }
}

/** The share sessions at this broker. Epoch 0 opens one, each request counts it up, and -1 or the end of its connection closes it. */
export class ShareSessions {
  readonly #delivery: ShareLeaders
  readonly #partitionsMax: number
  readonly #sessions = new Map<string, ShareSession>()
  readonly #ofClients = new WeakMap<Client, Set<ShareSession>>()
  #partitions = 0
  #calls = 0

  /** `partitionsMax`: of all sessions together. */
  constructor(delivery: ShareLeaders, partitionsMax: number) {
    this.#delivery = delivery
    this.#partitionsMax = partitionsMax
  }

  /** Returns a name for one fetch. Locks of sessions end with their leader, so it need not be unique beyond this process. */
  newCall(): string {
    return (++this.#calls).toString(36)
  }

  /** Opens a session. It replaces one that the member has, and takes over its locks. */
  open(group: string, memberId: string, client: Client): ShareSession | ApiError {
    // A late request of a connection that has ended must not replace the session of the next one.
    if (!client.isOpen) return NOT_FOUND
    const before = this.#sessions.get(keyOf(group, memberId))
    const max = clusterNumber(this.#delivery.broker.clusterView.image.cluster.config, SESSIONS_MAX)
    if (before === undefined && this.#sessions.size >= max)
      return refusal(
        'SHARE_SESSION_LIMIT_REACHED',
        `this broker has ${max} share sessions; raise ${SESSIONS_MAX}`,
      )

    if (before !== undefined) this.#remove(before)
    const session = new ShareSession(group, memberId, client, before)
    this.#sessions.set(keyOf(group, memberId), session)
    this.#sessionsOf(client).add(session)
    return session
  }

  #sessionsOf(client: Client): Set<ShareSession> {
    const known = this.#ofClients.get(client)
    if (known !== undefined) return known
    const sessions = new Set<ShareSession>()
    this.#ofClients.set(client, sessions)
    client.whenClosed?.(() => {
      for (const session of sessions) void this.close(session)
    })
    return sessions
  }

  /** Returns the session of a request that does not open one, and counts its epoch up. */
  resume(group: string, memberId: string, epoch: number): ShareSession | ApiError {
    const session = this.#sessions.get(keyOf(group, memberId))
    if (session === undefined) return NOT_FOUND
    if (epoch === CLOSES_SESSION) return session
    if (epoch !== session.epoch)
      return refusal(
        'INVALID_SHARE_SESSION_EPOCH',
        `the request has epoch ${epoch}; expected ${session.epoch}`,
      )
    session.epoch = epoch === INT32_MAX ? 1 : epoch + 1
    return session
  }

  /** Changes what a session fetches. If there is no memory for that, the session is closed, and the error is returned. */
  update(
    session: ShareSession,
    added: readonly TopicIdPartition[],
    forgotten: readonly TopicIdPartition[],
  ): ApiError | null {
    const { partitions } = session
    this.#partitions -= partitions.size
    for (const place of added) partitions.set(shareName(place), place)
    for (const place of forgotten) partitions.delete(shareName(place))
    this.#partitions += partitions.size
    if (this.#partitions <= this.#partitionsMax) return null
    void this.close(session)
    return refusal(
      'SHARE_SESSION_LIMIT_REACHED',
      `the share sessions of this broker would have more than ${this.#partitionsMax} partitions; raise its --memory`,
    )
  }

  /** Ends a session and its locks. Resolves when that is committed, or has failed: the locks then end with their leader. */
  async close(session: ShareSession): Promise<void> {
    const { group, holder, fetch } = session
    if (this.#sessions.get(keyOf(group, holder.name)) !== session) return
    this.#remove(session)
    const shares = [...session.locked.values()].flatMap(
      place => this.#delivery.loaded({ group, ...place }) ?? [],
    )
    const committing = shares.map(share => {
      // The member has not got these jobs, so their attempts do not count.
      if (fetch !== null)
        share.partition.giveBack(owner => owner.isSession && owner.call === fetch.call, share.now)
      share.partition.endSession(holder.name, share.now)
      return share.commit()
    })
    await Promise.all(committing)
  }

  #remove(session: ShareSession): void {
    this.#sessions.delete(keyOf(session.group, session.holder.name))
    this.#ofClients.get(session.client)!.delete(session)
    this.#partitions -= session.partitions.size
    session.partitions.clear()
    session.supersedeFetch()
  }
}

const SESSIONS_MAX = 'group.share.max.share.sessions'
const NOT_FOUND = refusal(
  'SHARE_SESSION_NOT_FOUND',
  'the member has no share session here; epoch 0 opens one',
)

function keyOf(group: string, memberId: string): string {
  return `${memberId.length} ${memberId}${group}`
}
