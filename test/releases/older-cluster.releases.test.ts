// The libraries and the commands of this release, at a cluster of 0.6.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as bullmq from 'bullmq'
import { Cluster } from '../../harness/cluster.ts'
import { installed } from '../../harness/old-release.ts'
import { until } from '../../harness/until.ts'
import { dmqBackend } from '../../src/clients/bullmq-backend/index.ts'
import { connect } from '../../src/clients/queue-library/index.ts'
import { Application } from '../bullmq/application.ts'

const { program, skip } = installed('b0eede1')
const UPGRADE = 'nodes of a release after 0.6.*Upgrade all nodes, then run: dmq features upgrade'

test('a cluster of 0.6: later settings and keys fail with the advice to upgrade, unless they ask for nothing', {
  skip,
}, async () => {
  await using cluster = await (await Cluster.prepare({ metadata: 1, storage: 1 })).startAll(program)
  await using dmq = connect({ urls: cluster.storage[0]!.url })
  const queue = await dmq.createQueue('mails', { direct: false, fair: false, maxJobsPerKey: 0 })
  await cluster.dmq('queue', 'create', 'mails', '--no-direct', '--no-fair', '--attempts', '7')
  await cluster.dmq('queue', 'limit', 'mails', '--rate-per-key', '', '--max-running', '3')
  const { settings } = JSON.parse(await cluster.dmq('queue', 'describe', 'mails', '--json'))
  assert.partialDeepStrictEqual(settings, { attempts: 7, maxRunning: 3 })

  const calls = [
    ['the settings direct, fair need', () => dmq.createQueue('new', { direct: true, fair: true })],
    ['the setting jobBytesMax needs', () => dmq.createQueue('new', { direct: false, jobBytesMax: 1 })],
    ['calls for keys need', () => queue.keys()],
    ['calls for keys need', () => queue.setKey('a', { isPaused: true })],
    ['calls for keys need', () => queue.purge({ key: 'a' })],
  ] as const
  for (const [what, call] of calls)
    await assert.rejects(call(), { code: 'UNSUPPORTED', message: new RegExp(`${what} ${UPGRADE}`) })

  const commands = [
    ['the setting direct needs', 'create mails --direct'],
    ['the setting maxJobsPerKey needs', 'limit mails --max-jobs-per-key 5'],
    ['commands for keys need', 'keys mails'],
    ['commands for keys need', 'set-key mails --key a --pause'],
  ] as const
  for (const [what, words] of commands)
    await assert.rejects(cluster.dmq('queue', ...words.split(' ')), new RegExp(`${what} ${UPGRADE}`))
})

test('a cluster of 0.6: flows and lifo fail with the advice to upgrade, and calls that can do without later fields work', {
  skip,
}, async t => {
  await using cluster = await (await Cluster.prepare({ metadata: 1, storage: 1 })).startAll(program)
  const urls = cluster.storage[0]!.url
  await using dmq = connect({ urls })
  const app = new Application(bullmq, dmqBackend({ urls }))
  await using _ = { [Symbol.asyncDispose]: () => app.close() }
  const queue = app.queue('mails')
  const job = await queue.add('first', {})

  const calls = [
    ['flows need', () => dmq.queue('mails').send(1, { children: [{ queue: 'mails', value: 2 }] })],
    [
      'flows need',
      () => app.flows().add({ name: 'a', queueName: 'mails', children: [{ name: 'b', queueName: 'mails' }] }),
    ],
    ['lifo needs', () => queue.add('urgent', {}, { lifo: true })],
  ] as const
  for (const [what, call] of calls)
    await assert.rejects(call(), { code: 'UNSUPPORTED', message: new RegExp(`^${what} metadata.version 20`) })

  const handler = t.mock.fn(async () => {})
  handler.mock.mockImplementationOnce(() => Promise.reject(new Error('no')))
  app.worker('mails', handler, { metrics: { maxDataPoints: 10 } })
  await until('the job has failed', () => job.isFailed())
  await job.retry()
  await until('the job has completed', () => job.isCompleted())
  assert.equal((await queue.getMetrics('completed')).meta.count, 1)
})
