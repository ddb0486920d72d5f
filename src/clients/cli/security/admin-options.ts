import type { Command } from 'commander'
import { clusterOptions } from '../session.ts'

/** Adds the options of commands that may have to run when nobody can log in. */
export function adminOptions(command: Command): Command {
  return clusterOptions(command).option(
    '--as-node',
    'act as a node, with the cluster key and, where TLS is required, the --tls-dir of a metadata node',
  )
}
