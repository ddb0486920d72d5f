import assert from 'node:assert/strict'
import { test } from 'node:test'
import { IdleWorkers } from '../../../../../src/storage-node/jobs/workers/idle-workers.ts'

test('a worker is listed until its longest wait has ended', () => {
  const workers = new IdleWorkers()
  workers.waits('w', 60_000)
  workers.waits('w', 100)
  assert.deepEqual([workers.namesAt(59_000), workers.namesAt(70_000)], [['w'], []])
})
