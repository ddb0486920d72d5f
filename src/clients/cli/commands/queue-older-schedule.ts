// The commands of release 0.6 for the schedule of a queue.

import type { Command } from 'commander'
import { counted } from '../../../shared/base/counted.ts'
import { printable } from '../../../shared/base/printable.ts'
import { timeText } from '../../../shared/base/time-text.ts'
import { asFailure, RequestFailed } from '../../../shared/protocol/rest/client/request-failed.ts'
import type { ScheduleView } from '../../../shared/protocol/rest/routes.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { inSchedule, onQueue, queueCommand, storageClient } from '../queues/queue-access.ts'
import { cell } from '../queues/queue-texts.ts'
import { RecordSender } from '../records/record-sender.ts'
import type { Session } from '../session.ts'
import { table } from '../table.ts'

export function olderScheduleCommands(group: Command): void {
  queueCommand(
    group,
    'scheduled',
    'list the delayed jobs that are due next, or find one by its id',
    'emails',
    'emails remind-ada',
  )
    .argument('[id]')
    .option('-n, --limit <n>', 'maximum number of jobs, up to 1000', wholeNumber, 100)
    .action(
      onQueue<{ readonly limit: number }>(async (session, queue, { limit }, { args: [, id] }) => {
        const client = await storageClient(session)
        const query = id === undefined ? { limit } : { id }
        const view = await inSchedule(session, queue, topic =>
          client.call(routes.showSchedule, { params: { topic }, query }),
        )
        if (id !== undefined && view.jobs.length === 0) throw unknownJob(queue, id)
        session.print(view, () => scheduleText(view))
      }),
    )

  queueCommand(group, 'cancel', 'cancel a delayed job that is not due yet', 'emails remind-ada')
    .argument('<id>')
    .action(
      onQueue(async (session, queue, _flags, { args: [, id] }) => {
        const waited = await inSchedule(session, queue, async topic => {
          const isThere = await waits(session, topic, id!)
          await cancel(session, topic, id!)
          return isThere
        })
        if (waited === false) throw unknownJob(queue, id!)
        session.print({ cancelled: id }, () => `no job with the id ${printable(id!)} is scheduled any more`)
      }),
    )
}

function unknownJob(queue: string, id: string): RequestFailed {
  return new RequestFailed(
    'UNKNOWN_JOB',
    `no job ${JSON.stringify(id)} is scheduled for ${queue}: it was delivered or cancelled, or never sent`,
  )
}

/** Null: the user may cancel jobs, but not read them. */
async function waits(session: Session, topic: string, id: string): Promise<boolean | null> {
  const client = await storageClient(session)
  try {
    return (await client.call(routes.showSchedule, { params: { topic }, query: { id } })).jobs.length > 0
  } catch (error) {
    if (asFailure(error).code === 'TOPIC_AUTHORIZATION_FAILED') return null
    throw error
  }
}

async function cancel(session: Session, schedule: string, id: string): Promise<void> {
  const sender = new RecordSender(session, schedule)
  try {
    const [result] = await sender.send([JSON.stringify({ key: id, value: null })])
    if (result === undefined)
      throw new RequestFailed('FAILED', `${schedule} has not taken the request; try again`)
    if ('error' in result) throw new RequestFailed(result.error.code, result.error.message)
  } finally {
    sender.close()
  }
}

function scheduleText({ target, count, fault, refused, jobs }: ScheduleView): string {
  const head = [
    `${counted(count, 'job')} scheduled for ${target}`,
    ...(fault === null ? [] : [`due jobs are not delivered: ${fault}`]),
    ...refused.map(({ id, reason }) => `${target} refuses the job ${cell(id) ?? '?'}: ${reason}`),
  ].join('\n')
  const rows = jobs.map(({ id, dueAt, key, value }) => [
    cell(id, 200),
    timeText(dueAt),
    cell(key, 30),
    cell(value),
  ])
  return rows.length === 0 ? head : `${head}\n\n${table(['ID', 'DUE', 'KEY', 'VALUE'], rows)}`
}
