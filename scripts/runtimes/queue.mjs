// Calls every public method of the packed queue library, on whichever runtime runs this file. It needs a cluster at DMQ_URL.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import process from 'node:process'
import { setTimeout as pause } from 'node:timers/promises'
import { connect, QueueError, Reject, Retry, WaitFor } from 'dmq-queue'

const required = createRequire(import.meta.url)('dmq-queue')
assert.ok(new required.Reject('a') instanceof Reject)

const connection = connect({ urls: process.env.DMQ_URL, timeoutMs: 150_000 })
const QUIET = { onError() {} }

async function until(isSo) {
  while (!(await isSo())) await pause(20)
}

async function valuesOf(jobs) {
  const values = []
  for await (const { value } of jobs) values.push(value)
  return values
}

async function runJobs() {
  await assert.rejects(
    connection.queue('missing').send(1),
    error => error instanceof QueueError && error.code === 'UNKNOWN_TOPIC',
  )
  const jobs = await connection.createQueue('mails', { backoff: 'off' })
  await jobs.sendMany(['first €', 'retried', 'rejected', 'slow'].map(value => ({ value })))
  await jobs.send('delayed', { delayMs: 50 })
  await jobs.send('moved', { id: 'moved', delay: '1h' })
  await jobs.reschedule('moved', { delayMs: 0 })
  await jobs.send('cancelled', { id: 'cancelled', delay: '1h' })
  await jobs.cancel('cancelled')
  await jobs.repeat('leap', 'repeated', { cron: '0 0 29 2 *' })
  await jobs.runNow('leap')

  const done = new Set()
  const handle = async ({ value, attempt, signal }) => {
    if (value === 'retried' && attempt === 1) throw new Retry('not yet', { delayMs: 10 })
    if (value === 'slow' && attempt === 1)
      return new Promise(resolve => signal.addEventListener('abort', resolve))
    done.add(value)
    if (value === 'rejected') throw new required.Reject('no address')
  }
  const worker = connection.work([jobs], handle, { concurrency: 4, timeoutMs: 500, ...QUIET })
  await until(
    async () => done.size === 7 && (await valuesOf(jobs.jobs({ state: 'dead' }))).includes('rejected'),
  )
  await worker.pause()
  assert.equal(worker.status().isPaused, true)
  worker.resume()
  await worker.stop()
  assert.equal((await jobs.repeats())[0].name, 'leap')
  assert.equal(await jobs.stopRepeating('leap'), true)
}

async function runResults() {
  const jobs = await connection.createQueue('reports')
  const events = await jobs.events()
  await jobs.pause()
  assert.equal((await jobs.counts()).isPaused, true)
  await jobs.sendMany([21, 0, 1].map(value => ({ value, id: `job ${value}`, priority: 1 })))
  assert.deepEqual((await valuesOf(jobs.jobs())).sort(), [0, 1, 21])
  assert.equal(await jobs.remove('job 1'), true)
  await jobs.resume()

  // It is left waiting for jobs: the process must end all the same.
  jobs.work(async job => {
    if (job.value === 0) {
      await job.update(5)
      throw new Reject('zero')
    }
    await job.progress(50)
    await job.log('half')
    return job.value * 2
  }, QUIET)
  assert.equal(await jobs.result('job 21'), 42)
  await assert.rejects(jobs.result('job 0'), /zero/)
  assert.equal(await jobs.retry('job 0'), true)
  assert.equal(await jobs.result('job 0'), 10)
  assert.deepEqual(await jobs.log('job 21'), ['half'])
  assert.equal((await jobs.job('job 21')).progress, 50)
  assert.equal((await jobs.job('job 21')).phase, 'completed')
  assert.equal((await jobs.jobs({ state: 'completed' })).length, 2)
  for await (const { event } of events) if (event === 'completed') break
  assert.equal(await jobs.purge({ state: 'completed' }), 2)
}

async function runFlows() {
  const jobs = await connection.createQueue('flows')
  await jobs.send('root', { id: 'cancelled', children: [{ value: 1, delay: '1h' }] })
  assert.equal((await jobs.flow('cancelled')).length, 2)
  assert.equal(await jobs.cancelFlow('cancelled'), true)
  await jobs.send('root', { id: 'root', children: [{ value: 1 }] })
  jobs.work(async job => {
    if (job.value !== 'root') return job.value
    if (job.waits > 0) return (await job.children()).map(({ result }) => result)
    await job.addChildren([{ value: 2 }])
    throw new WaitFor([{ value: 3 }])
  }, QUIET)
  assert.deepEqual(await jobs.result('root'), [1, 2, 3])
  assert.equal((await jobs.children('root')).length, 3)
}

async function runKeys() {
  const jobs = await connection.createQueue('fair', { fair: true })
  assert.equal((await jobs.setKey('a', { isPaused: true })).limitedBy, 'paused')
  await jobs.send(1, { key: 'a' })
  assert.equal((await jobs.key('a')).blocked, 1)
  assert.equal((await jobs.keys())[0].key, 'a')
}

async function runEvents() {
  const jobs = await connection.createQueue('billing', { topic: 'orders', where: 'isPaid = true' })
  await jobs.publish({ isPaid: false })
  await jobs.publish({ isPaid: true, account: 2n ** 62n + 1n }, { key: 'a' })
  const runs = []
  jobs.work(({ value, bytes }) => void runs.push([value.account, ...bytes.key]), QUIET)
  await until(() => runs.length === 1)
  assert.equal(await jobs.replay({ from: 'earliest' }), 2)
  await until(() => runs.length === 2)
  assert.deepEqual(runs[1], [2n ** 62n + 1n, 97])
}

async function runSteps() {
  const jobs = await connection.createQueue('approvals')
  const approved = await connection.createQueue('approved')
  jobs.work(async job => {
    const text = await job.step('ocr', () => 'text')
    await job.sleep('nap', 1)
    job.publish('approved', { value: await job.waitForSignal('ok') })
    return text
  }, QUIET)
  await jobs.sendSignal('doc', 'ok', 'yes')
  await jobs.send(1, { id: 'doc' })
  for await (const { phase } of jobs.watch('doc')) if (phase === 'completed') break
  assert.deepEqual(
    (await jobs.steps('doc')).map(({ result }) => result),
    ['text', undefined, 'yes'],
  )

  await approved.send('no', { id: 'no' })
  const values = []
  approved.workBatch(
    batch => {
      for (const job of batch) {
        values.push(job.value)
        if (job.value === 'no') job.fail(new Reject('declined'))
        else job.succeed()
      }
    },
    { size: 2, ...QUIET },
  )
  await assert.rejects(approved.result('no'), /declined/)
  await until(() => values.includes('yes'))
}

await runSteps()
await runEvents()
await runJobs()
await runKeys()
await runFlows()
await runResults()
await connection
  .queue('mails')
  .work(() => {})
  [Symbol.asyncDispose]()
await connect({ urls: process.env.DMQ_URL })[Symbol.asyncDispose]()
await connection.close()
console.log('dmq-queue works')
