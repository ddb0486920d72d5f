import { assert } from '../../shared/base/assert.ts'
import type { Core } from './core.ts'
import { campaign } from './election.ts'
import { FOUND_CLUSTER } from './entry.ts'
import type { Envelope, FoundingAnswer, FoundingProbe } from './message.ts'
import { encodeFounding, uuidOf } from './voters.ts'

/**
 * Founding a cluster, so that wiped disks can never found a second one over a survivor.
 *
 * 1. An empty node asks every voter of its configuration whether it is empty too, again and again.
 * 2. Each one answers: empty or not, and with the UUIDs of its data directory and of the one that asked (in the
 *    envelope). An answer to a disk that is gone is ignored: a node that was empty then may belong to a cluster by now.
 * 3. When all are empty, the one with the lowest id writes entry 1: a new cluster id and every voter with its UUID.
 *    Nobody else writes that entry, so index 1 is the same wherever it exists; the founder then campaigns.
 * 4. An empty node takes part only when a message is addressed to its very UUID: then a founder has heard from this
 *    disk. A node that is not empty says so, and names the disk that its log records for the asker. A wiped node learns from
 *    this that another disk is meant.
 * 5. A node whose machine holds the records of a cluster does not count as empty. Nor does a node found a cluster while it
 *    hears of such records on other machines.
 *
 * With `autoJoin` a wiped node does not end, and may wait for long while others are wiped and replaced in turn. So it forgets
 * old answers. It also founds nothing while members of a cluster call it: its list of voters may be from before they joined.
 */
export function probe(core: Core): void {
  const role = core.role
  assert(role.kind === 'founding', 'only empty nodes ask')
  role.probeAt = core.now + core.options.heartbeatIntervalMs
  if (core.options.autoJoin !== undefined)
    for (const [id, { at }] of role.answers) if (core.now - at > quietMs(core)) role.answers.delete(id)
  for (const peer of awaited(core))
    core.send(peer, { type: 'foundingProbe', voters: core.options.configuredVoters })
  foundIfAllAreEmpty(core)
}

/** Each member calls within two election timeouts, as the leader or for votes. */
function quietMs({ options }: Core): number {
  return options.autoJoin === undefined ? 0 : 3 * options.electionTimeoutMs
}

export function heardOfCluster({ role, now }: Core): void {
  if (role.kind === 'founding') role.quietSince = now
}

/** Configured voters that have not said that they are empty. */
export function awaited(core: Core): number[] {
  const role = core.role
  if (role.kind !== 'founding') return []
  return core.options.configuredVoters.filter(id => id !== core.options.id && !role.answers.has(id))
}

export function receiveProbe(core: Core, envelope: Envelope, probe: FoundingProbe): void {
  const { from, fromUuid } = envelope
  forgetReplaced(core, from, fromUuid)
  const empty = core.clusterId === null && core.options.heldClusterId === undefined
  if (empty && !sameVoters(core, probe.voters)) reportDisagreement(core, from, probe.voters)
  const voters = core.options.configuredVoters
  const recordedUuid = uuidOf(core.configuration, from)
  core.answerInTerm(envelope, { type: 'foundingAnswer', empty, voters, recordedUuid })
}

/** Forgets the answer of a disk that was replaced since: the new cluster must not record it, so the new disk is asked. */
function forgetReplaced({ role }: Core, from: number, fromUuid: string): void {
  if (role.kind !== 'founding' || !role.answers.has(from) || role.answers.get(from)!.uuid === fromUuid) return
  role.answers.delete(from)
  role.objections.set(
    from,
    `its data directory is another one now. If nobody replaced it, two nodes run with --node-id ${from}: stop the wrong one`,
  )
}

export function receiveAnswer(core: Core, envelope: Envelope, answer: FoundingAnswer): void {
  const { from, fromUuid, toUuid } = envelope
  const role = core.role
  if (role.kind !== 'founding' || !core.options.configuredVoters.includes(from)) return
  if (toUuid !== core.options.uuid) return
  role.answers.delete(from)
  if (answer.recordedUuid !== null && answer.recordedUuid !== core.options.uuid) {
    role.objections.set(
      from,
      `it belongs to cluster ${envelope.clusterId}, which has another data directory for this node`,
    )
    refuseWiped(core, envelope, answer.recordedUuid)
    return
  }
  const objection = objectionTo(core, envelope, answer)
  if (objection !== null) {
    role.objections.set(from, objection)
    return
  }

  role.objections.delete(from)
  role.answers.set(from, { uuid: fromUuid, at: core.now })
  foundIfAllAreEmpty(core)
}

/** Returns why an answer does not count, and what to do. Null: it counts. */
function objectionTo(core: Core, { from, clusterId }: Envelope, answer: FoundingAnswer): string | null {
  const { id } = core.options
  if (!answer.empty && clusterId === null)
    return 'it is empty, but its machine holds the records of a cluster, so no new one is founded'
  if (!answer.empty && answer.recordedUuid !== null)
    return `it belongs to cluster ${clusterId}, and so does this node: the controller has not called yet`
  if (!answer.empty && core.options.autoJoin !== undefined)
    return `it belongs to cluster ${clusterId} already, whose controller is asked to add this node`
  if (!answer.empty)
    return (
      `it belongs to cluster ${clusterId} already. To bring this node into that cluster: dmq quorum add ${id}. ` +
      `Only if that cluster is a leftover whose topics may all be lost: stop node ${from}, and empty its data directory`
    )
  return sameVoters(core, answer.voters) ? null : reportDisagreement(core, from, answer.voters)
}

function foundIfAllAreEmpty(core: Core): void {
  const { id, uuid, configuredVoters, newClusterId } = core.options
  const role = core.role
  if (role.kind !== 'founding' || awaited(core).length > 0 || id !== Math.min(...configuredVoters)) return
  if (core.options.mayFound?.() === false) return heardOfCluster(core)
  if (core.options.heldClusterId !== undefined || core.now - role.quietSince < quietMs(core)) return

  const voters = configuredVoters
    .toSorted((a, b) => a - b)
    .map(voter => ({
      id: voter,
      uuid: voter === id ? uuid : role.answers.get(voter)!.uuid,
    }))

  core.adoptCluster(newClusterId)
  core.becomeFollower(1, null)
  core.append({ index: 1, term: 1, type: FOUND_CLUSTER, data: encodeFounding(newClusterId, voters) })
  // No other node hears of the cluster before its first entry is on disk: a founder that forgot the entry would strand them.
  core.whenDurable(() => campaign(core))
}

/** This disk is not the one that the cluster recorded under this node's id. */
export function refuseWiped(core: Core, { from, clusterId, via }: Envelope, recordedUuid: string): void {
  const { id, uuid } = core.options
  const text =
    `cluster ${clusterId} records data directory ${recordedUuid} for node ${id}, but this one is ${uuid}: ` +
    'it was wiped, replaced, or belongs elsewhere, and what the cluster counts on is not in it'
  core.out.refusals.push({ from, reason: 'wipedReceiver', text, ...(via === undefined ? {} : { via }) })
}

function sameVoters(core: Core, voters: readonly number[]): boolean {
  const own = core.options.configuredVoters
  return own.length === voters.length && own.every(id => voters.includes(id))
}

function reportDisagreement(core: Core, from: number, voters: readonly number[]): string {
  const text =
    `its services.json lists the metadata nodes ${voters.join(', ')}, that of this node ${core.options.configuredVoters.join(', ')}. ` +
    'Correct the wrong file, and restart its node'
  core.out.refusals.push({ from, reason: 'votersDisagree', text })
  return text
}
