import { type Command, Option } from 'commander'
import { printableValue } from 'dmq-wire/base/printable'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { nameOfStatus } from 'dmq-wire/rest/found-job'
import type { FoundJobs, WhichJob } from 'dmq-wire/rest/one-job-schemas'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { typedName } from '../arguments.ts'
import { flowText, foundText, stepsText } from '../queues/job-texts.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import type { Session } from '../session.ts'

/** Adds a command about one job. {@link whichOf} returns that. */
export function jobCommand(
  group: Command,
  name: string,
  description: string,
  ...examples: string[]
): Command {
  return queueCommand(
    group,
    name,
    description,
    'emails 5172395a-2c3e-4c0e-9f0b-7d1c3a8e4b52',
    'emails 0:250',
    ...examples,
  )
    .argument('[job]', 'its id, or the partition and offset of its event, such as 0:250')
    .addOption(runOption())
    .option('--id', 'it is an id, though it looks like a partition and an offset')
}

export function runOption(): Option {
  return new Option('--run <runId>', 'in the place of its id: one very job, if several have had that id')
}

export function idOrRunOf(command: Command): { readonly id: string } | { readonly runId: string } {
  const id = command.args[1]
  const runId: string | undefined = command.opts().run
  if (id === undefined ? !runId : runId !== undefined)
    command.error('error: give either a job, or its run id with --run')
  return id === undefined ? { runId: runId! } : { id }
}

export function whichOf(command: Command): WhichJob {
  const job = idOrRunOf(command)
  if ('runId' in job) return job
  const [, partition, offset] = /^(\d{1,7}):(\d{1,15})$/.exec(job.id) ?? []
  return offset === undefined || command.opts().id === true
    ? job
    : { partition: Number(partition), offset: Number(offset) }
}

/** Returns the job as it was typed. */
export function typedJob(command: Command): string {
  return command.args[1] ?? command.opts().run
}

export function showCommand(group: Command): void {
  jobCommand(
    group,
    'show',
    'find a job, and show its state, attempts, failures, result, steps and flow',
  ).action(
    onQueue(async (session, groupId, _flags, command) => {
      const found = await findJobs(
        { ...session, client: session.verbatim },
        groupId,
        whichOf(command),
        command,
      )
      const parent = found.jobs.find(({ status }) => status.children)?.status
      const flow =
        parent &&
        (await session.client.call(routes.showFlow, { params: { groupId }, query: nameOfStatus(parent) }))
          .jobs
      const stepped = found.jobs.find(({ status }) => status.stepCount)?.status
      const { steps } = stepped
        ? await session.verbatim.call(routes.readTrackedJobs, {
            params: { groupId },
            body: { steps: nameOfStatus(stepped) },
          })
        : {}
      session.print({ ...found, ...(steps && { steps }), ...(flow && { flow }) }, () =>
        [
          foundText(printableValue(found), Date.now()),
          ...(steps ? [stepsText(printableValue(steps))] : []),
          ...(flow ? [flowText(flow)] : []),
        ].join('\n\n'),
      )
    }),
  )
}

/** Throws if there is none. */
export async function findJobs(
  { client }: Session,
  groupId: string,
  query: WhichJob,
  command: Command,
): Promise<FoundJobs> {
  const found = await client.call(routes.findJob, { params: { groupId }, query })
  if (found.jobs.length > 0) return found
  const taken = found.isIdTaken
    ? '. That id is taken: by a unique job that is no longer kept, or by a delayed record, which dmq topic delayed lists'
    : ''
  throw new RequestFailed(
    'UNKNOWN_JOB',
    `the queue ${typedName(command)} has no job ${JSON.stringify(typedJob(command))}${taken}`,
  )
}
