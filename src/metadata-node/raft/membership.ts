import { counted } from 'dmq-wire/base/counted'
import type { Core } from './core.ts'
import { CHANGE_MEMBERS, type Entry, type NodeId } from './entry.ts'
import type { MemberChange } from './input.ts'
import { Progress } from './progress.ts'
import { hasQuorum } from './quorum.ts'
import { advanceCommit, isLive, successorsOf } from './replication.ts'
import { type Configuration, encodeConfiguration, includes, membersOf, type Voter } from './voters.ts'

/**
 * Changes of membership (section 6), each an entry that is in force from the moment it is appended.
 *
 * ```
 *  voters 1 2 3, learner 4 --(add 4, remove 3)--> voters 1 2 4, outgoing 1 2 3 --(committed)--> voters 1 2 4
 * ```
 *
 * While `outgoing` is set, everything needs a majority of both sets. The leader ends that state by itself as soon as the
 * entry that began it is committed, and so does a leader that inherited it. A single voter is added or removed in the same
 * way: one mechanism. A change is refused until the leader has committed an entry of its own term (otherwise two leaders
 * could act on configurations without a common majority), and until the previous change is complete.
 *
 * A learner may be the new disk of a voter. It takes that voter's place when it is added to the voters.
 */
export function changeMembers(core: Core, change: MemberChange, token: number): void {
  const refuse = (why: string): void => void core.out.proposals.push({ token, refused: 'membership', why })
  if (core.role.kind !== 'leader') return void core.out.proposals.push({ token, refused: 'notLeader' })
  if (core.role.transfer !== null) return void core.out.proposals.push({ token, refused: 'transferring' })

  const next = whyNotNow(core) ?? applyChange(core, core.configuration!, change)
  if (typeof next === 'string') return refuse(next)

  const { index, term } = appendConfiguration(core, next)
  core.out.proposals.push({ token, entry: { index, term } })
  advanceCommit(core)
}

/** Returns why this leader must not begin a change now. Null: it may. */
export function whyNotNow(core: Core): string | null {
  const current = core.configuration!
  if (core.commit < core.leader().firstIndex)
    return 'this controller has not committed anything yet; try again'
  if (current.outgoing !== null || current.index > core.commit)
    return 'another change of members is under way; wait until it is through'
  return null
}

/** Returns the configuration after the change, or the reason why it is refused. */
function applyChange(core: Core, current: Configuration, change: MemberChange): Configuration | string {
  switch (change.kind) {
    case 'addLearner':
      return addLearner(core, current, change.learner)
    case 'removeLearner': {
      const learners = current.learners.filter(({ id }) => id !== change.id)
      return learners.length < current.learners.length
        ? withRemoved({ ...current, learners }, [change.id])
        : `node ${change.id} is not a learner`
    }
    case 'voters':
      return exchangeVoters(core, current, change)
  }
}

/** Notes nodes that an operator has removed. The note stays until such a node votes again. */
function withRemoved(
  { removed: before = [], ...next }: Configuration,
  ids: readonly NodeId[],
): Configuration {
  const removed = [...new Set([...before, ...ids])].filter(id => !next.voters.some(voter => voter.id === id))
  return removed.length === 0 ? next : { ...next, removed }
}

function addLearner(core: Core, current: Configuration, learner: Voter): Configuration | string {
  const known = membersOf(current).filter(({ id }) => id === learner.id)
  if (includes(known, learner)) return `node ${learner.id} is a member already`
  const stays = known.find(member => core.options.mayReplaceDisks?.() !== true || answers(core, member))
  if (stays === undefined) return withLearner(current, learner)
  return (
    `node ${learner.id} is a member with data directory ${stays.uuid}; remove it before it joins with ` +
    `data directory ${learner.uuid}`
  )
}

/** An earlier learner of that node makes way. */
export function withLearner(current: Configuration, learner: Voter): Configuration {
  return { ...current, learners: [...current.learners.filter(({ id }) => id !== learner.id), learner] }
}

/** True if this disk is the leader's own, or has answered it lately. */
export function answers(core: Core, { id, uuid }: Voter): boolean {
  const progress = core.leader().progress.of(id, uuid)
  return core.isSelf(id, uuid) || (progress?.heard === true && isLive(core, progress))
}

type Exchange = { readonly add: readonly NodeId[]; readonly remove: readonly NodeId[] }

export function exchangeVoters(
  core: Core,
  current: Configuration,
  { add, remove }: Exchange,
): Configuration | string {
  const joining: Voter[] = []
  for (const id of add) {
    const learner = current.learners.find(member => member.id === id)
    if (learner === undefined) return `node ${id} is not a learner; it must have the log before it may vote`
    const progress = core.leader().progress.of(id, learner.uuid)
    if (progress === undefined || progress.match === 0 || !isLive(core, progress))
      return `node ${id} does not answer; a majority that counts on it could be lost at once`
    const lag = core.log.lastIndex - progress.match
    if (lag > PROMOTION_LAG_MAX)
      return `node ${id} lacks ${counted(lag, 'entry', 'entries')}; a voter must be caught up`
    joining.push(learner)
  }

  for (const id of remove)
    if (!current.voters.some(voter => voter.id === id)) return `node ${id} is not a voter`

  const stays = ({ id }: Voter): boolean => !remove.includes(id) && !add.includes(id)
  const voters = [...current.voters.filter(stays), ...joining].sort((a, b) => a.id - b.id)
  if (voters.length === 0) return 'the last voter cannot be removed'
  if (joining.length + remove.length === 0) return 'nothing would change'
  const why = lacksMajority(core, current, voters)
  if (why !== null) return why

  const learners = current.learners.filter(stays)
  return withRemoved({ ...current, voters, outgoing: current.voters, learners }, remove)
}

/** Returns null if a majority of the new voters answers, else the reason for a refusal: the change would end all service at once. */
function lacksMajority(core: Core, current: Configuration, voters: readonly Voter[]): string | null {
  const { progress } = core.leader()
  const isThere = (id: NodeId, uuid: string): boolean =>
    core.isSelf(id, uuid) || isLive(core, progress.of(id, uuid))
  if (hasQuorum({ ...current, voters, outgoing: null }, isThere)) return null
  const missing = voters.filter(({ id, uuid }) => !isThere(id, uuid)).map(({ id }) => id)
  return `of the ${counted(voters.length, 'voter')} that would remain, ${missing.join(', ')} ${missing.length === 1 ? 'does' : 'do'} not answer, and the others are no majority`
}

/** Entries that a learner may lack when it becomes a voter: one that lags more would delay every commit. */
const PROMOTION_LAG_MAX = 1_000

export function appendConfiguration(core: Core, configuration: Configuration): Entry {
  const before = core.peers()
  const entry = core.appendOwn({ type: CHANGE_MEMBERS, data: encodeConfiguration(configuration) })
  core.leader().leaversUntil = Number.POSITIVE_INFINITY
  const { progress } = core.leader()
  const peers = core.peers()
  // A node that leaves is still told so. A disk that has made way for another one is not: that one is at its address.
  for (const one of progress)
    if (peers.some(({ id }) => id === one.id) && !(includes(before, one) && includes(peers, one)))
      progress.delete(one)
  // The index makes the session differ from that of an earlier membership in the same term.
  for (const peer of peers.filter(one => !includes(before, one)))
    progress.add(new Progress(peer, core.term + entry.index, entry.index, core.now))
  return entry
}

/** True for a leader that is no longer a voter: it leads until its removal is committed, and accepts no further proposals. */
export function isLeaving({ configuration, options }: Core): boolean {
  const { voters, outgoing } = configuration!
  return outgoing === null && !includes(voters, options)
}

/** Called when the commit index has moved. */
export function configurationCommitted(core: Core): void {
  const current = core.configuration
  if (core.role.kind !== 'leader' || current === null || current.index > core.commit) return
  if (current.outgoing !== null) {
    appendConfiguration(core, { ...current, outgoing: null })
    // One majority is enough now, so more may be committed.
    advanceCommit(core)
    return
  }
  core.role.leaversUntil = Math.min(core.role.leaversUntil, core.now + core.options.electionTimeoutMs)
  releaseLeavers(core)
  if (isLeaving(core)) stepAside(core)
}

/**
 * Stops replication to removed members. Each first gets the entry that removes it, and hears that it is committed: then it
 * knows, and stays quiet. A removed member that does not answer is not waited for long.
 */
export function releaseLeavers(core: Core): void {
  const leader = core.leader()
  const current = core.configuration!
  const members = new Set(membersOf(current).map(({ id }) => id))
  for (const progress of leader.progress) {
    const { id, match, session } = progress
    if (members.has(id)) continue
    const knows = match >= current.index && current.index <= core.commit
    if (knows) core.send(id, { type: 'commitNotice', term: core.term, session, commit: current.index })
    if (knows || core.now >= leader.leaversUntil) leader.progress.delete(progress)
  }
}

/** Steps down and lets a successor campaign: this leader is no longer a member. */
function stepAside(core: Core): void {
  const [successor] = successorsOf(core, core.leader())
  if (successor !== undefined) core.send(successor, { type: 'timeoutNow', term: core.term })
  core.becomeFollower(core.term, null)
}
