import assert from 'node:assert/strict'
import { test } from 'node:test'
import { requireFit } from '../../../../packages/dmq-bullmq/src/bulk-size.ts'

test('a bulk of small jobs does not ask for the limit', async t => {
  const jobBytesMax = t.mock.fn(async () => 1)
  const job = { link: { jobBytesMax } as never, add: { value: 'x'.repeat(100) }, which: 'any' }
  await requireFit(Array(50).fill(job))
  assert.equal(jobBytesMax.mock.callCount(), 0)
})

test('a large job that fits does not hide a later one that does not', async () => {
  const link = { queue: 'emails', jobBytesMax: async () => 20_000 } as never
  const jobs = [10_000, 30_000].map((bytes, i) => ({
    link,
    add: { value: 'x'.repeat(bytes) },
    which: `at ${i}`,
  }))
  await assert.rejects(requireFit(jobs), { code: 'MESSAGE_TOO_LARGE', message: /the one at 1/ })
})
