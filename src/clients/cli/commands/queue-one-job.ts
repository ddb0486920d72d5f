import type { Command } from 'commander'
import { printable } from '../../../shared/base/printable.ts'
import { timeText } from '../../../shared/base/time-text.ts'
import type { FoundJob, WhichJob } from '../../../shared/protocol/rest/one-job-schemas.ts'
import { RequestFailed } from '../../../shared/protocol/rest/request-failed.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { foundText } from '../queues/job-texts.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'

type Flags = { readonly id?: boolean }

function jobCommand(group: Command, name: string, description: string): Command {
  return queueCommand(group, name, description, 'emails 5172395a-2c3e-4c0e-9f0b-7d1c3a8e4b52', 'emails 0:250')
    .argument('<job>', 'its id, or its partition and offset such as 0:250')
    .option('--id', 'it is an id, though it looks like a partition and an offset')
}

function whichOf({ args: [, job] }: Command, { id }: Flags): WhichJob {
  const [, partition, offset] = /^(\d{1,7}):(\d{1,15})$/.exec(job!) ?? []
  return offset === undefined || id === true
    ? { id: job! }
    : { partition: Number(partition), offset: Number(offset) }
}

export function oneJobCommands(group: Command): void {
  jobCommand(group, 'job', 'find a job, and show its state, attempts and last failure').action(
    onQueue<Flags>(async ({ client, print }, groupId, flags, command) => {
      const found = await client.call(routes.findJob, { params: { groupId }, query: whichOf(command, flags) })
      if (found.jobs.length > 0) return print(found, () => foundText(found, Date.now()))
      const how =
        found.searchedBackTo === null
          ? ''
          : ` since ${timeText(found.searchedBackTo)}. Older records were not searched`
      const taken = found.isIdTaken ? '. A unique job has taken that id, and its record is gone' : ''
      throw new RequestFailed(
        found.mayHaveMissed ? 'SEARCH_INCOMPLETE' : 'UNKNOWN_JOB',
        `the queue ${groupId} has no job ${JSON.stringify(command.args[1])}${how}${taken}`,
      )
    }),
  )

  for (const [verb, route, description, textOf] of [
    ['retry', routes.retryJob, 'run one job now that is dead, in a retry delay, or delayed', retriedText],
    ['remove', routes.removeJob, 'delete one job, whatever its state', removedText],
  ] as const)
    jobCommand(group, verb, description).action(
      onQueue<Flags>(async ({ client, print }, groupId, flags, command) => {
        const changed = await client.call(route, { params: { groupId }, body: whichOf(command, flags) })
        const { job, isChanged } = changed
        print(
          changed,
          () =>
            `job ${printable(command.args[1]!)} ${isChanged ? textOf(job) : `is ${job.state}, so there is nothing to ${verb}`}`,
        )
      }),
    )
}

function retriedText({ state }: FoundJob): string {
  if (state === 'dead') return 'was dead, and is available again with all its attempts'
  return state === 'scheduled' ? 'was delayed, and is due now' : 'was in a retry delay, and is available now'
}

function removedText({ state }: FoundJob): string {
  if (state === 'done') return 'had completed, and is removed with its result'
  return state === 'running'
    ? 'is removed. It is running: its signal aborts at the next renewal of its lock, and it gets no further attempt'
    : `was ${state}, and is removed`
}
