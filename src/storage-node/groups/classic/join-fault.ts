import { commonProtocols, instanceOf, type Member } from './member.ts'
import type { GroupError, JoinRequest } from './messages.ts'

/** The facts of a group that decide whether a member may join. */
export type Joined = {
  readonly members: ReadonlyMap<string, Member>
  /** Member ids that were given to clients which have not joined with them yet. */
  readonly pending: ReadonlyMap<string, unknown>
  readonly protocolType: string | null
  /** True: the group is preparing a rebalance, so the members are joining again. */
  readonly isRound: boolean
}

/** Returns why a member may not join the group; null: it may. */
export function joinFault(group: Joined, request: JoinRequest): GroupError | null {
  const { members, pending } = group
  const { memberId, instanceId, protocols, protocolType } = request
  if (isFull(group, request)) return 'GROUP_MAX_SIZE_REACHED'
  const known = instanceOf(members, instanceId)
  if (memberId !== '' && known !== undefined && known.id !== memberId) return 'FENCED_INSTANCE_ID'
  if (memberId !== '' && instanceId !== null && known === undefined) return 'UNKNOWN_MEMBER_ID'
  if (memberId !== '' && !members.has(memberId) && !pending.has(memberId)) return 'UNKNOWN_MEMBER_ID'
  if (protocolType === '' || protocols.length === 0) return 'INCONSISTENT_GROUP_PROTOCOL'
  const others = [...members.values()].filter(member => !isSame(member, request))
  const all = [protocols, ...others.map(({ details }) => details.protocols)]
  const fits = protocolType === group.protocolType && commonProtocols(all).length > 0
  return others.length === 0 || fits ? null : 'INCONSISTENT_GROUP_PROTOCOL'
}

/**
 * True if others fill the group. During a rebalance only those count that have joined: so a group that is too
 * large becomes smaller.
 */
function isFull({ members, isRound }: Joined, request: JoinRequest): boolean {
  const counted = [...members.values()].filter(({ joining }) => !isRound || joining !== null)
  return counted.length >= request.groupMaxSize && !counted.some(member => isSame(member, request))
}

function isSame({ id, details }: Member, { memberId, instanceId }: JoinRequest): boolean {
  return id === memberId || (instanceId !== null && details.instanceId === instanceId)
}
