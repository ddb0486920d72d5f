import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batchWith, beginAlike } from '../../../../../src/shared/protocol/kafka/records.ts'
import fc from '../../../../harness/fast-check.ts'

test('keys or values begin alike only if none is null or shorter, and no record has headers', async () => {
  const bytes = fc.oneof(
    { weight: 10, arbitrary: fc.constantFrom('ab', 'abc', `ab${'x'.repeat(200)}`).map(Buffer.from) },
    { weight: 1, arbitrary: fc.constantFrom(null, ...['', 'a', 'ac', 'bb'].map(text => Buffer.from(text))) },
  )
  const headers = fc.nat(9).map(n => (n === 0 ? [{ name: 'h', value: null }] : []))
  const batches = fc.array(fc.record({ key: bytes, value: bytes, headers }), { minLength: 1, maxLength: 5 })
  const verdicts = new Set()
  const property = fc.property(batches, fc.constantFrom('key', 'value'), (records, part) => {
    const start = records[0]![part]?.subarray(0, 2)
    const expected =
      start?.length === 2 &&
      records.every(record => record.headers.length === 0 && record[part]?.subarray(0, 2).equals(start))
    verdicts.add(expected)
    assert.equal(beginAlike(batchWith(records, { timestamp: 1 }), part, 2), expected)
  })
  await fc.assert(property, { seed: 1, numRuns: 1_000 })
  assert.equal(verdicts.size, 2)
})
