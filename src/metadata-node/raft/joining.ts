import type { Core } from './core.ts'
import { atLeastAsUpToDate, type Milliseconds, type NodeId } from './entry.ts'
import type { Envelope, JoinReply } from './message.ts'
import { electorsOf, uuidOf } from './voters.ts'

/**
 * The half of a node that joins by itself (`autoJoin`); `newcomers.ts` has the leader's half.
 *
 * A node asks all others to let it join, again and again, unless it is a voter and hears its leader. So a node also
 * asks that only believes that it votes, and learns that its disk was replaced or that it was removed.
 */
export type Joining = {
  askAt: Milliseconds
  /** From the leader's last reply. It proves that this process is at the address at which the leader looks for it. */
  ticket: number
  /** The leader that has called last. It may have joined after this node's list of voters was written. */
  caller: NodeId | null
  /** Why this node does not vote, as the leader has told it; null: it was told nothing, or votes. */
  why: string | null
}

export function askToJoin(core: Core): void {
  const { joining, options, now } = core
  if (options.autoJoin === undefined || now < joining.askAt) return
  joining.askAt = now + options.electionTimeoutMs / 2
  if (core.role.kind === 'leader') invite(core)
  if (votesUnderLeader(core)) {
    joining.why = null
    return
  }

  const { host, port } = options.autoJoin
  const wasVoter = core.configurations.hasHad(options)
  const others = new Set([...options.configuredVoters, ...core.peers().map(({ id }) => id)])
  if (joining.caller !== null) others.add(joining.caller)
  others.delete(options.id)
  for (const id of others)
    core.send(id, { type: 'joinRequest', host, port, ticket: joining.ticket, wasVoter }, undefined, null)
}

/** Calls the configured voters that are outside. The list of such a node may be too old to have this leader, so that it never asks here. */
function invite(core: Core): void {
  const { options, configuration, term, commit } = core
  const message: JoinReply = {
    type: 'joinReply',
    ticket: 0,
    committed: { index: commit, term },
    isReplaced: false,
    why: '',
  }
  for (const id of options.configuredVoters)
    if (id !== options.id && uuidOf(configuration, id) === null) core.send(id, message, undefined, null)
}

function votesUnderLeader(core: Core): boolean {
  const { role, now, options } = core
  if (role.kind === 'leader') return true
  const isLed = role.kind === 'follower' && now - role.leaderHeardAt < options.electionTimeoutMs
  return isLed && core.isRecorded(electorsOf(core.configuration))
}

export function receiveJoinReply(core: Core, { from }: Envelope, reply: JoinReply): void {
  const { joining } = core
  if (reply.ticket !== 0 && reply.ticket !== joining.ticket) {
    joining.ticket = reply.ticket
    joining.askAt = core.now
  }
  // A reply may be late, or from a deposed leader. If this log goes further than it, the node may have joined since.
  if (!atLeastAsUpToDate(reply.committed, core.log.last)) return
  joining.why = reply.why
  if (reply.isReplaced && core.clusterId !== null)
    core.out.refusals.push({ from, reason: 'replacedReceiver', text: reply.why })
}
