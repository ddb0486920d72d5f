import type { VNode } from 'preact'
import type { TopicFigures } from '../../../../shared/protocol/rest/figure-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { typedRequest } from '../../api/client.ts'
import { useSession } from '../../api/session.ts'
import { useRead } from '../../api/use-read.ts'
import { Command, Empty, Mark, Problem, Time, Title } from '../../parts/basics.tsx'
import { Opener } from '../../parts/dialog.tsx'
import { type Column, NameFilter, Pager, Table } from '../../parts/table.tsx'
import { href, hrefWith, useQuery } from '../../state/route.ts'
import { count, rate, size, UNKNOWN } from '../../text/numbers.ts'
import { CreateTopic } from './create-topic.tsx'

export function TopicMark({ leaderless, underMinIsr, underReplicated }: TopicFigures): VNode {
  if (leaderless > 0) return <Mark look="BROKEN">{leaderless} without a leader</Mark>
  if (underMinIsr > 0) return <Mark look="BROKEN">{underMinIsr} refusing writes</Mark>
  return underReplicated > 0 ? (
    <Mark look="AT_RISK">{underReplicated} under-replicated</Mark>
  ) : (
    <Mark look="SERVED" />
  )
}

export function LastWrite({ bytes, lastRecordAt }: TopicFigures): VNode {
  return bytes === null ? <span>{UNKNOWN}</span> : <Time at={lastRecordAt} ago />
}

export function Silent({ brokers }: { readonly brokers: readonly number[] }): VNode | null {
  return brokers.length === 0 ? null : (
    <p class="notice">Broker {brokers.join(', ')} has not answered. What only it knows is missing.</p>
  )
}

const COLUMNS: readonly Column<TopicFigures>[] = [
  {
    title: 'Name',
    sort: 'name',
    is: 'long',
    cell: ({ name }) => (
      <a data-row href={href(['topics', name])}>
        {name}
      </a>
    ),
  },
  { title: 'State', sort: 'trouble', cell: topic => <TopicMark {...topic} /> },
  { title: 'Partitions', sort: 'partitions', is: 'number wide', cell: ({ partitions }) => count(partitions) },
  { title: 'Replicas', is: 'number wide', cell: ({ replicationFactor }) => replicationFactor },
  { title: 'Records', sort: 'records', is: 'number', cell: ({ records }) => count(records) },
  { title: 'Size', sort: 'bytes', is: 'number wide', cell: ({ bytes }) => size(bytes) },
  { title: 'Written', sort: 'rate', is: 'number wide', cell: topic => rate(topic.rate) },
  { title: 'Last write', sort: 'lastRecordAt', is: 'number wide', cell: topic => <LastWrite {...topic} /> },
]

export function TopicsPage(): VNode {
  const { contains, sort, descending, skip, internal } = useQuery()
  const { data, error } = useRead(
    typedRequest(routes.topicFigures, { query: { contains, sort, descending, skip, internal } }),
  )
  const { createsTopics } = useSession()
  return (
    <>
      <Title name="Topics">
        <a href={hrefWith({ internal: internal === undefined, skip: null })}>
          {internal === undefined ? 'Show' : 'Hide'} internal
        </a>
        <NameFilter label="Filter by name" />
        {createsTopics && <Opener label="Create topic">{close => <CreateTopic close={close} />}</Opener>}
      </Title>
      <Problem error={error} />
      <Silent brokers={data?.silent ?? []} />
      {data?.total === 0 && (
        <Empty>
          <p>
            {contains === undefined
              ? 'There is no topic yet that you may see.'
              : 'No topic has this in its name.'}
          </p>
          {contains === undefined && createsTopics && (
            <Command line="dmq topic create orders --partitions 6" />
          )}
        </Empty>
      )}
      {data !== null && data.total > 0 && (
        <Table label="Topics" columns={COLUMNS} rows={data.topics} keyOf={({ name }) => name} isSteady />
      )}
      <Pager total={data?.total ?? 0} />
    </>
  )
}
