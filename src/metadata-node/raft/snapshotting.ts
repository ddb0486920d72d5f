import type { Core } from './core.ts'
import type { Envelope, InstallSnapshot, SnapshotReply } from './message.ts'
import type { SnapshotPart, SnapshotRead } from './output.ts'
import type { Progress } from './progress.ts'
import { followLeader, progressFor } from './replication.ts'
import { type Snapshot, sameSnapshot } from './snapshot.ts'

/**
 * Snapshots (section 7): which entries they replace, and how they reach a follower that is too far behind. First comes what
 * every node does with its own snapshots, then the leader's half, then the follower's.
 */

/**
 * Takes note of a snapshot that is on disk. Two snapshots are kept, and the log from the older one on, so that losing one
 * loses nothing. A follower that is being sent an even older snapshot will need the log after that one.
 */
export function snapshotTaken(core: Core, snapshot: Snapshot): void {
  const { index } = snapshot.id
  if (core.snapshot !== undefined && core.snapshot.id.index > index) return
  // If there is a snapshot of the same entry already, its file turned out to be damaged: the new one replaces it.
  const older = core.snapshots.filter(({ id }) => id.index < index)
  core.snapshots = [...older, snapshot].slice(-2)
  compact(core)
}

function compact(core: Core): void {
  if (core.snapshots.length < 2) return
  const index = Math.min(core.snapshots[0]!.id.index, ...core.pinned().map(({ index }) => index))
  if (index > core.log.base.index) core.log.compact(index)
  core.configurations.compact(index)
  core.out.dropBefore = index + 1
}

// The leader's half.

/** Returns false: nothing more can go out to this follower at once. */
export function startSnapshot(core: Core, progress: Progress): false {
  progress.becomeSnapshot(core.snapshot!.id)
  return false
}

/** Asks for the next part, if one may go out now. A part that nobody answered goes out again after a while. */
export function sendSnapshot(core: Core, progress: Progress): false {
  const { id: peer, transfer, session, reading } = progress
  if (transfer === null || reading || core.now - transfer.sentAt < core.options.electionTimeoutMs)
    return false
  progress.reading = true
  const bytesMax = core.options.snapshotPartBytes
  const { id: snapshot, offset, suspect } = transfer
  core.out.snapshotReads.push({ peer, session, snapshot, offset, bytesMax, suspect })
  return false
}

export function receiveSnapshotRead(core: Core, request: SnapshotRead, data: Uint8Array | null): void {
  if (core.role.kind !== 'leader') return
  const progress = core.role.progress.inSession(request.peer, request.session)
  if (progress === undefined || progress.transfer === null || !progress.reading) return
  progress.reading = false
  const { transfer, session } = progress
  if (!sameSnapshot(transfer.id, request.snapshot) || transfer.offset !== request.offset) return
  if (data === null) return progress.becomeProbe(core.now)
  transfer.sentAt = core.now
  transfer.suspect = false
  const { snapshot, offset } = request
  core.sendToFollower(progress, { type: 'installSnapshot', term: core.term, session, snapshot, offset, data })
}

/** The follower names the next offset: the end of this part, or the point where an earlier transfer of the file broke off. */
export function receiveSnapshotReply(core: Core, { from }: Envelope, reply: SnapshotReply): void {
  const progress = progressFor(core, from, reply.session)
  if (progress?.transfer == null || !sameSnapshot(progress.transfer.id, reply.snapshot)) return
  if (reply.offset === progress.transfer.offset) return
  const { transfer } = progress
  transfer.suspect = reply.offset === 0
  const goesOn = reply.offset > transfer.offset && reply.offset < reply.snapshot.bytes
  transfer.offset = Math.min(reply.offset, reply.snapshot.bytes)
  // A follower that has the whole file is busy loading it; one that discarded it may have to do so again. Both get time.
  transfer.sentAt = goesOn ? Number.NEGATIVE_INFINITY : core.now
}

// The follower's half.

export function receiveInstallSnapshot(core: Core, envelope: Envelope, message: InstallSnapshot): void {
  const { from, fromUuid, via } = envelope
  followLeader(core, from)
  const part = { from, fromUuid, message, ...(via === undefined ? {} : { via }) }
  const { snapshot, term } = message
  if (snapshot.term > term) {
    const text = `its snapshot is of term ${snapshot.term}, later than its own term ${term}`
    core.out.refusals.push({ from, reason: 'contradiction', text, ...(via === undefined ? {} : { via }) })
  } else if (snapshot.index <= core.commit) answerMatched(core, part)
  else core.out.snapshotParts.push(part)
}

/** Tells the leader that the logs agree up to the snapshot: everything up to there is committed here. */
function answerMatched(core: Core, part: SnapshotPart): void {
  const { term, session, snapshot } = part.message
  core.answerDurably(part, { type: 'appendReply', term, session, success: true, matched: snapshot.index })
}

export function snapshotStored(core: Core, part: SnapshotPart, offset: number): void {
  const { session, snapshot } = part.message
  core.answerInTerm(part, { type: 'snapshotReply', term: core.term, session, snapshot, offset })
}

/**
 * Takes over the state of a snapshot. If the log has the snapshot's last entry, the entries after it are kept: they may be
 * acknowledged. If the log has another entry there or none, all of it is discarded: it is not what was committed.
 */
export function snapshotReceived(core: Core, part: SnapshotPart, snapshot: Snapshot): void {
  const { id } = snapshot
  if (core.role.kind === 'leader' || core.role.kind === 'founding') return
  if (id.index > core.commit) install(core, snapshot)
  const { from, fromUuid, message } = part
  if (message.term === core.term) answerMatched(core, { from, fromUuid, message })
}

function install(core: Core, snapshot: Snapshot): void {
  const { id } = snapshot
  // A candidate's requests for votes name the end of its log. The log is about to change, so the campaign ends.
  if (core.role.kind === 'candidate') core.becomeFollower(core.term, null)

  if (core.log.termAt(id.index) !== id.term) {
    core.reset(snapshot)
    core.snapshots = [snapshot]
  } else {
    core.snapshots = [...core.snapshots, snapshot].slice(-2)
    compact(core)
  }

  core.durability.covered(id.index)
  core.commitTo(id.index)
  core.applied = id.index
  core.out.install = snapshot
}
