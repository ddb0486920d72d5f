import { printable } from 'dmq-wire/base/printable'
import type { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { AUDIT_TOPIC, AUDIT_TYPES, type AuditEvent, eventText } from '../../../shared/security/audit-event.ts'
import { type AuditSearch, searchesOf } from '../../../shared/security/audit-search.ts'
import { isOpen } from '../../../shared/security/mode.ts'
import { apiErrorOf } from '../api/client.ts'
import { now } from '../api/feed.ts'
import { useRead } from '../api/use-read.ts'
import { AsOf, Empty, NoPermission, Problem, Time, Title } from '../parts/basics.tsx'
import { Choice, Field, useFields } from '../parts/fields.tsx'
import { type Column, Table } from '../parts/table.tsx'
import { go, href, useQuery } from '../state/route.ts'
import { readLines } from './records/record-api.ts'

const SHOWN_MAX = 200
const TYPES = { '': 'all', ...Object.fromEntries(AUDIT_TYPES.map(type => [type, type])) }

const COLUMNS: readonly Column<AuditEvent>[] = [
  { title: 'Time', cell: ({ time }) => <Time at={Date.parse(time)} /> },
  {
    title: 'Who',
    is: 'wrap who',
    cell: ({ principal, node, type }) => printable(principal ?? (type === 'loginFailed' ? 'somebody' : node)),
  },
  { title: 'From', is: 'wide', cell: ({ address }) => address ?? '' },
  {
    title: 'Login',
    is: 'wide',
    cell: ({ mechanism, credential }) =>
      [!credential?.startsWith(`${mechanism} `) && mechanism, credential?.slice(0, 20)]
        .filter(Boolean)
        .join(', '),
  },
  { title: 'What', is: 'wrap most', cell: event => <What {...event} /> },
]

/** Who has got which permission comes before the route by which that was asked for. */
function What({ detail, since, ...event }: AuditEvent): VNode {
  const [first, second] = detail?.startsWith('ACL ') ? [detail, eventText(event)] : [eventText(event), detail]
  return (
    <>
      {printable(first)}
      {since !== undefined && (
        <>
          , since <Time at={Date.parse(since)} />
        </>
      )}
      {second !== undefined && <div class="faint">{printable(second)}</div>}
    </>
  )
}

type Found = {
  readonly events: readonly AuditEvent[]
  readonly error: RequestFailed | null
  readonly at: number
}

async function newestEvents(searches: readonly AuditSearch[], signal: AbortSignal): Promise<AuditEvent[]> {
  const events = new Map<string, AuditEvent>()
  for (const { where, keeps } of searches) {
    const query = { newestFirst: 'true', limit: SHOWN_MAX, where } as const
    for await (const line of readLines(AUDIT_TOPIC, query, signal)) {
      const event: AuditEvent | null =
        'offset' in line && typeof line.value === 'string' ? JSON.parse(line.value) : null
      if (event !== null && keeps(event)) events.set(event.id, event)
    }
  }
  return [...events.values()].sort((a, b) => b.time.localeCompare(a.time)).slice(0, SHOWN_MAX)
}

export function AuditPage(): VNode {
  const query = useQuery()
  const [found, setFound] = useState<Found | null>(null)
  const [searches, setSearches] = useState(0)
  const wanted = searchesOf(query)
  useEffect(() => {
    const leaving = new AbortController()
    setFound(null)
    newestEvents(wanted, leaving.signal).then(
      events => setFound({ events, error: null, at: now.value }),
      error => leaving.signal.aborted || setFound({ events: [], error: apiErrorOf(error), at: now.value }),
    )
    return () => leaving.abort()
  }, [JSON.stringify(query), searches])
  const again = (): void => setSearches(searches + 1)
  return (
    <>
      <Title name="Audit log" />
      <AuditForm key={JSON.stringify(query)} again={again} />
      {found === null ? <p class="faint">Searching…</p> : <Events {...found} />}
      {found?.error === null && <AsOf at={found.at} again={again} />}
    </>
  )
}

function AuditForm({ again }: { readonly again: () => void }): VNode {
  const { user = '', topic = '', group = '', type = '' } = useQuery()
  const [fields, bind] = useFields({ user, topic, group, type })
  const search = (event: Event): void => {
    event.preventDefault()
    go(href(['audit'], Object.fromEntries(Object.entries(fields).map(([name, text]) => [name, text.trim()]))))
    again()
  }
  return (
    <form class="search" onSubmit={search}>
      <Field label="User" {...bind('user')} />
      <Field label="Topic" {...bind('topic')} />
      <Field label="Group" {...bind('group')} />
      <Choice label="Type" choices={TYPES} {...bind('type')} />
      <button type="submit" class="first">
        Search
      </button>
    </form>
  )
}

function Events({ events, error }: Found): VNode {
  const mode = useRead(error && requestOf(routes.describeSecurity), 'version').data?.mode
  const isRefused = error?.code === 'TOPIC_AUTHORIZATION_FAILED' || error?.code === 'UNAUTHENTICATED'
  if (error?.code === 'UNKNOWN_TOPIC' || (mode !== undefined && isOpen(mode)))
    return <Empty>This cluster has no audit log. A secure one has.</Empty>
  if (isRefused) return <NoPermission to="read the audit log" />
  if (error !== null) return <Problem error={error} />
  if (events.length === 0) return <Empty>No event matches.</Empty>
  return (
    <>
      <Table label="Audit events" columns={COLUMNS} rows={events} keyOf={({ id }) => id} />
      {events.length === SHOWN_MAX && (
        <p class="faint">These are the newest {SHOWN_MAX}. dmq audit finds older ones.</p>
      )}
    </>
  )
}
