import { commandLine } from 'dmq-wire/base/command-line'
import { printable } from 'dmq-wire/base/printable'
import { PHASES, type Phase } from 'dmq-wire/rest/job-phases'
import { isAtLimit, unusualDeadIn } from 'dmq-wire/rest/queue-counts'
import type { QueueRow } from 'dmq-wire/rest/queue-view-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import type { VNode } from 'preact'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { useRead } from '../../api/use-read.ts'
import { Command, Empty, Mark, Problem, Title } from '../../parts/basics.tsx'
import { type Column, NameFilter, PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { href, useQuery } from '../../state/route.ts'
import { count, span } from '../../text/numbers.ts'
import { Silent } from '../topics/topics.tsx'

/** As `explain` has it. */
const LATE_MS = 60_000

export function QueueMark({ queue }: { readonly queue: QueueRow }): VNode {
  const { isPaused, isComplete, oldestAvailableMs, letterFault } = queue
  if (!isComplete) return <Mark look="UNKNOWN">partly unknown</Mark>
  if (isPaused) return <Mark look="MOVING">paused</Mark>
  if (isAtLimit(queue)) return <Mark look="MOVING">{queue.limitedBy === 'hold' ? 'held' : 'limited'}</Mark>
  if (oldestAvailableMs > LATE_MS) return <Mark look="AT_RISK">behind</Mark>
  if (unusualDeadIn(queue) > 0 || letterFault !== null) return <Mark look="AT_RISK">has dead jobs</Mark>
  return <Mark look="SERVED">active</Mark>
}

function jobsIn(queue: QueueRow, phase: Phase): VNode {
  const jobs = queue.phases[phase]
  return (
    <a class={jobs === 0 ? 'faint' : undefined} href={href(['queues', queue.name, 'jobs'], { state: phase })}>
      {count(jobs)}
    </a>
  )
}

const COLUMNS: readonly Column<QueueRow>[] = [
  {
    title: 'Name',
    is: 'long',
    cell: ({ name, displayName = name }) => (
      <a data-row href={href(['queues', name])}>
        {printable(displayName)}
      </a>
    ),
  },
  { title: 'State', cell: queue => <QueueMark queue={queue} /> },
  ...PHASES.map(phase => ({
    title: `${phase[0]!.toUpperCase()}${phase.slice(1)}`,
    cell: (queue: QueueRow) => jobsIn(queue, phase),
    is: phase === 'available' || phase === 'dead' ? 'number' : 'number wide',
  })),
  { title: 'Unread', is: 'number wide', cell: ({ unread }) => (unread === undefined ? '' : count(unread)) },
  { title: 'Oldest', is: 'number wide', cell: ({ oldestAvailableMs }) => span(oldestAvailableMs) },
]

export function QueuesPage(): VNode {
  return (
    <>
      <Title name="Queues">
        <NameFilter label="Filter by name" />
      </Title>
      <QueueList />
    </>
  )
}

/** All queues, or those that read a topic. */
export function QueueList({ topic }: { readonly topic?: string }): VNode {
  const { contains = '' } = useQuery()
  const skip = useSkip()
  const { data, error } = useRead(requestOf(routes.listQueues))
  const queues =
    data?.queues.filter(
      ({ name, displayName, topics }) =>
        (name.includes(contains) || displayName?.includes(contains)) &&
        (topic === undefined || topics.includes(topic)),
    ) ?? []
  return (
    <>
      <Problem error={error} />
      <Silent brokers={data?.silent ?? []} />
      {data !== null && queues.length === 0 && (
        <Empty>
          <p>
            {contains !== ''
              ? 'No queue has this in its name.'
              : topic === undefined
                ? 'There is no queue yet that you may see.'
                : 'No queue that you may see reads this topic.'}
          </p>
          {contains === '' && (
            <Command line={commandLine('queue create', ['emails'], { '--topic': topic })} />
          )}
        </Empty>
      )}
      {queues.length > 0 && (
        <Table
          label="Queues"
          columns={COLUMNS}
          rows={queues.slice(skip, skip + PAGE_ROWS)}
          keyOf={({ name }) => name}
        />
      )}
      <Pager total={queues.length} />
    </>
  )
}
