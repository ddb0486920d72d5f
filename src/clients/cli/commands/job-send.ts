import { randomUUID } from 'node:crypto'
import type { Command } from 'commander'
import { isJson } from '../../../shared/base/json-text.ts'
import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import { RequestFailed } from '../../../shared/protocol/rest/client/request-failed.ts'
import { preferringDirect } from '../../../shared/protocol/rest/client/ticket-writer.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { inSchedule, storageClient, withTopic } from '../queues/queue-access.ts'
import { queueNamed } from '../queues/queue-name.ts'
import type { Session } from '../session.ts'
import { inSession } from '../session.ts'
import { isTracked, printSent, type SendFlags, sendTracked, trackOptions } from './job-send-tracked.ts'
import { recordOptions, writeRecords } from './produce.ts'

const SEND_EXAMPLES = `
Each line is one job, as JSON. Blank lines are skipped, and sending stops at a line that is not valid JSON.

Examples:
  dmq job send emails --value '{"to":"ada@example.com"}'
  dmq job send emails --value '{"to":"ada@example.com"}' --delay 3d --id remind-ada
  dmq job send emails --value '{"order":17}' --id receipt-17 --unique 24h
  dmq job send reports --value '{"month":5}' --priority 1 --job-name monthly
  cat jobs.ndjson | dmq job send emails`

export function sendCommand(group: Command): void {
  trackOptions(recordOptions(group.command('send <queue>')))
    .description('send jobs: the lines of the standard input, or one value')
    .option('--text', 'jobs may be any text or bytes, and a blank line is one too')
    .option(
      '--unique <time|untilDone>',
      'with --id and --value: send nothing if the id is taken, and take it for this long',
    )
    .addHelpText('after', SEND_EXAMPLES.replaceAll('dmq job send', `dmq ${group.name()} send`))
    .action((typed: string, { unique }: SendFlags, command: Command) =>
      inSession(command, async session => {
        const queue = await queueNamed(session.client, typed)
        if (isTracked(command)) return sendTracked(session, command, queue)
        if (unique !== undefined)
          return sendUnique(session, command, queue, unique).catch(error =>
            error.code === 'QUEUE_IS_DIRECT' ? sendTracked(session, command, queue) : Promise.reject(error),
          )
        return withTopic(session, queue, topic => writeRecords(session, command, topic, 'job', queue))
      }),
    )
}

async function sendUnique(session: Session, command: Command, queue: string, unique: string): Promise<void> {
  const flags = command.opts<SendFlags>()
  const { id, value, key, header: headers, delay: delayMs, at: deliverAt } = flags
  if (id === undefined || value === undefined || (flags.schema ?? flags.keySchema) !== undefined)
    return command.error(
      'error: --unique sends one job, as it is given: it needs --id and --value, and takes no schema',
    )
  if (!isJson(value))
    session.note('DOUBTFUL_LINE', 'the value is not valid JSON, and workers of dmq-queue reject it')
  const client = await storageClient(session)
  const jobs = [{ id, value, key, headers, unique, delayMs, deliverAt, sendId: randomUUID() }]
  const { body } = await inSchedule(session, queue, topic => {
    const isOwn = topic === scheduleNameOf(queue)
    const request = requestOf(routes.sendUniqueJobs, {
      params: { topic },
      body: { jobs, queue: isOwn ? undefined : queue },
    })
    return client.exchange(isOwn ? preferringDirect(request) : request)
  })
  const [result] = body.results
  if ('error' in result!) throw new RequestFailed(result.error.code, result.error.message)
  printSent(session, queue, id, result!.isDuplicate)
}
