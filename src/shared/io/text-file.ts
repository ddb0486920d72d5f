import { existsSync, readFileSync } from 'node:fs'
import { homedir } from 'node:os'
import { join } from 'node:path'
import { utf16ByMark, utf16ByZeros, withoutBom } from '../base/encodings.ts'

/**
 * Puts the home folder in the place of a leading `~`, where no shell has: in files, variables, and `--flag=~/path`.
 * A path that exists as it stands stays, since earlier releases kept their data there.
 */
export function withHome(path: string): string {
  return /^~($|[/\\])/.test(path) && !existsSync(path) ? join(homedir(), path.slice(1)) : path
}

/** Reads a file that people write: UTF-8 with or without a byte order mark, or UTF-16 as PowerShell saves it. Other bytes become U+FFFD. */
export function readTextFile(path: string): string {
  const bytes = readFileSync(withHome(path))
  const utf16 = bytes.includes(0) ? (utf16ByMark(bytes) ?? utf16ByZeros(bytes)) : null
  return utf16 === null ? withoutBom(bytes).toString() : new TextDecoder(utf16).decode(bytes)
}
