import type { QuorumOverview } from '../../../shared/protocol/rest/overview-schemas.ts'
import type { VoterStatus } from '../../raft/status.ts'
import type { NodeParts } from './node-parts.ts'

/** The Raft state of this node, as REST shows it. */
export function quorumView({ consensus }: NodeParts) {
  const status = consensus.status()
  const { last, commit } = status
  return {
    nodeId: status.id,
    directoryUuid: status.uuid,
    role: status.role,
    term: status.term,
    leaderId: status.leader,
    clusterId: status.clusterId,
    recoveryEpoch: status.recoveryEpoch,
    commitIndex: commit,
    appliedIndex: status.applied,
    durableIndex: status.durable,
    firstLogIndex: status.first,
    lastLogIndex: last.index,
    lastLogTerm: last.term,
    snapshotIndex: status.snapshot?.index ?? null,
    changing: status.configuration?.changing ?? false,
    transferringTo: status.transferTo,
    voters: status.voters.map(voter => memberView(voter, last.index)),
    learners: status.learners.map(learner => memberView(learner, last.index)),
    awaited: [...status.awaited],
  }
}

/** Shows a member. The leader knows how far it is once the member has reported that in the leader's term. */
function memberView({ id, uuid, host, port, match, next, known, contactAgeMs }: VoterStatus, last: number) {
  const matchIndex = known ? match : null
  return {
    id,
    uuid,
    ...(host === undefined ? {} : { host }),
    ...(port === undefined ? {} : { port }),
    matchIndex,
    nextIndex: next,
    lag: matchIndex === null ? null : last - matchIndex,
    lastContactMs: contactAgeMs === null ? null : Math.round(contactAgeMs),
  }
}

export function quorumOverview(context: NodeParts): QuorumOverview {
  const { nodeId, term, leaderId, commitIndex, voters, learners } = quorumView(context)
  const members = [...voters, ...learners].map(({ id, matchIndex, lag, lastContactMs }, i) => ({
    id,
    url: context.urlOf(id) ?? null,
    isVoter: i < voters.length,
    matchIndex,
    lag,
    lastContactMs,
  }))
  const { newcomers } = context.consensus.status()
  const duties = context.controller.dutiesOrNull
  const diverged = [
    ...members
      .filter(({ id }) => duties?.reports.of(id)?.agrees === false)
      .map(({ id }) => `metadata node ${id}`),
    ...(duties?.publisher.subscribers() ?? [])
      .filter(({ repair }) => repair)
      .map(({ broker }) => `broker ${broker.brokerId}`),
  ]
  const refusals = [
    { nodeId, strangers: context.strangers.recent },
    ...members.map(({ id }) => ({ nodeId: id, strangers: [...(duties?.reports.of(id)?.strangers ?? [])] })),
  ].filter(({ strangers }) => strangers.length > 0)
  return {
    nodeId,
    term,
    controllerId: leaderId,
    commitIndex,
    members,
    diverged,
    ...(newcomers.length > 0 && { newcomers: [...newcomers] }),
    ...(refusals.length > 0 && { refusals }),
  }
}
