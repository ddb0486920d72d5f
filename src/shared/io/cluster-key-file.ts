import { existsSync, readFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { counted } from 'dmq-wire/base/counted'
import { encodingOf, withoutBom } from 'dmq-wire/base/decode-text'
import { FatalError, messageOf } from 'dmq-wire/base/errors'
import { withHome } from 'dmq-wire/io/text-file'
import { refusePlaceholder } from '../base/placeholder.ts'
import { ClusterKey } from './cluster-key.ts'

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
    content = readKeyText(file).trim()
  } catch (error) {
    throw new FatalError(unreadableText(file, error))
  }
  return checked(content, `the cluster key in ${file}`, isComment)
}

/**
 * A key may be random bytes, and all nodes must read it as they always have. So this alone is not strict: bytes that are no UTF-8
 * become U+FFFD, and UTF-16 is also known by its zero bytes.
 */
export function readKeyText(file: string): string {
  const bytes = readFileSync(withHome(file))
  const marked = encodingOf(bytes)
  const encoding = !bytes.includes(0) ? 'utf-8' : marked === 'utf-8' ? encodingByZeros(bytes) : marked
  return encoding === 'utf-8' ? withoutBom(bytes).toString() : new TextDecoder(encoding).decode(bytes)
}

function encodingByZeros(bytes: Buffer): ReturnType<typeof encodingOf> {
  const start = bytes.toString('latin1', 0, Math.min(bytes.length - (bytes.length % 2), 32))
  if (/^([\t\n\r -~\xa0-\xff]\0)+$/.test(start)) return 'utf-16le'
  return /^(\0[\t\n\r -~\xa0-\xff])+$/.test(start) ? 'utf-16be' : 'utf-8'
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
  if (shortest >= CHARACTERS_MIN) return new ClusterKey(...secrets)
  throw new FatalError(
    `${what} has ${counted(shortest, 'character')}; at least ${CHARACTERS_MIN} are needed in each line`,
  )
}

/** Returns the key file in a folder of certificates; null: it has none. */
export function keyFileIn(tlsDir: string | null): string | null {
  const file = tlsDir === null ? null : join(withHome(tlsDir), 'cluster.key')
  return file !== null && existsSync(file) ? file : null
}
