import type { VNode } from 'preact'
import { printable } from '../../../../shared/base/printable.ts'
import type { SCHEDULE_HEADERS } from '../../../../shared/protocol/kafka/scheduled-record.ts'
import type { QueueView, ShownRecord } from '../../../../shared/protocol/rest/queue-schemas.ts'
import type { Content } from '../../../../shared/protocol/rest/record-schemas.ts'
import { requestOf } from '../../../../shared/protocol/rest/request.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, typedRequest } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { Empty, Problem, Time } from '../../parts/basics.tsx'
import { Table } from '../../parts/table.tsx'
import { adjust, href, useQuery } from '../../state/route.ts'
import { dmq } from '../../text/commands.ts'
import { shown } from '../../text/content.ts'
import { count } from '../../text/numbers.ts'

const STATES = {
  '': 'all states',
  available: 'available',
  running: 'running',
  waiting: 'in retry delay',
  blocked: 'blocked by their key',
  dying: 'dead, not in the dead-letter queue yet',
}

export function lineOf(content: Content | undefined): string {
  return shown(content ?? null, 'auto').text.slice(0, 1_000)
}

/** The module that names it needs Node's `Buffer`, and cannot load in a browser. */
const ID_HEADER: (typeof SCHEDULE_HEADERS)['id'] = 'dmq-job-id'

/** The id that `dmq/queue` returns to the sender of a job, and shows to its handler. */
function idOf({ headers }: ShownRecord): string {
  const header = headers.find(({ name }) => name === ID_HEADER)
  return header === undefined ? '' : lineOf(header.value)
}

type Place = { readonly topic: string; readonly partition: number; readonly offset: number }

/** Names a job, and leads to a record: that of the job, or its letter. */
function RecordLink({ job, to = job }: { readonly job: Place; readonly to?: Place }): VNode {
  return (
    <a data-row href={href(['topics', to.topic], { record: `${to.partition}:${to.offset}` })}>
      {job.partition}:{job.offset}
    </a>
  )
}

function More({ command }: { readonly command: string }): VNode {
  return (
    <p class="faint">
      These are the first ones. <code>{printable(command)}</code> lists more.
    </p>
  )
}

export function Jobs({ queue: { name } }: { readonly queue: QueueView }): VNode {
  const { state = '' } = useQuery()
  const { params, query } = ofGroup(name)
  const { data, error } = useRead(typedRequest(routes.listJobs, { params, query: { ...query, state } }))
  return (
    <>
      <div class="tools">
        <select
          aria-label="State"
          value={state}
          onChange={event => adjust({ state: event.currentTarget.value })}
        >
          {Object.entries(STATES).map(([value, text]) => (
            <option key={value} value={value}>
              {text}
            </option>
          ))}
        </select>
      </div>
      <Problem error={error} />
      {data?.jobs.length === 0 && (
        <Empty>
          <p>{state === '' ? 'No job is unfinished.' : 'No job is in this state.'}</p>
        </Empty>
      )}
      {data !== null && data.jobs.length > 0 && (
        <Table
          label="Jobs"
          rows={data.jobs}
          keyOf={({ topic, partition, offset }) => `${topic} ${partition} ${offset}`}
          columns={[
            { title: 'Job', cell: job => <RecordLink job={job} /> },
            { title: 'State', cell: job => job.state },
            { title: 'Attempts', is: 'number wide', cell: job => count(job.deliveryCount) },
            { title: 'Worker', is: 'key wide', cell: job => printable(job.worker ?? '') },
            {
              title: 'Until',
              is: 'number wide',
              cell: ({ until }) => until !== null && <Time at={until} ago />,
            },
            { title: 'Key', is: 'key wide', cell: job => lineOf(job.record?.key) },
            { title: 'Value', is: 'long', cell: job => lineOf(job.record?.value) },
            { title: 'Last failure', is: 'wrap', cell: job => printable(job.failure ?? '') },
          ]}
        />
      )}
      {data?.hasMore && <More command={dmq('queue jobs', [name], { '--state': state, '--limit': 1_000 })} />}
    </>
  )
}

export function Letters({ queue: { name, letterTopic } }: { readonly queue: QueueView }): VNode {
  const { data, error } = useRead(requestOf(routes.listLetters, ofGroup(name)))
  return (
    <>
      <Problem error={error} />
      {data?.letters.length === 0 && (
        <Empty>
          <p>
            {letterTopic === null
              ? 'This queue has no dead-letter queue: a job is dropped after its last attempt.'
              : 'No job is dead.'}
          </p>
        </Empty>
      )}
      {data !== null && data.letters.length > 0 && (
        <Table
          label="Dead jobs"
          rows={data.letters}
          keyOf={({ partition, offset }) => `${partition} ${offset}`}
          columns={[
            {
              title: 'Job',
              cell: letter => <RecordLink job={letter.job} to={{ ...letter, topic: letterTopic ?? '' }} />,
            },
            { title: 'Died', is: 'number wide', cell: ({ diedAt }) => <Time at={diedAt} ago /> },
            { title: 'Attempts', is: 'number wide', cell: ({ deliveryCount }) => count(deliveryCount) },
            { title: 'Reason', is: 'wrap', cell: ({ reason }) => printable(reason) },
            { title: 'Key', is: 'key wide', cell: ({ record }) => lineOf(record.key) },
            {
              title: 'Value',
              is: 'long',
              cell: ({ record, omitted }) =>
                omitted === null ? lineOf(record.value) : <span class="faint">{printable(omitted)}</span>,
            },
            { title: 'Id', is: 'key wide', cell: ({ record }) => idOf(record) },
          ]}
        />
      )}
      {data?.hasMore && <More command={dmq('queue jobs', [name], { '--state': 'dead', '--limit': 1_000 })} />}
    </>
  )
}
