// BullMQ runs in this process, so its date is the real one and not that of the nodes. Nothing here may compare the two.

import assert from 'node:assert/strict'
import * as bullmq from 'bullmq'
import { dmqBackend } from '../../../packages/dmq-bullmq/src/index.ts'
import { JOBS_ARE_TRACKED } from '../../../src/shared/metadata/features.ts'
import { Application } from '../../bullmq/application.ts'
import { until } from '../../harness/until.ts'
import { configsOf, HOUR_MS } from './jobs.ts'
import { withoutActive } from './migrated.ts'
import type { Scene, Subject } from './scene.ts'
import { afterStall, errorOf, eventsOf, STATES } from './tracked-jobs.ts'

const QUEUE = 'invoices'
const DAY_MS = 24 * HOUR_MS
/** Those that DMQ stores. The others of a job change with the release of BullMQ. */
const FIELDS = [
  ...['id', 'name', 'data', 'opts', 'timestamp', 'delay', 'priority', 'deduplicationId', 'repeatJobKey'],
  ...['attemptsStarted', 'attemptsMade', 'processedOn', 'processedBy', 'finishedOn'],
  ...['progress', 'returnvalue', 'failedReason', 'stacktrace'],
] as (keyof bullmq.Job)[]

function open(scene: Scene, options = {}) {
  const app = new Application(bullmq, dmqBackend({ urls: scene.storage.url, timeoutMs: 150_000 }))
  return {
    queue: app.queue(QUEUE, options) as bullmq.Queue,
    /** It runs nothing by itself: `next` takes its jobs. */
    worker: (): bullmq.Worker => app.worker(QUEUE, null, { name: 'clerk', lockDuration: 12 * HOUR_MS }),
    [Symbol.asyncDispose]: () => app.close(),
  }
}

const next = (worker: bullmq.Worker): Promise<bullmq.Job> =>
  until('a job of BullMQ', () => worker.getNextJob(crypto.randomUUID(), { block: false }))

const complete = (job: bullmq.Job, result: unknown) => job.moveToCompleted(result, job.token!, false)
const fail = (job: bullmq.Job, message: string) => job.moveToFailed(errorOf(message), job.token!, false)

/** A queue of BullMQ: jobs in every state, a job scheduler, deduplication, and both global limits. */
export const bullMqQueue: Subject = {
  name: 'a queue of BullMQ',
  since: JOBS_ARE_TRACKED,
  async write(scene) {
    await using app = open(scene)
    const { queue } = app
    await queue.setGlobalConcurrency(2)
    await queue.setGlobalRateLimit(100, 12 * HOUR_MS)
    const worker = app.worker()
    const begin = async (name: string, options: bullmq.JobsOptions = {}): Promise<bullmq.Job> => {
      await queue.add(name, { of: name }, options)
      const job = await next(worker)
      await job.log(`begun ${name}`)
      await job.updateProgress({ percent: 40 })
      return job
    }
    await complete(await begin('completed', { deduplication: { id: 'timed', ttl: 300 * DAY_MS } }), {
      sum: 7,
    })
    await fail(await begin('failed', { jobId: 'own-id' }), 'no address')
    await fail(
      await begin('backoff', { attempts: 3, backoff: { type: 'fixed', delay: 12 * HOUR_MS } }),
      'busy',
    )
    await queue.upsertJobScheduler(
      'monthly',
      { every: 30 * DAY_MS },
      { name: 'run', data: { of: 'monthly' } },
    )
    await complete(await next(worker), 'first run')
    await begin('active')

    await queue.add('waiting', {}, { deduplication: { id: 'simple' } })
    await queue.add('minor', {}, { priority: 9 })
    await queue.add('urgent', {}, { priority: 2 })
    await queue.add('delayed', {}, { delay: 300 * DAY_MS })
    const counts = { delayed: 3, prioritized: 2, waiting: 1, active: 1, completed: 2, failed: 1 }
    assert.deepEqual(await queue.getJobCounts(...STATES), counts)
  },
  async read(scene) {
    await using app = open(scene, { skipMetasUpdate: true })
    const { queue } = app
    const jobs: Record<string, unknown> = {}
    for (const state of STATES) {
      const shown = (await queue.getJobs(state)).map(async job => ({
        ...Object.fromEntries(FIELDS.map(field => [field, job[field]])),
        logs: (await queue.getJobLogs(job.id!)).logs,
      }))
      jobs[state] = await Promise.all(shown)
    }
    return {
      jobs,
      schedulers: await queue.getJobSchedulers(),
      deduplicated: await Promise.all(['timed', 'simple'].map(id => queue.getDeduplicationJobId(id))),
      concurrency: await queue.getGlobalConcurrency(),
      rate: await queue.getGlobalRateLimit(),
      isWindowOpen: (await queue.getRateLimitTtl(1)) > 0,
      events: await eventsOf(scene, QUEUE),
      configs: await configsOf(scene, QUEUE),
    }
  },
  comparable: read => ({
    ...read,
    jobs: withoutActive(read.jobs, ({ name }) => name === 'active', ['delay']),
  }),
  readRestored: scene => afterStall(scene, QUEUE, bullMqQueue),
  async use(scene) {
    await using app = open(scene)
    const { queue } = app
    // The job that was active has stayed so, or is retrying since it ran on a topic.
    await until('the failed job is counted as dead, and the one in a backoff as retrying', async () => {
      const { phases } = await scene.get(`/queues/${QUEUE}`)
      return phases.dead === 1 && phases.retrying + phases.running === 2 && phases.scheduled === 2
    })
    const active = (await queue.getJobs(['active', 'delayed'])).find(({ name }) => name === 'active')!
    await scene.dmq('job', 'remove', QUEUE, active.id!)
    await queue.setGlobalConcurrency(1)
    const worker = app.worker()
    const run = async (): Promise<string> => {
      const job = await next(worker)
      assert.equal(await queue.isMaxed(), true)
      await complete(job, 'resumed')
      return job.name
    }
    for (const id of ['timed', 'simple']) {
      const holder = await queue.getDeduplicationJobId(id)
      assert.equal((await queue.add('again', {}, { deduplication: { id } })).id, holder)
    }
    assert.deepEqual([await run(), await run(), await run()], ['waiting', 'urgent', 'minor'])
    assert.equal(await queue.getDeduplicationJobId('simple'), null)

    await (await queue.getJob('own-id'))!.retry()
    assert.equal(await run(), 'failed')

    // The worker that takes a scheduler's job adds the next.
    const before = (await queue.getJobScheduler('monthly'))!
    await queue.promoteJobs()
    assert.deepEqual([await run(), await run(), await run()].sort(), ['backoff', 'delayed', 'run'])
    const after = (await queue.getJobScheduler('monthly'))!
    assert.equal(after.iterationCount, before.iterationCount! + 1)
    assert.deepEqual(
      (await queue.getDelayed()).map(({ id, data }) => [id, data]),
      [[`repeat:monthly:${after.next}`, { of: 'monthly' }]],
    )

    // The counter of ids goes on: an id that is given out again would make this job a duplicate.
    await queue.add('new', {})
    assert.equal(await run(), 'new')
    assert.deepEqual(await queue.getJobCounts('active', 'completed'), { active: 0, completed: 10 })
  },
}
