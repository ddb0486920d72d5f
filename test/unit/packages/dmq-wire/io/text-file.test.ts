import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { homedir, tmpdir } from 'node:os'
import { join } from 'node:path'
import { type TestContext, test } from 'node:test'
import { requireTextFile, withHome } from 'dmq-wire/io/text-file'
import { readKeyText } from '../../../../../src/shared/io/cluster-key-file.ts'

test('~ is the home folder, unless a folder of that name has the path', t => {
  assert.deepEqual(['~/no-dmq', '~other/x', 'a/~/b'].map(withHome), [
    join(homedir(), 'no-dmq'),
    '~other/x',
    'a/~/b',
  ])

  const cwd = mkdtempSync(join(tmpdir(), 'dmq-tilde-'))
  t.after(() => rmSync(cwd, { recursive: true }))
  mkdirSync(join(cwd, '~', 'data'), { recursive: true })
  const script = `import(${JSON.stringify(import.meta.resolve('dmq-wire/io/text-file'))}).then(m => console.log(m.withHome('~/data')))`
  assert.equal(execFileSync(process.execPath, ['-e', script], { cwd, encoding: 'utf8' }), '~/data\n')
})

function fileWith(t: TestContext, bytes: Buffer): string {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-text-'))
  t.after(() => rmSync(folder, { recursive: true }))
  writeFileSync(join(folder, 'file'), bytes)
  return join(folder, 'file')
}

test('a byte order mark chooses the encoding, also of text without a zero byte', t => {
  for (const text of ['Köln\r\n', 'зелёные'])
    for (const bytes of [
      Buffer.from(text),
      Buffer.from(`\ufeff${text}`),
      Buffer.from(`\ufeff${text}`, 'utf16le'),
      Buffer.from(`\ufeff${text}`, 'utf16le').swap16(),
    ])
      assert.equal(requireTextFile(fileWith(t, bytes)), text)
})

test('bytes that are no text are an error that names the file and the cause', t => {
  for (const [bytes, cause] of [
    [Buffer.from('Köln', 'latin1'), 'bytes that are not UTF-8'],
    [Buffer.from('Koeln', 'utf16le'), 'zero bytes, as UTF-16 does'],
    [Buffer.from('fffe4b00f6', 'hex'), 'bytes that are not UTF-16LE'],
    [Buffer.from('fffe00004b000000', 'hex'), 'zero bytes'],
  ] as const) {
    const file = fileWith(t, bytes)
    assert.throws(() => requireTextFile(file), {
      message: new RegExp(`^${file} cannot be read: it has ${cause}`),
    })
  }
})

test('the key of the cluster is read as in every release: random bytes, and UTF-16 with or without a mark', t => {
  for (const encoding of ['utf8', 'utf16le'] as const)
    for (const mark of ['', '\ufeff'])
      assert.equal(readKeyText(fileWith(t, Buffer.from(`${mark}Köln\r\n`, encoding))), 'Köln\r\n')
  for (const random of ['9f0041c3a9ff10', 'fffe41c3a9ff10'].map(hex => Buffer.from(hex, 'hex')))
    assert.equal(readKeyText(fileWith(t, random)), random.toString())
})
