import type { Command, Option } from 'commander'
import { createProgram } from '../../src/program.ts'
import { NODE_COMMANDS } from '../../src/server/commands.ts'
import { OPTIONS } from '../../src/server/options/options.ts'
import { code, codeBlock, linkTo, page, table, text } from './markdown.ts'

/** An option that this many commands have is described once, at the top. */
const COMMON_FROM = 20
const OPTION_HEAD = ['option', 'meaning', 'default']
const NODE_FLAGS = new Set(Object.values(OPTIONS).map(({ flag }) => `--${flag}`))

export function commandsPage(): string {
  const program = programWithoutEnvironment()
  const commands = program.commands.flatMap(withSubcommands)
  const common = [...Map.groupBy(commands.flatMap(optionsOf), keyOf).values()]
    .filter(same => same.length >= COMMON_FROM)
    .map(([option]) => option!)
  const index = [...Map.groupBy(program.commands, command => command.helpGroup() || 'Others:')]
  return page('Commands', 'the definitions of the commands', [
    'Every command of `dmq`, with the options and examples that its `--help` prints. Most of them call [the REST API](rest.md).',
    ...index.flatMap(([group, ofGroup]) => [`**${group.replace(/:$/, '')}**`, indexOf(ofGroup)]),
    '## Common options',
    'Each command below says which of these it takes.',
    table(OPTION_HEAD, common.map(optionRow)),
    ...commands.flatMap(command => commandBlocks(command, new Set(common.map(keyOf)))),
  ])
}

/** Some defaults come from variables such as DMQ_BOOTSTRAP, and the page must be the same on every machine. */
function programWithoutEnvironment(): Command {
  const { env } = process
  process.env = {}
  try {
    return createProgram()
  } finally {
    process.env = env
  }
}

function withSubcommands(command: Command): Command[] {
  return [command, ...command.commands.flatMap(withSubcommands)]
}

function indexOf(commands: readonly Command[]): string {
  const rows = commands.map(one => [linkTo(nameOf(one)), text(one.summary() || one.description())])
  return table(['command', 'purpose'], rows)
}

function commandBlocks(command: Command, common: ReadonlySet<string>): string[] {
  const isNode = command.parent!.parent === null && NODE_COMMANDS.includes(command.name())
  const listed = command.createHelp().visibleCommands(command)
  const options = optionsOf(command)
  const ofNodes = options.filter(option => isNode && NODE_FLAGS.has(option.long!))
  const shared = options.filter(option => common.has(keyOf(option)))
  const own = options.filter(option => !shared.includes(option) && !ofNodes.includes(option))
  return [
    `${command.parent!.parent === null ? '##' : '###'} ${nameOf(command)}`,
    text(
      command
        .description()
        .replace(/^[a-z]/, first => first.toUpperCase())
        .replace(/[^.]$/, '$&.'),
    ),
    command.aliases().length === 0 ? '' : `Also named ${command.aliases().map(code).join(', ')}.`,
    indexOf(command.commands.filter(one => listed.includes(one))),
    ...argumentBlocks(command),
    table(OPTION_HEAD, own.map(optionRow)),
    ofNodes.length === 0 ? '' : 'It takes [the options of a node](options.md) as flags.',
    shared.length === 0
      ? ''
      : `${linkTo('Common options')}: ${shared.map(({ long }) => code(long!)).join(', ')}.`,
    ...addedHelpBlocks(command),
  ]
}

function argumentBlocks({ registeredArguments }: Command): string[] {
  if (registeredArguments.length === 0) return []
  const rows = registeredArguments.map(argument => {
    const name = `${argument.name()}${argument.variadic ? '...' : ''}`
    const choices =
      argument.argChoices === undefined ? '' : ` (one of ${argument.argChoices.map(code).join(', ')})`
    return [
      code(argument.required ? `<${name}>` : `[${name}]`),
      (text(argument.description) + choices).trim(),
    ] as const
  })
  return [
    `Arguments: ${rows.map(([name]) => name).join(' ')}`,
    table(
      ['argument', 'meaning'],
      rows.filter(([, meaning]) => meaning !== ''),
    ),
  ]
}

function optionRow({
  flags,
  description,
  mandatory,
  argChoices,
  defaultValue,
  defaultValueDescription,
}: Option): string[] {
  const choices = argChoices === undefined ? '' : ` (one of ${argChoices.map(code).join(', ')})`
  // An option that may be repeated begins with an empty array or object.
  const isEmpty =
    defaultValue == null || (typeof defaultValue === 'object' && Object.keys(defaultValue).length === 0)
  const shown = defaultValueDescription ?? (isEmpty || defaultValue === '' ? '' : code(String(defaultValue)))
  return [code(flags), text(description) + choices, shown || (mandatory ? 'required' : '')]
}

/** Returns what `--help` prints after the options: indented lines as code, and the others as text. */
function addedHelpBlocks(command: Command): string[] {
  let help = ''
  command.configureOutput({ writeOut: part => (help += part) }).outputHelp()
  const added = help.replace(command.helpInformation(), '')
  return (added.match(/(^ +\S.*\n)+|(^\S.*\n)+/gm) ?? []).map(block => {
    if (!block.startsWith(' ')) return text(block.trim())
    const lines = block.replaceAll(/^ {2}/gm, '').trimEnd()
    // A remark follows an example after several blanks. As a comment it can be pasted with it.
    return /\bdmq /.test(lines)
      ? codeBlock('sh', lines.replaceAll(/(?<=\S) {2,}(?=[^ #])/g, '$&# '))
      : codeBlock('text', lines)
  })
}

function optionsOf(command: Command): Option[] {
  return command.options.filter(option => !option.hidden)
}

function keyOf(option: Option): string {
  return optionRow(option).join('|')
}

function nameOf(command: Command): string {
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`
}
