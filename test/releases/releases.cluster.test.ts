import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { test } from 'node:test'
import { NAMES_FILE, surface } from './surface.ts'

// A program that follows the last release's manual keeps working. A name leaves the list only with its successor in the changelog.

test('every route, field, command, flag, option, metric, log event and export of the last release is still there', async () => {
  const now = new Set(await surface())
  const lines = readFileSync(NAMES_FILE, 'utf8').trim().split('\n')
  assert.ok(lines.length > 10_000)
  assert.deepEqual(
    lines.filter(line => !now.has(line)),
    [],
  )
})
