import assert from 'node:assert/strict'
import { test } from 'node:test'
import { printable, printableLines, printableValue } from 'dmq-wire/base/printable'
import { readableLine } from '../../../../../src/server/log/log-line.ts'
import fc from '../../../../harness/fast-check.ts'

const CONTROL = /[\p{Cc}\u2028\u2029\u202a-\u202e]/u
const nasty = fc.string({
  unit: fc.oneof(
    fc.string({ unit: 'binary', maxLength: 1 }),
    fc.constantFrom(...'\x1b\n\r\x9b\x7f\u202e\u2028\\"'),
  ),
})

test('escapes are those of JSON, and other text stays', () => {
  assert.equal(
    printable('a\n\x1b[2J\x9b\u202e\0 {"b":"\\n"} é😀'),
    'a\\n\\u001b[2J\\u009b\\u202e\\u0000 {"b":"\\n"} é😀',
  )
})

test('no text puts a control character into a value for people, or into the readable log', async () => {
  await fc.assert(
    fc.property(nasty, text => {
      const [name, [value]] = Object.entries(printableValue({ [`-${text}`]: [text] }))[0]!
      const line = readableLine(
        JSON.stringify({ time: 0, level: 30, node: 'n', event: 'topic', msg: text }),
        false,
      )
      for (const shown of [name, value!, line]) assert.doesNotMatch(shown, CONTROL)
    }),
    { seed: 1, numRuns: 500 },
  )
})

test('JSON for a terminal is the same JSON', async () => {
  await fc.assert(
    fc.property(nasty, text => {
      const shown = printableLines(JSON.stringify({ text }, null, 2))
      assert.doesNotMatch(shown.replaceAll('\n', ''), CONTROL)
      assert.deepEqual(JSON.parse(shown), { text })
    }),
    { seed: 1, numRuns: 500 },
  )
})
