import { withoutScheme } from 'dmq-wire/base/node-address'
import type { VNode } from 'preact'
import type { QuorumOverview } from '../../../shared/protocol/rest/overview-schemas.ts'
import { useOverview } from '../api/feed.ts'
import { Command, Facts, Mark, Time, Title } from '../parts/basics.tsx'
import { Table } from '../parts/table.tsx'
import { count, span } from '../text/numbers.ts'
import { replayOf } from './past/happenings.ts'

const SILENT_MS = 3_000
type Member = QuorumOverview['members'][number]

export function roleOf({ id, isVoter }: Member, { controllerId, term }: QuorumOverview): string {
  return id === controllerId ? `controller of term ${term}` : isVoter ? 'voter' : 'learner'
}

export function MemberMark({
  member: { id, lastContactMs, matchIndex },
  quorum,
}: {
  readonly member: Member
  readonly quorum: QuorumOverview
}): VNode {
  if (id === quorum.nodeId) return <Mark look="SERVED">up</Mark>
  if ((lastContactMs ?? 0) > SILENT_MS) return <Mark look="AT_RISK">silent</Mark>
  return matchIndex === null ? <Mark look="UNKNOWN" /> : <Mark look="SERVED">up</Mark>
}

export function QuorumPage(): VNode | null {
  const overview = useOverview()
  if (overview === null) return null
  const { quorum, elections, nodeId, clusterId, version } = overview
  const { controllerId, term, commitIndex, members } = quorum
  return (
    <>
      <Title name="Quorum" />
      <Facts
        of={{
          Controller: controllerId === null ? <Mark look="BROKEN">none</Mark> : `node ${controllerId}`,
          Term: count(term),
          Committed: count(commitIndex),
          'Metadata version': count(version),
          Cluster: clusterId ?? 'not founded yet',
        }}
      />
      {quorum.nodeId !== controllerId && (
        <p class="notice">
          This is node {quorum.nodeId}'s own view. Only a controller knows how far the others are.
        </p>
      )}
      <Table
        label="Members"
        rows={members}
        keyOf={({ id, isVoter }) => `${id} ${isVoter}`}
        columns={[
          { title: 'Node', cell: ({ id }) => (id === nodeId ? `${id} (this one)` : id) },
          { title: 'State', cell: member => <MemberMark member={member} quorum={quorum} /> },
          { title: 'Role', is: 'wrap', cell: member => roleOf(member, quorum) },
          { title: 'Address', is: 'wide', cell: ({ url }) => url && withoutScheme(url) },
          { title: 'Has entry', is: 'number wide', cell: ({ matchIndex }) => count(matchIndex) },
          { title: 'Lacks', is: 'number', cell: ({ lag }) => count(lag) },
          { title: 'Silent for', is: 'number wide', cell: ({ lastContactMs }) => span(lastContactMs) },
        ]}
      />
      <h2>Elections, as node {nodeId} has seen them since its start</h2>
      <Table
        label="Elections"
        rows={elections.toReversed()}
        keyOf={election => election.term}
        columns={[
          { title: 'Term', cell: election => election.term },
          { title: 'Controller', cell: ({ leader }) => `node ${leader}` },
          { title: 'Before', is: 'wide', cell: ({ before }) => (before === null ? '' : `node ${before}`) },
          { title: 'Elected', cell: ({ electedAt }) => <Time at={electedAt} /> },
          { title: 'Pause', is: 'number', cell: ({ pauseMs }) => (pauseMs === null ? '' : span(pauseMs)) },
          {
            title: 'Steps',
            is: 'number',
            cell: election => (
              <a data-row href={replayOf(election)}>
                Replay
              </a>
            ),
          },
        ]}
      />
      <p class="faint">Members and leadership are changed in a terminal, with the cluster key or a login:</p>
      <Command line="dmq quorum --help" />
    </>
  )
}
