import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ProducerIds } from '../../../../src/storage-node/coordinators/producer-ids.ts'

test('producer ids: more producers than a block has ids wait for further blocks, while the controller gives some', async () => {
  const blocks = [0, 10, 20].map(first => ({ first, count: 10 }))
  const ids = new ProducerIds(async () => blocks.shift() ?? null)
  const given = await Promise.all(Array.from({ length: 31 }, () => ids.next()))
  assert.deepEqual(given, [...Array(30).keys(), null])
})
