import { execFileSync, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, mkdtempSync, readFileSync, renameSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { before } from 'node:test'
import { root } from './program.ts'

const INSTALLED = join(root, '.dmq', 'releases')

/** Unpacks an older release, without its dependencies, and returns its folder. Null: the history does not reach back so far. */
export function unpack(commit: string, within = tmpdir()): string | null {
  const folder = mkdtempSync(join(within, 'dmq-old-'))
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

const programOf = (commit: string): string => join(INSTALLED, commit, 'bin', 'dmq.mjs')

/** Installs an older release, once for all tests of this clone. Returns the path of its `dmq`. */
export function install(commit: string): string {
  if (existsSync(programOf(commit))) return programOf(commit)
  mkdirSync(INSTALLED, { recursive: true })
  const folder = unpack(commit, INSTALLED)
  if (folder === null) throw new Error(`this clone has no commit ${commit}; git fetch --unshallow gets it`)
  try {
    installIn(folder)
    renameSync(folder, join(INSTALLED, commit))
  } catch (error) {
    rmSync(folder, { recursive: true })
    // Another file of tests may have been quicker.
    if (!existsSync(programOf(commit))) throw error
  }
  return programOf(commit)
}

/** Installs an older release before the tests of a file. Returns the path of its `dmq`, and why to skip them if there is none. */
export function installed(commit: string): { program: string; skip: string | false } {
  if (spawnSync('git', ['cat-file', '-e', `${commit}^{commit}`], { cwd: root }).status !== 0)
    return { program: '', skip: `this clone has no commit ${commit}` }
  before(() => void install(commit))
  return { program: programOf(commit), skip: false }
}
