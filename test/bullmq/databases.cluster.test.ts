import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as bullmq from 'bullmq'
import { databaseOf } from '../../packages/dmq-bullmq/src/database.ts'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import { Application } from './application.ts'

test('the database is found in options, in a URL and in a client', () => {
  const connections = [
    undefined,
    {},
    { db: 1 },
    { db: '2' },
    { url: 'redis://cache:6379/3' },
    { url: 'redis://cache?db=4' },
    { options: { db: 5 } },
    { options: { database: 6 } },
  ]
  assert.deepEqual(connections.map(databaseOf), [0, 0, 1, 2, 3, 4, 5, 6])
})

test('a queue serves the database that came first, also if two come at once, and a prefix keeps them apart', async t => {
  const cluster = await startCluster()
  const [one, other] = [0, 1].map(
    db => new Application(bullmq, dmqBackend({ urls: cluster.urls }), { connection: { db } }),
  )
  t.after(async () => {
    for (const application of [one, other]) await application!.close()
    await cluster.stop()
  })
  await one!.queue('mails').add('mail', 'production')
  await assert.rejects(
    other!.queue('mails').add('mail', 'staging'),
    /connection\.db is 1, .* with database 0.* prefix/,
  )
  await assert.rejects(other!.worker('mails', null).getNextJob('token'), /connection\.db is 1/)
  await assert.rejects(
    other!
      .flows()
      .add({ name: 'parent', queueName: 'digests', children: [{ name: 'child', queueName: 'mails' }] }),
    /connection\.db is 1/,
  )
  await other!.queue('mails', { prefix: 'staging' }).add('mail', 'staging')
  assert.equal(await one!.queue('mails').getWaitingCount(), 1)

  const both = await Promise.allSettled(
    [one, other].map(application => application!.queue('new').add('job', {})),
  )
  assert.deepEqual(both.map(({ status }) => status).sort(), ['fulfilled', 'rejected'])
})
