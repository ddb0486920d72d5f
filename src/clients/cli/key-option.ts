import type { Command } from 'commander'
import { RequestFailed } from 'dmq-wire/rest/client/request-failed'
import type { ClusterKey } from '../../shared/io/cluster-key.ts'
import { clusterKeyFor } from './login/credentials.ts'
import type { Session } from './session.ts'
import { clusterOptions, isTyped } from './session.ts'

/** Adds the options of a cluster command that needs the cluster key. */
export function withKey(command: Command): Command {
  return clusterOptions(command).option(
    '--cluster-key-file <file>',
    'the cluster key (CLUSTER_KEY_FILE, CLUSTER_KEY)',
    process.env.DMQ_CLUSTER_KEY_FILE || process.env.CLUSTER_KEY_FILE,
  )
}

/** Null: the command logs in as a user, whose rights count instead. */
export function keyOf(command: Command, { credentials }: Session): ClusterKey | null {
  if (credentials.isUser) return null
  const key = clusterKeyFor(command.optsWithGlobals(), isTyped(command, 'clusterKeyFile'))
  if (key !== null) return key
  throw new RequestFailed(
    'UNAUTHENTICATED',
    'the quorum is shown to holders of the cluster key only; give --cluster-key-file, or run dmq login',
  )
}
