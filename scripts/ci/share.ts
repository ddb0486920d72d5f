// The gate runs a share of the second stage. The folders that a change touches choose it, so the same change gets the same tests.

import { execFileSync } from 'node:child_process'
import { keptSeconds } from '../test-times.ts'
import { filesOf, PARTS, type Part, partOf, suiteOf } from './parts.ts'

/** The kept seconds of the files of a share. Three run at a time, and the rest of four minutes goes to their installs. */
const SECONDS_MAX = 400
/** Of a file whose seconds are not kept yet. */
const SECONDS_UNKNOWN = 100

/** Returns the parts of the second stage that these changes concern, the one with the most changed files first. */
export function touchedBy(changed: readonly string[]): Part[] {
  const countOf = ({ name, watches = [] }: Part): number =>
    changed.filter(file => partOf(file) === name || watches.some(path => file.startsWith(path))).length
  return PARTS.filter(part => part.stage !== 'gate' && countOf(part) > 0).sort(
    (a, b) => countOf(b) - countOf(a),
  )
}

/** A share lies within one part, since the installs of several would take longer than its tests. Null: the changes concern none. */
export function shareOf(changed: readonly string[], kept = keptSeconds()): Part | null {
  const part = touchedBy(changed).find(({ stage }) => stage === 'shared')
  if (part === undefined || part.command !== undefined) return part ?? null
  const secondsOf = (file: string): number => kept[file] ?? SECONDS_UNKNOWN
  const isChanged = (file: string): number => Number(changed.includes(file))
  const [first, ...others] = filesOf(part.name).sort(
    (a, b) => isChanged(b) - isChanged(a) || secondsOf(a) - secondsOf(b),
  )
  const files = [first!]
  for (const file of others)
    if ([...files, file].reduce((sum, one) => sum + secondsOf(one), 0) <= SECONDS_MAX) files.push(file)
  return { ...part, command: `${suiteOf(part.name)} ${files.join(' ')}` }
}

/** Returns what differs from `DMQ_CI_BASE`, or else from where this branch has left `origin/main`. On that branch: what the last commit has changed. */
export function changedFiles(): string[] {
  const git = (...args: string[]): string =>
    execFileSync('git', args, { encoding: 'utf8', stdio: 'pipe' }).trim()
  const forkFrom = (branch: string): string | null => {
    try {
      const fork = git('merge-base', branch, 'HEAD')
      return fork === git('rev-parse', 'HEAD') ? null : fork
    } catch {
      // A clone need not have that branch, and the first push of a branch names no commit before it.
      return null
    }
  }
  const base = forkFrom(process.env.DMQ_CI_BASE || 'origin/main') ?? 'HEAD~'
  return git('diff', '--name-only', '--no-renames', base, 'HEAD').split('\n').filter(Boolean)
}
