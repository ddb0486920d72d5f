import { type Command, InvalidArgumentError } from 'commander'
import type { Measure } from 'dmq-wire/base/units'
import { measureOf } from 'dmq-wire/base/units'
import type { QuotasView } from '../../../shared/protocol/rest/quota-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { amount } from '../arguments.ts'
import { clusterOptions, inSession } from '../session.ts'
import { table } from '../table.ts'

const LIMITS = 'producer_byte_rate, consumer_byte_rate, request_percentage'

type Whose = { client?: string; clientDefaults?: boolean; user?: string; userDefaults?: boolean }
type Limits = Record<string, number | null>

export function quota(program: Command): void {
  const group = program
    .command('quota')
    .description("limit what Kafka's clients may use of each storage node")

  clusterOptions(group.command('list'))
    .alias('ls')
    .description('list quotas')
    .addHelpText('after', '\nExample:\n  dmq quota list')
    .action(async (_options: object, command: Command) => {
      await inSession(command, async ({ client, print }) => {
        const { quotas } = await client.call(routes.listQuotas)
        print(quotas, () => quotasText(quotas))
      })
    })

  const set = group
    .command('set')
    .argument('<limits...>', `such as producer_byte_rate=1048576; the names are ${LIMITS}`, limit)
    .description('set limits: bytes per second, and the percentage of the time of a storage node')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq quota set --client reports consumer_byte_rate=10MB\n  dmq quota set --client-defaults request_percentage=50    # each client without a quota of its own',
    )

  const remove = group
    .command('remove')
    .argument('<limits...>', 'such as producer_byte_rate', noLimit)
    .description('remove limits')
    .addHelpText('after', '\nExample:\n  dmq quota remove --client reports consumer_byte_rate')

  for (const changing of [set, remove])
    clusterOptions(changing)
      .option('--client <client id>', 'all clients with this client id, together')
      .option('--client-defaults', 'each client id without a quota of its own')
      .option('--user <name>', 'all clients of this user, together')
      .option('--user-defaults', 'each user without a quota of its own')
      .action(change)
}

async function change(limits: Limits, whose: Whose, command: Command): Promise<void> {
  const entity = entityOf(whose)
  if (Object.keys(entity).length === 0)
    command.error('error: for whom is the quota? Give --client, --client-defaults, --user or --user-defaults')
  await inSession(command, async ({ client, print }) => {
    const body = { ...entity, limits }
    const { quotas } = await client.call(routes.changeQuota, { body })
    print(quotas, () => quotasText(quotas))
  })
}

function entityOf({ client, clientDefaults, user, userDefaults }: Whose) {
  return {
    ...(clientDefaults ? { clientId: null } : client === undefined ? {} : { clientId: client }),
    ...(userDefaults ? { user: null } : user === undefined ? {} : { user }),
  }
}

function limit(text: string, before: Limits = {}): Limits {
  const [, name, value] = /^\s*(\w+)\s*=\s*(.+?)\s*$/.exec(text) ?? []
  const number = name === undefined ? 0 : parseLimit(value!, measureOf(name))
  if (number > 0 && Number.isFinite(number)) return { ...before, [name!]: number }
  throw new InvalidArgumentError(
    `Expected NAME=NUMBER, such as producer_byte_rate=1048576. The names are ${LIMITS}.`,
  )
}

function parseLimit(text: string, measure: Measure | null): number {
  if (/^(\d+\.?\d*|\.\d+)(e\+?\d+)?$/i.test(text)) return Number(text)
  return measure === null ? Number(text.replace(/\s*%$/, '')) : amount(text, measure)
}

function noLimit(name: string, before: Limits = {}): Limits {
  return { ...before, [name]: null }
}

function quotasText(quotas: QuotasView['quotas']): string {
  if (quotas.length === 0) return 'no quotas: clients have no limits'
  const rows = quotas.map(({ user, clientId, limits }) => [
    nameOf(user),
    nameOf(clientId),
    limits.producer_byte_rate ?? null,
    limits.consumer_byte_rate ?? null,
    limits.request_percentage ?? null,
  ])
  return table(['USER', 'CLIENT', 'WRITES B/S', 'READS B/S', 'TIME %'], rows)
}

/** Returns the user or client for the table. Null: the quota is for all that have none of their own. Undefined: it does not depend on the user or client. */
function nameOf(name: string | null | undefined): string | null {
  if (name === undefined) return null
  return name ?? '(default)'
}
