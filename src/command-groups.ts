import type { Command } from 'commander'

/** The sections of `dmq --help`, with the everyday commands first. */
const GROUPS: Readonly<Record<string, readonly string[]>> = {
  'Jobs and records:': [
    'queue',
    'job',
    'cron',
    'topic',
    'produce',
    'consume',
    'group',
    'schema',
    'transaction',
  ],
  'Status and troubleshooting:': ['explain', 'cluster', 'history', 'plan', 'wait'],
  'Running servers:': ['up', 'server', 'metadata', 'storage'],
  'Operating a cluster:': [
    'broker',
    'reassign',
    'rebalance',
    'leader',
    'quorum',
    'config',
    'quota',
    'tier',
    'features',
  ],
  'Backup and recovery:': ['copy', 'clone', 'recover', 'log'],
  'Security:': ['login', 'logout', 'user', 'role', 'acl', 'security', 'audit', 'cert'],
}

/** Sorts the commands of the program into their sections. One that has none is listed last, under `Commands:`. */
export function groupCommands(program: Command): void {
  const order = Object.values(GROUPS).flat()
  const rankOf = (command: Command): number =>
    order.includes(command.name()) ? order.indexOf(command.name()) : order.length
  for (const command of program.commands) {
    const heading = Object.keys(GROUPS).find(one => GROUPS[one]!.includes(command.name()))
    if (heading !== undefined) command.helpGroup(heading)
  }
  // Commander lists sections and commands in the order in which they were added.
  ;(program.commands as Command[]).sort((a, b) => rankOf(a) - rankOf(b))
  program.commandsGroup('Help:').helpCommand('help [command]', 'show the options and examples of a command')
}
