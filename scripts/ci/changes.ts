// Which cluster tests a change must pass. A file that no rule knows asks for all of them, so a missing rule costs time, and no safety.

import { execFileSync } from 'node:child_process'

const LIBRARIES = ['bullmq', 'docs', 'laws', 'queue-client', 'testing']
const JOBS = [
  ...LIBRARIES,
  'api',
  'cli',
  'copy',
  'kafka',
  'queues',
  'releases',
  'security',
  'simulator',
  'soak',
  'tiers',
]

/** For the start of a path: the folders in `test/` whose cluster tests show what a change there does. The first match counts. */
export const TESTED_IN: Readonly<Record<string, readonly string[]>> = {
  'packages/dmq-bullmq/src/': ['bullmq', 'laws', 'releases'],
  'src/clients/console/': ['security'],
  'src/clients/copy/': ['cluster', 'copy', 'releases', 'schemas', 'security', 'simulator', 'tiers'],
  'packages/dmq-queue/src/': JOBS,
  'src/shared/schemas/': ['cli', 'releases', 'schemas'],
  ...Object.fromEntries(
    ['attempts', 'delayed-records', 'delivery', 'jobs', 'share-groups', 'shares', 'wiring'].map(room => [
      `src/storage-node/${room}/`,
      JOBS,
    ]),
  ),
  'src/storage-node/registry/': ['copy', 'releases', 'schemas', 'simulator'],
  'docs/': ['docs', 'testing'],
  'README.md': ['docs'],
  ...Object.fromEntries(
    [
      '.github/',
      'bench/',
      'deploy/',
      'examples/',
      'ARCHITECTURE.md',
      'CHANGELOG.md',
      'CONTRIBUTING.md',
      'SECURITY.md',
    ].map(path => [path, []]),
  ),
}

/** Returns the folders in `test/` whose cluster tests these changed files ask for. */
export function foldersToTest(changed: readonly string[]): string[] | 'all' {
  const folders = changed.map(foldersOf)
  return folders.includes(undefined) ? 'all' : [...new Set(folders.flatMap(some => some!))].sort()
}

function foldersOf(file: string): readonly string[] | undefined {
  // Other files in `test/` are helpers, which tests of any folder may import.
  const own = /^test\/(?:([^/]+)\/)?.*\.test\.ts$/.exec(file)
  if (own !== null) return file.endsWith('.cluster.test.ts') ? [own[1]!] : []
  return Object.entries(TESTED_IN).find(([start]) => file.startsWith(start))?.[1]
}

/**
 * Returns what differs from `DMQ_CI_BASE`, or else from where this branch has left `origin/main`. On that branch, or without it: what the
 * last commit has changed. Null: `DMQ_CI_BASE` names no earlier commit, as in the first push of a branch.
 */
export function changedFiles(): { readonly base: string; readonly files: string[] } | null {
  const forkFrom = (branch: string): string | null => {
    try {
      const fork = git('merge-base', branch, 'HEAD')
      return fork === git('rev-parse', 'HEAD') ? null : fork
    } catch {
      return null
    }
  }
  const named = process.env.DMQ_CI_BASE
  const base = named ? forkFrom(named) : (forkFrom('origin/main') ?? 'HEAD~')
  if (base === null) return null
  const untracked = git('ls-files', '--others', '--exclude-standard')
  return {
    base,
    files: `${git('diff', '--name-only', '--no-renames', base)}\n${untracked}`.split('\n').filter(Boolean),
  }
}

/** Returns the commit that is checked out, or null if the files differ from it. */
export function cleanCommit(): string | null {
  return git('status', '--porcelain') === '' ? git('rev-parse', 'HEAD') : null
}

/** True if the tracked files are still those of this commit. Tests may leave other files for a while. */
export function isStillAt(commit: string): boolean {
  return git('status', '--porcelain', '--untracked-files=no') === '' && git('rev-parse', 'HEAD') === commit
}

function git(...args: string[]): string {
  return execFileSync('git', args, { encoding: 'utf8', stdio: 'pipe' }).trim()
}
