import { printable } from 'dmq-wire/base/printable'
import type { VNode } from 'preact'
import type { GroupFigures } from '../../../../shared/protocol/rest/figure-schemas.ts'
import { isNearRetention } from '../../../../shared/protocol/rest/near-retention.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { typedRequest } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { Empty, Mark, Problem, Time, Title } from '../../parts/basics.tsx'
import { type Column, NameFilter, Pager, Table } from '../../parts/table.tsx'
import { href, useQuery } from '../../state/route.ts'
import { count, rate, some, span, UNKNOWN } from '../../text/numbers.ts'
import { Silent } from '../topics/topics.tsx'

/** As `explain` has it. */
const LAGS_MS = 60_000

export function GroupMark({
  state,
  members,
  lagMs,
  lostOffsets,
  retentionUsed,
}: Pick<GroupFigures, 'state' | 'members' | 'lagMs' | 'lostOffsets' | 'retentionUsed'>): VNode {
  if (lostOffsets) return <Mark look="AT_RISK">has lost records</Mark>
  if (isNearRetention(retentionUsed)) return <Mark look="AT_RISK">nears the retention</Mark>
  if (members === 0) return <Mark look={(lagMs ?? 0) > 0 ? 'AT_RISK' : 'UNKNOWN'}>no members</Mark>
  if (state !== 'Stable') return <Mark look="MOVING">rebalancing</Mark>
  return (lagMs ?? 0) > LAGS_MS ? <Mark look="AT_RISK">lags</Mark> : <Mark look="SERVED">reads</Mark>
}

function trendOf({ lag, lagRate, committedAt, lostOffsets, members, uncommitted }: GroupFigures): string {
  if (lostOffsets) return `${count(lostOffsets)} deleted unread`
  if (committedAt === null) return 'has committed nothing'
  if (uncommitted) return `no commit in ${some(uncommitted, 'partition')}`
  if (lag === 0) return 'caught up'
  if (members === 0) return 'nobody reads'
  if (lag === null || lagRate === null) return UNKNOWN
  if (Math.abs(lagRate) < 0.05) return 'steady'
  return lagRate > 0 ? `grows by ${rate(lagRate)}` : `caught up in ${span((1_000 * lag) / -lagRate)}`
}

const COLUMNS: readonly Column<GroupFigures>[] = [
  {
    title: 'Name',
    sort: 'name',
    is: 'long',
    cell: ({ name }) => (
      <a data-row href={href(['groups', name])}>
        {printable(name) || '""'}
      </a>
    ),
  },
  { title: 'State', sort: 'state', cell: group => <GroupMark {...group} /> },
  { title: 'Members', sort: 'members', is: 'number wide', cell: ({ members }) => count(members) },
  { title: 'Topics', is: 'key wide', cell: ({ topics }) => topics.join(', ') },
  {
    title: 'Lag',
    sort: 'lag',
    is: 'number',
    cell: ({ lag, uncommitted }) => `${count(lag)}${uncommitted && lag !== null ? ' or more' : ''}`,
  },
  { title: 'Behind', sort: 'lagMs', is: 'number', cell: ({ lagMs }) => span(lagMs) },
  { title: 'Trend', sort: 'lagRate', is: 'wide', cell: trendOf },
  {
    title: 'Last commit',
    sort: 'committedAt',
    is: 'number wide',
    cell: ({ committedAt }) => <Time at={committedAt} ago />,
  },
]

export function GroupsPage(): VNode {
  return (
    <>
      <Title name="Groups">
        <NameFilter label="Filter by name" />
      </Title>
      <GroupList />
    </>
  )
}

/** All groups, or those that read a topic. */
export function GroupList({ topic }: { readonly topic?: string }): VNode {
  const { contains, sort, descending, skip } = useQuery()
  const { data, error } = useRead(
    typedRequest(routes.groupFigures, { query: { topic, contains, sort, descending, skip } }),
  )
  return (
    <>
      <Problem error={error} />
      <Silent brokers={data?.silent ?? []} />
      {data?.total === 0 && (
        <Empty>
          <p>
            {contains !== undefined
              ? 'No group has this in its name.'
              : topic === undefined
                ? 'There is no group yet that you may see.'
                : 'No group that you may see reads this topic.'}
          </p>
          <p class="faint">
            A group shows when a consumer has joined it. If yours is missing, check its brokers, its topic and
            its permissions. Queues are under <a href="#/queues">Queues</a>.
          </p>
        </Empty>
      )}
      {data !== null && data.total > 0 && (
        <Table label="Groups" columns={COLUMNS} rows={data.groups} keyOf={({ name }) => name} isSteady />
      )}
      <Pager total={data?.total ?? 0} />
    </>
  )
}
