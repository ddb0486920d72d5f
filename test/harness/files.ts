import { globSync } from 'node:fs'
import { sep } from 'node:path'
import { root } from './program.ts'

/** Returns the files of the repository that match, sorted, and with `/` in their paths on every system. */
export function projectFiles(
  patterns: string | readonly string[],
  exclude: readonly string[] = [],
): string[] {
  return globSync(patterns, { cwd: root, exclude })
    .map(path => path.replaceAll(sep, '/'))
    .sort()
}
