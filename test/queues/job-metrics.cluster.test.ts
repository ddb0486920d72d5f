import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { after, before, describe, test } from 'node:test'
import { PHASES } from 'dmq-wire/rest/job-phases'
import { dmqBackend, queueNameOf } from '../../packages/dmq-bullmq/src/index.ts'
import { Application } from '../bullmq/application.ts'
import { sampleOf, scrape } from '../harness/exposition-format.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QueueScene } from './queue-scene.ts'

describe('metrics of jobs', () => {
  let cluster: InnerCluster
  let scene: QueueScene
  before(async () => {
    cluster = await InnerCluster.start()
    scene = new QueueScene(cluster)
    // Means are differences, so the trends need a point before the first job.
    await until('the first point', async () => (await scene.write('GET', '/trends')).times.length > 0)
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  /** `longWaits`: those of over an hour. */
  async function timesOf(queue: string): Promise<Record<'waits' | 'longWaits' | 'runs', number | undefined>> {
    const families = await scrape(cluster.storage[0]!)
    const waits = sampleOf(families, 'dmq_queue_wait_seconds_count', { queue })
    const short = sampleOf(families, 'dmq_queue_wait_seconds_bucket', { queue, le: '3600' })
    return {
      waits,
      longWaits: waits! - short!,
      runs: sampleOf(families, 'dmq_queue_run_seconds_count', { queue }),
    }
  }

  async function finish(queue: string, count: number): Promise<void> {
    for (let i = 0; i < count; i++) {
      const [job] = await scene.take(queue, 1)
      await scene.acknowledge(queue, { accept: [job!.receipt] })
    }
  }

  test('an event waits from its timestamp, and is counted once', async () => {
    const name = 'events'
    await scene.create({ name })
    await scene.send(name, ['new', { value: 'old', timestamp: Date.now() - 2 * HOUR_MS }])
    await finish(name, 2)
    assert.deepEqual(await timesOf(name), { waits: 2, longWaits: 1, runs: 2 })
  })

  test('a job waits from its send, and a retry waits from its backoff', async () => {
    await scene.create({ name: 'urgent', backoff: 'off' })
    const addedAt = Date.now() - 2 * HOUR_MS
    await scene.atStorage('POST', '/queues/urgent/tracked/change', {
      changes: [{ add: { value: '1', priority: 5, addedAt } }, { add: { value: '2', addedAt } }],
    })
    const [job] = await scene.take('urgent', 1)
    await scene.acknowledge('urgent', { release: [{ receipt: job!.receipt, delayMs: 1 }] })
    await finish('urgent', 2)
    assert.deepEqual(await timesOf('urgent'), { waits: 3, longWaits: 2, runs: 3 })
    await until('the mean wait in the trends', async () => {
      const { waitMs = [] } = await scene.write('GET', '/trends?queue=urgent')
      return waitMs.some((ms: number | null) => ms !== null && ms > HOUR_MS / 2)
    })
  })

  test('a failed job of BullMQ is timed, has the name of its application, and raises the alert on dead jobs', async t => {
    const app = new Application(
      createRequire(import.meta.url)('bullmq'),
      dmqBackend({ urls: cluster.storage[0]!.url }),
    )
    t.after(() => app.close())
    const videos = app.queue('{video}')
    await videos.add('encode', {}, { priority: 3, timestamp: Date.now() - 2 * HOUR_MS })
    await videos.add('encode', {}, { delay: HOUR_MS })
    app.worker('{video}', () => Promise.reject(new Error('no codec')))

    const queue = queueNameOf('{video}')
    const families = await until('the failed job', async () => {
      const all = await scrape(cluster)
      const counts = PHASES.map(phase => sampleOf(all, 'dmq_queue_phase_jobs', { queue, phase }))
      return counts.join() === '1,0,0,0,0,0,1' && all
    })
    // DmqQueueJobsDead reads this one.
    assert.equal(sampleOf(families, 'dmq_queue_jobs', { queue, state: 'dead' }), 1)
    assert.equal(sampleOf(families, 'dmq_queue_info', { queue, display_name: '{video}' }), 1)
    assert.deepEqual(await timesOf(queue), { waits: 1, longWaits: 1, runs: 1 })

    // A rate takes two points, and the first may have come after that failure.
    await until('a failure in the trends', async () => {
      const { failedRate = [] } = await scene.write('GET', `/trends?queue=${queue}`)
      await videos.add('encode', {})
      return failedRate.some((rate: number | null) => rate !== null && rate > 0)
    })
  })
})
