import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { readLoginSettings } from '../../../../src/clients/copy/kafka/login-settings.ts'

test('--from-config keeps the login of a file whose keys are in upper case', t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-login-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const file = join(folder, 'client.properties')
  writeFileSync(
    file,
    'SECURITY.PROTOCOL=SASL_SSL\nSASL.MECHANISM=PLAIN\nSASL.USERNAME=ada\nSASL.PASSWORD=Secret\n',
  )
  assert.deepEqual(readLoginSettings(file).sasl, { mechanism: 'PLAIN', username: 'ada', password: 'Secret' })
})
