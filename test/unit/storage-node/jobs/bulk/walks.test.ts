import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Walks } from '../../../../../src/storage-node/jobs/bulk/walks.ts'

test('the walk that has rested longest gives way, and the last one stays for its time whatever its size', () => {
  let now = 0
  const walks = new Walks({ monotonic: () => now }, 1_000, () => 0)
  const kept = () => ['a', 'b', 'c', 'large'].filter(id => walks.get(id) !== undefined)
  for (const id of ['a', 'b']) walks.set(id, { size: 200_000 })
  walks.get('a')
  walks.set('c', { size: 200_000 })
  assert.deepEqual(kept(), ['a', 'c'])
  walks.set('large', { size: 900_000 })
  assert.deepEqual(kept(), ['large'])
  now = 1_000
  walks.dropOld()
  assert.deepEqual(kept(), [])
})
