// Retries and removes one job, or all that match.

import type { Command } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { printable } from 'dmq-wire/base/printable'
import { phasesToChange } from 'dmq-wire/rest/bulk-counts'
import { type Change, flowSentences } from 'dmq-wire/rest/client/change-all'
import { STATE_FILTERS, type StateFilter } from 'dmq-wire/rest/job-phases'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import type { FoundJob } from 'dmq-wire/rest/one-job-schemas'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { onceApplied } from '../queues/await-flow.ts'
import { changeMatches, DONE } from '../queues/change-matches.ts'
import { filterIn, filterOptions, STATE_WORDS, stateOption } from '../queues/job-filter.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import { stayingDeadLines, UNCHANGED } from '../queues/queue-texts.ts'
import type { Session } from '../session.ts'
import { idOrRunOf, jobCommand, runOption, typedJob, whichOf } from './job-show.ts'

type Action = 'retry' | 'remove'
type Flags = DeadFilter & {
  readonly state?: StateFilter
  readonly dryRun?: boolean
  readonly yes?: boolean
  readonly resetSteps?: boolean
}

export function retryCommand(group: Command): void {
  const description =
    'run a job now that is dead, retrying or scheduled, or the failed descendants of a parent; or all dead and retrying jobs that match'
  const examples = ['emails --state retrying', "emails --state dead --reason 'timed out' --dry-run"]
  matchOptions(jobCommand(group, 'retry', description, ...examples))
    .option('--dry-run', 'count the jobs that match, and change nothing')
    .option('--reset-steps', 'for one job: delete its stored steps, so that they run again')
    .action(
      onQueue<Flags>((session, groupId, flags, command) => change('retry', session, groupId, flags, command)),
    )
}

export function removeCommand(group: Command): void {
  const description =
    'delete a job with its descendants, whatever its state; or all jobs that match, with --yes'
  matchOptions(jobCommand(group, 'remove', description, 'emails --state scheduled --name reminder --yes'))
    .option('--yes', 'remove the jobs that match; without it they are only counted')
    .action(
      onQueue<Flags>((session, groupId, flags, command) =>
        change('remove', session, groupId, flags, command),
      ),
    )
}

export function cancelFlowCommand(group: Command): void {
  const description =
    'remove the unfinished descendants of a job, also running ones; the job fails, and can be retried'
  queueCommand(group, 'cancel-flow', description, 'reports month-5')
    .argument('[id]', 'the id of the job')
    .addOption(runOption())
    .action(
      onQueue(async (session, groupId, _flags, command) => {
        const { client, print } = session
        const cancelling = client.call(routes.cancelFlow, { params: { groupId }, body: idOrRunOf(command) })
        const cancelled = await onceApplied(session, groupId, await cancelling)
        const id = typedJob(command)
        const what = cancelled.isChanged
          ? `the flow below job ${printable(id)} is cancelled`
          : `job ${printable(id)} has no children, so there is nothing to cancel`
        print(cancelled, () => what)
      }),
    )
}

function matchOptions(command: Command): Command {
  const option = stateOption(`in the place of a job: all jobs in this state; ${STATE_WORDS}`, STATE_FILTERS)
  return filterOptions(command.addOption(option), 'jobs')
}

async function change(
  action: Action,
  session: Session,
  groupId: string,
  flags: Flags,
  command: Command,
): Promise<void> {
  const { state, dryRun, yes } = flags
  const filter = filterIn(flags)
  const isOfMany = (state ?? filter) !== undefined
  if (isOfMany === (typedJob(command) !== undefined))
    command.error(
      'error: give either one job, or --state, --name, --search, --reason or --where for all that match',
    )
  if (!isOfMany && dryRun)
    command.error('error: --dry-run counts the jobs that match. For one job, dmq job show tells its state')
  if (isOfMany && flags.resetSteps) command.error('error: --reset-steps is for one job')
  if (!isOfMany) return changeOne(action, session, groupId, command)
  if (phasesToChange(action, state ?? 'all').length === 0)
    command.error(`error: only scheduled, retrying and dead jobs can be retried; the state is ${state}`)
  const isMeant = action === 'retry' ? !dryRun : yes === true
  await changeMany(session, groupId, {
    action,
    state: state ?? 'all',
    ...(filter && { filter }),
    ...(!isMeant && { dryRun: true }),
  })
}

async function changeMany(session: Session, groupId: string, change: Change): Promise<void> {
  const { action, dryRun = false } = change
  const { changed, spared, cancelled, flows, idTaken } = await changeMatches(session, groupId, change)
  const lines = [
    `${counted(changed, 'job')} ${dryRun ? 'would be ' : ''}${DONE[action]}`,
    ...(dryRun && action === 'retry' && changed > 0 ? ['except those whose ids a unique job has taken'] : []),
    ...(spared === 0
      ? []
      : [
          `not removed: ${counted(spared, 'next job')} of job schedulers. dmq cron delete removes a scheduler`,
        ]),
    ...flowSentences(flows, printable),
    ...stayingDeadLines(groupId, { idTaken, cancelled }),
    ...(dryRun
      ? ['', action === 'retry' ? 'nothing was changed; without --dry-run they are retried' : UNCHANGED]
      : []),
  ]
  session.print(
    {
      changed,
      spared,
      staysDead: idTaken,
      ...(cancelled > 0 && { cancelled }),
      ...(flows && { flows }),
      isDone: !dryRun,
    },
    () => lines.join('\n'),
  )
}

async function changeOne(action: Action, session: Session, groupId: string, command: Command): Promise<void> {
  const { client, print } = session
  const [route, textOf] =
    action === 'retry' ? [routes.retryJob, retriedText] : [routes.removeJob, removedText]
  const body = { ...whichOf(command), ...(command.opts<Flags>().resetSteps && { resetsSteps: true }) }
  const changing = client.call(route, { params: { groupId }, body })
  const changed = await onceApplied(session, groupId, await changing)
  const { job, isChanged } = changed
  const why = job.status.wait ? 'waits for a signal, which dmq job signal sends' : `is ${job.phase}`
  const what = isChanged ? textOf(job) : `${why}, so there is nothing to ${action}`
  print(changed, () => `job ${printable(typedJob(command))} ${what}`)
}

function retriedText({ phase, status }: FoundJob): string {
  const { open = 0, ignored = 0, failed = 0 } = status.children ?? {}
  if (phase === 'blocked' || (phase === 'dead' && open + ignored + failed > 0))
    return 'waits for its children, and its failed descendants run again'
  if (phase === 'dead') return 'was dead, and is available again with all its attempts'
  return phase === 'scheduled'
    ? 'was scheduled, and is due now'
    : 'was in a retry delay, and is available now'
}

function removedText(job: FoundJob): string {
  if (job.phase === 'completed') return 'had completed, and is removed with its result'
  return job.phase === 'running'
    ? 'is removed. It is running: its signal aborts at the next renewal of its lock, and it gets no further attempt'
    : `was ${job.phase}, and is removed${job.status.children ? ' with its descendants' : ''}`
}
