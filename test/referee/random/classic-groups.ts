import * as fc from 'fast-check'
import type { ResponseOf } from '../../../src/shared/protocol/kafka/apis/api.ts'
import {
  describeGroups,
  groupHeartbeat,
  joinGroup,
  leaveGroup,
  offsetCommit,
  syncGroup,
} from '../../harness/kafka/apis.ts'
import { commitTopics } from '../../harness/kafka/requests.ts'
import { joinRequest } from '../cases/classic-groups.ts'
import type { Stage } from '../stage.ts'
import { kindOf, move, often, slip } from './sequence.ts'

type Joined = ResponseOf<typeof joinGroup>

const [member, generationOffBy] = [fc.nat(2), slip(-1, 1)]

/** The members of one group. A JoinGroup waits for those of the others, so each member has its own connection. */
class Members {
  readonly groupId: string
  generationId = 0
  readonly #stage: Stage
  readonly #ids = new Map<number, string>()
  readonly #joining = new Map<number, () => Promise<Joined>>()
  /** Null: the generation has its assignments, or is over. */
  #leader: string | null = null

  constructor(stage: Stage) {
    this.#stage = stage
    this.groupId = stage.name('g')
  }

  idOf(member: number): string {
    return this.#ids.get(member) ?? 'nobody'
  }

  async enter(member: number): Promise<void> {
    if (this.#ids.has(member)) return
    this.#leader = null
    this.#ids.set(
      member,
      (await this.#stage.ask('for an id', joinGroup, 5, joinRequest(this.groupId))).memberId,
    )
    await this.#join(member)
    await this.#stage.until('the member is known', async () => {
      const { groups } = await this.#stage.prepare(describeGroups, 5, { groups: [this.groupId] })
      return groups[0]!.members.length === this.#ids.size || null
    })
    await this.#collect()
  }

  async leave(member: number): Promise<void> {
    if (this.#joining.has(member)) return
    await this.#stage.ask('asked', leaveGroup, 4, {
      groupId: this.groupId,
      members: [{ memberId: this.idOf(member) }],
    })
    if (!this.#ids.delete(member)) return
    this.#leader = null
    await this.#collect()
  }

  /** Joins with all that have not, if the group waits for them. */
  async rebalance(): Promise<void> {
    const { groups } = await this.#stage.prepare(describeGroups, 5, { groups: [this.groupId] })
    if (groups[0]!.groupState !== 'PreparingRebalance') return
    for (const member of this.#ids.keys()) if (!this.#joining.has(member)) await this.#join(member)
    await this.#collect()
  }

  async sync(): Promise<void> {
    if (this.#leader === null) return
    const { groupId, generationId } = this
    const assignments = Array.from(this.#ids, ([member, memberId]) => ({
      memberId,
      assignment: Buffer.from(`${member}`),
    }))
    await this.#stage.prepare(syncGroup, 3, { groupId, generationId, memberId: this.#leader, assignments })
    for (const memberId of this.#ids.values())
      await this.#stage.ask('asked', syncGroup, 3, { groupId, generationId, memberId })
    this.#leader = null
  }

  async #join(member: number): Promise<void> {
    const request = joinRequest(this.groupId, { memberId: this.idOf(member) })
    // Who leads after the leader has left is chance.
    const shown = ({ errorCode, generationId, protocolName }: Joined) => ({
      errorCode,
      generationId,
      protocolName,
    })
    this.#joining.set(member, await this.#stage.begin('asked', joinGroup, 5, request, `${member}`, shown))
  }

  async #collect(): Promise<void> {
    if (this.#joining.size < this.#ids.size) return
    for (const answer of this.#joining.values()) {
      const { generationId, leader } = await answer()
      ;[this.generationId, this.#leader] = [generationId, leader]
    }
    this.#joining.clear()
  }
}

export const CLASSIC_GROUP_SEQUENCES = kindOf(
  'classic groups',
  fc.oneof(
    often(move('enter', { member })),
    move('leave', { member }),
    often(move('rebalance', {}), 2),
    often(move('sync', {}), 2),
    often(move('heartbeat', { member, generationOffBy }), 2),
    often(move('commit', { member, generationOffBy }), 2),
  ),
  async (stage, moves) => {
    const [topic, members] = [await stage.topic('a'), new Members(stage)]
    const { groupId } = members
    for (const one of moves) {
      if (one.do === 'enter' || one.do === 'leave') await members[one.do](one.member)
      else if (one.do === 'rebalance' || one.do === 'sync') await members[one.do]()
      else {
        const who = {
          groupId,
          memberId: members.idOf(one.member),
          generationId: members.generationId + one.generationOffBy,
        }
        if (one.do === 'heartbeat') await stage.ask('asked', groupHeartbeat, 4, who)
        else await stage.ask('asked', offsetCommit, 9, { ...who, topics: commitTopics(topic, 1) })
      }
      await stage.ask('afterwards', describeGroups, 5, { groups: [groupId] }, ({ groups: [group] }) =>
        // A known difference: the assignments that are shown during a rebalance.
        group!.groupState === 'Stable' ? group : { ...group, members: group!.members.length },
      )
    }
  },
)
