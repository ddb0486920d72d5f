import { printable } from 'dmq-wire/base/printable'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'
import type { VNode } from 'preact'
import { useState } from 'preact/hooks'
import { inParallel } from '../../../../../shared/base/in-parallel.ts'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { apiErrorOf, ofGroup, write } from '../../../api/client.ts'
import { ActionForm, type Closable, Dialog } from '../../../parts/dialog.tsx'
import { count, some } from '../../../text/numbers.ts'
import type { Action } from './actions.ts'
import { onceApplied } from './await-flow.ts'
import { FlowTree, useFlow } from './flow.tsx'
import { addressOf, commandOf, titleOf, whichOf } from './job-address.ts'

/** A browser has six connections to a node, and the page needs some itself. */
const AT_ONCE = 3

type Props = Closable & {
  readonly queue: string
  readonly action: Action
  readonly jobs: readonly FoundJob[]
  readonly onDone: (outcome: string) => void
}

/** Asks before it changes one job, or a selection. It asks again for those that are in another state by then. */
export function ChangeChosen({ queue, action, jobs: chosen, close, onDone }: Props): VNode {
  const { verb, name, effect, done } = action
  const [{ jobs, changed }, setRest] = useState({ jobs: chosen, changed: 0 })
  const only = jobs.length === 1 ? jobs[0] : undefined
  const run = async (): Promise<void> => {
    let all = changed
    const moved: FoundJob[] = []
    await inParallel(jobs, AT_ONCE, async job => {
      const outcome = await change(queue, action, job)
      if (outcome === 'changed') all += 1
      else if (outcome !== 'gone' && outcome.phase !== job.phase && action.phases.includes(outcome.phase))
        moved.push({ ...job, phase: outcome.phase, status: outcome.status })
    })
    if (moved.length > 0) return setRest({ jobs: moved, changed: all })
    const others = chosen.length - all
    onDone(
      `${some(all, 'job')} ${done}.${others > 0 ? ` Gone or in another state by now: ${count(others)}.` : ''}`,
    )
  }
  return (
    <Dialog title={`${verb}: ${only ? `job ${titleOf(only)}` : some(jobs.length, 'job')}`} close={close}>
      <ActionForm verb={verb} {...(only && { command: commandOf(name, queue, only) })} run={run}>
        {jobs !== chosen && (
          <p class="notice" role="alert">
            {changed > 0 && `${some(changed, 'job')} ${done}. `}
            {only ? 'This job is' : 'These jobs are'}{' '}
            {[...new Set(jobs.map(({ phase }) => phase))].join(' or ')} by now, so nothing was done to{' '}
            {only ? 'it' : 'them'}.
          </p>
        )}
        <p>{effect}</p>
        {name === 'remove' && <Descendants queue={queue} jobs={jobs} />}
      </ActionForm>
    </Dialog>
  )
}

function Descendants({ queue, jobs }: Pick<Props, 'queue' | 'jobs'>): VNode | null {
  const parents = jobs.filter(({ status }) => status.children !== undefined)
  const flow = useFlow(queue, parents.length === 1 ? parents[0]!.status : null).data?.jobs
  if (parents.length === 0) return null
  const whose = parents.length === 1 ? `job ${printable(titleOf(parents[0]!))}` : some(parents.length, 'job')
  const open = parents.reduce((sum, { status }) => sum + status.children!.open, 0)
  return (
    <>
      <p>
        <b>
          The descendants of {whose} are removed too, in whichever queue. Of the children, {count(open)}{' '}
          {open === 1 ? 'is' : 'are'} unfinished.
        </b>
      </p>
      {flow && parents.length === 1 && <FlowTree jobs={flow} />}
    </>
  )
}

/** Resolves with the job as it is now, if it is not changed. */
async function change(
  queue: string,
  { name }: Action,
  job: FoundJob,
): Promise<'changed' | 'gone' | FoundJob> {
  const route = name === 'retry' ? routes.retryJob : routes.removeJob
  const body = { ...whichOf(addressOf(job)), ifState: job.phase }
  try {
    const response = await onceApplied(queue, await write(route, { ...ofGroup(queue), body }))
    return response.isChanged ? 'changed' : response.job
  } catch (error) {
    if (apiErrorOf(error).code === 'UNKNOWN_JOB') return 'gone'
    throw error
  }
}
