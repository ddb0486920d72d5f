import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ThreadedRewriter } from '../../../src/server/storage/threaded-rewriter.ts'
import { stamp } from '../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../src/shared/protocol/kafka/records.ts'
import { RecordRewriter, type Rewriter } from '../../../src/storage-node/records/compaction/rewriter.ts'

const batches = ['a', 'b', 'a', 'c'].map((key, offset) => {
  const bytes = batchWith([{ key: Buffer.from(key), value: Buffer.from(`${offset}`) }], { timestamp: 1 })
  stamp(bytes, offset, 1)
  return { bytes, isAborted: offset === 3, keepsHeader: false }
})

async function rewrittenBy(rewriter: Rewriter): Promise<string[]> {
  await rewriter.begin({ dirty: { from: 0, to: 4 }, outlived: 0, keyBytes: 1_000, unreadable: Infinity })
  assert.deepEqual(await rewriter.learn(batches), { count: 4, tombstones: null })
  assert.equal(await rewriter.changes(batches), true)
  const done = [...(await rewriter.rewrite(batches)), ...(await rewriter.finish())]
  return done.map(bytes => Buffer.from(bytes).toString('hex'))
}

test('a thread makes the same of records, and another one goes on when it is gone', async () => {
  const expected = await rewrittenBy(new RecordRewriter())
  const rewriter = new ThreadedRewriter()
  assert.deepEqual(await rewrittenBy(rewriter), expected)
  const learning = rewriter.learn(batches)
  rewriter.end()
  await assert.rejects(learning, { code: 'ENOMEM' })
  assert.deepEqual(await rewrittenBy(rewriter), expected)
  rewriter.end()
})
