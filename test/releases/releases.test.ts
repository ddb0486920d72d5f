import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { RELEASES } from './releases.ts'
import { surface } from './surface.ts'

// A program that was written against a release keeps working. Names are added, and never renamed or removed.

test('every route, field, command, flag, option, metric, log event and export of a release is still there', async () => {
  const now = new Set(await surface())
  assert.ok(RELEASES.length >= 2)
  for (const release of RELEASES) {
    const lines = readFileSync(join(import.meta.dirname, `${release}.txt`), 'utf8')
      .trim()
      .split('\n')
    assert.deepEqual(
      lines.filter(line => !now.has(line)),
      [],
      `these names of ${release} are gone`,
    )
  }
})
