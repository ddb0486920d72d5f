import { printable } from 'dmq-wire/base/printable'
import type { VNode } from 'preact'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { typedRequest } from '../../api/client.ts'
import { useOverview } from '../../api/feed.ts'
import { useRead } from '../../api/use-read.ts'
import { Copy, Cut, Empty, Facts, Problem, Tabs, Time, Title } from '../../parts/basics.tsx'
import { Dialog } from '../../parts/dialog.tsx'
import { PartitionChanges } from '../../parts/partition-changes.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { hrefWith, leave, useQuery } from '../../state/route.ts'
import { count } from '../../text/numbers.ts'
import { Band } from './band.tsx'
import { Diff, DiffForm } from './diff.tsx'
import { type Happening, type HistoryView, happenings, replaySince } from './happenings.ts'

const ENTRIES = 60

const COLUMNS: readonly Column<Happening>[] = [
  { title: 'Version', is: 'number', cell: ({ entry }) => entry?.version },
  { title: 'Time', is: 'wide', cell: ({ time }) => <Time at={time} ms /> },
  {
    title: 'What',
    is: 'wrap most',
    cell: ({ entry, text, address }) => (
      <a data-row href={entry ? hrefWith({ open: entry.version }) : address}>
        {printable(text)}
      </a>
    ),
  },
  { title: 'By', is: 'key wide', cell: ({ entry }) => printable(entry?.who ?? entry?.by ?? '') },
]

const MARKS: Column<Happening> = {
  title: 'Compare',
  is: 'number',
  cell: ({ entry }) =>
    entry && (
      <span class="tools end">
        <a href={hrefWith({ from: entry.version })} aria-label={`Compare from version ${entry.version}`}>
          from
        </a>
        <a href={hrefWith({ to: entry.version })} aria-label={`Compare to version ${entry.version}`}>
          to
        </a>
      </span>
    ),
}

export function TimelinePage(): VNode | null {
  const { by = 'brokers', until, broker, from, to } = useQuery()
  const overview = useOverview()
  const { data, error } = useRead(
    typedRequest(routes.listHistory, { query: { limit: ENTRIES, to: until, broker } }),
    'version',
  )
  if (overview === null) return null
  const entries = data?.entries ?? []
  const isFull = entries.length === ENTRIES
  const elections = overview.elections.filter(
    ({ version }) => (!isFull || version >= entries[0]!.version) && !(version > Number(until)),
  )
  const all = data === null ? [] : happenings(entries, elections)
  const marks = [Number(from ?? to), Number(to ?? overview.version)].sort((a, b) => a - b) as [number, number]
  const marked = from === undefined || marks.some(Number.isNaN) ? null : marks
  return (
    <>
      <Title name={broker === undefined ? 'Time line' : `Time line of broker ${broker}`}>
        <DiffForm key={`${from} ${to}`} />
      </Title>
      <Problem error={error} />
      <Tabs
        label="Rows of the band"
        tabs={['brokers', 'topics'].map(kind => [
          `By ${kind.slice(0, -1)}`,
          hrefWith({ by: kind }),
          kind === by,
        ])}
      />
      {all.length > 0 && <Band all={all} by={by} brokers={overview.brokers} marked={marked} />}
      {marked !== null && <Diff from={marked[0]} to={marked[1]} />}
      {marked !== null && <h2>All changes</h2>}
      {all.length > 0 && (
        <Table
          label="Changes"
          columns={[...COLUMNS, MARKS]}
          rows={all.toReversed()}
          keyOf={({ id }) => id}
          isSteady
        />
      )}
      {data !== null && <Ends history={data} />}
      <OpenEntry />
    </>
  )
}

export function TopicHistory({ topic }: { readonly topic: string }): VNode {
  const { data, error } = useRead(
    typedRequest(routes.listHistory, { query: { limit: ENTRIES, to: useQuery().until, topic } }),
    'version',
  )
  const rows = happenings(data?.entries ?? [], []).reverse()
  return (
    <>
      <Problem error={error} />
      {rows.length > 0 && <Table label="Changes" columns={COLUMNS} rows={rows} keyOf={({ id }) => id} />}
      {data !== null && <Ends history={data} />}
      <OpenEntry topic={topic} />
    </>
  )
}

function Ends({ history: { entries, knownAfter } }: { readonly history: HistoryView }): VNode {
  const { until } = useQuery()
  if (entries.length === 0 && until === undefined && knownAfter === 0)
    return <Empty>Nothing has changed yet.</Empty>
  return (
    <p class="pager">
      {until !== undefined && <a href={hrefWith({ until: null })}>Newest</a>}
      {entries.length === ENTRIES ? (
        <a href={hrefWith({ until: entries[0]!.version - 1 })}>Older</a>
      ) : (
        knownAfter > 0 && <span>Nothing is known before version {knownAfter + 1}.</span>
      )}
    </p>
  )
}

function OpenEntry({ topic }: { readonly topic?: string }): VNode | null {
  const { open } = useQuery()
  return open === undefined ? null : <EntryDialog key={open} version={open} topic={topic} />
}

function EntryDialog({
  version,
  topic,
}: {
  readonly version: string
  readonly topic: string | undefined
}): VNode {
  const { data, error } = useRead(
    typedRequest(routes.listHistory, { query: { from: version, to: version, topic } }),
    'never',
  )
  const entry = data?.entries[0]
  return (
    <Dialog title={`Version ${version}`} close={() => leave({ open: null })} isWide>
      <Problem error={error} />
      {data !== null && <p>{printable(entry?.text ?? 'No change has this version.')}</p>}
      {entry && (
        <>
          <Facts
            of={{
              Time: <Time at={entry.time} ms />,
              Who: printable(entry.who ?? 'nobody who had logged in'),
              By: printable(entry.by ?? 'not told'),
              Partitions: count(entry.partitionCount),
            }}
          />
          <PartitionChanges label="Changed partitions" changes={entry.partitions} />
          <Cut shown={entry.partitions.length} of={topic === undefined ? entry.partitionCount : 0} />
          <div class="tools">
            <Copy text={location.href} label="Copy link" />
            {topic === undefined && (
              <>
                <a class="button" href={hrefWith({ open: null, from: entry.version - 1, to: entry.version })}>
                  All that it changed
                </a>
                <a class="button" href={replaySince(entry.time)}>
                  Replay from here
                </a>
              </>
            )}
          </div>
        </>
      )}
    </Dialog>
  )
}
