import type { VNode } from 'preact'
import { inParallel } from '../../../../../shared/base/in-parallel.ts'
import type { FoundJob } from '../../../../../shared/protocol/rest/one-job-schemas.ts'
import * as routes from '../../../../../shared/protocol/rest/routes.ts'
import { apiErrorOf, ofGroup, write } from '../../../api/client.ts'
import { ActionForm, type Closable, Dialog } from '../../../parts/dialog.tsx'
import { count, some } from '../../../text/numbers.ts'
import type { Action } from './actions.ts'
import { onceApplied } from './await-flow.ts'
import { addressOf, commandOf, titleOf, whichOf } from './job-address.ts'

/** A browser has six connections to a node, and the page needs some itself. */
const AT_ONCE = 3

type Props = Closable & {
  readonly queue: string
  readonly action: Action
  readonly jobs: readonly FoundJob[]
  readonly onDone: (outcome: string) => void
}

/** Asks before it changes one job, or a selection. */
export function ChangeChosen({ queue, action, jobs, close, onDone }: Props): VNode {
  const { verb, name, effect, done } = action
  const only = jobs.length === 1 ? jobs[0] : undefined
  const run = async (): Promise<void> => {
    let changed = 0
    await inParallel(jobs, AT_ONCE, async job => {
      if (await change(queue, action, job)) changed += 1
    })
    const others = jobs.length - changed
    onDone(
      `${some(changed, 'job')} ${done}.${others > 0 ? ` Gone or in another state by now: ${count(others)}.` : ''}`,
    )
  }
  return (
    <Dialog title={`${verb}: ${only ? `job ${titleOf(only)}` : some(jobs.length, 'job')}`} close={close}>
      <ActionForm verb={verb} {...(only && { command: commandOf(name, queue, only) })} run={run}>
        <p>{effect}</p>
      </ActionForm>
    </Dialog>
  )
}

async function change(queue: string, { name }: Action, job: FoundJob): Promise<boolean> {
  const route = name === 'retry' ? routes.retryJob : routes.removeJob
  try {
    const changed = await write(route, { ...ofGroup(queue), body: whichOf(addressOf(job)) })
    return (await onceApplied(queue, changed)).isChanged
  } catch (error) {
    if (apiErrorOf(error).code === 'UNKNOWN_JOB') return false
    throw error
  }
}
