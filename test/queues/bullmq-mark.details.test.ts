// Whether a queue is shown as one of BullMQ.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as bullmq from 'bullmq'
import { runDmq } from '../../harness/cli.ts'
import { copy } from '../../harness/copying.ts'
import { InnerCluster } from '../../harness/inner-cluster.ts'
import { dmqBackend } from '../../src/clients/bullmq-backend/index.ts'
import { connect } from '../../src/clients/queue-library/index.ts'
import { Application } from '../bullmq/application.ts'
import { PATIENTLY, Scene } from '../queue-client/scene.ts'
import { DeliveryScene } from './delivery-scene.ts'

test("a queue stays BullMQ's or not, whatever its attempts are, also if it is older than the mark", async t => {
  await using cluster = await InnerCluster.start(1, {}, { level: 20 })
  const scene = new DeliveryScene(cluster)
  const options = { urls: cluster.storage.map(({ url }) => url), timeoutMs: PATIENTLY.withinMs }
  await using connection = connect(options)
  const app = new Application(bullmq, dmqBackend({ ...options, newQueues: { direct: true } }))
  t.after(() => app.close())
  const dmq = async (...args: string[]) => {
    const { code, out, err } = await runDmq(cluster.url, '', [...args, '--timeout', '120s'])
    assert.equal(code, 0, err)
    return out
  }
  const shown = async (name: string) => {
    await scene.known(Promise.resolve())
    const { isBullmq, displayName } = await scene.describe(name)
    return isBullmq && displayName
  }
  const createAll = async (age: string) => {
    await app.queue(age, { prefix: 'shop' }).add('welcome', {})
    await connection.createQueue(`${age}-few`, { direct: true })
    await connection.createQueue(`${age}-many`, { direct: true, attempts: 100 })
  }

  await createAll('old')
  assert.equal(await shown('old-many'), 'old-many', 'below level 21 it can only be guessed')
  await dmq('features', 'upgrade')
  await createAll('new')
  await connection.createQueue('old-many', { direct: true, attempts: 100 })
  for (const age of ['old', 'new']) {
    await dmq('queue', 'create', `shop--${age}`, '--attempts', '20')
    await dmq('queue', 'create', `${age}-few`, '--attempts', '100')
    assert.deepEqual(
      [await shown(`shop--${age}`), await shown(`${age}-few`), await shown(`${age}-many`)],
      [`shop:${age}`, false, false],
    )
  }
  await scene.configure('shop--new', { 'share.delivery.count.limit': '7' })
  await connection.createQueue('shop--new', { attempts: 100 })
  assert.equal(await shown('shop--new'), 'shop:new')

  await connection.createQueue('switched', { attempts: 100 })
  await dmq('queue', 'create', 'switched', '--direct')
  assert.equal(await shown('switched'), false)

  // This is how an administrator creates a queue for BullMQ.
  const told = await dmq('queue', 'create', 'by-hand', '--direct', '--attempts', '100')
  assert.equal(await shown('by-hand'), 'by-hand')
  await dmq(.../If it is none: dmq (.*)/.exec(told)![1]!.split(' '))
  assert.equal(await shown('by-hand'), false)
})

test('a copy into a cluster below level 21 leaves the mark out, and says so', async () => {
  await using source = await InnerCluster.start(1)
  await using target = await InnerCluster.start(1, {}, { level: 20 })
  await source.dmq('queue', 'create', 'mails', '--direct', '--attempts', '7')
  await using connection = connect({ urls: source.storage[0]!.url, timeoutMs: PATIENTLY.withinMs })
  await connection.queue('mails').send(1)
  assert.match(
    await copy(`--from kafka://localhost:${source.kafkaPorts[0]} --to ${target.url} --finish`),
    /dmq\.share\.bullmq=false is left out/,
  )
  const { settings } = await new DeliveryScene(target).describe('mails')
  assert.deepEqual([settings!.direct, settings!.attempts], [true, 7])
})

test('a node that does not know the mark still creates a queue with 100 attempts', async () => {
  await using scene = await Scene.start()
  const relay = await scene.relay()
  // As a node of 0.7 does, this one refuses the request for a field that it does not know.
  relay.fate = exchange => {
    const answer = exchange.answer?.replace('wasOther', 'isBullmq')
    Object.assign(exchange, { body: exchange.body.replace('isBullmq', 'wasOther'), answer })
    return 'pass'
  }
  await scene.connect({ urls: relay.url }).createQueue('mails', { direct: true, attempts: 100 })
  assert.deepEqual(
    relay.bodiesOf('/queues').map(body => [body.attempts, 'wasOther' in body]),
    [
      [100, true],
      [100, false],
    ],
  )
})
