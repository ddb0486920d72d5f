import { existsSync, readFileSync } from 'node:fs'
import { counted } from '../../base/counted.ts'
import { FatalError, messageOf } from '../../base/errors.ts'
import { ClusterKey } from '../../io/cluster-key.ts'
import type { Log } from '../log/logger.ts'
import type { Options } from './options.ts'

const CHARACTERS_MIN = 16

/** File in which `dmq up` leaves the key of the cluster that it runs. */
export const LOCAL_KEY_FILE = '.dmq/cluster.key'

/**
 * Returns the key of the cluster, given as a file or as it is. Null: neither is given. Each line is a key. While the key is being
 * changed there are two: the first one proves, and both are accepted.
 */
export function readClusterKey(file: string | null, secret: string | null): ClusterKey | null {
  if (secret !== null) return checked(secret, 'the cluster key')
  if (file === null) return existsSync(LOCAL_KEY_FILE) ? readClusterKey(LOCAL_KEY_FILE, null) : null
  let content: string
  try {
    content = readFileSync(file, 'utf8').trim()
  } catch (error) {
    throw new FatalError(`cluster key: ${messageOf(error)}`)
  }
  return checked(content, `the cluster key in ${file}`)
}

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
  return secret !== null ? 'CLUSTER_KEY or --cluster-key' : `the file ${file ?? LOCAL_KEY_FILE}`
}

/**
 * Returns a text such as `2 cluster keys`, for the log. The count reveals a missing line break in the key file, which
 * joins two keys into a wrong one.
 */
export function keysText({ count }: ClusterKey): string {
  return counted(count, 'cluster key')
}

function checked(text: string, what: string): ClusterKey {
  const secrets = text.split(/\r?\n/).filter(line => line !== '')
  const shortest = Math.min(text.length, ...secrets.map(({ length }) => length))
  if (shortest >= CHARACTERS_MIN) return new ClusterKey(...secrets)
  throw new FatalError(
    `${what} has ${counted(shortest, 'character')}; at least ${CHARACTERS_MIN} are needed in each line`,
  )
}

/** Handles SIGHUP at a running node: reads the key anew, and keeps the old one if that fails. */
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
