import assert from 'node:assert/strict'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { test } from 'node:test'
import { readIfCached } from '../../../../src/shared/io/cached-read.ts'

test('a read from the cache gives the bytes of the file, or says that it has not', t => {
  const content = readFileSync(import.meta.filename)
  const descriptor = openSync(import.meta.filename, 'r')
  t.after(() => closeSync(descriptor))
  const target = Buffer.alloc(30).subarray(10)
  assert.equal(readIfCached(descriptor, target, content.length - 5), false, 'the file is shorter')
  assert.equal(readIfCached(-1, target, 0), false)
  // Not every file system can read without waiting. Then the buffer stays as it was.
  const isRead = readIfCached(descriptor, target.fill(0), 7)
  assert.deepEqual(target, isRead ? content.subarray(7, 27) : Buffer.alloc(20))
})
