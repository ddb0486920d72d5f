import { existsSync } from 'node:fs'
import { dirname } from 'node:path'
import { counted } from '../../base/counted.ts'
import { FatalError, messageOf } from '../../base/errors.ts'
import { refusePlaceholder } from '../../base/placeholder.ts'
import { ClusterKey } from '../../io/cluster-key.ts'
import { readTextFile } from '../../io/text-file.ts'
import type { Log } from '../log/logger.ts'
import type { Options } from './options.ts'

const CHARACTERS_MIN = 16

/** File in which `dmq up` leaves the key of the cluster that it runs. */
export const LOCAL_KEY_FILE = '.dmq/cluster.key'

/**
 * Returns the key of the cluster, given as a file or as it is. Null: neither is given. Each line is a key, except
 * comments and blank lines. While the key is being changed there are two: the first one proves, and both are accepted.
 */
export function readClusterKey(file: string | null, secret: string | null): ClusterKey | null {
  // One word that is given as the key itself is no comment, whatever it begins with.
  if (secret !== null)
    return checked(secret, 'the cluster key', /\s/.test(secret.trim()) ? isComment : () => false)
  if (file === null) return existsSync(LOCAL_KEY_FILE) ? readClusterKey(LOCAL_KEY_FILE, null) : null
  let content: string
  try {
    content = readTextFile(file).trim()
  } catch (error) {
    throw new FatalError(unreadableText(file, error))
  }
  return checked(content, `the cluster key in ${file}`, isComment)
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

/** The name of the file is left out if it looks like a key that was given in its place. */
function unreadableText(file: string, error: unknown): string {
  const isKey =
    /^[\w+/=-]{24,}$/.test(file) &&
    /\d/.test(file) &&
    !existsSync(dirname(file) === '.' ? file : dirname(file))
  if (!isKey) return `cluster key: ${messageOf(error)}`
  return 'cluster key: no file has the name that was given, which looks like a key. Give the key itself with CLUSTER_KEY'
}

function isComment(line: string): boolean {
  return /^\s*(#|\/\/\s|;\s)/.test(line)
}

function checked(text: string, what: string, isComment: (line: string) => boolean): ClusterKey {
  // In a key of random bytes, \r alone is no end of a line.
  const ends = text.includes('\ufffd') ? /\r?\n/ : /[\r\n]/
  const lines = text.split(ends).filter(line => line.trim() !== '')
  const secrets = lines.filter(line => !isComment(line)).map(line => line.trim())
  if (secrets.length === 0 && lines.length > 0)
    throw new FatalError(
      `${what} has only comments; a line with at least ${CHARACTERS_MIN} characters is needed`,
    )
  for (const secret of secrets) refusePlaceholder(secret, what)

  const shortest = Math.min(text.trim().length, ...secrets.map(secret => secret.length))
  if (shortest >= CHARACTERS_MIN) return new ClusterKey(...secrets).withComments(lines.filter(isComment))
  throw new FatalError(
    `${what} has ${counted(shortest, 'character')}; at least ${CHARACTERS_MIN} are needed in each line`,
  )
}

/** Says in the log when a node of an older release proves with a comment line of the key file. */
export function warnOfCommentProofs(key: ClusterKey, log: Log): void {
  key.onCommentProof = () =>
    log(
      'error',
      'key.comment',
      'another node proves with a comment line of the key file, and is refused. Release 86b3d80 takes the first line for the key: put the real key first in its file, and send it SIGHUP',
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
