import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decodedLengthMax } from '../../../../src/shared/schemas/schema.ts'

test('a record as JSON may have 1 MiB and 32 characters for each byte, and never more than 32 MiB', () => {
  assert.deepEqual([0, 1_000, 2 ** 20, 2 ** 30].map(decodedLengthMax), [
    2 ** 20,
    2 ** 20 + 32_000,
    2 ** 25,
    2 ** 25,
  ])
})
