import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import type { Browser } from 'playwright-core'
import { connect, Reject } from '../../packages/dmq-queue/src/index.ts'
import { CHROMIUM, launch, Visit } from '../harness/console/browser.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { until } from '../harness/until.ts'
import { named } from '../queues/many-jobs-scene.ts'
import { QueueScene } from '../queues/queue-scene.ts'

/** More than one request changes. */
const JOBS = 1_200
const jobsOf = (key: string, count: number) => named(key, count).map(value => ({ key, value }))

describe('the console changes many jobs while workers run', unlessInstalled(CHROMIUM), () => {
  let browser: Browser
  let cluster: InnerCluster

  before(async () => {
    ;[browser, cluster] = await Promise.all([launch(), InnerCluster.start()])
  })
  after(() => Promise.all([browser?.close(), cluster?.[Symbol.asyncDispose]()]))

  test('Remove all matches takes each job of a key while they fail and come again', async () => {
    await using connection = connect({ urls: cluster.storage[0]!.url })
    const queue = await connection.createQueue('failing', {
      attempts: 100,
      backoff: 'exponential',
      backoffMs: 200,
    })
    await queue.sendMany([...jobsOf('gone', JOBS), ...jobsOf('kept', 3)])
    const began = Promise.withResolvers<void>()
    const fail = (): never => {
      began.resolve()
      throw new Error('busy')
    }
    const worker = queue.work(fail, { concurrency: 2, onError() {} })
    await began.promise

    await using visit = await Visit.open(browser, cluster.url, `queues/${queue.name}?key=gone`)
    await visit.press('Remove all matches')
    await visit.sees(/This takes 1,200 jobs, all that match/, 'dialog')
    await visit.fill({ [`Type ${queue.name} to confirm`]: queue.name })
    await visit.press('Remove')
    await visit.sees(/1,200 jobs removed\./)
    await worker.stop()
    const left = await queue.jobs({ state: 'all' })
    assert.deepEqual(left.map(({ value }) => value).sort(), named('kept', 3))
  })

  test('Retry all runs each dead job once, though they die again meanwhile', async () => {
    await using connection = connect({ urls: cluster.storage[0]!.url })
    const scene = new QueueScene(cluster)
    const queue = await connection.createQueue('dying')
    await queue.sendMany(jobsOf('a', JOBS))
    await scene.kill(queue.name, JOBS)
    await scene.untilDead(queue.name, JOBS)
    const ran: unknown[] = []
    queue.work(
      ({ value }) => {
        ran.push(value)
        throw new Reject('still broken')
      },
      { concurrency: 100, onError() {} },
    )

    await using visit = await Visit.open(browser, cluster.url, `queues/${queue.name}?state=dead`)
    await visit.press('Retry all')
    await visit.sees(/This takes 1,200 dead jobs/, 'dialog')
    await visit.press('Retry')
    await visit.sees(/1,200 jobs retried\./)
    await until('all have run', async () => ran.length >= JOBS)
    await scene.untilDead(queue.name, JOBS)
    assert.deepEqual(ran.sort(), named('a', JOBS).sort())
  })
})
