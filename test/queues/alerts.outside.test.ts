import assert from 'node:assert/strict'
import { test } from 'node:test'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { type Sample, scrape } from '../harness/exposition-format.ts'
import { ask } from '../harness/http.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { assertAlerts, PROMTOOL } from '../harness/promtool.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QueueScene } from './queue-scene.ts'

const STEP_MINUTES = 4
const STEPS = 20

/** Each has a worker with one slot, whose jobs take a step. */
const WORKED = {
  'starved-rate': { settings: { rate: '100/s' }, startable: 10, alert: 'Behind' },
  'starved-running': { settings: { maxRunning: 5 }, startable: 4, alert: 'Behind' },
  'starved-key-rate': { settings: { ratePerKey: '10/s' }, startable: 1, alert: 'Behind' },
  'starved-key-running': { settings: { maxRunningPerKey: 3 }, startable: 2, alert: 'Behind' },
  'import-rate': { settings: { rate: '1/4m' }, startable: 1 },
  'import-running': { settings: { maxRunning: 1 }, startable: 0 },
  'import-key-rate': { settings: { ratePerKey: '1/4m' }, startable: 0 },
  'import-key-running': { settings: { maxRunningPerKey: 1 }, startable: 0 },
}
const QUEUES: Record<string, { settings?: object; startable: number; alert?: string }> = {
  ...WORKED,
  'no-worker': { startable: 40, alert: 'Behind' },
  paused: { startable: 0, alert: 'Held' },
  'paused-key': { startable: 0, alert: 'Held' },
  'held-key': { startable: 0, alert: 'Held' },
  'hung-key': { settings: { order: 'key' }, startable: 0, alert: 'KeyBlocked' },
  'usual-dead': { settings: { usualDead: 40 }, startable: 0 },
  'more-dead': { settings: { usualDead: 39 }, startable: 0, alert: 'JobsDead' },
}

test(
  'alerts fire for a lack of workers under any limit and for a forgotten pause, and not for an import at its limit',
  unlessInstalled(PROMTOOL),
  async () => {
    await using cluster = await startCluster({ brokers: 1 })
    const [controller, broker] = [{ url: cluster.restUrl }, { url: cluster.urls[0]! }]
    const write = (method: string, path: string) => ask(method, `${controller.url}/api/v1/metadata${path}`)
    await using connection = connect({ urls: cluster.urls })
    const scene = new QueueScene({ storage: [broker], write } as any)
    for (const [name, { settings }] of Object.entries(QUEUES)) {
      const queue = await connection.createQueue(name, { lockMs: 3 * HOUR_MS, ...settings })
      await queue.sendMany(Array.from({ length: 40 }, (_, value) => ({ key: 'acme', value })))
      if (name.endsWith('dead')) await scene.kill(name, 40)
    }
    await connection.queue('paused').pause()
    await connection.queue('paused-key').setKey('acme', { isPaused: true })
    await scene.take('hung-key', 1)
    const [held] = await scene.take('held-key', 1)
    await scene.acknowledge('held-key', {
      release: [{ receipt: held!.receipt, delayMs: 3 * HOUR_MS, holdsKey: true }],
    })

    const receipts = new Map<string, string>()
    const scrapes: Sample[][] = []
    const samplesOf = async (node: { url: string }) =>
      [...(await scrape(node)).values()]
        .flatMap(({ samples }) => samples)
        .filter(({ name }) => /^dmq_queue_(?!.*_bucket)/.test(name))
    const valueIn = (samples: Sample[], name: string, queue: string) =>
      samples.find(one => one.name === name && one.labels.queue === queue)?.value
    const surveyedAt = async () => (await scene.write('GET', '/trends')).times.at(-1)
    for (let step = 0; step < STEPS; step++) {
      await Promise.all(
        Object.keys(WORKED).map(async name => {
          if (step > 0) await scene.acknowledge(name, { accept: [receipts.get(name)!] })
          receipts.set(name, (await scene.take(name, 1))[0]!.receipt)
        }),
      )
      // The first survey may have begun before this work.
      for (let surveys = 0; surveys < 2; surveys++) {
        const last = await surveyedAt()
        await cluster.advance(1_000)
        await until('another survey', async () => (await surveyedAt()) !== last)
      }
      scrapes.push([...(await samplesOf(controller)), ...(await samplesOf(broker))])
      await cluster.advance(STEP_MINUTES * 60_000 - 2_000)
    }

    const all = Object.entries(QUEUES)
    assertAlerts(
      'queue',
      scrapes,
      STEP_MINUTES,
      all.flatMap(([queue, { alert }]) => (alert ? { alertname: `DmqQueue${alert}`, queue } : [])),
    )
    for (const [queue, { startable }] of all)
      assert.deepEqual(
        new Set(scrapes.map(one => valueIn(one, 'dmq_queue_startable_jobs', queue))),
        new Set([startable]),
        queue,
      )
  },
)

test(
  'a key with a slow rate raises the alert if it waits for workers most of the time',
  unlessInstalled(PROMTOOL),
  () => {
    const scrapes = Array.from({ length: 30 }, (_, minute) =>
      Object.entries({ starved: minute % 4 > 0, served: minute % 4 === 3 }).flatMap(
        ([queue, waits]): Sample[] => [
          { name: 'dmq_queue_oldest_available_seconds', labels: { queue }, value: waits ? 1_000 : 0 },
          { name: 'dmq_queue_info', labels: { queue, display_name: queue }, value: 1 },
        ],
      ),
    )
    assertAlerts('queue', scrapes, 1, [{ alertname: 'DmqQueueBehind', queue: 'starved' }])
  },
)
