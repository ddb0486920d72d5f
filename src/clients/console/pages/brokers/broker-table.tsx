import { printable } from 'dmq-wire/base/printable'
import { drainStateText } from 'dmq-wire/rest/texts/drain-text'
import type { VNode } from 'preact'
import type { Overview } from '../../../../shared/protocol/rest/overview-schemas.ts'
import { Mark, Time } from '../../parts/basics.tsx'
import { type Column, Table } from '../../parts/table.tsx'
import { href } from '../../state/route.ts'
import { count, rate, size, UNKNOWN } from '../../text/numbers.ts'

export type Broker = Overview['brokers'][number]

export function BrokerMark({ broker: { status, fault, drain } }: { readonly broker: Broker }): VNode {
  if (status === 'ONLINE') return <Mark look="SERVED">online</Mark>
  if (status !== 'DRAINING')
    return (
      <Mark look={status === 'OFFLINE' ? 'BROKEN' : 'AT_RISK'}>{status.toLowerCase().replace('_', ' ')}</Mark>
    )
  if (fault !== undefined) return <Mark look="AT_RISK">takes no records</Mark>
  const isTrouble = drain?.state === 'STUCK' || drain?.state === 'NEEDED'
  return (
    <Mark look={isTrouble ? 'AT_RISK' : 'MOVING'}>
      {drainStateText(drain?.mode ?? 'DRAIN', drain?.state)}
    </Mark>
  )
}

export function diskText({ diskUsedPercent }: Broker): string {
  return diskUsedPercent == null ? UNKNOWN : `${diskUsedPercent} % full`
}

const COLUMNS: readonly Column<Broker>[] = [
  {
    title: 'Broker',
    cell: ({ brokerId }) => (
      <a data-row href={href(['brokers', brokerId])}>
        {brokerId}
      </a>
    ),
  },
  { title: 'State', cell: broker => <BrokerMark broker={broker} /> },
  {
    title: 'Reason',
    is: 'wrap wide',
    cell: ({ status, statusReason }) => (status === 'ONLINE' ? '' : printable(statusReason)),
  },
  { title: 'Since', is: 'wide', cell: ({ statusSince }) => <Time at={statusSince} /> },
  { title: 'Address', is: 'wide', cell: ({ host, port }) => `${host}:${port}` },
  { title: 'Rack', is: 'wide', cell: ({ rack }) => printable(rack ?? '') },
  { title: 'Leads', is: 'number', cell: ({ leaders }) => count(leaders) },
  { title: 'Replicas', is: 'number wide', cell: ({ replicas }) => count(replicas) },
  { title: 'Written', is: 'number wide', cell: broker => rate(broker.rate) },
  { title: 'Holds', is: 'number wide', cell: ({ resources }) => size(resources.recordsBytes) },
  { title: 'Disk', is: 'number', cell: diskText },
]

export function BrokerTable({ brokers }: { readonly brokers: readonly Broker[] }): VNode {
  return <Table label="Brokers" columns={COLUMNS} rows={brokers} keyOf={({ brokerId }) => brokerId} />
}
