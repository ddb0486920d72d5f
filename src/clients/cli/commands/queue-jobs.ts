import { randomUUID } from 'node:crypto'
import { type Command, Option } from 'commander'
import { printable } from '../../../shared/base/printable.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import type { AcknowledgeBody, ReceivedJob } from '../../../shared/protocol/rest/job-schemas.ts'
import { RequestFailed } from '../../../shared/protocol/rest/request-failed.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { duration, wholeNumber } from '../arguments.ts'
import { inSchedule, onQueue, queueCommand, storageClient, withTopic } from '../queues/queue-access.ts'
import { contentText } from '../queues/queue-texts.ts'
import { type Header, isJson } from '../records/line-records.ts'
import type { ScheduleFlags } from '../records/scheduled-lines.ts'
import type { SchemaFlags } from '../schemas/encoding-lines.ts'
import type { Session } from '../session.ts'
import { inSession } from '../session.ts'
import { table } from '../table.ts'
import { recordOptions, writeRecords } from './produce.ts'
import { isTracked, sendTracked, trackOptions } from './queue-send-tracked.ts'

type ReceiveFlags = {
  readonly max: number
  readonly wait: number
  readonly accept?: boolean
  readonly release?: string
  readonly reject?: string
}

const SEND_EXAMPLES = `
Each line is one job, as JSON. Blank lines are skipped, and sending stops at a line that is not valid JSON.

Examples:
  dmq queue send emails --value '{"to":"ada@example.com"}'
  dmq queue send emails --value '{"to":"ada@example.com"}' --delay 3d --id remind-ada
  dmq queue send emails --value '{"order":17}' --id receipt-17 --unique 24h
  dmq queue send reports --value '{"month":5}' --priority 1 --job-name monthly
  cat jobs.ndjson | dmq queue send emails`

export function jobCommands(group: Command): void {
  trackOptions(recordOptions(group.command('send <queue>')))
    .description('send jobs: the lines of the standard input, or one value')
    .option('--text', 'jobs may be any text or bytes, and a blank line is one too')
    .option(
      '--unique <time|untilDone>',
      'with --id and --value: send nothing if the id is taken, and take it for this long',
    )
    .addHelpText('after', SEND_EXAMPLES)
    .action((queue: string, { unique }: { readonly unique?: string }, command: Command) =>
      inSession(command, session => {
        if (isTracked(command)) return sendTracked(session, command, queue)
        if (unique !== undefined) return sendUnique(session, command, queue, unique)
        return withTopic(session, queue, topic => writeRecords(session, command, topic, 'job'))
      }),
    )

  queueCommand(
    group,
    'receive',
    'receive jobs as a worker does, and print them; they return to the queue unless you accept, release or reject them',
    'emails --wait 20s',
    'emails --max 10 --accept',
    "emails --reject 'no such customer'",
  )
    .option('-n, --max <n>', 'maximum number of jobs', wholeNumber, 1)
    .option('--wait <duration>', 'how long to wait for one, up to 60s', duration, 0)
    .addOption(new Option('--accept', 'complete them').conflicts(['release', 'reject']))
    .addOption(
      new Option('--release <reason>', 'fail this attempt, so that they are retried').conflicts('reject'),
    )
    .option('--reject <reason>', 'move them to the dead-letter queue')
    .action(
      onQueue<ReceiveFlags>(async (session, groupId, flags) => {
        const client = await storageClient(session, flags.wait)
        const params = { groupId }
        const worker = `dmq-queue-receive-${randomUUID().slice(0, 8)}`
        const asked = { worker, requestId: worker, max: flags.max, waitMs: flags.wait }
        const { records } = await withTopic(session, groupId, topic =>
          client.call(routes.receiveJobs, { params, body: { ...asked, topic } }),
        )
        // Printed first: a job that nobody has seen must not be accepted.
        session.print(
          records.map(({ receipt: _, lockMs: __, ...job }) => job),
          () => receivedText(records),
        )
        if (records.length === 0) return
        const { lost } = await client.call(routes.acknowledgeJobs, {
          params,
          body: outcomeOf(records, flags),
        })
        if (lost.length > 0)
          session.note('JOBS_LOST', `${lost.length} of them went to other workers, or were purged`)
      }),
    )
}

type UniqueFlags = ScheduleFlags &
  SchemaFlags & { readonly value?: string; readonly key?: string; readonly header: readonly Header[] }

async function sendUnique(session: Session, command: Command, queue: string, unique: string): Promise<void> {
  const {
    id,
    value,
    key,
    header: headers,
    delay: delayMs,
    at: deliverAt,
    schema,
    keySchema,
  } = command.opts<UniqueFlags>()
  if (id === undefined || value === undefined || (schema ?? keySchema) !== undefined)
    return command.error(
      'error: --unique sends one job, as it is given: it needs --id and --value, and takes no schema',
    )
  if (!isJson(value))
    session.note('DOUBTFUL_LINE', 'the value is not valid JSON, and workers of dmq-queue reject it')
  const client = await storageClient(session)
  const jobs = [{ id, value, key, headers, unique, delayMs, deliverAt, sendId: randomUUID() }]
  const {
    results: [result],
  } = await inSchedule(session, queue, topic =>
    client.call(routes.sendUniqueJobs, {
      params: { topic },
      body: { jobs, queue: topic === scheduleNameOf(queue) ? undefined : queue },
    }),
  )
  if ('error' in result!) throw new RequestFailed(result.error.code, result.error.message)
  const { isDuplicate } = result!
  session.print({ written: isDuplicate ? 0 : 1, id, isDuplicate }, () =>
    isDuplicate
      ? `nothing was sent: the id ${printable(id)} is taken`
      : `1 job sent to ${queue}, with the id ${printable(id)}`,
  )
}

function outcomeOf(jobs: readonly ReceivedJob[], { accept, release, reject }: ReceiveFlags): AcknowledgeBody {
  const receipts = jobs.map(({ receipt }) => receipt)
  if (accept === true) return { accept: receipts }
  if (reject !== undefined) return { reject: receipts.map(receipt => ({ receipt, reason: reject })) }
  const how = release === undefined ? { counts: false } : { reason: release }
  return { release: receipts.map(receipt => ({ receipt, ...how })) }
}

function receivedText(jobs: readonly ReceivedJob[]): string {
  if (jobs.length === 0) return 'no job is available'
  return table(
    ['PARTITION', 'OFFSET', 'ATTEMPT', 'KEY', 'VALUE'],
    jobs.map(job => [
      job.partition,
      job.offset,
      job.deliveryCount,
      contentText(job.key),
      contentText(job.value),
    ]),
  )
}
