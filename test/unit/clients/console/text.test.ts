import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shown } from '../../../../src/clients/console/text/content.ts'
import { csv } from '../../../../src/clients/console/text/export.ts'
import { lineDiff } from '../../../../src/clients/console/text/line-diff.ts'
import { rate } from '../../../../src/clients/console/text/numbers.ts'
import { clockText } from '../../../../src/clients/console/text/times.ts'
import { indented } from '../../../../src/shared/base/indented-json.ts'
import fc from '../../../harness/fast-check.ts'

test('JSON gets the margins that JSON.stringify gives it', async () => {
  const property = fc.property(fc.jsonValue({ maxDepth: 5 }), value => {
    assert.equal(indented(JSON.stringify(value)), JSON.stringify(value, null, 2))
  })
  await fc.assert(property, { seed: 1, numRuns: 500 })
  assert.equal(indented('{"cut":"sho'), null)
  assert.equal(indented(`${'['.repeat(31)}1${']'.repeat(31)}`), null)
})

test('bytes are read as numbers, a UUID and a schema id', () => {
  const note = (hex: string) => shown({ base64: Buffer.from(hex, 'hex').toString('base64') }, 'auto').note
  assert.equal(note('8000000000000001'), 'int64 -9223372036854775807')
  assert.equal(note('ff112233445566778899aabbccddeeff'), 'UUID ff112233-4455-6677-8899-aabbccddeeff')
  assert.equal(note('000000010002'), 'schema id 256')
})

test('no cell of an export begins as a formula, wherever a spreadsheet splits', async () => {
  const text = fc.string({ unit: fc.constantFrom(...'=+-@;\t\r\n" a') })
  const property = fc.property(text, value => {
    const file = csv([{ partition: 0, offset: 0, timestamp: -1, key: value, value, headers: [] }])
    assert.doesNotMatch(file, /([;\t\r\n]|,")[\s"]*[=+\-@]/)
  })
  await fc.assert(property, { seed: 1, numRuns: 2_000 })
})

test('a timestamp that is no date stays a number', () => {
  assert.deepEqual(
    [-1, 2 ** 62].map(time => clockText(time, 'UTC', 0)),
    ['-1', `${2 ** 62}`],
  )
  assert.equal(clockText(1_500, 'UTC', 0, true), '00:00:01.500')
})

test('the difference of two texts keeps as many lines as it can, and has each line once', () => {
  const signs = { same: ' ', added: '+', removed: '-' }
  const diff = (before: string, after: string) =>
    lineDiff([...before].join('\n'), [...after].join('\n'))
      .map(({ change, text }) => signs[change] + text)
      .join('')
  assert.equal(diff('abcde', 'axcdye'), ' a-b+x c d+y e')
  assert.equal(diff('aa', 'aaa'), ' a a+a')
  assert.equal(diff('abc', 'c'), '-a-b c')
  assert.equal(
    diff(`a${'b'.repeat(3_000)}`, `a${'c'.repeat(3_000)}`),
    `-a${'-b'.repeat(3_000)}+a${'+c'.repeat(3_000)}`,
  )
})

test('a small rate is not shown as none', () => {
  assert.deepEqual([0, 1 / 60, 0.25, 3.14, 1234.5].map(rate), [
    '0/s',
    '0.017/s',
    '0.25/s',
    '3.1/s',
    '1,235/s',
  ])
})
