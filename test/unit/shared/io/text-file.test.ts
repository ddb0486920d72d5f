import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { readTextFile, withHome } from '../../../../src/shared/io/text-file.ts'

test('~ is the home folder, unless a folder of that name has the path', t => {
  assert.deepEqual(['~/no-dmq', '~other/x', 'a/~/b'].map(withHome), [
    join(homedir(), 'no-dmq'),
    '~other/x',
    'a/~/b',
  ])

  const cwd = mkdtempSync(join(tmpdir(), 'dmq-tilde-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  mkdirSync(join(cwd, '~', 'data'), { recursive: true })
  const script = `import(${JSON.stringify(import.meta.resolve('../../../../src/shared/io/text-file.ts'))}).then(m => console.log(m.withHome('~/data')))`
  assert.equal(execFileSync(process.execPath, ['-e', script], { cwd, encoding: 'utf8' }), '~/data\n')
})

test('text is read alike in UTF-8 and UTF-16, and random bytes as earlier releases read them', t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-text-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const read = (bytes: Buffer): string => {
    writeFileSync(join(folder, 'file'), bytes)
    return readTextFile(join(folder, 'file'))
  }
  for (const encoding of ['utf8', 'utf16le'] as const)
    for (const mark of ['', '\ufeff'])
      assert.equal(read(Buffer.from(`${mark}Köln\r\n`, encoding)), 'Köln\r\n')
  const random = Buffer.from('9f0041c3a9ff10', 'hex')
  assert.equal(read(random), random.toString())
})
