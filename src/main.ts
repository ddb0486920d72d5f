import { CommanderError } from 'commander'
import { messageOf } from './base/errors.ts'
import { printable } from './base/printable.ts'
import { failureJson } from './cli/failure.ts'
import { printJson, printText } from './cli/output.ts'
import { RequestFailed } from './cli/rest-client.ts'
import { createProgram } from './program.ts'
import { NODE_COMMANDS } from './server/commands.ts'
import { die, EXIT, endWithReader } from './server/process.ts'
import { makeExitSafe } from './server/safe-exit.ts'

/** Read before the command line is parsed, so that a mistake in it is told in the same way as everything else. */
const asJson = process.argv.includes('--json')

makeExitSafe()
const program = createProgram({ asJson })
// Files of a node (data, keys, sockets) are for its own user alone.
process.umask(0o077)
// A command ends when its output is closed, as in `dmq ... | head`. A node keeps running (see `LogOutput`).
program.hook('preAction', (_, command) => {
  if (!NODE_COMMANDS.includes(command.name())) process.stdout.on('error', endWithReader)
})

try {
  await program.parseAsync(process.argv)
} catch (error) {
  if (error instanceof CommanderError && error.exitCode === 0) process.exit(EXIT.ok)
  if (asJson) printJson(failureJson(error), process.stderr)
  if (error instanceof CommanderError) process.exit(EXIT.usage)
  if (asJson) process.exit(EXIT.failed)
  if (!(error instanceof RequestFailed)) die(error)
  printText(printable(`dmq: ${error.code}: ${messageOf(error)}`), process.stderr)
  process.exit(EXIT.failed)
}
