// A cancelled flow stays cancelled, and no command lets a parent begin without its children.

import assert from 'node:assert/strict'
import { createRequire } from 'node:module'
import { type TestContext, test } from 'node:test'
import { dmqBackend } from '../../packages/dmq-bullmq/src/index.ts'
import { type Queue, Reject } from '../../packages/dmq-queue/src/index.ts'
import { Application } from '../bullmq/application.ts'
import { until } from '../harness/until.ts'
import { flowScene, phaseOf, untilPhase, untilStates } from './flow-scene.ts'
import { PATIENTLY, QUIETLY } from './scene.ts'

const { shared, dmq, describe, newQueues, untilDead } = flowScene()
const bullmq = createRequire(import.meta.url)('bullmq')
const failing = () => Promise.reject(new Reject('a bug'))
const resultsOf = async (job: any) => (await job.children()).map(({ result }: any) => result)

/** Adds the parent `p` through BullMQ, with a child for each set of options. */
async function bullmqFlow(t: TestContext, upper: Queue<any>, lower: Queue<any>, options: object[]) {
  const app = new Application(
    bullmq,
    dmqBackend({ urls: shared.scene.cluster.urls, timeoutMs: PATIENTLY.withinMs }),
  )
  t.after(() => app.close())
  const children = options.map((opts, data) => ({
    queueName: lower.name,
    name: 'part',
    data,
    opts: { jobId: `c${data}`, ...opts },
  }))
  await app.flows().add({ queueName: upper.name, name: 'total', data: {}, opts: { jobId: 'p' }, children })
  await untilPhase(lower, `c${options.length - 1}`, 'available')
  return app
}

test('a cancelled flow is dead and marked, is no finding, and only a retry by its id runs it', async () => {
  const [orders, steps] = await newQueues()
  await orders.send(0, { id: 'p', children: [1, 2].map(value => ({ queue: steps, value })) })
  await orders.cancelFlow('p')
  await untilStates(orders, 'p', ['failed', 'failed'])
  const { dead, ofStatuses } = await describe(orders)
  assert.deepEqual([dead, ofStatuses.cancelled, (await orders.job('p'))!.isCancelled], [1, 1, true])
  assert.match(await dmq('explain', 'queue', orders.name), /nothing holds it up/)
  assert.match(await dmq('queue', 'redrive', orders.name), /^0 jobs redriven\n1 cancelled job left out/)
  for (const more of [[], ['--dry-run']])
    assert.match(
      await dmq('job', 'retry', orders.name, '--state', 'dead', ...more),
      /^0 jobs .*\n1 cancelled job left out/,
    )
  assert.equal(await phaseOf(orders, 'p'), 'dead')

  await orders.retry('p')
  steps.work(({ value }) => value)
  orders.work(resultsOf)
  assert.deepEqual(await orders.result('p'), [1, 2])
})

test('a flow that is cancelled after it has failed is in no redrive, nor is its dead child', async () => {
  const [orders, steps] = await newQueues()
  const worker = steps.work(failing, QUIETLY)
  await orders.send(0, { id: 'p', children: [{ queue: steps, id: 'c', value: 1 }] })
  for (const queue of [orders, steps]) await untilDead(queue, 1)
  await worker.stop()
  await orders.cancelFlow('p')
  await until('the child is cancelled', async () => (await steps.job('c'))!.isCancelled)
  for (const queue of [steps, orders]) {
    await untilDead(queue, 1)
    assert.match(await dmq('queue', 'redrive', queue.name), /^0 jobs redriven\n1 cancelled job left out/)
  }
  await orders.retry('p')
  await untilPhase(steps, 'c', 'available')
})

test('a handler that fails with the reason of a cancel has not cancelled its job', async () => {
  const [queue] = await newQueues()
  const worker = queue.work(() => Promise.reject(new Reject('its flow was cancelled')), QUIETLY)
  await queue.send(0)
  await untilDead(queue, 1)
  await worker.stop()
  assert.equal(await dmq('queue', 'redrive', queue.name), '1 job redriven\n')
})

test("a cancelled parent of BullMQ is left by retryJobs, and BullMQ's retry of it adds all its children again", async t => {
  const [totals, parts] = await newQueues()
  const app = await bullmqFlow(t, totals, parts, [
    {},
    { failParentOnFailure: true },
    { removeDependencyOnFailure: true },
  ])
  await totals.cancelFlow('p')
  await untilStates(totals, 'p', ['failed', 'failed', 'failed'])
  const queue = app.queue(totals.name)
  await queue.retryJobs()
  assert.equal(await phaseOf(totals, 'p'), 'dead')
  await (await queue.getJob('p')).retry()
  totals.work(resultsOf)
  parts.work(({ value }) => value)
  assert.deepEqual(await totals.result('p'), [0, 1, 2])
})

test("a child of BullMQ that DMQ's commands remove or purge has failed, so its parent waits", async t => {
  const [totals, parts] = await newQueues()
  await bullmqFlow(t, totals, parts, [{}, {}])
  await parts.remove('c0')
  await parts.purge()
  await untilStates(totals, 'p', ['failed', 'failed'])
  assert.equal(await phaseOf(totals, 'p'), 'blocked')
})

test('a delayed child of BullMQ that a sender cancels has failed, so its parent waits', async t => {
  const [totals, parts] = await newQueues()
  await bullmqFlow(t, totals, parts, [{ delay: 3_600_000 }, {}])
  parts.work(() => 'done')
  await parts.result('c1')
  await parts.cancel('c0')
  await untilStates(totals, 'p', ['failed', 'completed'])
  assert.equal(await phaseOf(totals, 'p'), 'blocked')
})

test('a worker of dmq-queue does not begin a parent of BullMQ that a child has failed', async t => {
  const [orders, payments] = await newQueues()
  await bullmqFlow(t, orders, payments, [{ failParentOnFailure: true }])
  let runs = 0
  orders.work(() => ++runs)
  payments.work(failing, QUIETLY)
  await untilPhase(orders, 'p', 'dead')
  assert.equal(runs, 0)
  assert.match((await orders.job('p'))!.reason!, /its child "c0" .* has failed/)
})

test('a worker of dmq-queue completes a parent of BullMQ that is to run beside its open children', async t => {
  const [orders, payments] = await newQueues()
  await bullmqFlow(t, orders, payments, [{ delay: 3_600_000 }, { continueParentOnFailure: true }])
  orders.work(() => 'cleaned up')
  payments.work(failing, QUIETLY)
  assert.equal(await orders.result('p'), 'cleaned up')
})
