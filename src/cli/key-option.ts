import type { Command } from 'commander'
import type { ClusterKey } from '../io/cluster-key.ts'
import { RequestFailed } from './rest-client.ts'
import { clusterOptions, isTyped } from './session.ts'

export type ReadKey = (file: string | null, secret: string | null) => ClusterKey | null

/** Adds the options of a cluster command that needs the cluster key. */
export function withKey(command: Command): Command {
  return clusterOptions(command).option(
    '--cluster-key-file <file>',
    'the cluster key (CLUSTER_KEY_FILE, CLUSTER_KEY)',
    process.env.DMQ_CLUSTER_KEY_FILE || process.env.CLUSTER_KEY_FILE,
  )
}

export function keyOf(command: Command, readKey: ReadKey): ClusterKey {
  const { clusterKeyFile } = command.optsWithGlobals<{ clusterKeyFile?: string }>()
  const { DMQ_CLUSTER_KEY, CLUSTER_KEY } = process.env
  const secret = isTyped(command, 'clusterKeyFile') ? null : DMQ_CLUSTER_KEY || CLUSTER_KEY || null
  const key = readKey(clusterKeyFile ?? null, secret)
  if (key !== null) return key
  throw new RequestFailed(
    'UNAUTHENTICATED',
    'the quorum is shown to holders of the cluster key only; give --cluster-key-file',
  )
}
