import { appendFileSync, existsSync, mkdirSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { requireTextFile } from 'dmq-wire/io/text-file'

/**
 * Makes a folder for keys and data, and keeps them out of a project's git repository. A new or empty folder is ignored whole. One that
 * has other people's files ignores only these `patterns`.
 */
export function makeIgnoredFolder(folder: string, patterns: readonly string[]): void {
  mkdirSync(folder, { recursive: true, mode: 0o700 })
  const file = join(folder, '.gitignore')
  const text = existsSync(file) ? requireTextFile(file) : ''
  const lines = text.split(/\r?\n/)
  const missing = (readdirSync(folder).length === 0 ? ['*'] : patterns).filter(one => !lines.includes(one))
  if (missing.length === 0 || lines.includes('*')) return
  appendFileSync(file, `${text === '' || text.endsWith('\n') ? '' : '\n'}${missing.join('\n')}\n`)
}
