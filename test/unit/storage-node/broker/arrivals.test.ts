import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Arrivals } from '../../../../src/storage-node/broker/arrivals.ts'

test('after a day of records, no record seems older than it is, nor less than half as old', () => {
  const arrivals = new Arrivals()
  const [count, everyMs] = [200_000, 400]
  for (let offset = 0; offset < count; offset++) arrivals.note(offset + 1, offset * everyMs)

  const now = count * everyMs
  for (let offset = 0; offset < count; offset += 97) {
    const [told, real] = [arrivals.ageOf(offset, now), now - offset * everyMs]
    assert.ok(
      told <= real && told >= real / 2 - 1_000,
      `offset ${offset} is ${real} ms old, and seems ${told}`,
    )
  }
  assert.equal(arrivals.ageOf(count, now), 0)
})
