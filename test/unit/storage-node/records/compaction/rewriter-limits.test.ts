import assert from 'node:assert/strict'
import { test } from 'node:test'
import { headerOf, stamp } from '../../../../../src/shared/protocol/kafka/record-batch.ts'
import { recordsIn } from '../../../../../src/shared/protocol/kafka/records.ts'
import { RecordRewriter } from '../../../../../src/storage-node/records/compaction/rewriter.ts'
import { batch, CODECS } from '../../../../harness/kafka/requests.ts'

/** Compacts a value of this size, and a tombstone for it that has stayed long enough. */
async function compacted(valueBytes: number) {
  const key = Buffer.from('k')
  const old = [
    batch([{ key, value: Buffer.alloc(valueBytes) }], { codec: CODECS.zstd }),
    batch([{ key, value: null }]),
  ]
  for (const [offset, bytes] of old.entries()) stamp(bytes, offset, 1)
  const batches = old.map(bytes => ({ bytes, isAborted: false, keepsHeader: false }))
  const rewriter = new RecordRewriter()
  await rewriter.begin({ dirty: { from: 0, to: 2 }, outlived: 2, keyBytes: 1_000, unreadable: Infinity })
  await rewriter.learn(batches)
  const done = [...(await rewriter.rewrite(batches)), ...(await rewriter.finish())]
  rewriter.end()
  return { old, done: done.map(bytes => Buffer.from(bytes)) }
}

test('compaction keeps a batch that decompresses to more than 32 MiB whole, and later tombstones', async () => {
  const small = await compacted(2 ** 20)
  assert.deepEqual(
    small.done.map(bytes => headerOf(bytes).count),
    [0],
  )
  const { old, done } = await compacted(2 ** 25)
  assert.deepEqual(done[0], old[0])
  assert.deepEqual(
    recordsIn(done[1]!).map(({ offset, value }) => [offset, value]),
    [[1, null]],
  )
})
