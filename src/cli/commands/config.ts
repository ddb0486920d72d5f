import { type Command, InvalidArgumentError } from 'commander'
import type { ConfigsView } from '../../protocol/rest/config-schemas.ts'
import { clusterOptions, inSession } from '../session.ts'
import { table } from '../table.ts'

const PATH = '/api/v1/metadata/configs'

type Changes = Record<string, string | null>

export function config(program: Command): void {
  const group = program.command('config').description('show and change what holds for all storage nodes')

  clusterOptions(group.command('list'))
    .alias('ls')
    .description('list the configs that are set; all others have their defaults')
    .addHelpText('after', '\nExample:\n  dmq config list')
    .action(async (_options: object, command: Command) => {
      await inSession(command, async ({ client, print }) => {
        const { config } = await client.send<ConfigsView>({ method: 'GET', path: PATH })
        print(config, () => configsText(config))
      })
    })

  clusterOptions(group.command('set'))
    .argument('<configs...>', "such as log.retention.ms=1d, by Kafka's names for brokers", entry)
    .description('set configs, which count at once. Topics that have a config of their own keep it')
    .addHelpText(
      'after',
      '\nExamples:\n  dmq config set log.retention.ms=1d\n  dmq config set num.partitions=6 group.min.session.timeout.ms=1000',
    )
    .action(change)

  clusterOptions(group.command('remove'))
    .argument('<names...>', 'such as log.retention.ms', name)
    .description('let configs have their defaults again')
    .addHelpText('after', '\nExample:\n  dmq config remove log.retention.ms')
    .action(change)
}

async function change(config: Changes, _options: object, command: Command): Promise<void> {
  await inSession(command, async ({ client, print }) => {
    const answer = await client.send<ConfigsView>({ method: 'PATCH', path: PATH, body: { config } })
    print(answer.config, () => configsText(answer.config))
  })
}

function entry(text: string, before: Changes = {}): Changes {
  const match = /^([^=]+)=(.+)$/.exec(text)
  if (match === null) throw new InvalidArgumentError('Expected NAME=VALUE, such as log.retention.ms=1d.')
  return { ...before, [match[1]!.trim()]: match[2]! }
}

function name(text: string, before: Changes = {}): Changes {
  return { ...before, [text]: null }
}

function configsText(config: ConfigsView['config']): string {
  const rows = Object.entries(config)
  return rows.length === 0 ? 'no configs are set: all have their defaults' : table(['CONFIG', 'VALUE'], rows)
}
