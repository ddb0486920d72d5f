import type { Command } from 'commander'
import { queueNamed } from '../queues/queue-name.ts'
import { inSession } from '../session.ts'
import { hasOwnOptions, ownOptions, type SendFlags, sendOne } from './job-send-one.ts'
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
  ownOptions(recordOptions(group.command('send <queue>')))
    .description('send jobs: the lines of the standard input, or one value')
    .option('--text', 'jobs may be any text or bytes, and a blank line is one too')
    .option(
      '--unique <time|untilDone>',
      'with --id and --value: send nothing if the id is taken, and take it for this long',
    )
    .addHelpText('after', SEND_EXAMPLES.replaceAll('dmq job send', `dmq ${group.name()} send`))
    .action((typed: string, flags: SendFlags, command: Command) =>
      inSession(command, async session => {
        if (flags.partition !== undefined)
          command.error(`error: a job has no partition. To write an event to the queue's topic: dmq produce`)
        const queue = await queueNamed(session.client, typed)
        return hasOwnOptions(flags)
          ? sendOne(session, command, queue)
          : writeRecords(session, command, queue, 'job')
      }),
    )
}
