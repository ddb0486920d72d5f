import { randomUUID } from 'node:crypto'
import type { Command } from 'commander'
import { printable } from '../../../shared/base/printable.ts'
import { RequestFailed } from '../../../shared/protocol/rest/client/request-failed.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { idRuleOf } from '../../../shared/protocol/rest/tracked-id-rule.ts'
import { wholeNumber } from '../arguments.ts'
import { storageClient } from '../queues/queue-access.ts'
import type { Session } from '../session.ts'
import { type ProduceOptions, wholeText } from './produce.ts'

export type SendFlags = ProduceOptions & {
  readonly track?: boolean
  readonly jobName?: string
  readonly priority?: number
  readonly attempts?: number
  readonly unique?: string
}

export function trackOptions(command: Command): Command {
  return command
    .option(
      '--track',
      'with --value: give the job a status, with its progress and result; the next three imply it',
    )
    .option('--name, --job-name <name>', 'says what kind of job it is', wholeText)
    .option('--priority <n>', '1 is the most urgent; jobs without a priority go first', wholeNumber)
    .option('--attempts <n>', "maximum attempts of this job, in the place of the queue's", wholeNumber)
}

export function isTracked(command: Command): boolean {
  const { track, jobName, priority, attempts } = command.opts<SendFlags>()
  return (track ?? jobName ?? priority ?? attempts) !== undefined
}

export async function sendTracked(session: Session, command: Command, groupId: string): Promise<void> {
  const flags = command.opts<SendFlags>()
  const { id = randomUUID(), jobName: name, priority, attempts, value, key, header: headers } = flags
  if (value === undefined || (flags.schema ?? flags.keySchema ?? flags.partition) !== undefined)
    return command.error(
      'error: a tracked job is sent by itself, as it is given: it needs --value, and takes no schema or partition',
    )
  const rule = idRuleOf(flags)
  if (typeof rule === 'string') return command.error(`error: ${rule}`)
  const add = {
    id,
    name,
    priority,
    attempts,
    value,
    key,
    headers,
    delayMs: flags.delay,
    deliverAt: flags.at,
    ...rule,
  }
  const request = requestOf(routes.changeTrackedJobs, {
    params: { groupId },
    body: { changes: [{ add }], client: { id: randomUUID(), request: 0 } },
  })
  const { body } = await (await storageClient(session)).exchange({ ...request, isIdempotent: true })
  const { error, duplicateOf } = body.results[0]!
  if (error !== undefined) throw new RequestFailed(error.code, error.message)
  printSent(session, printable(command.args[0]!), id, duplicateOf !== undefined)
}

export function printSent(session: Session, queue: string, id: string, isDuplicate: boolean): void {
  session.print({ written: isDuplicate ? 0 : 1, id, isDuplicate }, () =>
    isDuplicate
      ? `nothing was sent: the id ${printable(id)} is taken`
      : `1 job sent to ${queue}, with the id ${printable(id)}`,
  )
}
