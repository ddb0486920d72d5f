// Uses BullMQ with the packed backend, on whichever runtime runs this file. It needs a cluster at DMQ_URL.

import 'dmq-bullmq/register'
import assert from 'node:assert/strict'
import process from 'node:process'
import { Queue, QueueEvents, UnrecoverableError, Worker } from 'bullmq'
import { dmqBackend, moveFromRedis, queueNameOf } from 'dmq-bullmq'

assert.equal(queueNameOf('sums'), 'sums')
assert.equal(typeof dmqBackend({ urls: process.env.DMQ_URL }), 'function')

const options = { connection: {} }
const queue = new Queue('sums', options)
const events = new QueueEvents('sums', options)
await events.waitUntilReady()
// A move itself needs a Redis.
await assert.rejects(moveFromRedis({ from: queue, to: queue }), { name: 'QueueError' })

await queue.pause()
assert.equal(await queue.isPaused(), true)
await queue.setGlobalConcurrency(5)
await queue.setGlobalRateLimit(1_000, 1_000)
await queue.upsertJobScheduler('monthly', { pattern: '0 0 1 * *' })
assert.equal((await queue.getJobSchedulers()).length, 1)
assert.equal(await queue.removeJobScheduler('monthly'), true)
const [sum, bad, late, removed] = await queue.addBulk([
  { name: 'add', data: { a: 40, b: 2 }, opts: { priority: 2, deduplication: { id: 'once' } } },
  { name: 'add', data: {} },
  { name: 'add', data: { a: 1, b: 1 }, opts: { delay: 3_600_000 } },
  { name: 'add', data: {} },
])
assert.equal(await queue.getDeduplicationJobId('once'), sum.id)
await sum.changePriority({ priority: 1 })
await late.changeDelay(7_200_000)
await late.promote()
await removed.remove()
await queue.resume()

async function add(job) {
  if (job.data.a === undefined) throw new UnrecoverableError('no numbers')
  await job.updateProgress(50)
  await job.log('half')
  return job.data.a + job.data.b
}
const worker = new Worker('sums', add, options)
assert.deepEqual([await sum.waitUntilFinished(events), await late.waitUntilFinished(events)], [42, 2])
await assert.rejects(bad.waitUntilFinished(events), /no numbers/)
await bad.updateData({ a: 2, b: 3 })
await bad.retry()
assert.equal(await bad.waitUntilFinished(events), 5)

assert.deepEqual((await queue.getJobLogs(sum.id)).logs, ['half'])
assert.equal(await sum.getState(), 'completed')
assert.equal((await queue.getJobCounts('completed')).completed, 3)
assert.equal((await queue.getJobs(['completed'])).length, 3)
assert.equal((await queue.clean(0, 1, 'completed')).length, 1)
await worker.close()
await queue.drain(true)
await queue.obliterate()
await Promise.all([events.close(), queue.close()])
console.log('dmq-bullmq works')
