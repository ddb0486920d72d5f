import { type Command, Option } from 'commander'
import { printable } from 'dmq-wire/base/printable'
import type { ConfigsView } from '../../../shared/protocol/rest/config-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { configEntry, configReset } from '../config-entry.ts'
import { refuseShorterRetention } from '../records/shorter-retention.ts'
import type { Session } from '../session.ts'
import { clusterOptions, inSession } from '../session.ts'
import { table } from '../table.ts'

type Owner = { readonly broker?: number | undefined; readonly group?: string | undefined }
type Changes = Record<string, string | null>

const YES = 'change it although records are then deleted; without it they are shown'

export function config(program: Command): void {
  const group = program
    .command('config')
    .description('show and change dynamic configs: cluster-wide, of one broker, or of a group')

  withOwner(group.command('list'))
    .alias('ls')
    .description('list the configs that are set; all others have their defaults')
    .addHelpText('after', '\nExample:\n  dmq config list')
    .action(async (owner: Owner, command: Command) => {
      await inSession(command, async session =>
        show(session, await session.client.call(routes.listConfigs), owner),
      )
    })

  withOwner(group.command('set'))
    .argument('<configs...>', "such as log.retention.ms=1d, by Kafka's names for brokers", configEntry)
    .option('--yes', YES)
    .description('set configs, which take effect at once. Topics that have a config of their own keep it')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq config set log.retention.ms=1d\n  dmq config set num.partitions=6 group.min.session.timeout.ms=1000',
    )
    .action(change)

  withOwner(group.command('remove'))
    .argument('<names...>', 'such as log.retention.ms', configReset)
    .option('--yes', YES)
    .description('reset configs to their defaults')
    .addHelpText('after', '\nExample:\n  dmq config remove log.retention.ms')
    .action(change)
}

function withOwner(command: Command): Command {
  return clusterOptions(command)
    .option('--broker <id>', 'of this storage node alone', wholeNumber)
    .addOption(new Option('--group <group>', 'of this consumer group').conflicts('broker'))
}

async function change(
  config: Changes,
  { broker, group, yes }: Owner & { readonly yes?: boolean },
  command: Command,
): Promise<void> {
  await inSession(command, async session => {
    if (yes !== true && group === undefined) await refuseShorterRetention(session, { broker, config })
    const body = { config, broker, group }
    show(session, await session.client.call(routes.changeConfigs, { body }), {
      broker,
      group,
    })
  })
}

function show({ print, note }: Session, view: ConfigsView, { broker, group }: Owner): void {
  const { own = [] } = view
  const isAll = broker === undefined && group === undefined
  const [kind, name] = group === undefined ? ['broker', `${broker}`] : ['group', group]
  const config = isAll
    ? view.config
    : (own.find(one => one.kind === kind && printable(one.name) === printable(name))?.config ?? {})
  print(config, () => configsText(config))
  if (isAll && own.length > 0)
    note(
      'OWN_CONFIGS',
      `these have configs of their own: ${own.map(one => `${one.kind} ${one.name}`).join(', ')}`,
    )
}

function configsText(config: ConfigsView['config']): string {
  const rows = Object.entries(config)
  return rows.length === 0 ? 'no configs are set: all have their defaults' : table(['CONFIG', 'VALUE'], rows)
}
