import type { Command, Option } from 'commander'

/** The sections of the options in a command's help. */
export const OWN_OPTIONS = 'Options:'
export const CONNECTION_OPTIONS = 'Connection options:'

/** Many commands have these, and a reader looks for the others. */
const USUAL: readonly (string | undefined)[] = ['--escaped', '--json']

function rankOf({ helpGroupHeading, long }: Option): number {
  return helpGroupHeading === CONNECTION_OPTIONS ? USUAL.length + 1 : USUAL.indexOf(long) + 1
}

/** Puts the own options of each command first. Commander lists sections and options in the order in which they were added. */
export function orderOptions(command: Command): void {
  ;(command.options as Option[]).sort((a, b) => rankOf(a) - rankOf(b))
  for (const inner of command.commands) orderOptions(inner)
}
