import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { root } from '../program.ts'

function runWithoutSkips(code: string): { status: number | null; stdout: string } {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-skips-'))
  try {
    const file = join(folder, 'some.test.mjs')
    writeFileSync(file, `import { describe, test } from 'node:test'\n${code}`)
    // With this variable, `node --test` takes itself for a part of our run.
    const { NODE_TEST_CONTEXT: _, ...env } = process.env
    const args = ['--test', '--test-reporter=./scripts/no-skips.ts', file]
    return spawnSync(process.execPath, args, { cwd: root, env, encoding: 'utf8' })
  } finally {
    rmSync(folder, { recursive: true })
  }
}

test('a run without skips passes, also if a test could have been skipped', () => {
  const { status, stdout } = runWithoutSkips("test('runs', { skip: false }, () => {})")
  assert.deepEqual([status, stdout], [0, ''])
})

test('a skip fails the run, in whichever way it is said', () => {
  const { status, stdout } = runWithoutSkips(`
    test('by option', { skip: 'no root' }, () => {})
    test('while it runs', t => t.skip('no mount'))
    describe('a suite', { skip: true }, () => test('inside', () => {}))
    test('for later', { todo: true }, () => {})`)
  assert.equal(status, 1)
  assert.match(stdout, /by option: no root\n {2}while it runs: no mount\n {2}a suite\n {2}for later\n$/)
})
