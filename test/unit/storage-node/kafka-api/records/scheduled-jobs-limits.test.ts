import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KAFKA_ERRORS } from '../../../../../src/shared/protocol/kafka/error-codes.ts'
import { headerOf } from '../../../../../src/shared/protocol/kafka/record-batch.ts'
import { withJobs } from '../../../../../src/storage-node/kafka-api/records/scheduled-jobs.ts'
import { batch, record } from '../../../../harness/kafka/requests.ts'

const { MESSAGE_TOO_LARGE, NONE } = KAFKA_ERRORS

async function errorCodeOf(records: Buffer): Promise<number> {
  const schedules = {
    loaded: async () => ({ queueLog: { statuses: { table: { size: 0 } } } }),
    capacityOf: () => 1_000_000,
  }
  const admitted = { records, header: headerOf(records), logAppendTimeMs: -1 }
  const verdict = await withJobs(admitted, () => 1, {} as never, { schedules } as never)
  return 'errorCode' in verdict ? verdict.errorCode : NONE
}

test('a schedule takes 50,000 jobs in a batch, and no more', async () => {
  const jobs = (length: number) => batch(Array(length).fill(record('v', 'k')))
  assert.deepEqual(
    [await errorCodeOf(jobs(50_000)), await errorCodeOf(jobs(50_001))],
    [NONE, MESSAGE_TOO_LARGE],
  )
})

test('a schedule takes 200,000 headers in a batch and 10,000 in a job, and no more', async () => {
  const job = (headers: number) => ({
    ...record('v', 'k'),
    headers: Array(headers).fill({ name: '', value: null }),
  })
  const full = Array(20).fill(job(10_000))
  assert.equal(await errorCodeOf(batch(full)), NONE)
  assert.equal(await errorCodeOf(batch([...full, job(1)])), MESSAGE_TOO_LARGE)
  assert.equal(await errorCodeOf(batch([job(10_001)])), MESSAGE_TOO_LARGE)
})
