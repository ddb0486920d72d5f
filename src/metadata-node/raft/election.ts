import { assert } from '../../shared/base/assert.ts'
import type { Core } from './core.ts'
import { atLeastAsUpToDate, type NodeId } from './entry.ts'
import type { Envelope, VoteReply, VoteRequest } from './message.ts'
import { hasQuorum } from './quorum.ts'
import type { Candidate } from './role.ts'
import { electorsOf, membersOf } from './voters.ts'

/**
 * Elections: Raft section 5.2 and 5.4.1, with pre-vote (thesis 9.6), vote refusal while a leader is live (thesis 4.2.3)
 * and check-quorum (thesis 6.2). All three are always on; each closes a hole that the others leave.
 */
export function campaign(core: Core): void {
  if (!mayRun(core)) {
    core.becomeFollower(core.term, null)
    return
  }
  const { role } = core
  if (role.kind === 'follower' && role.leader !== null) core.givenUp = role.leader
  core.counters.preVotes += 1
  core.becomePreCandidate()
  requestVotes(core)
}

/**
 * True for voters. Also true for a learner, if a candidate with an older log has asked for its vote: in that log, this node is still a
 * voter. It cannot vote for such a candidate, and perhaps nobody can be elected without its vote. So it campaigns itself, though its own
 * vote does not count. Once its entries are committed, it steps aside like a removed leader.
 */
function mayRun(core: Core): boolean {
  const calledUpon = core.role.kind === 'follower' && core.role.calledUpon
  return isElector(core) || (calledUpon && core.isRecorded(membersOf(core.configuration)))
}

/**
 * True for a voter that the durable log records, on this very disk. A voter that is leaving still campaigns, though its own vote
 * does not count: the entry that removes it may be on the disks of the leaving voters alone (thesis 4.2.2).
 */
function isElector(core: Core): boolean {
  return core.isRecorded([...electorsOf(core.configuration), ...electorsOf(core.configurationLeft())])
}

/** Campaigns because the leader itself asked for it. There is no pre-vote: it would only protect that leader. */
export function campaignForTransfer(core: Core): void {
  if (!isElector(core)) return
  core.counters.elections += 1
  core.becomeCandidate(true)
  requestVotes(core)
}

function requestVotes(core: Core): void {
  const role = core.role
  assert(role.kind === 'candidate', 'only candidates ask for votes')

  const { term, options } = core
  const { preVote, transfer } = role
  if (preVote) {
    countVote(core, options.uuid, true)
    const request: VoteRequest = {
      type: 'voteRequest',
      term: term + 1,
      preVote,
      last: core.log.last,
      transfer,
    }
    for (const { id, uuid } of core.role === role ? core.electors() : [])
      core.send(id, request, undefined, uuid)
    return
  }

  // A candidate asks for votes, and counts its own, only when its own vote and the log that its request names are on disk.
  for (const peer of core.electors()) {
    core.sendDurably(peer, { type: 'voteRequest', term, preVote, last: core.log.last, transfer })
  }
  core.whenDurable(() => {
    if (core.role === role && core.term === term) countVote(core, options.uuid, true)
  })
}

export function receiveVoteRequest(core: Core, envelope: Envelope, request: VoteRequest): void {
  const granted = request.preVote ? wouldVote(core, request) : vote(core, envelope, request)
  if (request.preVote && granted) makeWay(core, envelope.from, request)
  if (!granted) noteCall(core, request)
  // A granted pre-vote names the term that the sender would campaign in; every other answer names our own.
  const term = request.preVote && granted ? request.term : core.term
  const reply: VoteReply = { type: 'voteReply', term, preVote: request.preVote, granted }
  // A vote is a promise about the log and the term on disk; a pre-vote promises nothing.
  if (request.preVote) core.answerInTerm(envelope, reply)
  else core.answerDurably(envelope, reply)
}

function wouldVote(core: Core, request: VoteRequest): boolean {
  return request.term > core.term && !leaderIsLive(core) && atLeastAsUpToDate(request.last, core.log.last)
}

/**
 * Delays this node's own campaign after it granted a pre-vote, for as long as a real vote takes. Otherwise two nodes that ask at the
 * same time would both win the pre-vote, and then split the real votes. If both ask, the one with the older log waits. If their logs
 * are equal, the one with the higher id waits. A node waits only once: the other one may not succeed.
 */
function makeWay(core: Core, candidate: NodeId, { last }: VoteRequest): void {
  const { role } = core
  const outranked = !atLeastAsUpToDate(core.log.last, last) || candidate < core.options.id
  if (role.kind === 'candidate' && role.preVote && outranked) core.becomeFollower(core.term, null)
  if (core.role.kind !== 'follower' || core.role.madeWay) return
  core.role.madeWay = true
  core.role.campaignAt = Math.max(core.role.campaignAt, core.now + core.campaignTimer.realVoteMs())
}

function noteCall(core: Core, { last }: VoteRequest): void {
  if (core.role.kind !== 'follower' || leaderIsLive(core)) return
  if (!atLeastAsUpToDate(last, core.log.last)) core.role.calledUpon = true
}

function vote(core: Core, { from, fromUuid }: Envelope, request: VoteRequest): boolean {
  const disturbs = request.term > core.term && leaderIsLive(core) && !request.transfer
  if (request.term < core.term || disturbs) return false
  if (request.term > core.term) core.becomeFollower(request.term, null)
  // The old and the new disk of one node may both run, and only one of them may get this vote.
  const repeats = core.votedFor === from && core.votedForUuid === fromUuid
  const free = repeats || (core.votedFor === null && core.leaderId() === null)
  if (!free || !atLeastAsUpToDate(request.last, core.log.last)) return false
  // A pre-vote commits this node to nothing: a real candidate goes first.
  if (core.role.kind === 'candidate' && core.role.preVote) core.becomeFollower(core.term, null)
  if (core.role.kind !== 'follower') return false
  core.grantVote(from, fromUuid)
  return true
}

/** True for one election timeout after the leader was heard: a vote for another node would depose a leader that works. */
function leaderIsLive(core: Core): boolean {
  const role = core.role
  if (role.kind === 'leader') return true
  return (
    role.kind === 'follower' &&
    role.leader !== null &&
    core.now - role.leaderHeardAt < core.options.electionTimeoutMs
  )
}

export function receiveVoteReply(core: Core, { from, fromUuid }: Envelope, reply: VoteReply): void {
  // The leader that was given up answers again, so campaigns wait for its vote again. Otherwise each would end before the vote arrives.
  if (from === core.givenUp) core.givenUp = null
  if (!reply.granted && reply.term > core.term) {
    core.becomeFollower(reply.term, null)
    return
  }

  const role = core.role
  if (role.kind !== 'candidate' || role.preVote !== reply.preVote) return
  const asked = role.preVote ? core.term + 1 : core.term
  if (reply.granted && reply.term !== asked) return
  if (!reply.granted && reply.term < core.term) return

  countVote(core, fromUuid, reply.granted)
}

function countVote(core: Core, voterUuid: string, granted: boolean): void {
  const role = core.role
  assert(role.kind === 'candidate', 'votes are for candidates')
  role.votes.set(voterUuid, granted)
  const configuration = core.configuration!
  if (hasQuorum(configuration, (_, uuid) => role.votes.get(uuid) === true)) won(core, role.preVote)
  else if (!granted && !mayStillWin(core, role)) lost(core, role.preVote)
}

/** True if the missing votes can still win. A real vote does not wait for the leader that was given up: its vote would come too late. */
function mayStillWin({ configuration, givenUp }: Core, { preVote, votes }: Candidate): boolean {
  return hasQuorum(configuration!, (id, uuid) => votes.get(uuid) ?? (preVote || id !== givenUp))
}

/** Ends a lost campaign. After a real vote, the next campaign starts soon: if another node has won, this node has heard of it by then. */
function lost(core: Core, preVote: boolean): void {
  core.becomeFollower(core.term, null)
  if (!preVote && core.role.kind === 'follower') core.role.campaignAt = core.now + core.campaignTimer.soonMs()
}

function won(core: Core, preVote: boolean): void {
  if (!preVote) {
    core.counters.won += 1
    core.becomeLeader()
    return
  }
  core.counters.elections += 1
  core.becomeCandidate()
  requestVotes(core)
}
