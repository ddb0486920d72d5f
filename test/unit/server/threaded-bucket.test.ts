import assert from 'node:assert/strict'
import { createHash, randomBytes } from 'node:crypto'
import { test } from 'node:test'
import { crc32 } from 'node:zlib'
import { ThreadedBucket } from '../../../src/server/storage/threaded-bucket.ts'

test('the thread sums up two bodies at once, and leaves their pieces as they were', async t => {
  const bucket = new ThreadedBucket({
    bucket: 'none',
    prefix: '',
    endpoint: 'http://unused.invalid',
    timeoutMs: 1,
  })
  t.after(() => bucket.close())
  async function sumUp(): Promise<void> {
    const parts = [[1_000_000], [0], [3, 70_000], [10]].map(sizes => sizes.map(size => randomBytes(size)))
    const [sums, whole] = [bucket.beginSums(), Buffer.concat(parts.flat())]
    for (const pieces of parts) assert.equal(await sums.add(pieces, 7), crc32(Buffer.concat(pieces), 7))
    assert.equal(await sums.finish(), createHash('md5').update(whole).digest('base64'))
    assert.deepEqual(Buffer.concat(parts.flat()), whole)
    sums.close()
  }
  await Promise.all([sumUp(), sumUp()])
})
