import type { VNode } from 'preact'
import { useEffect, useState } from 'preact/hooks'
import { printable } from '../../../../shared/base/printable.ts'
import type { FoundJob, WhichJob } from '../../../../shared/protocol/rest/one-job-schemas.ts'
import * as routes from '../../../../shared/protocol/rest/routes.ts'
import { ofGroup, typedRequest, write } from '../../api/client.ts'
import { useRead } from '../../api/use-read.ts'
import { Copy, Empty, Facts, Problem, Time } from '../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../parts/dialog.tsx'
import { href, useQuery } from '../../state/route.ts'
import { dmq } from '../../text/commands.ts'
import { shown } from '../../text/content.ts'
import { count, span } from '../../text/numbers.ts'
import { lineOf, STATES } from './jobs.tsx'
import { Progress, TrackedDetails } from './tracked.tsx'

const VALUE_CHARACTERS = 64 * 1024
const RETRIES: Readonly<Partial<Record<FoundJob['state'], string>>> = {
  dead: 'This job becomes available again, with all its attempts. Other dead jobs stay dead.',
  waiting: 'Its retry delay ends now. It keeps the count of its attempts.',
  scheduled: 'It is due now.',
}

type Props = Closable & {
  readonly queue: string
  readonly topic: string | undefined
  /** An id, or a position such as `0:250`. */
  readonly job: string
  /** Where the search for its dead letter begins. */
  readonly before: string | undefined
  readonly mayChange: boolean
}

export function JobDialog({ job, close, ...props }: Props): VNode {
  const [, partition, offset] = (useQuery().by !== 'id' && /^(\d{1,7}):(\d{1,15})$/.exec(job)) || []
  const which = offset === undefined ? { id: job } : { partition, offset }
  const { params, query } = ofGroup(props.queue)
  // A search is too dear to be repeated. A status is not, and its job is followed by its id: a retry has another position.
  const [trackedId, setTrackedId] = useState<string>()
  const asked = trackedId === undefined ? { ...which, before: props.before } : { id: trackedId }
  const { data, error } = useRead(
    typedRequest(routes.findJob, { params, query: { ...query, ...asked } }),
    trackedId === undefined ? 'never' : 'pulse',
  )
  useEffect(() => {
    if (data !== null) setTrackedId(data.jobs[0]?.status?.id)
  }, [data])
  return (
    <Dialog title={`Job ${job}`} close={close} isWide>
      <Problem error={error} />
      {data === null && error === null && <p class="faint">Searching…</p>}
      {data?.jobs.length === 0 && (
        <Empty>
          <p>There is no such job.</p>
        </Empty>
      )}
      {data?.jobs.map(found => (
        <OneJob
          key={found.status?.id ?? `${found.partition} ${found.offset}`}
          {...props}
          found={found}
          close={close}
        />
      ))}
      {data?.searchedBackTo != null && (
        <p class="faint">
          Records from before <Time at={data.searchedBackTo} /> were not searched.
        </p>
      )}
    </Dialog>
  )
}

function OneJob({
  found,
  queue,
  topic,
  before,
  mayChange,
  close,
}: Omit<Props, 'job'> & { readonly found: FoundJob }): VNode {
  const { id, state, partition, offset, attempts, worker, runningSince, dueAt, diedAt, reason, record } =
    found
  const { status } = found
  const position = offset === null ? null : `${partition}:${offset}`
  const body: WhichJob =
    offset === null || (status !== undefined && id !== null)
      ? { id: id! }
      : { partition: partition!, offset, ...(before !== undefined && { before }) }
  const action = (verb: 'Retry' | 'Remove', text: string): VNode => (
    <Opener label={verb}>
      {done => (
        <Dialog title={`${verb} job ${position ?? id}`} close={done}>
          <ActionForm
            verb={verb}
            command={dmq(`queue ${verb.toLowerCase()}`, [queue, position ?? id!])}
            run={() =>
              write(verb === 'Retry' ? routes.retryJob : routes.removeJob, { ...ofGroup(queue), body }).then(
                close,
              )
            }
          >
            <p>{text}</p>
          </ActionForm>
        </Dialog>
      )}
    </Opener>
  )
  const removal =
    state === 'running'
      ? 'Its signal aborts at the next renewal of its lock, and it gets no further attempt.'
      : state === 'done'
        ? 'Its result and its log are deleted.'
        : 'The job will not run.'
  return (
    <section aria-label={`Job ${position ?? id}`}>
      <div class="title">
        <Facts
          of={{
            State:
              status?.state === 'completed' ? 'completed' : (STATES[state as keyof typeof STATES] ?? state),
            ...(status?.name != null && { Name: printable(status.name) }),
            ...(status?.priority && { Priority: count(status.priority) }),
            ...(status?.progress != null && { Progress: <Progress json={status.progress} /> }),
            ...(id !== null && { Id: printable(id) }),
            ...(position !== null &&
              topic !== undefined && {
                Record: <a href={href(['topics', topic], { record: position })}>{position}</a>,
              }),
            ...(attempts !== null && { Attempts: count(attempts) }),
            ...(worker !== null && { Worker: printable(worker) }),
            ...(runningSince !== null && { 'Running for': span(Math.max(0, Date.now() - runningSince)) }),
            ...(dueAt !== null && { Due: <Time at={dueAt} ago /> }),
            ...(diedAt !== null && { Died: <Time at={diedAt} ago /> }),
            ...(status && { Sent: <Time at={status.addedAt} ago /> }),
            ...(status?.state === 'completed' && { Completed: <Time at={status.finishedAt!} ago /> }),
            ...(record?.key != null && { Key: lineOf(record.key) }),
          }}
        />
        <div class="tools">
          <Copy text={location.href} label="Copy link" />
          {mayChange && RETRIES[state] !== undefined && action('Retry', RETRIES[state])}
          {mayChange && (state !== 'done' || status !== undefined) && action('Remove', removal)}
        </div>
      </div>
      {status !== undefined && <TrackedDetails queue={queue} status={status} />}
      {reason !== null && status === undefined && (
        <>
          <h3>Last failure</h3>
          <pre>{printable(reason)}</pre>
        </>
      )}
      {record !== null && (
        <>
          <h3>Value</h3>
          <pre>{shown(record.value, 'auto', true).text.slice(0, VALUE_CHARACTERS)}</pre>
        </>
      )}
    </section>
  )
}
