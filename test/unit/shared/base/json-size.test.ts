import assert from 'node:assert/strict'
import { test } from 'node:test'
import { jsonBytesAtMost } from '../../../../src/shared/base/json-size.ts'

test('no value has a longer JSON than its bound', () => {
  const values = [
    '',
    '\u0000\ud800"€',
    -1e-5 / 3,
    null,
    false,
    [],
    [undefined, [null]],
    { '\u0001\u0002': { '': '\u0003' }, left: undefined },
  ]
  for (const value of values)
    assert.ok(Buffer.byteLength(JSON.stringify(value)) <= jsonBytesAtMost(value), JSON.stringify(value))
})
