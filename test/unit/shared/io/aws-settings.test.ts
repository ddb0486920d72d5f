import assert from 'node:assert/strict'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { awsSettings } from '../../../../src/shared/io/aws-settings.ts'

test('the AWS config means the same in any line ending, encoding and case of its keys, and with comments', t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-aws-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const clean = '[default]\nregion = eu-west-1\ns3 =\n  addressing_style = path\n'
  for (const content of [
    clean,
    clean.replaceAll('\n', '\r'),
    Buffer.from(`\ufeff${clean.replaceAll('\n', '\r\n')}`, 'utf16le'),
    clean.replace('region', 'Region'),
    clean.replace('-1', '-1  # checked'),
  ]) {
    writeFileSync(join(folder, 'config'), content)
    const { region, addressing } = awsSettings({ AWS_CONFIG_FILE: join(folder, 'config') })
    assert.deepEqual([region, addressing], ['eu-west-1', 'path'])
  }
})
