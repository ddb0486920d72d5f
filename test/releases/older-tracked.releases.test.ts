// The way of a team that has tracked jobs on 0.6: it upgrades its cluster, and makes its queues direct, while its old programs go on.

import assert from 'node:assert/strict'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { Queue, Worker } from 'bullmq'
import { Cluster } from '../../harness/cluster.ts'
import { installed } from '../../harness/old-release.ts'
import { until } from '../../harness/until.ts'
import type * as backend from '../../src/clients/bullmq-backend/index.ts'
import * as present from '../../src/clients/queue-library/index.ts'
import { restartEach } from './rolling-upgrade.ts'

const { program, skip } = installed('b0eede1')
const QUEUES = ['reports', 'videos']

test('a rolling upgrade from 0.6 and a switch to direct delivery lose no job, and each completed one has run', {
  skip,
}, async () => {
  await using cluster = await (await Cluster.prepare({ metadata: 3, storage: 3 })).startAll(program)
  for (const name of QUEUES)
    await cluster.dmq(
      'queue',
      'create',
      name,
      '--track',
      '--partitions',
      '3',
      '--attempts',
      '20',
      '--timeout',
      '2m',
    )
  const released = (library: string) =>
    import(join(dirname(program), '..', 'src/clients', library, 'index.ts'))
  const options = { urls: cluster.storage.map(({ url }) => url), timeoutMs: 150_000 }
  const old = ((await released('queue-library')) as typeof present).connect(options)
  const factory = ((await released('bullmq-backend')) as typeof backend).dmqBackend(options)

  const [sent, begun, succeeded] = [[] as string[], new Set<string>(), new Set<string>()]
  const handle = async (id: string): Promise<string> => {
    const fails = id.endsWith('3') && !begun.has(id)
    begun.add(id)
    if (fails) throw new Error('its first attempt fails')
    succeeded.add(id)
    return `did ${id}`
  }
  const reports = old.queue<string>('reports')
  reports.work(({ value }) => handle(value), { concurrency: 4, onError: () => {} })
  const videos = new Queue('videos', { connection: {} }, factory)
  const worker = new Worker('videos', ({ data }) => handle(data), { connection: {}, concurrency: 4 }, factory)
  worker.on('error', () => {})

  const senders = {
    reports: (id: string, delayMs: number, priority: number) =>
      reports.send(id, { id, priority, ...(delayMs > 0 && { delayMs }) }),
    videos: (id: string, delay: number, priority: number) =>
      videos.add('encode', id, { jobId: id, delay, priority, attempts: 20 }),
  }
  let isOver = false
  const sending = Object.entries(senders).map(async ([name, send]) => {
    for (let n = 0; !isOver; n++) {
      const id = `${name}-${n}`
      await send(id, n % 5 === 0 ? 200 : 0, n % 3)
      sent.push(id)
      if (n % 10 === 9) await until('the workers keep up', async () => begun.has(id))
    }
  })
  const goesOn = async (): Promise<void> => {
    const before = sent.length
    const isBusy = (name: string) => sent.slice(before).filter(id => id.startsWith(name)).length > 20
    await until('all work goes on', async () => QUEUES.every(isBusy))
  }

  await restartEach(cluster, goesOn)
  await assert.rejects(cluster.dmq('queue', 'create', 'reports', '--direct'), /metadata\.version 20/)
  await cluster.dmq('features', 'upgrade', '--timeout', '2m')
  for (const name of QUEUES) {
    await goesOn()
    await cluster.dmq('queue', 'create', name, '--direct', '--timeout', '2m')
  }
  await goesOn()
  isOver = true
  await Promise.all(sending)

  await using dmq = present.connect(options)
  for (const id of sent) {
    assert.equal(await dmq.queue(id.split('-')[0]!).result(id), `did ${id}`)
    assert.ok(succeeded.has(id), id)
  }
  for (const name of QUEUES) {
    const { settings, phases } = JSON.parse(await cluster.dmq('queue', 'describe', name, '--json'))
    const count = sent.filter(id => id.startsWith(name)).length
    assert.deepEqual([settings.direct, phases.completed, phases.dead], [true, count, 0])
  }
  await Promise.all([worker.close(), videos.close(), old.close()])
})
