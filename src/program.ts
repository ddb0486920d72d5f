import { Command } from 'commander'
import { addClusterCommands } from './cli/cli.ts'
import { usageError } from './cli/failure.ts'
import { addServerCommands } from './server/commands.ts'
import { VERSION } from './server/version.ts'

/** Returns `dmq` with all its commands. With `asJson` it throws mistakes in the command line without printing them. */
export function createProgram({ asJson = false } = {}): Command {
  const program = new Command('dmq')
    .description('DMQ: a Kafka-style message queue whose control plane is a Raft quorum')
    .version(VERSION)
    .showHelpAfterError('(add --help for what is possible)')
    .configureOutput(
      asJson ? { writeErr: () => {} } : { outputError: (text, write) => write(usageError(text)) },
    )
    .exitOverride()
  addServerCommands(program)
  addClusterCommands(program)
  return program
}
