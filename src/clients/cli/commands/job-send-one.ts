import { randomUUID } from 'node:crypto'
import { type Command, Option } from 'commander'
import { isJson } from 'dmq-wire/base/json-text'
import { printable } from 'dmq-wire/base/printable'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { idRuleOf } from 'dmq-wire/rest/id-rule'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { storageClient } from '../queues/queue-access.ts'
import type { Session } from '../session.ts'
import { type ProduceOptions, wholeText } from './produce.ts'

export type SendFlags = ProduceOptions & {
  readonly jobName?: string
  readonly priority?: number
  readonly attempts?: number
  readonly unique?: string
}

export function ownOptions(command: Command): Command {
  return command
    .addOption(new Option('--track').hideHelp())
    .option('--name, --job-name <name>', 'says what kind of job it is', wholeText)
    .option('--priority <n>', '1 is the most urgent; jobs without a priority go first', wholeNumber)
    .option('--attempts <n>', "maximum attempts of this job, in the place of the queue's", wholeNumber)
}

export function hasOwnOptions({ jobName, priority, attempts, unique }: SendFlags): boolean {
  return (jobName ?? priority ?? attempts ?? unique) !== undefined
}

export async function sendOne(session: Session, command: Command, groupId: string): Promise<void> {
  const flags = command.opts<SendFlags>()
  const { id = randomUUID(), jobName: name, priority, attempts, value, key, header: headers } = flags
  if (value === undefined || (flags.schema ?? flags.keySchema) !== undefined)
    return command.error(
      'error: --name, --priority, --attempts and --unique send one job, as it is given: they need --value, and take no schema',
    )
  if (flags.unique !== undefined && flags.id === undefined)
    return command.error('error: --unique needs --id, by which jobs are told apart')
  if (flags.text !== true && !isJson(value))
    session.note('DOUBTFUL_LINE', 'the value is not valid JSON, and workers of dmq-queue reject it')
  const rule = idRuleOf(flags)
  if (!rule.ok) return command.error(`error: ${rule.error}`)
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
    ...rule.value,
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

function printSent(session: Session, queue: string, id: string, isDuplicate: boolean): void {
  session.print({ written: isDuplicate ? 0 : 1, id, isDuplicate }, () =>
    isDuplicate
      ? `nothing was sent: the id ${printable(id)} is taken`
      : `1 job sent to ${queue}, with the id ${printable(id)}`,
  )
}
