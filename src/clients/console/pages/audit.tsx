import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { printable } from '../../../shared/base/printable.ts'
import type { RequestFailed } from '../../../shared/protocol/rest/client/request-failed.ts'
import { AUDIT_TOPIC, AUDIT_TYPES, type AuditEvent, eventText } from '../../../shared/security/audit-event.ts'
import { type AuditSearch, searchesOf } from '../../../shared/security/audit-search.ts'
import { apiErrorOf } from '../api/client.ts'
import { Empty, NoRight, Problem, Time, Title } from '../parts/basics.tsx'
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
    cell: ({ principal, node, type }) => printable(principal ?? (type === 'loginFailed' ? 'somebody' : node)),
  },
  { title: 'From', cell: ({ address }) => address ?? '' },
  {
    title: 'Login',
    is: 'wide',
    cell: ({ mechanism, credential }) => [mechanism, credential?.slice(0, 20)].filter(Boolean).join(', '),
  },
  { title: 'What', is: 'long', cell: event => printable(eventText(event)) },
]

type Found = { readonly events: readonly AuditEvent[]; readonly error: RequestFailed | null }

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
  const [fields, bind] = useFields({
    user: query.user ?? '',
    topic: query.topic ?? '',
    group: query.group ?? '',
    type: query.type ?? '',
  })
  const [found, setFound] = useState<Found | null>(null)
  const [searches, setSearches] = useState(0)
  const wanted = searchesOf(query)
  useEffect(() => {
    const leaving = new AbortController()
    setFound(null)
    newestEvents(wanted, leaving.signal).then(
      events => setFound({ events, error: null }),
      error => leaving.signal.aborted || setFound({ events: [], error: apiErrorOf(error) }),
    )
    return () => leaving.abort()
  }, [wanted[0]!.where, searches])

  const search = (event: Event): void => {
    event.preventDefault()
    go(href(['audit'], fields))
    setSearches(searches + 1)
  }
  return (
    <>
      <Title name="Audit log" />
      <form class="search" onSubmit={search}>
        <Field label="User" {...bind('user')} />
        <Field label="Topic" {...bind('topic')} />
        <Field label="Group" {...bind('group')} />
        <Choice label="Type" choices={TYPES} {...bind('type')} />
        <button type="submit" class="first">
          Search
        </button>
      </form>
      {found === null ? <p class="faint">Searching…</p> : <Events {...found} />}
    </>
  )
}

function Events({ events, error }: Found): VNode {
  if (error?.code === 'TOPIC_AUTHORIZATION_FAILED' || error?.code === 'UNAUTHENTICATED')
    return <NoRight to="read the audit log" />
  if (error?.code === 'UNKNOWN_TOPIC') return <Empty>This cluster has no audit log. A secure one has.</Empty>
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
