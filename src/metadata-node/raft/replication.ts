import type { Core } from './core.ts'
import { type Entry, type EntryId, type Index, type NodeId, sizeOf } from './entry.ts'
import { configurationCommitted, releaseLeavers } from './membership.ts'
import type { Append, AppendReply, CommitNotice, Envelope, Heartbeat, HeartbeatReply } from './message.ts'
import type { ReadRequest } from './output.ts'
import type { Progress } from './progress.ts'
import { hasQuorum, quorumIndex } from './quorum.ts'
import { confirmReads } from './read-index.ts'
import type { Leader } from './role.ts'
import { sendSnapshot, startSnapshot } from './snapshotting.ts'
import { handOverIfReady } from './transfer.ts'
import { uuidOf } from './voters.ts'

/** Replication: Raft section 5.3 and 5.4.2. The first half is the leader's, the second the follower's. */

/** Sends each follower what it lacks, as far as its window allows. Called once per output, so proposals share appends. */
export function replicate(core: Core): void {
  if (core.role.kind !== 'leader') return
  for (const progress of core.role.progress) while (sendAppend(core, progress)) {}
  scheduleNotices(core, core.role)
}

/** Sends the next append, if one may go out now. Returns whether another may follow at once. */
function sendAppend(core: Core, progress: Progress): boolean {
  if (progress.state === 'snapshot') return sendSnapshot(core, progress)
  if (!mayAppend(core, progress)) return false
  if (progress.next <= core.log.base.index) return startSnapshot(core, progress)
  if (progress.next < core.log.tailFirst) {
    readFromDisk(core, progress)
    return false
  }

  const { lastIndex } = core.log
  const entries =
    progress.next > lastIndex ? [] : core.log.slice(progress.next, lastIndex, core.options.appendBytesMax)
  emitAppend(core, progress, entries)
  return progress.state === 'replicate'
}

function readFromDisk(core: Core, progress: Progress): void {
  const { id: peer, session, next: from } = progress
  progress.reading = true
  const to = core.log.tailFirst - 1
  core.out.reads.push({ peer, session, from, to, bytesMax: core.options.appendBytesMax })
}

function mayAppend(core: Core, progress: Progress): boolean {
  if (progress.reading || progress.paused) return false
  if (progress.state === 'probe') return true
  const { inflightCountMax, inflightBytesMax } = core.options
  const hasSpace = progress.inflight.count < inflightCountMax && progress.inflight.bytes < inflightBytesMax
  return hasSpace && progress.next <= core.log.lastIndex
}

function emitAppend(core: Core, progress: Progress, entries: readonly Entry[]): void {
  const prevIndex = progress.next - 1
  const prev: EntryId = { index: prevIndex, term: core.log.termAt(prevIndex)! }
  core.sendToFollower(progress, {
    type: 'append',
    term: core.term,
    session: progress.session,
    prev,
    entries,
    commit: core.commit,
  })

  if (progress.state === 'probe') {
    progress.paused = true
    return
  }

  if (progress.inflight.count === 0) progress.advancedAt = core.now
  progress.commitTold = Math.max(progress.commitTold, Math.min(core.commit, prevIndex + entries.length))
  progress.next += entries.length
  progress.inflight.add(
    progress.next - 1,
    entries.reduce((sum, entry) => sum + sizeOf(entry), 0),
  )
}

/**
 * Plans commit notices for followers that have not heard of the newest commit. The next append would tell them as well, and under load it
 * follows at once. So a notice waits a little for an append: a notice for each commit would cost every follower a wake-up per write, and a
 * lone client half of its speed.
 */
function scheduleNotices(core: Core, leader: Leader): void {
  if (leader.noticeAt !== Number.POSITIVE_INFINITY || !untold(core, leader).next().value) return
  leader.noticeAt = core.now + core.options.commitNoticeDelayMs
  if (core.options.commitNoticeDelayMs === 0) sendNotices(core, leader)
}

export function sendNotices(core: Core, leader: Leader): void {
  leader.noticeAt = Number.POSITIVE_INFINITY
  for (const progress of untold(core, leader)) {
    const commit = Math.min(core.commit, progress.match)
    progress.commitTold = commit
    core.sendToFollower(progress, {
      type: 'commitNotice',
      term: core.term,
      session: progress.session,
      commit,
    })
  }
}

/** Followers that hold more committed entries than they were told of. */
function* untold(core: Core, leader: Leader): Generator<Progress> {
  for (const progress of leader.progress) {
    const behind = progress.commitTold < Math.min(core.commit, progress.match)
    if (progress.state === 'replicate' && behind) yield progress
  }
}

export function receiveEntriesRead(core: Core, request: ReadRequest, entries: readonly Entry[]): void {
  if (core.role.kind !== 'leader') return
  const progress = core.role.progress.inSession(request.peer, request.session)
  if (progress === undefined || !progress.reading) return
  progress.reading = false
  // The log may have been compacted meanwhile: then only a snapshot will do.
  const there = progress.state !== 'snapshot' && progress.next > core.log.base.index
  if (there && progress.next === request.from && entries.length > 0) emitAppend(core, progress, entries)
}

export function receiveAppendReply(core: Core, { from }: Envelope, reply: AppendReply): void {
  const progress = progressFor(core, from, reply.session)
  if (progress === undefined) return
  if (reply.success) {
    if (progress.matched(Math.min(reply.matched, core.log.lastIndex), core.now)) advanceCommit(core)
    handOverIfReady(core)
  } else {
    const retry = core.log.lastWithTermAtMost(reply.hint.index, reply.hint.term)
    progress.rejected(reply.rejected, retry.index, core.now)
  }
}

/** Resumes a paused probe. Goes back to probing if appends had no answer for an election timeout: they were lost without an error. */
export function receiveHeartbeatReply(core: Core, { from }: Envelope, reply: HeartbeatReply): void {
  const progress = progressFor(core, from, reply.session)
  if (progress === undefined) return
  progress.paused = false
  progress.round = Math.max(progress.round, reply.round)
  confirmReads(core)
  handOverIfReady(core)
  const stalled =
    progress.inflight.count > 0 && core.now - progress.advancedAt > core.options.electionTimeoutMs
  if (progress.state === 'replicate' && stalled) progress.becomeProbe(core.now)
}

export function progressFor(core: Core, peer: NodeId, session: number): Progress | undefined {
  if (core.role.kind !== 'leader') return undefined
  const progress = core.role.progress.inSession(peer, session)
  if (progress === undefined) return undefined
  progress.contactAt = core.now
  progress.heard = true
  return progress
}

export function receiveSendFailed(core: Core, peer: NodeId): void {
  if (core.role.kind !== 'leader') return
  for (const progress of core.role.progress) {
    if (progress.id !== peer) continue
    if (progress.state === 'replicate') progress.becomeProbe(core.now)
    if (progress.transfer !== null) progress.transfer.sentAt = Number.NEGATIVE_INFINITY
  }
}

/** An entry commits when a quorum holds it durably and it is of the leader's own term (section 5.4.2, figure 8). */
export function advanceCommit(core: Core): void {
  if (core.role.kind !== 'leader') return
  const { progress, reads, firstIndex } = core.role
  const index = quorumIndex(core.configuration!, (id, uuid) =>
    core.isSelf(id, uuid) ? core.durability.durable : (progress.of(id, uuid)?.match ?? 0),
  )
  if (index <= core.commit || core.log.termAt(index) !== core.term) return
  const began = core.commit < firstIndex
  core.commitTo(index)
  if (began) reads.begin(core.commit)
  configurationCommitted(core)
}

export function sendHeartbeats(core: Core, leader: Leader): void {
  releaseLeavers(core)
  core.savedCommit.heartbeat(core.commit)
  const successors = successorsOf(core, leader)
  for (const progress of leader.progress) {
    const commit = Math.min(core.commit, progress.match)
    const { term } = core
    const { session } = progress
    core.sendToFollower(progress, {
      type: 'heartbeat',
      term,
      session,
      commit,
      round: leader.reads.round,
      successors,
    })
  }
  leader.heartbeatAt = core.now + core.options.heartbeatIntervalMs
}

/** Voters that answer, longest log first: so the one that campaigns first has the log it needs to win. */
export function successorsOf(core: Core, { progress }: Leader): NodeId[] {
  const live = core
    .electors()
    .filter(({ id, uuid }) => uuid === uuidOf(core.configuration, id))
    .flatMap(({ id, uuid }) => progress.of(id, uuid) ?? [])
    .filter(one => isLive(core, one))
  return live.sort((a, b) => b.match - a.match || a.id - b.id).map(({ id }) => id)
}

export function isLive(core: Core, progress: Progress | undefined): boolean {
  return progress !== undefined && core.now - progress.contactAt < core.options.electionTimeoutMs
}

/** Steps down if a quorum no longer answers, so that another leader can be elected (thesis 6.2). */
export function checkQuorum(core: Core, leader: Leader): void {
  leader.quorumCheckAt = core.now + core.options.heartbeatIntervalMs
  const live = hasQuorum(
    core.configuration!,
    (id, uuid) => core.isSelf(id, uuid) || isLive(core, leader.progress.of(id, uuid)),
  )
  if (!live) core.becomeFollower(core.term, null)
}

// The follower's half.

export function receiveAppend(core: Core, envelope: Envelope, received: Append): void {
  const { from, via } = envelope
  followLeader(core, from)
  core.lag.heard(core.term, received.commit, core.applied, core.now)

  const append = behindBase(core, received)
  const { term, session } = append
  if (!core.log.has(append.prev)) {
    const rejected = append.prev.index
    // The leader would take a rejection of this entry for a late one, and send the same append for the rest of its term.
    if (core.role.kind === 'follower' && rejected <= core.role.acknowledged) {
      refuseAsRewound(core, envelope, rejected, 'its log has another entry there')
      return
    }
    const hint = core.log.lastWithTermAtMost(Math.min(rejected, core.log.lastIndex), append.prev.term)
    core.answerInTerm(envelope, { type: 'appendReply', term, session, success: false, rejected, hint })
    return
  }

  const missing = append.entries.findIndex(entry => !core.log.has(entry))
  if (missing >= 0 && append.entries[missing]!.index <= lastFixed(core)) {
    const { index } = append.entries[missing]!
    const text = `the leader's entry ${index} differs from the one here, which is final`
    const reason = index <= core.commit ? 'rewoundQuorum' : 'contradiction'
    core.out.refusals.push({ from, reason, text, ...(via === undefined ? {} : { via }) })
    return
  }
  if (missing >= 0) appendFrom(core, append.entries.slice(missing))

  // Only entries that this append verified count as matched and can be committed: later ones may be another leader's.
  const matched = append.prev.index + append.entries.length
  core.commitTo(Math.min(append.commit, matched))
  core.answerDurably(envelope, { type: 'appendReply', term, session, success: true, matched })
}

/** Removes entries that a snapshot covers from an append: they are committed, and therefore the same in every log. */
function behindBase(core: Core, append: Append): Append {
  const { base } = core.log
  if (append.prev.index >= base.index) return append
  return { ...append, prev: base, entries: append.entries.filter(entry => entry.index > base.index) }
}

/** The last entry that is never replaced: the last committed one, or the founding entry, which all nodes have in common. */
function lastFixed(core: Core): Index {
  return Math.max(core.commit, core.configuration === null ? 0 : 1)
}

/** Cuts the log only at a real conflict: an append that is short or old must not undo a newer one. */
function appendFrom(core: Core, entries: readonly Entry[]): void {
  if (entries[0]!.index <= core.log.lastIndex) core.truncate(entries[0]!.index)
  for (const entry of entries) core.append(entry)
}

export function receiveHeartbeat(core: Core, envelope: Envelope, heartbeat: Heartbeat): void {
  followLeader(core, envelope.from)
  if (core.role.kind === 'follower') core.role.successors = heartbeat.successors
  if (!commitMatched(core, envelope, heartbeat.commit)) return
  core.savedCommit.heartbeat(core.commit)
  const { term, session, round } = heartbeat
  core.answerInTerm(envelope, { type: 'heartbeatReply', term, session, round })
}

export function receiveCommitNotice(core: Core, envelope: Envelope, notice: CommitNotice): void {
  followLeader(core, envelope.from)
  commitMatched(core, envelope, notice.commit)
}

/**
 * Takes over the leader's commit index. A leader only sends an index that this disk has acknowledged to it in this term. If the log ends
 * before that index, the folder was restored from a copy: the message is refused, and the result is false.
 *
 * A copy may also have a log that is long enough, and has parted from the leader's. So may another disk of this node, if the message names
 * none. So the index counts only if this log ends in the leader's term, which makes it a prefix of the leader's. The next append
 * overwrites the conflicting entries of any other log, or is refused by such a copy.
 */
function commitMatched(core: Core, envelope: Envelope, commit: Index): boolean {
  const { lastIndex } = core.log
  const namesThisDisk = envelope.toUuid === core.options.uuid
  if (commit > lastIndex && namesThisDisk) {
    refuseAsRewound(core, envelope, commit, `its log ends at ${lastIndex}`)
    return false
  }
  if (namesThisDisk && core.role.kind === 'follower') core.role.acknowledged = commit
  core.lag.hinted(core.term, commit, core.applied, core.now)
  if (core.log.last.term === core.term) core.commitTo(Math.min(commit, lastIndex))
  return true
}

function refuseAsRewound(core: Core, { from, via }: Envelope, index: Index, instead: string): void {
  const text = `this disk has acknowledged entry ${index} in term ${core.term}, and ${instead}`
  core.out.refusals.push({ from, reason: 'rewoundReceiver', text, ...(via === undefined ? {} : { via }) })
}

export function followLeader(core: Core, leader: NodeId): void {
  if (core.role.kind !== 'follower') core.becomeFollower(core.term, leader)
  core.heardLeader(leader)
}
