import { randomUUID } from 'node:crypto'
import type { Command } from 'commander'
import { isJson } from 'dmq-wire/base/json-text'
import { printable } from 'dmq-wire/base/printable'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { amount } from '../arguments.ts'
import { onQueue, queueCommand, storageClient } from '../queues/queue-access.ts'
import type { Session } from '../session.ts'
import { runOption, typedJob, whichOf } from './job-show.ts'
import { wholeText } from './produce.ts'

type Flags = { readonly name: string; readonly value: string; readonly key?: string; readonly keep?: number }

export function signalCommand(group: Command): void {
  const description =
    'send a signal to a job, or to the first job with a key that waits for it; an early one is kept'
  const examples = [
    'reviews review-17 --name approved',
    `reviews --key doc-7 --name approved --value '{"by":"legal"}'`,
  ]
  queueCommand(group, 'signal', description, ...examples)
    .argument('[job]', 'its id, or the partition and offset of its event, such as 0:250')
    .addOption(runOption())
    .option('--id', 'it is an id, though it looks like a partition and an offset')
    .option('--key <key>', 'in the place of a job', wholeText)
    .requiredOption('--name <name>', 'the name of the signal', wholeText)
    .option('--value <json>', 'what the handler gets', wholeText, 'null')
    .option('--keep <time>', 'how long it waits for a job that does not exist yet (default: 7d)', text =>
      amount(text, 'ms'),
    )
    .action(
      onQueue<Flags>(async (session, groupId, { name, value, key, keep }, command) => {
        if (!isJson(value)) command.error(`error: --value is not JSON. Put a text in double quotes: '"yes"'`)
        const signal = {
          ...(await addresseeOf(session, groupId, command, key)),
          name,
          value,
          ...(keep !== undefined && { keepMs: keep }),
        }
        const request = requestOf(routes.changeTrackedJobs, {
          params: { groupId },
          body: { changes: [{ signal }], client: { id: randomUUID(), request: 0 } },
        })
        const { body } = await (await storageClient(session)).exchange({ ...request, isIdempotent: true })
        const { error, id, isDelivered } = body.results[0]!
        if (error !== undefined) throw new RequestFailed(error.code, error.message)
        session.print({ id, isDelivered }, () => {
          if (id === undefined)
            return 'no such job waits for the signal now. It is kept for the first that does'
          return `job ${printable(id)} ${isDelivered ? 'has got the signal, and runs again' : 'gets the signal when it waits for it'}`
        })
      }),
    )
}

async function addresseeOf(
  { client }: Session,
  groupId: string,
  command: Command,
  key: string | undefined,
): Promise<Pick<ChangeOf<'signal'>, 'id' | 'runId' | 'key'>> {
  if ((key === undefined) === (typedJob(command) === undefined))
    command.error('error: give either a job, its run id with --run, or --key')
  if (key !== undefined) return { key }
  const { partition, offset, ...named } = whichOf(command)
  if (offset === undefined) return named
  // The job of an event may have another id than its position.
  const found = await client
    .call(routes.findJob, { params: { groupId }, query: { partition, offset } })
    .catch(unlessDenied)
  const runId = found?.jobs[0]?.status.runId
  return runId === undefined ? { id: `${partition}-${offset}` } : { runId }
}

/** A sender may signal a job that it may not look up. */
function unlessDenied(error: unknown): undefined {
  if (!(error instanceof RequestFailed && error.code.endsWith('_AUTHORIZATION_FAILED'))) throw error
}
