// Whether a queue is shown as one of BullMQ.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as bullmq from 'bullmq'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { Application } from '../bullmq/application.ts'
import { runDmq } from '../harness/cli.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { PATIENTLY } from '../queue-client/scene.ts'
import { DeliveryScene } from './delivery-scene.ts'

test("a queue stays BullMQ's or not, whatever its attempts are, also if it is older than the mark", async t => {
  await using cluster = await InnerCluster.start()
  const scene = new DeliveryScene(cluster)
  const options = { urls: cluster.storage.map(({ url }) => url), timeoutMs: PATIENTLY.withinMs }
  await using connection = connect(options)
  const app = new Application(bullmq, dmqBackend(options))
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
    await connection.createQueue(`${age}-few`)
    await connection.createQueue(`${age}-many`, { attempts: 100 })
  }

  await createAll('old')
  for (const name of ['shop--old', 'old-few', 'old-many'])
    await scene.configure(name, { 'dmq.share.bullmq': null as never })
  assert.equal(await shown('old-many'), 'old-many', 'without the mark it can only be guessed')
  await createAll('new')
  await connection.createQueue('old-many', { attempts: 100 })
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

  await connection.createQueue('repeated', { attempts: 100 })
  await dmq('queue', 'create', 'repeated')
  assert.equal(await shown('repeated'), false)

  // This is how an administrator creates a queue for BullMQ.
  const told = await dmq('queue', 'create', 'by-hand', '--attempts', '100')
  assert.equal(await shown('by-hand'), 'by-hand')
  await dmq(.../If it is none: dmq (.*)/.exec(told)![1]!.split(' '))
  assert.equal(await shown('by-hand'), false)
})
