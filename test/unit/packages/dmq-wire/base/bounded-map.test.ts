import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BoundedMap } from 'dmq-wire/base/bounded-map'

test('a full map forgets the key that was added first, unless that was made the newest', () => {
  const map = new BoundedMap(2).set('a', 1).set('b', 2).set('a', 3).set('c', 4)
  assert.deepEqual(Object.fromEntries(map), { b: 2, c: 4 })
  map.setNewest('b', 5)
  assert.deepEqual(Object.fromEntries(map.set('d', 6)), { b: 5, d: 6 })
})
