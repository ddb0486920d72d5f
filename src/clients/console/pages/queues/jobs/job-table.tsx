import { counted } from 'dmq-wire/base/counted'
import { printable, printableLines } from 'dmq-wire/base/printable'
import { KEY_LIMITS } from 'dmq-wire/base/queue-ranges'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'
import type { ComponentChildren, VNode } from 'preact'
import { withoutStack } from '../../../../../shared/protocol/rest/reason-groups.ts'
import { Time } from '../../../parts/basics.tsx'
import { type Column, Table } from '../../../parts/table.tsx'
import { hrefWith } from '../../../state/route.ts'
import { lineOf } from '../../../text/content.ts'
import { count } from '../../../text/numbers.ts'
import { ACTIONS, type Action, canTake, hasAddress, type Rights } from './actions.ts'
import { addressOf, keyOf, titleOf } from './job-address.ts'
import { Progress } from './progress.tsx'

type Props = {
  readonly jobs: readonly FoundJob[]
  readonly rights: Rights
  readonly selected: ReadonlySet<string>
  readonly select: (keys: ReadonlySet<string>) => void
  readonly ask: (action: Action, jobs: readonly FoundJob[]) => void
}

export function JobTable({ jobs, rights, selected, select, ask }: Props): VNode {
  const selection: Column<FoundJob> = {
    title: 'Select',
    is: 'tick',
    head: (
      <label>
        <span class="unseen">Select this page</span>
        <input
          type="checkbox"
          checked={jobs.every(job => selected.has(keyOf(job)))}
          onChange={event => select(new Set(event.currentTarget.checked ? jobs.map(keyOf) : []))}
        />
      </label>
    ),
    cell: job => (
      <input
        type="checkbox"
        aria-label={`Select ${printable(titleOf(job))}`}
        checked={selected.has(keyOf(job))}
        disabled={!hasAddress(job)}
        onChange={() => select(toggled(selected, keyOf(job)))}
      />
    ),
  }
  const actions: Column<FoundJob> = {
    title: 'Actions',
    is: 'wide',
    cell: job => (
      <div class="tools end">
        {ACTIONS.filter(action => canTake(action, job, rights)).map(action => (
          <button
            key={action.verb}
            type="button"
            aria-label={`${action.verb} ${printable(titleOf(job))}`}
            onClick={() => ask(action, [job])}
          >
            {action.verb}
          </button>
        ))}
      </div>
    ),
  }
  const columns = columnsFor(jobs)
  return (
    <Table
      label="Jobs"
      rows={jobs}
      keyOf={job => (hasAddress(job) ? keyOf(job) : jobs.indexOf(job))}
      columns={rights.onQueue ? [selection, ...columns, actions] : columns}
    />
  )
}

function toggled(keys: ReadonlySet<string>, key: string): Set<string> {
  const next = new Set(keys)
  if (!next.delete(key)) next.add(key)
  return next
}

const NAME: Column<FoundJob> = {
  title: 'Name',
  is: 'key',
  cell: ({ name }) => name && <a href={hrefWith({ jobName: name, after: null })}>{printable(name)}</a>,
}
const KEY: Column<FoundJob> = {
  title: 'Key',
  is: 'key wide',
  cell: ({ record }) =>
    typeof record?.key === 'string' && record.key !== '' && record.key.length <= KEY_LIMITS.length ? (
      <a href={hrefWith({ key: record.key, after: null })}>{lineOf(record.key)}</a>
    ) : (
      lineOf(record?.key)
    ),
}
const PRIORITY: Column<FoundJob> = {
  title: 'Priority',
  is: 'number wide',
  cell: ({ status }) => (status.priority ? count(status.priority) : ''),
}

/** Leaves out what none of the jobs has. */
function columnsFor(jobs: readonly FoundJob[]): Column<FoundJob>[] {
  return [
    {
      title: 'Id',
      is: 'key id',
      cell: job =>
        hasAddress(job) ? (
          <a data-row href={hrefWith(addressOf(job))} title={printable(titleOf(job))}>
            {printable(titleOf(job))}
          </a>
        ) : (
          <span class="faint">{titleOf(job)}</span>
        ),
    },
    ...(jobs.some(({ name }) => name) ? [NAME] : []),
    { title: 'State', cell: ({ phase }) => phase },
    { title: 'When', is: 'wide', cell: whenOf },
    { title: 'Attempts', is: 'number wide', cell: ({ attempts }) => count(attempts) },
    ...(jobs.some(({ status }) => status.priority) ? [PRIORITY] : []),
    ...(jobs.some(({ record }) => record?.key != null) ? [KEY] : []),
    { title: 'Data', is: 'long minor wide', cell: job => lineOf(job.record?.value) },
    { title: 'Latest', is: 'wrap reason', cell: job => <div class="lines">{latestOf(job)}</div> },
  ]
}

function whenOf({ diedAt, runningSince, dueAt, status, sentAt }: FoundJob): ComponentChildren {
  const times = { died: diedAt, finished: status.finishedAt, began: runningSince, due: dueAt, sent: sentAt }
  const [what, at] = Object.entries(times).find(([, time]) => time != null) ?? []
  return (
    at != null && (
      <>
        <span class="faint">{what}</span> <Time at={at} ago />
      </>
    )
  )
}

/** The last that is known of its work: its result, its progress and worker, or its failure. */
function latestOf(job: FoundJob): ComponentChildren {
  const { status, worker, reason } = job
  if (job.phase === 'completed') return lineOf(status.result)
  const failure = printableLines(withoutStack(reason ?? ''))
  if (job.phase === 'blocked') return `${whyBlocked(job)}${failure && `. Last failure: ${failure}`}`
  if (job.state !== 'running') return failure
  return (
    <>
      {status.progress != null && <Progress json={status.progress} />}{' '}
      <span class="faint">{printable(worker ?? '')}</span>
    </>
  )
}

const OF_KEY = {
  paused: 'its key is paused',
  hold: 'a handler holds its key',
  rate: 'its key is at its rate limit',
  running: 'its key runs as many jobs as it may',
  backoff: 'an earlier job of its key waits for a retry',
  wait: 'an earlier job of its key sleeps, or waits for a signal',
  dead: 'a dead job holds its key',
}

function whyBlocked({ status }: FoundJob): string {
  if (status.children?.isWaiting) return `waits for ${counted(status.children.open, 'child', 'children')}`
  return status.keyLimitedBy ? OF_KEY[status.keyLimitedBy] : 'waits for earlier jobs of its key'
}
