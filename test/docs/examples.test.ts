import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { type Command, CommanderError } from 'commander'
import type { CopyFlags } from '../../src/clients/cli/commands/copy.ts'
import { mistakeIn } from '../../src/clients/cli/copy/copy-line.ts'
import { createProgram } from '../../src/program.ts'
import { projectFiles } from '../harness/files.ts'

const root = join(import.meta.dirname, '../..')

/** `isMention`: it stands in a sentence, where a command may be named without all that it needs. */
type Example = { readonly where: string; readonly words: readonly string[]; readonly isMention: boolean }

const WORD = /(?:'[^']*'|"(?:\\.|[^"\\])*"|<[a-z][^<>]*>|[^\s'"|;&()<>])+|\S/g
const ENDS_COMMAND = /^([|;&()<>]|#.*|2)$/
const LEADS_TO_COMMAND = /^([|;&($]|--|npx|sudo|time|[A-Z_]+=.*)$/
const PLACEHOLDER = /^[A-Z][A-Z_-]*$|<.*>|…|\.\.\.|\$/
const INCOMPLETE = ['missingArgument', 'optionMissingArgument', 'missingMandatoryOptionValue', 'help']

/** Returns the arguments of each `dmq` in a line of shell. */
function commandsIn(line: string): string[][] {
  const words = line.match(WORD) ?? []
  const comment = words.findIndex(word => word.startsWith('#'))
  return words.slice(0, comment < 0 ? undefined : comment).flatMap((word, i) => {
    if (word !== 'dmq' || words[i + 1] === '(' || (i > 0 && !LEADS_TO_COMMAND.test(words[i - 1]!))) return []
    const rest = words.slice(i + 1)
    const end = rest.findIndex((one, at) => ENDS_COMMAND.test(one) && (one !== '2' || rest[at + 1] === '>'))
    return [
      rest.slice(0, end < 0 ? undefined : end).map(one => one.replaceAll(/'([^']*)'|"([^"]*)"/g, '$1$2')),
    ]
  })
}

function examplesIn(where: string, text: string, isMention: boolean): Example[] {
  const lines = text.replaceAll(/\\\n/g, ' ').split('\n')
  return lines.flatMap(commandsIn).map(words => ({ where, words, isMention }))
}

function examplesOfPage(page: string): Example[] {
  const parts = readFileSync(join(root, page), 'utf8').split(/^ *```.*$/m)
  return parts.flatMap((part, i) =>
    i % 2 === 1
      ? examplesIn(page, part, false)
      : Array.from(part.matchAll(/`([^`]+)`/g), ([, span]) =>
          examplesIn(page, span!.replaceAll(/\s+/g, ' ').replaceAll('\\|', '|'), true),
        ).flat(),
  )
}

function allOf(command: Command): Command[] {
  return [command, ...command.commands.flatMap(allOf)]
}

function examplesOfHelp(command: Command): Example[] {
  const parts: string[] = []
  command.configureOutput({ writeOut: text => parts.push(text) }).outputHelp()
  const help = parts.join('')
  const added = help.slice(help.indexOf(command.helpInformation()) + command.helpInformation().length)
  // Examples are indented, and a remark may follow behind several blanks.
  return examplesIn(`--help of ${command.name()}`, added.replaceAll(/^\S.*|(?<=\S) {2,}.*/gm, ''), false)
}

/** Parses a command line, and runs nothing. Returns what is wrong with it, or null. */
async function mistakeOf({ words, isMention }: Example): Promise<string | null> {
  const program = createProgram({ asJson: true })
  let mistake: string | null = null
  for (const command of allOf(program)) {
    command.configureOutput({ writeOut: () => {}, writeErr: () => {} })
    if (command.commands.length === 0 || ('_actionHandler' in command && command._actionHandler !== null))
      command.action(() => {
        if (command.name() === 'copy' && !isMention) mistake = mistakeIn(command.opts<CopyFlags>())
      })
  }
  try {
    await program.parseAsync(
      words.filter(word => !/^(…|\.\.\.)$/.test(word)),
      { from: 'user' },
    )
    return mistake
  } catch (error) {
    if (!(error instanceof CommanderError)) throw error
    const isShortened = isMention || words.some(word => /^(…|\.\.\.)$/.test(word))
    const isIncomplete = isShortened && INCOMPLETE.includes(error.code.replace('commander.', ''))
    const isOfPlaceholder = words.some(word => PLACEHOLDER.test(word) && error.message.includes(`'${word}'`))
    return error.exitCode === 0 || isIncomplete || isOfPlaceholder ? null : error.message
  }
}

test('the command line parser takes every example of every --help and of every page', async () => {
  const ofHelp = allOf(createProgram()).flatMap(examplesOfHelp)
  const pages = projectFiles(['*.md', '{docs,deploy,examples}/**/*.md'], ['**/node_modules'])
  const ofPages = pages.flatMap(examplesOfPage)
  assert.ok(ofHelp.length > 100 && ofPages.length > 300, `${ofHelp.length} and ${ofPages.length} examples`)

  const distinct = new Map(
    [...ofHelp, ...ofPages].map(one => [`${one.isMention} ${one.words.join(' ')}`, one]),
  )
  const mistakes: string[] = []
  for (const example of distinct.values()) {
    const mistake = await mistakeOf(example)
    if (mistake !== null) mistakes.push(`${example.where}: dmq ${example.words.join(' ')}: ${mistake}`)
  }
  assert.deepEqual(mistakes, [])
})

test('the runbooks of the alerts name only commands that exist', () => {
  const { commands } = createProgram()
  const named = readFileSync(join(root, 'docs/alerts.yml'), 'utf8').matchAll(
    /\bdmq ([a-z-]+)(?: ([a-z-]+))?/g,
  )
  const unknown = Array.from(named).filter(([, first, second]) => {
    const group = commands.find(one => one.name() === first)
    if (group === undefined) return true
    // A sentence may go on behind a command that needs no verb.
    const needsVerb = ['queue', 'job', 'cron', 'topic', 'group', 'broker'].includes(first!)
    return needsVerb && !group.commands.some(one => one.name() === second)
  })
  assert.deepEqual(
    unknown.map(([line]) => line),
    [],
  )
})
