/** A way to assign partitions that a member knows. `metadata`: the member's data for it, which only clients understand. */
export type Protocol = { readonly name: string; readonly metadata: Uint8Array }

export type MemberDetails = {
  /** Names a member across its restarts (KIP-345); null: it is a new member each time. */
  readonly instanceId: string | null
  readonly clientId: string
  readonly clientHost: string
  readonly sessionTimeoutMs: number
  readonly rebalanceTimeoutMs: number
  readonly protocols: readonly Protocol[]
}

/** A member of a group. A ticket stands for a request that is not answered yet. */
export type Member = {
  readonly id: string
  details: MemberDetails
  assignment: Uint8Array
  /** The member's session ends if it is not heard until this time. */
  heardUntil: number
  joining: number | null
  syncing: number | null
  /** True: the member has joined, and is still to fetch its assignment. */
  isAwaited: boolean
  /** True: the member waits for its first answer. */
  isNew: boolean
}

export const NOTHING = new Uint8Array()

export function newMember(id: string, details: MemberDetails): Member {
  const requests = { joining: null, syncing: null, isAwaited: false, isNew: false }
  return { id, details, assignment: NOTHING, heardUntil: 0, ...requests }
}

/** The part of a JoinGroup request that describes the member. */
export function detailsOf(request: MemberDetails): MemberDetails {
  const { instanceId, clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs, protocols } = request
  return { instanceId, clientId, clientHost, sessionTimeoutMs, rebalanceTimeoutMs, protocols }
}

/** Returns the stored form of a member. `protocol`: the one that the group has taken. */
export function storedMember(
  { id, details: { protocols, ...rest }, assignment }: Member,
  protocol: string | null,
) {
  return { ...rest, id, assignment, subscription: protocolOf(protocols, protocol) }
}

/** Returns a member's data for a protocol; empty if it does not know the protocol. */
export function protocolOf(protocols: readonly Protocol[], name: string | null): Uint8Array {
  return protocols.find(protocol => protocol.name === name)?.metadata ?? NOTHING
}

/** Returns the time at which the member's session ends. While a request of it waits it counts as alive, but for a new member only until then. */
export function endOf({ joining, syncing, isNew, heardUntil }: Member): number {
  const isWaiting = joining !== null || syncing !== null
  return isWaiting && !isNew ? Number.POSITIVE_INFINITY : heardUntil
}

/** Finds the member that has this instance id. */
export function instanceOf(
  members: ReadonlyMap<string, Member>,
  instanceId: string | null,
): Member | undefined {
  if (instanceId === null) return undefined
  return [...members.values()].find(({ details }) => details.instanceId === instanceId)
}

export function sameProtocols(a: readonly Protocol[], b: readonly Protocol[]): boolean {
  return (
    a.length === b.length &&
    a.every(({ name, metadata }, i) => b[i]!.name === name && sameBytes(metadata, b[i]!.metadata))
  )
}

function sameBytes(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && a.every((byte, i) => byte === b[i])
}

/** Returns the protocols that all members know, in the order of the first member. */
export function commonProtocols(all: readonly (readonly Protocol[])[]): string[] {
  const [first = [], ...others] = all.map(protocols => new Set(protocols.map(({ name }) => name)))
  return [...first].filter(name => others.every(names => names.has(name)))
}

/** Elects a protocol. Each member votes for the first one on its list that all know. Among equals the first member's choice wins. */
export function electProtocol(all: readonly (readonly Protocol[])[]): string {
  const common = commonProtocols(all)
  const votes = new Map(common.map(name => [name, 0]))
  for (const protocols of all) {
    const { name } = protocols.find(protocol => votes.has(protocol.name))!
    votes.set(name, votes.get(name)! + 1)
  }
  return common.reduce((best, name) => (votes.get(name)! > votes.get(best)! ? name : best))
}
