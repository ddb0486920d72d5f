import { counted } from 'dmq-wire/base/counted'
import type { Consensus } from '../../metadata-node/consensus/consensus.ts'
import type { RecordHolder } from '../../metadata-node/node/record-holders.ts'
import type { Status } from '../../metadata-node/raft/status.ts'
import { type Configuration, membersOf } from '../../metadata-node/raft/voters.ts'
import type { FreeSpaceWatch } from '../../shared/io/free-space-watch.ts'
import type { Readiness } from '../../shared/rest/operations/endpoint.ts'

export type ReadinessFacts = {
  readonly consensus: Pick<Consensus, 'status' | 'leadership' | 'configuration' | 'diskIsSlow'>
  readonly freeSpace: Pick<FreeSpaceWatch, 'isLow' | 'freeBytes'>
  readonly electionTimeoutMs: number
  readonly heldClusterId?: string | null
  /** Returns a storage node elsewhere that holds the records of a cluster. */
  readonly recordHolder?: () => RecordHolder | null
  /** Returns why there is no connection to a metadata node. Null: there is one, or it is not known. */
  readonly faultOf: (nodeId: number) => string | null
}

/** Number of election timeouts. Heartbeats are ten times as frequent, so silence this long is no accident. */
const STALLED_TIMEOUTS = 2

/** A metadata node is ready when the quorum serves, as far as it can tell, and it keeps up with it itself. */
export function readiness(facts: ReadinessFacts): Readiness {
  const { consensus, freeSpace, electionTimeoutMs } = facts
  const status = consensus.status()
  const reasons = [
    removedFault(status, consensus.configuration) ??
      outsideFault(facts) ??
      quorumFault(status, consensus.leadership.ready, electionTimeoutMs),
    consensus.diskIsSlow
      ? 'the disk is slow: a write of the Raft log takes longer than half an election timeout'
      : null,
    freeSpace.isLow ? `the disk is nearly full: ${freeSpace.freeBytes} bytes are left; make room` : null,
  ].filter(reason => reason !== null)
  return { ready: reasons.length === 0, reasons }
}

/**
 * Returns why the node will hear of no controller any more. A node that was added lately may have only the log from before
 * that. A controller brings it the rest, so it is not told this while it has one.
 */
function removedFault({ id, uuid, leader }: Status, configuration: Configuration | null): string | null {
  if (leader !== null || configuration === null || isMember(configuration, { id, uuid })) return null
  return removedText(configuration)
}

/** Returns whether the node, with this data directory, is a voter or a learner. */
export function isMember(configuration: Configuration, { id, uuid }: Pick<Status, 'id' | 'uuid'>): boolean {
  return membersOf(configuration).some(member => member.id === id && member.uuid === uuid)
}

export function removedText({ index }: Configuration): string {
  return `by entry ${index} of its own log this node is not in the quorum: it was removed and can be stopped, or its log lacks the entry that adds it`
}

/** Returns what a node waits for that is not in the quorum yet. Null: it is, or the reason is not known. */
export function outsideFault({
  consensus,
  faultOf,
  heldClusterId,
  recordHolder,
}: ReadinessFacts): string | null {
  const status = consensus.status()
  if (status.joining !== null) return status.joining
  if (status.role !== 'FOUNDING') return foundingFault(status, faultOf)
  if (heldClusterId != null) return heldText(`its machine holds records of cluster ${heldClusterId}`)
  const holder = recordHolder?.() ?? null
  const held =
    holder && heldText(`storage node ${holder.brokerId} holds records of cluster ${holder.clusterId}`)
  return foundingFault(status, faultOf) ?? held
}

function heldText(fact: string): string {
  return (
    `this node is empty, and ${fact}: it founds no new cluster, and waits for the controller of that one. ` +
    'If a majority of its voters is lost, use dmq recover with the metadata-copy of each storage node'
  )
}

/** Returns which nodes the founding of the cluster waits for, and why. Null: it is founded. */
export function foundingFault(
  { id: self, awaited, objections }: Pick<Status, 'id' | 'awaited' | 'objections'>,
  faultOf: ReadinessFacts['faultOf'],
): string | null {
  if (awaited.length === 0) return null
  // The others answer only one node of each id.
  const silent = `no answer yet. If this lasts, look for another node that runs with --node-id ${self}`
  const nodes = awaited.map(id => `${id} (${faultOf(id) ?? objections.get(id) ?? silent})`)
  return `the cluster is not founded yet: waiting for metadata nodes ${nodes.join(', ')}`
}

/** Returns why the quorum does not serve here. Null: it does. */
function quorumFault(status: Status, atWork: boolean, electionTimeoutMs: number): string | null {
  const { role, leader, term } = status
  if (leader === null) return `no controller in term ${term}`
  return role === 'LEADER'
    ? leaderFault(status, atWork, electionTimeoutMs)
    : followerFault(status, leader, electionTimeoutMs)
}

function leaderFault({ health, last, commit }: Status, atWork: boolean, timeoutMs: number): string | null {
  const { quorumHeardAgeMs, stalledMs } = health
  if (quorumHeardAgeMs !== null && quorumHeardAgeMs >= timeoutMs)
    return `no majority of the metadata nodes has answered this controller for ${shown(quorumHeardAgeMs)}`
  if (!atWork) return 'this controller is just beginning'
  if (stalledMs !== null && stalledMs >= STALLED_TIMEOUTS * timeoutMs) {
    const waiting = last.index - commit
    return `nothing was committed for ${shown(stalledMs)} though ${waiting === 1 ? '1 entry waits' : `${waiting} entries wait`}: the others answer, but write nothing`
  }
  return null
}

function followerFault({ health }: Status, leader: number, timeoutMs: number): string | null {
  const { leaderHeardAgeMs, behind } = health
  if (leaderHeardAgeMs === null) return `controller ${leader} was not heard yet`
  if (leaderHeardAgeMs >= timeoutMs)
    return `controller ${leader} was last heard ${shown(leaderHeardAgeMs)} ago`
  if (behind === null) return `controller ${leader} has not told yet how far it is`
  if (!behind.caughtUp)
    return `this node is catching up with controller ${leader}: it lacks ${counted(behind.entries, 'entry', 'entries')}`
  if (behind.ms < timeoutMs) return null
  return `this node is behind controller ${leader}: by ${counted(behind.entries, 'entry', 'entries')}, for ${shown(behind.ms)}`
}

function shown(ms: number): string {
  return `${Math.round(ms)} ms`
}
