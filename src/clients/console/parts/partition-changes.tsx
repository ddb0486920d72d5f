import type { VNode } from 'preact'
import { href } from '../state/route.ts'
import { Table } from './table.tsx'

type Roles = {
  readonly leader: number | null
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}
export type PartitionChange = {
  readonly topic: string
  readonly partition: number
  readonly before: Roles | null
  readonly after: Roles
}

/** Shows `a → b`, or the value alone if it stays. */
export function Change({
  from,
  to,
}: {
  readonly from: string | number | undefined
  readonly to: string | number
}): VNode {
  if (from === undefined) return <>{to}</>
  if (from === to) return <span class="faint">{to}</span>
  return (
    <>
      {from} → <b>{to}</b>
    </>
  )
}

export function PartitionChanges({
  label,
  changes,
}: {
  readonly label: string
  readonly changes: readonly PartitionChange[]
}): VNode | null {
  if (changes.length === 0) return null
  const cell = (text: (roles: Roles) => string) => (change: PartitionChange) => (
    <Change from={change.before === null ? undefined : text(change.before)} to={text(change.after)} />
  )
  return (
    <Table
      label={label}
      rows={changes}
      keyOf={({ topic, partition }) => `${topic}-${partition}`}
      columns={[
        {
          title: 'Partition',
          cell: ({ topic, partition }) => (
            <a href={href(['topics', topic, 'partitions'])}>{`${topic}-${partition}`}</a>
          ),
        },
        { title: 'Leader', cell: cell(({ leader }) => `${leader ?? 'none'}`) },
        { title: 'In sync', cell: cell(({ isr }) => isr.join(' ') || 'none') },
        { title: 'Replicas', cell: cell(({ replicas }) => replicas.join(' ')) },
      ]}
    />
  )
}
