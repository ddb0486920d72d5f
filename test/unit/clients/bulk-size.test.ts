import assert from 'node:assert/strict'
import { test } from 'node:test'
import { requireFit } from '../../../src/clients/bullmq-backend/bulk-size.ts'

for (const { about, bytes, asked } of [
  { about: 'a bulk of small jobs does not ask for the limit', bytes: 100, asked: 0 },
  { about: 'a cluster that tells no limit is asked once for a whole bulk', bytes: 10_000, asked: 1 },
])
  test(about, async t => {
    const jobBytesMax = t.mock.fn(async () => null)
    const job = { link: { jobBytesMax } as never, add: { value: 'x'.repeat(bytes) }, which: 'any' }
    await requireFit(Array(50).fill(job))
    assert.equal(jobBytesMax.mock.callCount(), asked)
  })
