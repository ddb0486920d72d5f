import type { Timer } from '../../../../shared/io/clock.ts'
import type { ShareRecord } from '../../../../shared/protocol/kafka/group-records.ts'
import type { HeartbeatAnswer } from '../../../groups/consumer/messages.ts'
import {
  type HeartbeatError,
  JOINING,
  type MembersChange,
  ShareGroup,
  type ShareHeartbeat,
} from '../../../groups/share/share-group.ts'
import type { CreationError, ShareError, ShareGroups, ShareGroupsParts } from './share-groups.ts'

/** Time between two attempts to remove members while nothing can be written. */
const RETRY_MS = 1_000

/** The members of the share groups in one partition of `__consumer_offsets`. They are stored, and so outlive their coordinator. */
export class ShareMembers {
  readonly #groups: ShareGroups
  readonly #parts: Pick<ShareGroupsParts, 'clock' | 'topics' | 'log'>
  /** One timer for all groups. If it fires too early it only sets the next one, so a heartbeat needs no new timer. */
  #timer: { readonly at: number; readonly timer: Timer } | null = null
  #isOver = false

  constructor(groups: ShareGroups, parts: Pick<ShareGroupsParts, 'clock' | 'topics' | 'log'>) {
    this.#groups = groups
    this.#parts = parts
  }

  loaded(sessionMsOf: (id: string) => number): void {
    const now = this.#parts.clock.monotonic()
    for (const group of this.#groups.groups) {
      group.beginSessions(now + sessionMsOf(group.id))
      this.#wakeAt(group.deadline)
    }
  }

  resign(): void {
    this.#isOver = true
    this.#timer?.timer.cancel()
  }

  /** A member joins, lives or leaves. The first one makes the group. */
  async heartbeat(
    id: string,
    request: ShareHeartbeat,
  ): Promise<HeartbeatAnswer | HeartbeatError | CreationError | ShareError> {
    const { clock, topics, log } = this.#parts
    const known = this.#groups.group(id)
    if (known === undefined) {
      const fault = request.epoch === JOINING ? this.#groups.creationFault(id) : 'GROUP_ID_NOT_FOUND'
      if (fault !== null) return fault
    }
    const change = (known ?? new ShareGroup()).heartbeat(request, topics)
    if (typeof change === 'string') return change

    const committing = this.#groups.append(recordsOf(id, change))
    if (committing === null) return log.whyNot
    const now = clock.monotonic()
    const answer = this.#groups.group(id)!.answer(request, topics, now)
    this.#wakeAt(now + request.sessionMs)
    return (await committing) ? answer : log.whyNot
  }

  #wakeAt(at: number): void {
    if (this.#isOver || at >= (this.#timer?.at ?? Number.POSITIVE_INFINITY)) return
    const { clock } = this.#parts
    this.#timer?.timer.cancel()
    this.#timer = { at, timer: clock.timer(Math.max(0, at - clock.monotonic()), () => this.#expire()) }
  }

  #expire(): void {
    this.#timer = null
    const now = this.#parts.clock.monotonic()
    for (const group of this.#groups.groups) {
      const records = recordsOf(group.id, group.expire(now))
      if (records.length > 0) void this.#groups.append(records)
      this.#wakeAt(Math.max(group.deadline, now + RETRY_MS))
    }
  }
}

function recordsOf(group: string, { epoch, members }: MembersChange): ShareRecord[] {
  if (members.length === 0) return []
  return [
    { kind: 'shareGroup', key: { group }, value: { epoch } },
    ...members.map(
      ([memberId, value]): ShareRecord => ({ kind: 'shareMember', key: { group, memberId }, value }),
    ),
  ]
}
