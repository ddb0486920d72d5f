// A process for each test file would spend a tenth of the run on loading and compiling the same sources. So neighbours share one.

import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'

/** Files of a process run one after the other. With more of them, one process would be left to run alone in the end. */
const FILES_MAX = 12
const SUITES = new URL('file-suites.ts', import.meta.url)

/** Returns generated files to run as tests, each of which runs some of `files`. They are deleted when this process ends. */
export function inSharedProcesses(files: readonly string[]): string[] {
  const shares = slicesOf(files, FILES_MAX)
  const folder = mkdtempSync(join(tmpdir(), 'dmq-tests-'))
  process.once('exit', () => rmSync(folder, { recursive: true, force: true }))
  return shares.map((share, i) => {
    const path = join(folder, `${String(i).padStart(3, '0')}.test.mjs`)
    writeFileSync(
      path,
      `import { describeFiles } from ${JSON.stringify(SUITES)}\ndescribeFiles(${JSON.stringify(share)})\n`,
    )
    return path
  })
}

function slicesOf(files: readonly string[], length: number): string[][] {
  return Array.from({ length: Math.ceil(files.length / length) }, (_, i) =>
    files.slice(i * length, (i + 1) * length),
  )
}
