import { counted } from 'dmq-wire/base/counted'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import type { ClusterKey } from '../../shared/io/cluster-key.ts'
import { LOCAL_KEY_FILE, readClusterKey } from '../../shared/io/cluster-key-file.ts'
import type { Log } from '../log/logger.ts'
import type { Options } from './options.ts'

export function requireClusterKey(file: string | null, secret: string | null): ClusterKey {
  const key = readClusterKey(file, secret)
  if (key !== null) return key
  throw new FatalError(
    'no cluster key: the nodes of a cluster prove to each other that they belong to it. Make one ' +
      '(openssl rand -hex 32 > cluster.key) and give it to every node with --cluster-key-file or CLUSTER_KEY.',
  )
}

/** Returns where the key of this node is from, for people: never the key itself. */
export function keySource(file: string | null, secret: string | null): string {
  return secret !== null ? 'CLUSTER_KEY' : `the file ${file ?? LOCAL_KEY_FILE}`
}

/**
 * Returns a text such as `2 cluster keys`, for the log. The count reveals a missing line break in the key file, which
 * joins two keys into a wrong one.
 */
export function keysText({ count }: ClusterKey): string {
  return counted(count, 'cluster key')
}

/** Handles SIGHUP at a running node: reads the key again, and keeps the old one if that fails. */
export function reloadClusterKey(
  key: ClusterKey,
  { clusterKeyFile, clusterKey }: Pick<Options, 'clusterKeyFile' | 'clusterKey'>,
  log: Log,
): void {
  const source = keySource(clusterKeyFile, clusterKey)
  try {
    key.become(requireClusterKey(clusterKeyFile, clusterKey))
    log('info', 'key.reloaded', `the cluster key was read again, from ${source}: ${keysText(key)}`)
  } catch (error) {
    log('error', 'key.reloaded', `the cluster key stays as it was: ${messageOf(error)}`)
  }
}
