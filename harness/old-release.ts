import { execFileSync } from 'node:child_process'
import { mkdtempSync, readFileSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before } from 'node:test'
import { root } from './program.ts'

/** Unpacks an older release, without its dependencies, and returns its folder. Null: the history does not reach back so far. */
export function unpack(commit: string): string | null {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-old-'))
  try {
    const archive = execFileSync('git', ['archive', commit], {
      cwd: root,
      maxBuffer: 2 ** 28,
      stdio: ['ignore', 'pipe', 'ignore'],
    })
    execFileSync('tar', ['-x', '-C', folder], { input: archive })
  } catch {
    rmSync(folder, { recursive: true })
    return null
  }
  return folder
}

/** Installs the dependencies of an unpacked release. It may need packages that this one has dropped: its own lock file names them. */
export function installIn(folder: string): void {
  // From 0.5 on, the packages that a release bundles are dev dependencies, and its sources need them.
  const { dependencies } = JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8'))
  const install = [
    'ci',
    'fastify' in dependencies ? '--omit=dev' : '--include=dev',
    '--ignore-scripts',
    '--prefer-offline',
    '--no-audit',
  ]
  execFileSync('npm', install, { cwd: folder })
}

/** Unpacks and installs an older release for the tests of a file. Returns the path of its `dmq`, and why to skip them if there is none. */
export function installed(commit: string): { program: string; skip: string | false } {
  const folder = unpack(commit)
  if (folder === null) return { program: '', skip: `this clone has no commit ${commit}` }
  before(() => installIn(folder))
  after(() => rmSync(folder, { recursive: true }))
  return { program: join(folder, 'bin', 'dmq.mjs'), skip: false }
}
