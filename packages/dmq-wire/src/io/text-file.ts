import { existsSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { decodeText } from '../base/decode-text.ts'
import { FatalError, messageOf } from '../base/errors.ts'

/**
 * Puts the home folder in the place of a leading `~`, where no shell has: in files, variables, and `--flag=~/path`.
 * A path that exists as it stands stays, since earlier releases kept their data there.
 */
export function withHome(path: string): string {
  return /^~($|[/\\])/.test(path) && !existsSync(path) ? join(homedir(), path.slice(1)) : path
}

/** Reads a file that people write. The caller names the file in its error. */
export function readTextFile(path: string): string {
  return decodeText(readFileSync(withHome(path)))
}

/** The same for a caller that has nothing to add. Throws {@link FatalError}, which names the file. */
export function requireTextFile(path: string): string {
  try {
    return readTextFile(path)
  } catch (error) {
    throw new FatalError(`${path} cannot be read: ${messageOf(error)}`)
  }
}
