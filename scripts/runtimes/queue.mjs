// Uses the packed queue library on whichever runtime runs this file. It needs a cluster with the queue `jobs`, at DMQ_URL.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import process from 'node:process'
import { connect, QueueError, Reject, Retry } from 'dmq-queue'

const required = createRequire(import.meta.url)('dmq-queue')
assert.ok(new required.Reject('a') instanceof Reject)

const connection = connect({ urls: process.env.DMQ_URL, timeoutMs: 150_000 })
await assert.rejects(
  connection.queue('missing').send(1),
  error => error instanceof QueueError && error.code === 'UNKNOWN_TOPIC',
)

const jobs = connection.queue('jobs')
await jobs.sendMany(['plain €', 'retried', 'rejected', 'slow'].map(value => ({ value })))
await jobs.send('delayed', { delayMs: 50 })
await jobs.send('moved', { id: 'moved', delay: '1h' })
await jobs.reschedule('moved', { delayMs: 0 })

const done = new Set()
await new Promise(allDone => {
  const handle = async ({ value, attempt, signal }) => {
    if (value === 'retried' && attempt === 1) throw new Retry('not yet', { delayMs: 10 })
    if (value === 'slow' && attempt === 1)
      return new Promise(resolve => signal.addEventListener('abort', resolve))
    if (done.add(value).size === 6) allDone()
    if (value === 'rejected') throw new required.Reject('no address')
  }
  jobs.work(handle, { concurrency: 4, timeoutMs: 500, onError() {} })
})
// The process must end by itself, though the worker was waiting for jobs.
await connection.close()
console.log('six jobs have run')
