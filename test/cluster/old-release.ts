import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { root } from './processes.ts'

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
