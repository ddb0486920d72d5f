// Dead flows can be retried, and their jobs stay the same jobs.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { WaitFor } from '../../packages/dmq-queue/src/handler-errors.ts'
import { type Queue, Reject } from '../../packages/dmq-queue/src/index.ts'
import { isDeadLetterHeader } from '../../src/shared/protocol/kafka/dead-letter.ts'
import { until } from '../harness/until.ts'
import { flowScene, untilPhase } from './flow-scene.ts'
import { QUIETLY } from './scene.ts'

const { shared, dmq, describe, newQueues, untilDead } = flowScene()

test('a child that is added again keeps its runId, and that of a flow which is sent anew has another', async () => {
  const [imports, rows] = await newQueues()
  const runIds: string[] = []
  imports.work(() => {})
  rows.work(({ runId }) => runIds.push(runId) === 1 && Promise.reject(new Reject('a bug')), QUIETLY)
  const send = () => imports.send(0, { id: 'p', children: [{ queue: rows, id: 'c', value: 1 }] })
  await send()
  await untilPhase(imports, 'p', 'dead')
  await rows.remove('c')
  await imports.retry('p')
  await imports.result('p')
  await imports.result(await send())
  assert.deepEqual(
    runIds.map(one => one === runIds[0]),
    [true, true, false],
  )
})

test('the next run of cron leaves a dead flow, which a redrive runs under its own id and runId', async () => {
  const [billing, invoices] = await newQueues()
  const closed: string[][] = []
  let first: string | undefined
  let isFixed = false
  invoices.work(
    ({ value }) => (value === first && !isFixed ? Promise.reject(new Reject('a bug')) : 'sent'),
    QUIETLY,
  )
  billing.work(async job => {
    first ??= job.runId
    if (job.waits === 0) throw new WaitFor([{ queue: invoices, value: job.runId }])
    closed.push([job.id, job.runId, `${(await job.children())[0]!.result}`])
  })
  await billing.repeat('hourly', {}, { every: '1h' })
  await shared.scene.cluster.advance(3_600_000)
  await untilDead(billing, 1)
  await shared.scene.cluster.advance(3_600_000)
  await untilPhase(billing, 'hourly', 'completed')
  await billing.stopRepeating('hourly')

  isFixed = true
  await dmq('queue', 'redrive', invoices.name)
  // Runs are not counted: there is one more if a full hour strikes during the test.
  await until('the child has succeeded', async () => {
    const done = await Array.fromAsync(invoices.jobs({ state: 'completed' }))
    return done.some(({ value }) => value === first)
  })
  assert.equal(await dmq('queue', 'redrive', billing.name), '1 job redriven\n')
  const ofFirst = () => closed.filter(([, runId]) => runId === first)
  await until('the dead run has ended', async () => ofFirst().length > 0)
  assert.deepEqual(ofFirst(), [['hourly', first, 'sent']])
  await untilDead(billing, 0)
})

/** Lets the flow `p` die by its child `c`, and resolves with a function that sends it again. */
async function deadFlow(upper: Queue<any>, lower: Queue<any>) {
  const send = (value: string) => upper.send(value, { id: 'p', children: [{ queue: lower, id: 'c', value }] })
  const worker = lower.work(() => Promise.reject(new Reject('a bug')), QUIETLY)
  await send('old')
  for (const queue of [upper, lower]) await untilDead(queue, 1)
  await worker.stop()
  return () => send('new')
}

test('a dead flow whose ids are sent again stays whole, and a redrive runs it beside the new one', async () => {
  const [upper, lower] = await newQueues()
  const sendAgain = await deadFlow(upper, lower)
  const old = { runId: (await upper.job('p'))!.runId! }
  await sendAgain()
  for (const queue of [upper, lower]) assert.equal((await queue.counts()).dead, 1)
  assert.equal(await dmq('queue', 'redrive', upper.name), '1 job redriven\n')
  lower.work(({ value }) => value)
  upper.work(async job => (await job.children())[0]!.result)
  assert.deepEqual([await upper.result('p'), await upper.result(old)], ['new', 'old'])
})

async function writeBack({ name }: Queue<any>, isKept = (_header: string) => true) {
  const { cluster } = shared.scene
  for (const { key, value, headers } of await cluster.records(`dlq.${name}`))
    await cluster.produce(name, {
      key,
      value,
      headers: Object.fromEntries(Object.entries(headers).filter(([one]) => isKept(one))),
    })
}

for (const [what, isKept] of [
  ['all its headers', undefined],
  ['the headers of its job', (name: string) => !isDeadLetterHeader({ name })],
] as const)
  test(`a dead letter that is written back with ${what} is a new event, and its job stays dead`, async () => {
    const [queue] = await newQueues()
    const runIds: string[] = []
    queue.work(({ runId }) => runIds.push(runId) === 1 && Promise.reject(new Reject('a bug')), QUIETLY)
    const id = await queue.send(1)
    await untilDead(queue, 1)
    await writeBack(queue, isKept)
    await until('it has run again', async () => (await queue.counts()).completed === 1)
    assert.deepEqual([runIds.slice(1), (await queue.job(id))!.phase], [['0-0'], 'dead'])
  })

test('a dead letter that is written back and dies too is redriven beside its original', async () => {
  const [queue] = await newQueues()
  const worker = queue.work(() => Promise.reject(new Reject('a bug')), QUIETLY)
  await queue.send(1)
  await untilDead(queue, 1)
  await writeBack(queue)
  await untilDead(queue, 2)
  await worker.stop()
  await dmq('queue', 'redrive', queue.name)
  await untilDead(queue, 0)
  assert.equal((await queue.jobs({ state: 'available' })).length, 2)
})

test('the children of a deleted queue are no finding, and what they had to tell it goes after a day', async () => {
  const [upper, lower] = await newQueues()
  await upper.send(0, { children: [{ queue: lower, id: 'c', value: 1 }] })
  await untilPhase(lower, 'c', 'available')
  await dmq('queue', 'delete', upper.name, '--yes')
  lower.work(() => {})
  await lower.result('c')
  await until('nothing is said to wait', async () =>
    /nothing holds it up/.test(await dmq('explain', 'queue', lower.name)),
  )
  await until('the report is gone', async () => {
    await shared.scene.cluster.advance(86_400_000)
    return (await describe(lower)).ofStatuses.flows === undefined
  })
})
