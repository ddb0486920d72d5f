import assert from 'node:assert/strict'
import { test } from 'node:test'
import { sizeText } from '../../../../src/shared/base/size-text.ts'

test('sizes have three digits, and the unit that fits', () => {
  assert.deepEqual(
    [0, 999, 1_000, 75_340_000, 999_499_999, 12 * 1_000 ** 5, 2_000 * 1_000 ** 5].map(sizeText),
    ['0 B', '999 B', '1.0 KB', '75.3 MB', '999 MB', '12.0 PB', '2000 PB'],
  )
})
