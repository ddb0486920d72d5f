import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import type { PartitionView } from '../../../../shared/protocol/rest/schemas.ts'
import { useRead } from '../../api/use-read.ts'
import { Mark, Problem, Time } from '../../parts/basics.tsx'
import { Explanation } from '../../parts/findings.tsx'
import { type Column, PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { hrefWith, useQuery } from '../../state/route.ts'
import { count, size, UNKNOWN } from '../../text/numbers.ts'

function missingIn({ replicas, isr, addingReplicas }: PartitionView): number[] {
  return replicas.filter(id => !isr.includes(id) && !addingReplicas.includes(id))
}

function PartitionMark(partition: PartitionView): VNode {
  const missing = missingIn(partition)
  if (partition.leader === null) return <Mark look="BROKEN">no leader</Mark>
  if (missing.length > 0) return <Mark look="AT_RISK">lacks {missing.join(', ')}</Mark>
  return partition.reassignment === null ? (
    <Mark look="SERVED" />
  ) : (
    <Mark look="MOVING">to {partition.reassignment.target.join(' ')}</Mark>
  )
}

/** The partitions of a topic, and the explanation of one: the chosen one, or the worst. */
export function Partitions({ topic }: { readonly topic: string }): VNode {
  const { data, error } = useRead(requestOf(routes.describeTopic, { params: { name: topic } }), 'version')
  const logs = new Map(
    useRead(requestOf(routes.topicLogs, { params: { name: topic } })).data?.partitions.map(log => [
      log.partition,
      log,
    ]),
  )
  const all = data?.partitions ?? []
  const skip = useSkip()
  const worst = all.find(({ leader }) => leader === null) ?? all.find(one => missingIn(one).length > 0)
  const explained = all[Number(useQuery().explain)] ?? worst
  const isTiered = [...logs.values()].some(({ remoteBytes }) => remoteBytes !== undefined)
  const tierColumns: Column<PartitionView>[] = [
    { title: 'In the bucket', is: 'number wide', cell: ({ id }) => size(logs.get(id)?.remoteBytes) },
    { title: 'Upload lag', is: 'number wide', cell: ({ id }) => size(logs.get(id)?.uploadLagBytes) },
  ]
  return (
    <>
      <Problem error={error} />
      {explained && (
        <Explanation
          key={explained.id}
          request={requestOf(routes.explainPartition, { params: { topic, id: explained.id } })}
        />
      )}
      <Table
        label="Partitions"
        rows={all.slice(skip, skip + PAGE_ROWS)}
        keyOf={({ id }) => id}
        columns={[
          {
            title: 'Partition',
            cell: ({ id }) => <a data-row href={hrefWith({ explain: id })}>{`${id}`}</a>,
          },
          { title: 'State', cell: partition => <PartitionMark {...partition} /> },
          { title: 'Leader', cell: ({ leader }) => leader ?? 'none' },
          { title: 'In sync', is: 'wide', cell: ({ isr }) => isr.join(' ') },
          { title: 'Replicas', is: 'wide', cell: ({ replicas }) => replicas.join(' ') },
          { title: 'Start', is: 'number wide', cell: ({ id }) => count(logs.get(id)?.startOffset) },
          { title: 'End', is: 'number wide', cell: ({ id }) => count(logs.get(id)?.endOffset) },
          { title: 'Records', is: 'number', cell: ({ id }) => count(logs.get(id)?.records) },
          {
            title: isTiered ? 'On disk' : 'Size',
            is: 'number wide',
            cell: ({ id }) => size(logs.get(id)?.bytes),
          },
          ...(isTiered ? tierColumns : []),
          {
            title: 'Last write',
            is: 'number wide',
            cell: ({ id }) => (logs.has(id) ? <Time at={logs.get(id)!.lastRecordAt} ago /> : UNKNOWN),
          },
        ]}
      />
      <Pager total={all.length} />
    </>
  )
}
