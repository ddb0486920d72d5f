import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'

test('a process without file descriptors left still writes to its disk', t => {
  if (process.platform !== 'linux') return t.skip('only Linux is told by ulimit -n')
  const folder = mkdtempSync(join(tmpdir(), 'dmq-descriptors-'))
  try {
    const script = join(import.meta.dirname, 'few-descriptors.ts')
    const args = ['-c', 'ulimit -n 100; exec "$@"', 'sh', process.execPath, script, folder]
    assert.equal(execFileSync('sh', args, { encoding: 'utf8' }), 'EMFILE\nwritten\n')
  } finally {
    rmSync(folder, { recursive: true })
  }
})
