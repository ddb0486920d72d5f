import type { Core } from './core.ts'
import { atLeastAsUpToDate, type NodeId } from './entry.ts'
import { heardOfCluster, refuseWiped } from './founding.ts'
import type { Append, Envelope, Heartbeat, InstallSnapshot, Message } from './message.ts'
import type { Refusal } from './output.ts'
import { includes, uuidOf } from './voters.ts'

/**
 * Checks every message before any rule sees it: it must be of the same cluster, from a recorded sender on its recorded disk,
 * and addressed to this very disk. Returns false for a message that is refused; the core has noted why.
 */
export function admit(core: Core, envelope: Envelope): boolean {
  const { message, from, clusterId } = envelope
  if (from === core.options.id || envelope.to !== core.options.id) {
    return refuse(
      core,
      envelope,
      'unknownVoter',
      `it is from node ${from} to node ${envelope.to}, this is ${core.options.id}`,
    )
  }

  if (clusterId !== null) heardOfCluster(core)
  if (isOfLeader(message) || message.type === 'joinReply') core.joining.caller = from
  // An invitation says no more than who calls.
  if (message.type === 'joinReply' && envelope.toUuid === null) return false
  if (message.type === 'foundingProbe' || message.type === 'foundingAnswer') return true
  if (message.type === 'joinRequest') return admitJoinRequest(core, envelope)
  if (clusterId === null) return refuse(core, envelope, 'foreignCluster', 'it belongs to no cluster yet')
  if (core.clusterId === null) return admitToEmpty(core, envelope, clusterId)
  return isOfThisCluster(core, envelope) && admitMember(core, envelope)
}

function isOfThisCluster(core: Core, envelope: Envelope): boolean {
  const { clusterId } = envelope
  if (clusterId !== core.clusterId) {
    const text = `it belongs to cluster ${clusterId}, this node to ${core.clusterId}`
    return refuse(core, envelope, 'foreignCluster', text)
  }

  const { recoveryEpoch } = envelope
  if (recoveryEpoch !== null && core.recoveryEpoch !== null && recoveryEpoch !== core.recoveryEpoch)
    return refuseEpoch(core, envelope, recoveryEpoch)
  return true
}

function admitMember(core: Core, envelope: Envelope): boolean {
  const { toUuid, message } = envelope
  if (message.type === 'joinReply') return toUuid === core.options.uuid
  if (toUuid !== null && toUuid !== core.options.uuid) return refuseOtherDisk(core, envelope, toUuid)
  return core.configuration === null || admitSender(core, envelope)
}

/**
 * Any node may ask, but only a leader listens. A request fences nobody: it goes to all nodes that its sender was configured
 * with, and that may be a copy of a disk on which somebody has tried a recovery.
 */
function admitJoinRequest(core: Core, envelope: Envelope): boolean {
  if (core.role.kind !== 'leader' || (envelope.recoveryEpoch ?? 0) > core.recoveryEpoch!) return false
  return envelope.clusterId === null || isOfThisCluster(core, envelope)
}

/** An empty node joins only the cluster that recorded its very disk. */
function admitToEmpty(core: Core, envelope: Envelope, clusterId: string): boolean {
  const { toUuid, message } = envelope
  const { heldClusterId = clusterId } = core.options
  if (heldClusterId !== clusterId) {
    const text = `it belongs to cluster ${clusterId}, and this machine holds records of cluster ${heldClusterId}`
    return refuse(core, envelope, 'foreignCluster', text)
  }
  if (message.type === 'joinReply') return toUuid === core.options.uuid
  if (toUuid === core.options.uuid) {
    core.adoptCluster(clusterId)
    return true
  }
  if (toUuid === null)
    return refuse(core, envelope, 'unknownVoter', 'this node is empty and not addressed by its UUID')
  if (!isOfLeader(envelope.message))
    return refuse(core, envelope, 'unknownVoter', `it is meant for data directory ${toUuid} of this node`)
  refuseWiped(core, envelope, toUuid)
  return false
}

function admitSender(core: Core, envelope: Envelope): boolean {
  const { from, fromUuid } = envelope
  const recorded = uuidOf(core.configuration, from) ?? uuidOfLeaver(core, from)
  if (recorded === fromUuid || mayKnowMore(core, envelope)) return true
  if (includes(core.peers(), { id: from, uuid: fromUuid })) return true
  if (recorded === null) {
    return refuse(core, envelope, 'unknownVoter', `node ${from} is not a member of this cluster`)
  }
  const text = `node ${from} sends from data directory ${fromUuid}, recorded is ${recorded}`
  return refuse(core, envelope, 'wipedSender', text)
}

/** The data directory of a removed member: it still answers until it has heard of its removal. */
function uuidOfLeaver({ role, configurations }: Core, id: NodeId): string | null {
  return role.kind === 'leader' && role.progress.has(id) ? configurations.lastUuidOf(id) : null
}

/**
 * True if the sender may be a member by an entry that this log lacks. If such a leader or candidate were refused, a majority
 * that has the entry and a node that lacks it could never come together. Our answer to it counts for its own log only. An
 * answer from it would count here, and is accepted from members alone. A sender that does not name its disk (a request by
 * hand) is no member.
 */
function mayKnowMore(core: Core, { from, fromUuid, message }: Envelope): boolean {
  if (fromUuid === '') return false

  switch (message.type) {
    case 'voteRequest':
      return !atLeastAsUpToDate(core.log.last, message.last)
    case 'append':
    case 'heartbeat':
    case 'installSnapshot':
      return (
        message.term > core.term || (message.term === core.term && [null, from].includes(core.leaderId()))
      )
    case 'commitNotice':
    case 'timeoutNow':
      return core.leaderId() === from
    default:
      return false
  }
}

/**
 * Refuses a message that is addressed to another disk of this node. The message may be old, and mean the previous disk. So
 * it ends this node only if it comes from the leader of a later term.
 *
 * That leader knows the truth: it has recorded this disk, or one that replaced it. A message of the current term may have
 * been sent before this disk was recorded. A candidate proves nothing: a removed one may have a longer log than a
 * newcomer.
 */
function refuseOtherDisk(core: Core, envelope: Envelope, toUuid: string): false {
  const { message } = envelope
  if (!isOfLeader(message) || message.term <= core.term)
    return refuse(core, envelope, 'unknownVoter', `it is meant for data directory ${toUuid} of this node`)
  refuseWiped(core, envelope, toUuid)
  return false
}

function isOfLeader(message: Message): message is Append | Heartbeat | InstallSnapshot {
  return message.type === 'append' || message.type === 'heartbeat' || message.type === 'installSnapshot'
}

/** Refuses a message of another epoch: the cluster lost its majority, and was recovered without the node of the lower epoch. */
function refuseEpoch(core: Core, envelope: Envelope, epoch: number): false {
  const { from, fromUuid } = envelope
  const own = core.recoveryEpoch!
  // The sender must hear that it is shut out: else more nodes of its epoch might start, and serve data that was given up.
  if (epoch < own)
    core.send(
      from,
      { type: 'voteReply', term: core.term, preVote: true, granted: false },
      undefined,
      fromUuid,
    )

  const who = epoch > own ? `this node (epoch ${own})` : `node ${from} (epoch ${epoch})`
  const text =
    `the cluster was recovered without ${who}: what it holds may contradict the cluster of epoch ${Math.max(own, epoch)}. ` +
    'Keep a copy of its data directory, empty it, and add the node again with dmq quorum add.'
  return refuse(core, envelope, epoch < own ? 'foreignCluster' : 'fenced', text)
}

function refuse(core: Core, { from, via }: Envelope, reason: Refusal['reason'], text: string): false {
  core.out.refusals.push({ from, reason, text, ...(via === undefined ? {} : { via }) })
  return false
}
