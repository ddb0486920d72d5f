import type { VNode } from 'preact'
import { printable } from '../../../../shared/base/printable.ts'
import type { QueueView } from '../../../../shared/protocol/rest/queue-schemas.ts'
import { requestOf } from '../../../../shared/protocol/rest/request.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { TRACKED_STATES } from '../../../../shared/protocol/rest/tracked-limits.ts'
import type { JobStatus } from '../../../../shared/protocol/rest/tracked-schemas.ts'
import { useRead } from '../../api/use-read.ts'
import { Empty, Problem, Time } from '../../parts/basics.tsx'
import { PAGE_ROWS, Pager, Table, useSkip } from '../../parts/table.tsx'
import { adjust, hrefWith, useQuery } from '../../state/route.ts'
import { shown } from '../../text/content.ts'
import { count, span } from '../../text/numbers.ts'
import { lineOf } from './jobs.tsx'

const RESULT_CHARACTERS = 64 * 1024

/** A number from 0 to 100 is a bar, also as the field `percent` of an object. All else is text. */
export function Progress({ json }: { readonly json: string | null }): VNode | null {
  if (json === null) return null
  const [, whole, field] = /^([\d.]+)$|"percent":([\d.]+)[,}]/.exec(json) ?? []
  const percent = Number(whole ?? field)
  if (!(percent <= 100)) return <>{lineOf(json)}</>
  return (
    <>
      <progress aria-label="Progress" max={100} value={percent} />{' '}
      {whole === undefined ? lineOf(json) : `${Math.round(percent)} %`}
    </>
  )
}

function tookMs({ startedAt, finishedAt }: JobStatus): number | null {
  return startedAt === null ? null : Math.max(0, (finishedAt ?? Date.now()) - startedAt)
}

export function TrackedJobs({ queue: { name: groupId, tracked } }: { readonly queue: QueueView }): VNode {
  const asked = useQuery().state
  const state = TRACKED_STATES.find(one => one === asked) ?? 'active'
  const isFinished = state === 'completed' || state === 'failed'
  const page = { state, from: useSkip(), limit: PAGE_ROWS, isReversed: isFinished }
  const { data, error } = useRead(
    tracked
      ? requestOf(routes.readTrackedJobs, { params: { groupId }, body: { page, withData: true } })
      : null,
  )
  if (tracked === undefined)
    return (
      <Empty>
        <p>
          This queue has no tracked jobs. A job that is sent with <code>track: true</code> has a status, with
          its progress and result.
        </p>
      </Empty>
    )
  const counts = data?.counts ?? tracked
  const jobs = data?.jobs.filter((job): job is JobStatus => job?.state === state) ?? []
  return (
    <>
      <div class="tools">
        <select
          aria-label="State"
          value={state}
          onChange={event => adjust({ state: event.currentTarget.value, skip: null })}
        >
          {TRACKED_STATES.map(one => (
            <option key={one} value={one}>{`${one} (${count(counts[one])})`}</option>
          ))}
        </select>
      </div>
      <Problem error={error} />
      {counts[state] === 0 && (
        <Empty>
          <p>No tracked job is {state}.</p>
        </Empty>
      )}
      {jobs.length > 0 && (
        <Table
          label="Tracked jobs"
          rows={jobs}
          keyOf={({ id }) => id}
          columns={[
            {
              title: 'Id',
              is: 'key',
              cell: ({ id }) => (
                <a data-row href={hrefWith({ job: id, by: 'id' })}>
                  {printable(id)}
                </a>
              ),
            },
            { title: 'Name', is: 'key', cell: ({ name }) => printable(name ?? '') },
            { title: 'Priority', is: 'number wide', cell: ({ priority }) => priority > 0 && count(priority) },
            { title: 'Attempts', is: 'number wide', cell: ({ attempts }) => count(attempts) },
            {
              title: isFinished ? 'Finished' : state === 'delayed' ? 'Due' : 'Sent',
              is: 'number wide',
              cell: job => <Time at={job.finishedAt ?? job.dueAt ?? job.addedAt} ago />,
            },
            {
              title: 'Time',
              is: 'number wide',
              cell: job => (isFinished || state === 'active') && tookMs(job) !== null && span(tookMs(job)!),
            },
            { title: 'Progress', is: 'key', cell: ({ progress }) => <Progress json={progress} /> },
            { title: 'Value', is: 'long', cell: job => lineOf(job.data?.value) },
            state === 'completed'
              ? { title: 'Result', is: 'long', cell: ({ result }) => result !== null && lineOf(result) }
              : {
                  title: 'Last failure',
                  is: 'wrap',
                  cell: ({ failures }) => printable(failures.at(-1)?.reason ?? ''),
                },
          ]}
        />
      )}
      <Pager total={counts[state]} />
    </>
  )
}

/** What only a tracked job has: its result, its failed attempts, and its log. */
export function TrackedDetails({
  queue: groupId,
  status,
}: {
  readonly queue: string
  readonly status: JobStatus
}): VNode {
  const { id, result, failures, logLines } = status
  const { data } = useRead(
    logLines === 0 ? null : requestOf(routes.readTrackedJobs, { params: { groupId }, body: { log: { id } } }),
    status.finishedAt === null ? 'pulse' : 'never',
    logLines,
  )
  return (
    <>
      {result !== null && (
        <>
          <h3>Result</h3>
          <pre>{shown(result, 'auto', true).text.slice(0, RESULT_CHARACTERS)}</pre>
        </>
      )}
      {failures.length > 0 && (
        <>
          <h3>Failed attempts</h3>
          <Table
            label="Failed attempts"
            rows={[...failures.entries()].reverse()}
            keyOf={([i]) => `${i}`}
            columns={[
              { title: 'Ended', is: 'number', cell: ([, { at }]) => <Time at={at} ago /> },
              { title: 'Worker', is: 'key wide', cell: ([, { worker }]) => printable(worker ?? '') },
              { title: 'Reason', is: 'wrap', cell: ([, { reason }]) => printable(reason) },
            ]}
          />
        </>
      )}
      {data?.log !== undefined && (
        <>
          <h3>Log</h3>
          <pre>{data.log.map(line => printable(line)).join('\n')}</pre>
        </>
      )}
    </>
  )
}
