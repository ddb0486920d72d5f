// The tree of a job that has children.

import { printable } from 'dmq-wire/base/printable'
import type { FlowJob } from 'dmq-wire/rest/flow-schemas'
import { nameOfStatus } from 'dmq-wire/rest/found-job'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import type { VNode } from 'preact'
import { withoutStack } from '../../../../../shared/protocol/rest/reason-groups.ts'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { flowLinesOf, flowStateText } from '../../../../../shared/protocol/rest/texts/flow-text.ts'
import { ofGroup, queueRequest, write } from '../../../api/client.ts'
import { type Read, useRead } from '../../../api/use-read.ts'
import { Mark, Problem } from '../../../parts/basics.tsx'
import { ActionForm, type Closable, Dialog, Opener } from '../../../parts/dialog.tsx'
import { href } from '../../../state/route.ts'
import { count } from '../../../text/numbers.ts'
import { onceApplied } from './await-flow.ts'

const ENDED = ['completed', 'dead', 'removed']

type Props = { readonly queue: string; readonly status: JobStatus; readonly onDone: () => void }

/** `mayChange`: the user may retry and remove its jobs. */
export function Flow({ mayChange, ...props }: Props & { readonly mayChange: boolean }): VNode {
  const { children } = props.status
  const { data, error } = useFlow(props.queue, props.status)
  const jobs = data?.jobs ?? []
  const hasFailed = jobs.some(({ level, phase }) => level > 0 && (phase === 'dead' || phase === 'removed'))
  // A dead parent still counts its removed children as open.
  const isUnfinished = jobs.some(
    ({ level, phase, openChildren, children, shownChildren }) =>
      (openChildren > 0 && (phase !== 'dead' || children > shownChildren)) ||
      (level > 0 && !ENDED.includes(phase)),
  )
  return (
    <>
      <div class="title">
        <h2>Flow</h2>
        <div class="tools">
          {mayChange && children!.isWaiting && hasFailed && (
            <Opener label="Retry failed descendants">
              {close => <ChangeFlow {...props} close={close} change="retry" />}
            </Opener>
          )}
          {mayChange && isUnfinished && (
            <Opener label="Cancel flow">
              {close => <ChangeFlow {...props} close={close} change="cancel" />}
            </Opener>
          )}
        </div>
      </div>
      <Problem error={error} />
      <FlowTree jobs={jobs} />
    </>
  )
}

export function useFlow(
  queue: string,
  status: JobStatus | null,
): Read<{ readonly jobs: readonly FlowJob[] }> {
  return useRead(status && queueRequest(routes.showFlow, queue, nameOfStatus(status)))
}

export function FlowTree({ jobs }: { readonly jobs: readonly FlowJob[] }): VNode {
  return (
    <ul class="flow" aria-label="Flow">
      {flowLinesOf(jobs).map(({ branch, job, hidden }) => (
        <li key={`${job.queue} ${job.id}`}>
          <span class="branch" aria-hidden="true">
            {branch}
          </span>
          <JobLink job={job} /> {job.name && printable(job.name)}{' '}
          <span class="faint">
            in <a href={href(['queues', job.queue])}>{printable(job.displayName)}</a>
          </span>{' '}
          {job.phase === 'dead' ? <Mark look="AT_RISK">dead</Mark> : flowStateText(job)}
          {hidden > 0 && <span class="faint"> ({count(hidden)} of its children not shown)</span>}
          {job.reason && job.phase !== 'removed' && (
            <span class="faint"> {printable(withoutStack(job.reason).split('\n', 1)[0]!)}</span>
          )}
        </li>
      ))}
    </ul>
  )
}

export function JobLink({
  job: { queue, id },
}: {
  readonly job: { readonly queue: string; readonly id: string }
}): VNode {
  return <a href={href(['queues', queue], { job: id, by: 'id' })}>{printable(id)}</a>
}

const CHANGES = {
  retry: {
    verb: 'Retry',
    title: 'Retry the failed descendants of job',
    route: routes.retryJob,
    effect:
      'Its dead and removed descendants run again, with all their attempts. Those that have completed do not.',
  },
  cancel: {
    verb: 'Cancel flow',
    title: 'Cancel the flow of job',
    route: routes.cancelFlow,
    effect:
      'Its unfinished descendants are removed, also running ones. The job is dead then, and a retry runs them again.',
  },
} as const

function ChangeFlow({
  queue,
  status,
  change,
  close,
  onDone,
}: Props & Closable & { readonly change: keyof typeof CHANGES }): VNode {
  const { givenId: id = status.id } = status
  const { verb, title, route, effect } = CHANGES[change]
  const run = async (): Promise<void> => {
    await onceApplied(queue, await write(route, { ...ofGroup(queue), body: nameOfStatus(status) }))
    close()
    onDone()
  }
  return (
    <Dialog title={`${title} ${id}`} close={close}>
      <ActionForm verb={verb} run={run}>
        <p>{effect}</p>
      </ActionForm>
    </Dialog>
  )
}
