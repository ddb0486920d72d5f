import { Command, CommanderError } from 'commander'
import { messageOf } from 'dmq-wire/base/errors'
import { printable } from 'dmq-wire/base/printable'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import { addClusterCommands } from './clients/cli/cli.ts'
import { failureJson, usageError } from './clients/cli/failure.ts'
import { printJson, printText } from './clients/cli/output.ts'
import { groupCommands } from './command-groups.ts'
import { addServerCommands, NODE_COMMANDS } from './server/commands.ts'
import { EXIT, endWithReader, printFatal } from './server/process.ts'
import { VERSION } from './server/version.ts'

/** Returns `dmq` with all its commands. With `asJson` it throws mistakes in the command line without printing them. */
export function createProgram({ asJson = false } = {}): Command {
  const program = new Command('dmq')
    .description(
      "DMQ: events and jobs in one system. It speaks Kafka's protocol, and has job queues with retries.",
    )
    .version(VERSION)
    .showHelpAfterError('(add --help for what is possible)')
    .configureOutput(
      asJson ? { writeErr: () => {} } : { outputError: (text, write) => write(usageError(text)) },
    )
    .exitOverride()
  addServerCommands(program)
  addClusterCommands(program)
  groupCommands(program)
  program.addHelpText(
    'after',
    '\nTo begin: dmq up starts a cluster on this machine, and suggests what to try.',
  )
  return program
}

/**
 * Runs a command line. Resolves with the code with which the process must exit at once. Null: the process ends when its work does, which
 * for a node is when it is stopped.
 */
export async function runProgram(args: readonly string[]): Promise<number | null> {
  // Read before the command line is parsed, so that a mistake in it is told in the same way as everything else.
  const asJson = args.includes('--json')
  const program = createProgram({ asJson })
  // A command ends when its output is closed, as in `dmq ... | head`. A node keeps running (see `LogOutput`).
  program.hook('preAction', (_, command) => {
    if (!NODE_COMMANDS.includes(command.name())) process.stdout.on('error', endWithReader)
  })

  try {
    await program.parseAsync(args, { from: 'user' })
    return null
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return EXIT.ok
    if (asJson) printJson(failureJson(error), process.stderr)
    else if (error instanceof RequestFailed)
      printText(printable(`dmq: ${error.code}: ${messageOf(error)}`), process.stderr)
    else if (!(error instanceof CommanderError)) printFatal(error)
    return error instanceof CommanderError ? EXIT.usage : EXIT.failed
  }
}
