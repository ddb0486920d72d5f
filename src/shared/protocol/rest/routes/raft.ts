import { clusterPermission, evenIfOpen, METADATA_NODES } from 'dmq-wire/rest/needs'
import { raftRoute } from 'dmq-wire/rest/route'
import {
  AppendAnswer,
  AppendBody,
  MemberParams,
  MembersBody,
  MembersQuery,
  Newcomer,
  QuorumSchema,
  SnapshotAnswer,
  SnapshotBody,
  TermAnswer,
  TimeoutNowBody,
  TransferBody,
  VoteAnswer,
  VoteBody,
} from '../raft-schemas.ts'

export const append = raftRoute({
  name: 'append',
  method: 'POST',
  path: '/append',
  needs: METADATA_NODES,
  schema: {
    summary: 'A leader replicates entries, or shows that it lives.',
    description: 'Without proof of the cluster key the answer is the current term and false.',
    body: AppendBody,
    response: { 200: AppendAnswer },
  },
})

export const addMember = raftRoute({
  name: 'addMember',
  method: 'POST',
  path: '/members',
  needs: evenIfOpen(clusterPermission('ALTER')),
  schema: {
    summary:
      'Adds a metadata node as learner, or makes a learner a voter, in place of another one if `replaces` says so.',
    description:
      'Resolves when the change is committed. A learner becomes a voter only when it has nearly all of the log.',
    body: MembersBody,
    querystring: MembersQuery,
    response: { 200: QuorumSchema },
  },
})

export const removeMember = raftRoute({
  name: 'removeMember',
  method: 'DELETE',
  path: '/members/:id',
  needs: evenIfOpen(clusterPermission('ALTER')),
  schema: {
    summary: 'Removes a learner or a voter.',
    params: MemberParams,
    querystring: MembersQuery,
    response: { 200: QuorumSchema },
  },
})

export const describeNewcomer = raftRoute({
  name: 'describeNewcomer',
  method: 'GET',
  path: '/newcomer',
  needs: 'nothing',
  schema: {
    summary: 'The data directory of a node that belongs to no cluster yet, and so knows no users.',
    response: { 200: Newcomer },
  },
})

export const installSnapshot = raftRoute({
  name: 'installSnapshot',
  method: 'POST',
  path: '/snapshot',
  needs: evenIfOpen(METADATA_NODES),
  schema: {
    summary: 'A part of a leader’s snapshot, for a node that lacks what the leader’s log no longer has.',
    body: SnapshotBody,
    response: { 200: SnapshotAnswer },
  },
})

export const describeQuorum = raftRoute({
  name: 'describeQuorum',
  method: 'GET',
  path: '/status',
  needs: evenIfOpen(clusterPermission('DESCRIBE')),
  schema: {
    summary:
      'The Raft state of this node; the leader also knows how far each member is. Needs proof of the cluster key.',
    response: { 200: QuorumSchema },
  },
})

export const timeoutNow = raftRoute({
  name: 'timeoutNow',
  method: 'POST',
  path: '/timeout-now',
  needs: evenIfOpen(METADATA_NODES),
  schema: {
    summary: 'The leader tells this node to run for leadership at once.',
    body: TimeoutNowBody,
    response: { 200: TermAnswer },
  },
})

export const transferLeadership = raftRoute({
  name: 'transferLeadership',
  method: 'POST',
  path: '/transfer',
  needs: evenIfOpen(clusterPermission('ALTER')),
  schema: {
    summary: 'Hands leadership to a voter, or to the one that is furthest.',
    body: TransferBody,
    querystring: MembersQuery,
    response: { 200: QuorumSchema },
  },
})

export const vote = raftRoute({
  name: 'vote',
  method: 'POST',
  path: '/vote',
  needs: METADATA_NODES,
  schema: {
    summary: 'A candidate asks for a vote.',
    description: 'Without proof of the cluster key the answer is the current term and false.',
    body: VoteBody,
    response: { 200: VoteAnswer },
  },
})
