// What the leaders of a flow's queues tell each other, when messages come late, twice or never, and leaders change.

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { until } from '../../harness/until.ts'
import { UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { NotNow } from '../../src/storage-node/delivery/schedule/not-now.ts'
import { sharedScene } from './delivery-scene.ts'
import { directQueueIn } from './direct-scene.ts'

const FLOW_LISTS = ['links', 'reports', 'orders', 'parts', 'unborn'] as const

describe('the messages of a flow', () => {
  const shared = sharedScene(1)
  let flows = 0

  async function newFlow(settings = {}) {
    const [above, below] = ['above', 'below'].map(name => `${name}-${++flows}`) as [string, string]
    const [upper, lower] = await Promise.all(
      [above, below].map(name => directQueueIn(shared.scene, name, settings)),
    )
    const child = (id: string, value = id) => ({ queue: below, id, value, keepCompleted: { count: 0 } })
    const rowsOf = (queue: typeof upper) =>
      FLOW_LISTS.reduce((sum, list) => sum + queue!.tracked().store.table.count(list), 0)
    return {
      above,
      below,
      upper: upper!,
      lower: lower!,
      child,
      rowsOf,
      add: (...descendants: object[]) =>
        upper!.change([{ add: { id: 'p', value: 'p', descendants: descendants as never } }]),
      runChild: async () => shared.scene.accept(below, await shared.scene.take(below, 1)),
      untilTidy: () => until('no row of the flow is left', async () => rowsOf(upper) + rowsOf(lower) === 0),
    }
  }

  /** Has `fate` decide on each request with items. `send` passes it on. */
  function intercept(t: TestContext, fate: (request: any, send: () => Promise<any>) => unknown) {
    const { tracked } = shared.scene.cluster.nodes.running[0]!.jobs
    const { carryFlows } = tracked
    return t.mock.method(tracked, 'carryFlows', (schedule: any, request: any) => {
      const send = () => carryFlows(schedule, request)
      return request.items.length === 0 ? send() : fate(request, send)
    })
  }

  const bounce = async (...queues: string[]) => {
    await shared.scene.bounce(
      shared.scene.cluster.nodes.running[0]!.broker.clusterView.brokerId,
      queues.map(name => `${name}.scheduled`),
    )
    for (const queue of queues) await shared.scene.describe(queue)
  }

  test('an add that arrives after a later one does not bring back a child that is gone', async t => {
    const { upper, lower, add, child, runChild, untilTidy } = await newFlow()
    let late: (() => Promise<any>) | undefined
    intercept(t, (_, send) => {
      if (late !== undefined) return send()
      late = send
      return UNKNOWN
    })
    await add(child('c'))
    await runChild()
    await upper.until({ p: 'waiting' })
    await upper.change([{ remove: { id: 'p' } }])
    await untilTidy()
    assert.equal((await late!()).results, null)
    assert.deepEqual(await lower.states('c'), [undefined])
  })

  test('a report waits while its link is not confirmed, and counts as its job for the add that is repeated', async t => {
    const { upper, lower, add, child, runChild } = await newFlow()
    const results: unknown[] = []
    let losesResponses = true
    intercept(t, async ({ about }, send) => {
      const response = await send()
      if (about === 'reports') results.push(...response.results)
      return about === 'links' && losesResponses ? UNKNOWN : response
    })
    await add(child('c'))
    await runChild()
    await until('the report was sent', async () => results.length > 0)
    assert.deepEqual([results[0], await upper.states('p')], ['later', ['delayed']])
    losesResponses = false
    await upper.until({ p: 'waiting' })
    assert.deepEqual(
      [await lower.states('c'), (await lower.read({})).counts.completedTotal],
      [[undefined], 1],
    )
  })

  test('the response to a report does not delete a later report of its child', async t => {
    const { above, below, upper, lower, add, child } = await newFlow()
    await add({ ...child('c'), ifFailed: 'wait' })
    const heard = Promise.withResolvers<void>()
    const released = Promise.withResolvers<void>()
    intercept(t, async ({ about }, send) => {
      const response = await send()
      if (about === 'reports') heard.resolve()
      if (about === 'reports') await released.promise
      return response
    })
    const [job] = await shared.scene.take(below, 1)
    await shared.scene.acknowledge(below, { reject: [{ receipt: job!.receipt, reason: 'no' }] })
    await heard.promise
    await lower.change([{ move: { id: 'c' } }])
    await shared.scene.accept(below, await shared.scene.take(below, 1))
    released.resolve()
    await upper.until({ p: 'waiting' })
    assert.equal((await shared.scene.take(above, 1))[0]!.status!.children!.completed, 1)
  })

  test('a new leader sends the open links again, and the child of a report that was lost reports again', async t => {
    const { above, below, upper, add, child, runChild } = await newFlow()
    await add({ ...child('kept'), keepCompleted: undefined }, child('gone'))
    // As if the parent's schedule were restored to a time before the reports.
    const lost: unknown[] = []
    intercept(t, ({ about, items }, send) =>
      about === 'reports' && lost.push(...items) ? { session: '', results: items.map(() => 'done') } : send(),
    )
    await runChild()
    await runChild()
    await until('both reports are lost', async () => lost.length === 2)
    await until(
      'and are forgotten',
      async () => (await shared.scene.describe(below)).ofStatuses!.flows === undefined,
    )
    await bounce(above, below)
    const again = await shared.scene.take(below, 1)
    assert.deepEqual([again[0]!.value, await upper.states('p')], ['gone', ['delayed']])
    await shared.scene.accept(below, again)
    await upper.until({ p: 'waiting' })
  })

  test('a leader that cannot prove that it leads takes no session from another', async t => {
    const { upper, lower, add, child } = await newFlow()
    await upper.add('first')
    const { store } = upper.tracked()
    const confirmed = store.confirmed.bind(store)
    let proofs = 0
    const proving = t.mock.method(store, 'confirmed', (since: number) =>
      since === store.schedule.held.end && ++proofs ? Promise.reject(new NotNow()) : confirmed(since),
    )
    await add(child('c'))
    await until('it has tried twice', async () => proofs >= 2)
    assert.deepEqual(await lower.states('c'), [undefined])
    proving.mock.restore()
    await lower.until({ c: 'waiting' })
  })

  test('the children of a parent that is removed before they were sent still run, once', async t => {
    const { upper, lower, add, child, runChild, untilTidy } = await newFlow()
    const cut = intercept(t, () => UNKNOWN)
    await add(child('c'))
    await upper.change([{ remove: { id: 'p' } }])
    await until('the order is carried out', async () => upper.tracked().store.table.count('orders') === 0)
    cut.mock.restore()
    await runChild()
    await untilTidy()
    assert.equal((await lower.read({})).counts.completedTotal, 1)
  })

  test('a crash between the links of a large flow and its root leaves nothing', async () => {
    const { above, below, upper, lower, child, rowsOf, untilTidy } = await newFlow()
    await upper.add('first')
    const { flows } = upper.tracked()
    const descendants = Array.from({ length: 8 }, (_, i) => child(`c${i}`, 'x'.repeat(200_000)))
    const stored = Promise.withResolvers<void>()
    const parent = () => ({ id: 'p', key: undefined, bullmqQueue: undefined, children: undefined })
    void flows.staging.with({ descendants, parent }, () => new Promise(() => stored.resolve()))
    await stored.promise
    await upper.tracked().store.schedule.committed()
    assert.ok(rowsOf(upper) > descendants.length)
    await bounce(above, below)
    await until('the leader is there', async () => upper.read({}).catch(() => null))
    await untilTidy()
    assert.equal((await lower.read({})).counts.waiting, 0)
  })

  test('a large flow whose root is a duplicate leaves nothing', async () => {
    const { upper, lower, add, child, rowsOf } = await newFlow()
    await upper.add('p')
    const [result] = await add(...Array.from({ length: 500 }, (_, i) => child(`c${i}`)))
    assert.deepEqual([result.duplicateOf, rowsOf(upper), (await lower.read({})).counts.waiting], ['id', 0, 0])
  })

  test('the dead letter of a parent does not run it without its children when its status is gone', async () => {
    const { above, below, upper, add, child } = await newFlow({ historyMs: 1 })
    await add(child('c'))
    const [job] = await shared.scene.take(below, 1)
    await shared.scene.acknowledge(below, { reject: [{ receipt: job!.receipt, reason: 'no' }] })
    await shared.scene.untilDead(above, 1)
    await shared.scene.advance(120_000)
    await upper.until({ p: undefined })
    const { unusable, reopened } = await shared.scene.write('POST', `/queues/${above}/redrive`, {})
    assert.deepEqual([unusable, reopened], [1, 0])
  })
})
