import { type Command, Option } from 'commander'
import { OPTIONS, type OptionSpec } from './options.ts'
import type { OptionSources } from './read-options.ts'
import { refuseSecretFlag } from './secret-flags.ts'

/** Gives a command the options of nodes, except those with the flags `without`. */
export function addNodeOptions(command: Command, without: readonly string[] = []): Command {
  for (const option of Object.values(OPTIONS) as OptionSpec[])
    if (!without.includes(option.flag)) command.addOption(flagOf(option))
  return command.option(
    '--config <file>',
    'a YAML file with any of these options (DMQ_CONFIG)',
    process.env.DMQ_CONFIG,
  )
}

export function nodeSources(command: Command): OptionSources {
  const values = command.opts<Record<string, string>>()
  const flags = flagValues(values)
  for (const option of Object.values(OPTIONS) as OptionSpec[]) refuseSecretFlag(option, flags[option.flag])
  return { flags, env: process.env, file: values.config ?? null }
}

/** Returns an option without a default or parsing: the option table does both, whatever the source. */
function flagOf({ flag, env, purpose, default: value, hidden, secret, isSwitch }: OptionSpec): Option {
  const standard = value === undefined ? '' : `; default ${value}`
  const option = new Option(`--${flag} ${isSwitch ? '[value]' : '<value>'}`, `${purpose} (${env}${standard})`)
  return (isSwitch ? option.preset('true') : option).hideHelp(hidden === true || secret === true)
}

/** Commander names options in camelCase; the table names them as they are typed. */
function flagValues(values: Record<string, string>): Record<string, string> {
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => [
      name.replaceAll(/[A-Z]/g, letter => `-${letter.toLowerCase()}`),
      value,
    ]),
  )
}
