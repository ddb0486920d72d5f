import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ProducerIds } from '../../../../src/storage-node/coordinators/producer-ids.ts'

test('producer ids: more producers than a block has ids wait for further blocks, while the controller gives some', async () => {
  const blocks = [0, 10, 20].map(first => ({ first, count: 10 }))
  const ids = new ProducerIds(async () => blocks.shift() ?? null)
  const given = await Promise.all(Array.from({ length: 31 }, () => ids.next()))
  assert.deepEqual(given, [...Array(30).keys(), null])
})

test('producer ids: those from before level 18 serve until unique ones have come, and never after', async () => {
  const blocks = [{ first: 0, count: 1_000 }, null, { first: 2 * 10 ** 15, count: 1_000 }]
  const ids = new ProducerIds(async () => blocks.shift()!)
  assert.equal(await ids.next(), 0)
  for (const expected of [1, 2 * 10 ** 15, 2 * 10 ** 15 + 1]) {
    ids.requireUnique()
    await new Promise(setImmediate)
    assert.equal(await ids.next(), expected)
  }
})
