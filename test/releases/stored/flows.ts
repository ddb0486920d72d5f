import assert from 'node:assert/strict'
import * as bullmq from 'bullmq'
import { dmqBackend } from '../../../packages/dmq-bullmq/src/index.ts'
import { type NewChild, Reject, WaitFor } from '../../../packages/dmq-queue/src/index.ts'
import { JOBS_HAVE_CHILDREN } from '../../../src/shared/metadata/features.ts'
import { Application } from '../../bullmq/application.ts'
import { until, within } from '../../harness/until.ts'
import { DIRECT, jobsOf, QUIETLY, reaches, withDeadJobs } from './direct-jobs.ts'
import { configsOf, connectTo, take } from './jobs.ts'
import type { Scene, Subject } from './scene.ts'
import { errorOf } from './tracked-jobs.ts'

const ROOTS = ['completed', 'dead', 'patient', 'ignoring', 'growing', 'cancelled', 'waiting', 'released']

/** Its value tells the first worker what to do with it. */
function child(id: string, value: 'succeeds' | 'fails' | 'later', options: Partial<NewChild> = {}): NewChild {
  return { queue: 'transfers', id, value, ...options }
}

/** The queue has one cancelled job, which a bulk retry leaves out. */
async function staysCancelled(scene: Scene, queue: string): Promise<void> {
  await until('it is counted', async () => (await scene.get(`/queues/${queue}`)).ofStatuses?.cancelled === 1)
  assert.match(
    await scene.dmq('job', 'retry', queue, '--state', 'dead', '--reason', 'cancelled', '--timeout', '2m'),
    /^0 jobs .*\n1 cancelled job left out/,
  )
}

/** Flows in every state: completed, dead, cancelled, released, and waiting for each kind of child. */
export const flows: Subject = {
  name: 'flows',
  since: JOBS_HAVE_CHILDREN,
  async write(scene) {
    await using connection = connectTo(scene)
    const payouts = await connection.createQueue<string>('payouts', DIRECT)
    const transfers = await connection.createQueue<string>('transfers', DIRECT)
    const send = (id: string, ...children: NewChild[]) => payouts.send(id, { id, key: 'ada', children })
    const parents = payouts.work(async job => {
      if (job.id !== 'growing') return (await job.children()).map(({ state }) => state)
      throw new WaitFor([child('added', 'later', { delay: '300d' })])
    }, QUIETLY)
    const children = transfers.work(async job => {
      await job.log(job.runId)
      if (job.value === 'fails') throw new Reject('no such account')
      return `paid ${job.id}`
    }, QUIETLY)

    await send('completed', child('a', 'succeeds', { children: [child('a1', 'succeeds')] }))
    await send('dead', child('b', 'succeeds'), child('c', 'fails'))
    await send('patient', child('d', 'fails', { ifFailed: 'wait' }))
    await send('ignoring', child('e', 'fails', { ifFailed: 'ignore' }))
    await send('growing')
    const later = (id: string) => child(id, 'later', { delay: '300d' })
    await send(
      'cancelled',
      child('f', 'succeeds'),
      child('g', 'later', { children: [later('g1')] }),
      later('h'),
    )
    for (const id of ['completed', 'ignoring']) await reaches(payouts, id, 'completed')
    await reaches(payouts, 'dead', 'dead')
    await reaches(transfers, 'd', 'dead')
    for (const id of ['added', 'g1', 'h']) await reaches(transfers, id, 'scheduled')
    await until('the parent has heard of its child', async () => {
      return (await payouts.children('cancelled'))[0]!.state === 'completed'
    })
    assert.equal(await payouts.cancelFlow('cancelled'), true)
    await reaches(payouts, 'cancelled', 'dead')
    for (const id of ['g1', 'h']) await until(`${id} is gone`, async () => (await transfers.job(id)) === null)

    await parents.stop()
    await send('released', child('i', 'succeeds'))
    await reaches(payouts, 'released', 'available')
    await children.stop()
    await send('waiting', child('running', 'later'), child('available', 'later'))
    await reaches(transfers, 'available', 'available')
    await take(scene, 'transfers', 1)
  },
  async read(scene) {
    await using connection = connectTo(scene)
    const payouts = connection.queue<string>('payouts')
    const trees: Record<string, unknown> = {}
    for (const id of ROOTS) trees[id] = { jobs: await payouts.flow(id), children: await payouts.children(id) }
    return {
      trees,
      parents: await jobsOf(payouts),
      children: await jobsOf(connection.queue('transfers')),
      dead: await scene.get('/queues/payouts/letters'),
      configs: await configsOf(scene, 'payouts', 'transfers'),
    }
  },
  comparable: withDeadJobs,
  async use(scene) {
    await using connection = connectTo(scene)
    const payouts = connection.queue<string>('payouts')
    const transfers = connection.queue<string>('transfers')
    const resultOf = (id: string) => within(`the result of ${id}`, payouts.result(id))
    const runNow = async (id: string): Promise<void> => {
      await reaches(transfers, id, 'scheduled')
      assert.equal(await transfers.retry(id), true)
    }
    const ran: string[] = []
    payouts.work(async job => (await job.children()).map(({ result }) => result))
    transfers.work(async job => {
      ran.push(job.id)
      await job.log(job.runId)
      return `paid ${job.id} late`
    })
    assert.deepEqual(await resultOf('released'), ['paid i'])

    assert.equal(await payouts.retry('dead'), true)
    await reaches(payouts, 'dead', 'completed')
    assert.deepEqual(await resultOf('dead'), ['paid b', 'paid c late'])
    const [first, second] = await transfers.log('c')
    assert.equal(second, first, 'the child keeps its runId')

    assert.equal(await transfers.retry('d'), true)
    assert.deepEqual(await resultOf('patient'), ['paid d late'])
    await runNow('added')
    assert.deepEqual(await resultOf('growing'), ['paid added late'])

    for (const queue of ['payouts', 'transfers']) await staysCancelled(scene, queue)
    assert.equal((await payouts.job('cancelled'))!.isCancelled, true)
    assert.equal(await payouts.retry('cancelled'), true)
    for (const id of ['g1', 'h']) await runNow(id)
    await reaches(payouts, 'cancelled', 'completed')
    assert.deepEqual(await resultOf('cancelled'), ['paid f', 'paid g late', 'paid h late'])

    assert.equal(await transfers.remove('running'), true)
    await reaches(payouts, 'waiting', 'dead')
    assert.deepEqual(ran.sort(), ['added', 'available', 'c', 'd', 'g', 'g1', 'h'])
  },
}

function open(scene: Scene) {
  const backend = dmqBackend({ urls: scene.storage.url, timeoutMs: 150_000, newQueues: { direct: true } })
  const app = new Application(bullmq, backend)
  return Object.assign(app, { [Symbol.asyncDispose]: () => app.close() })
}

async function becomes(queue: bullmq.Queue, id: string, state: string): Promise<void> {
  await until(`${id} is ${state}`, async () => (await queue.getJobState(id)) === state)
}

/** Flows of BullMQ in direct queues: completed, failed by a child, cancelled, and waiting. */
export const bullMqFlows: Subject = {
  name: 'flows of BullMQ',
  since: JOBS_HAVE_CHILDREN,
  async write(scene) {
    await using app = open(scene)
    const [orders, parcels] = [app.queue('orders'), app.queue('parcels')]
    const producer: bullmq.FlowProducer = app.flows()
    const add = (id: string, options: bullmq.JobsOptions = {}) =>
      producer.add({
        name: id,
        queueName: 'orders',
        opts: { jobId: id },
        children: [{ name: id, queueName: 'parcels', opts: { jobId: `of-${id}`, ...options } }],
      })
    const workers = [
      app.worker('orders', async (job: bullmq.Job) => Object.values(await job.getChildrenValues())),
      app.worker('parcels', async ({ name }: bullmq.Job) => {
        if (name === 'failed') throw errorOf('lost')
        return 'shipped'
      }),
    ]
    // BullMQ fails the parent with an error of its own, whose stack would put the paths of this clone into the release's files.
    const { stackTraceLimit } = Error
    Error.stackTraceLimit = 0
    await add('completed')
    await add('failed', { failParentOnFailure: true })
    for (const id of ['completed', 'failed']) await becomes(orders, id, id)
    Error.stackTraceLimit = stackTraceLimit
    for (const worker of workers) await worker.close()

    for (const id of ['waiting', 'cancelled']) {
      await add(id)
      await becomes(parcels, `of-${id}`, 'waiting')
    }
    await scene.dmq('job', 'cancel-flow', 'orders', 'cancelled', '--timeout', '2m')
    await becomes(orders, 'cancelled', 'failed')
    await becomes(parcels, 'of-cancelled', 'unknown')
  },
  async read(scene) {
    await using app = open(scene)
    const orders: bullmq.Queue = app.queue('orders', { skipMetasUpdate: true })
    const jobs: Record<string, unknown> = {}
    for (const id of ['completed', 'failed', 'waiting', 'cancelled']) {
      const job = (await orders.getJob(id))!
      const { returnvalue, failedReason } = job
      jobs[id] = { state: await job.getState(), returnvalue, failedReason, of: await job.getDependencies() }
    }
    return { jobs, configs: await configsOf(scene, 'orders', 'parcels') }
  },
  async use(scene) {
    await using app = open(scene)
    const orders: bullmq.Queue = app.queue('orders')
    app.worker('orders', async (job: bullmq.Job) => Object.values(await job.getChildrenValues()))
    app.worker('parcels', async () => 'shipped late')
    await becomes(orders, 'waiting', 'completed')
    assert.deepEqual((await orders.getJob('waiting'))!.returnvalue, ['shipped late'])

    await staysCancelled(scene, 'orders')
    const cancelled = (await orders.getJob('cancelled'))!
    // Release 0.7 has dropped the link in its cancel.
    if ((await cancelled.getDependenciesCount()).unprocessed === 0)
      return assert.rejects(cancelled.retry(), /has not kept its children/)
    await cancelled.retry()
    await becomes(orders, 'cancelled', 'completed')
    assert.deepEqual((await orders.getJob('cancelled'))!.returnvalue, ['shipped late'])
  },
}
