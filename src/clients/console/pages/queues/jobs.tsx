import type { VNode } from 'preact'
import { printable } from '../../../../shared/base/printable.ts'
import type { QueueView } from '../../../../shared/protocol/rest/queue-schemas.ts'
import type { Content } from '../../../../shared/protocol/rest/record-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, typedRequest } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { Empty, Problem, Time } from '../../parts/basics.tsx'
import { Table } from '../../parts/table.tsx'
import { adjust, hrefWith, useQuery } from '../../state/route.ts'
import { dmq } from '../../text/commands.ts'
import { shown } from '../../text/content.ts'
import { count, span } from '../../text/numbers.ts'

export const STATES = {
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

type Position = { readonly partition: number; readonly offset: number }

/** Opens the dialog of a job. `letter`: where its dead letter is, which spares a search. */
export function JobLink({ job, letter }: { readonly job: Position; readonly letter?: Position }): VNode {
  const position = `${job.partition}:${job.offset}`
  return (
    <a
      data-row
      href={hrefWith({ job: position, letter: letter && `${letter.partition}:${letter.offset + 1}` })}
    >
      {position}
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
            { title: 'Job', cell: job => <JobLink job={job} /> },
            { title: 'State', cell: job => job.state },
            { title: 'Attempts', is: 'number wide', cell: job => count(job.deliveryCount) },
            { title: 'Worker', is: 'key wide', cell: job => printable(job.worker ?? '') },
            {
              title: 'Running for',
              is: 'number',
              cell: ({ runningSince }) =>
                runningSince != null && span(Math.max(0, Date.now() - runningSince)),
            },
            {
              title: 'Next attempt',
              is: 'number wide',
              cell: ({ state, until }) => state !== 'running' && until !== null && <Time at={until} ago />,
            },
            { title: 'Key', is: 'key wide', cell: job => lineOf(job.record?.key) },
            { title: 'Value', is: 'long', cell: job => lineOf(job.record?.value) },
            { title: 'Last failure', is: 'wrap', cell: job => printable(job.failure ?? '') },
            { title: 'Id', is: 'key wide', cell: job => printable(job.id ?? '') },
          ]}
        />
      )}
      {data?.hasMore && <More command={dmq('queue jobs', [name], { '--state': state, '--limit': 1_000 })} />}
    </>
  )
}
