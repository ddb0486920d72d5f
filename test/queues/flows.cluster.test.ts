// What the leaders of a flow's queues tell each other, when messages come late, twice or never, and leaders change.

import assert from 'node:assert/strict'
import { describe, type TestContext, test } from 'node:test'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { UNKNOWN } from '../../src/storage-node/broker/peer-client.ts'
import { NotLeaderOrNotReady } from '../../src/storage-node/jobs/log/not-ready.ts'
import { until } from '../harness/until.ts'
import { headersOf, sharedScene } from './delivery-scene.ts'
import { callAt, interceptCall, interceptCalls } from './leader-calls.ts'
import { queueWithLeaderIn } from './leader-scene.ts'

const FLOW_LISTS = ['links', 'reports', 'orders', 'parts', 'unborn'] as const

describe('the messages of a flow', () => {
  const shared = sharedScene(1)
  let flows = 0

  async function newFlow(settings = {}) {
    const [above, below] = ['above', 'below'].map(name => `${name}-${++flows}`) as [string, string]
    const [upper, lower] = await Promise.all(
      [above, below].map(name => queueWithLeaderIn(shared.scene, name, settings)),
    )
    const child = (id: string, value = id) => ({ queue: below, id, value, keepCompleted: { count: 0 } })
    const rowsOf = (queue: typeof upper) =>
      FLOW_LISTS.reduce((sum, list) => sum + queue!.leader().store.table.count(list), 0)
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
      untilOrdered: () =>
        until('the order is carried out', async () => upper!.leader().store.table.count('orders') === 0),
      untilTidy: () => until('no row of the flow is left', async () => rowsOf(upper) + rowsOf(lower) === 0),
    }
  }

  /** Has `fate` decide on each request with items. `send` passes it on. */
  function intercept(t: TestContext, fate: (request: any, send: () => Promise<any>) => unknown) {
    const { leaders } = shared.scene.cluster.nodes.running[0]!.jobs
    return interceptCalls(t, leaders, 'carryFlows', (send, request) =>
      request.items.length === 0 ? send() : fate(request, send),
    )
  }

  /** Keeps back the first request `about` links or reports until it is released: before it is sent, or else its response. */
  function hold(t: TestContext, about: 'links' | 'reports', what: 'request' | 'response') {
    const [heard, released] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
    intercept(t, async (request, send) => {
      if (request.about !== about) return send()
      const response = what === 'response' ? await send() : undefined
      heard.resolve()
      await released.promise
      return response ?? send()
    })
    return { heard: heard.promise, release: released.resolve }
  }

  async function reject(queue: string): Promise<void> {
    const [job] = await shared.scene.take(queue, 1)
    await shared.scene.acknowledge(queue, { reject: [{ receipt: job!.receipt, reason: 'no' }] })
  }

  const bounce = async (...queues: string[]) => {
    await shared.scene.bounce(
      shared.scene.cluster.nodes.running[0]!.broker.clusterView.brokerId,
      queues.map(name => `${name}.scheduled`),
    )
    for (const queue of queues) await shared.scene.describe(queue)
  }

  test('a schedule that is not named after its target sends nothing, since any user can make one', async t => {
    const { scene } = shared
    const { above, upper, lower, child, add } = await newFlow()
    const lost = intercept(t, () => UNKNOWN)
    await add(child('c'))
    const setTarget = (target: string) => scene.retarget(`${above}.scheduled`, target)
    await setTarget('elsewhere')
    lost.mock.restore()
    await until('it runs no queue any more', async () => upper.leader() === null)
    assert.deepEqual(await lower.states('c'), [undefined])
    await setTarget(above)
    await lower.until({ c: 'waiting' })
  })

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
    const { heard, release } = hold(t, 'reports', 'response')
    await reject(below)
    await heard
    await lower.change([{ move: { id: 'c' } }])
    await shared.scene.accept(below, await shared.scene.take(below, 1))
    release()
    await upper.until({ p: 'waiting' })
    assert.equal((await shared.scene.take(above, 1))[0]!.status!.children!.completed, 1)
  })

  test('the response to an add does not confirm what has become of its link since', async t => {
    const { upper, lower, add, child, untilOrdered } = await newFlow()
    const { heard, release } = hold(t, 'links', 'response')
    const adding = add(child('c'))
    await heard
    const cancelling = upper.change([{ cancel: { id: 'p' } }])
    await upper.until({ p: 'failed' })
    await untilOrdered()
    release()
    await Promise.all([adding, cancelling])
    await lower.until({ c: undefined })
  })

  test('a failure from before a retry does not fail the parent', async t => {
    const { below, upper, lower, add, child } = await newFlow()
    await add(child('c'))
    const late = Promise.withResolvers<void>()
    let sent = 0
    // The report that follows, of the retry, never arrives.
    intercept(t, async ({ about }, send) => {
      if (about === 'links') return send()
      if (++sent > 1) return UNKNOWN
      await late.promise
      return send()
    })
    const rejecting = reject(below)
    await until('the report is on its way', async () => sent === 1)
    await upper.change([{ move: { id: 'p' } }])
    await lower.until({ c: 'waiting' })
    await until(
      'the retry is confirmed',
      async () => !(await callAt(upper.leader(), 'awaitFlows', {})).pending,
    )
    late.resolve()
    await rejecting
    await until('it has had its response', async () => sent > 1)
    assert.deepEqual(await upper.states('p'), ['delayed'])
  })

  test('the report of another job with the id of a child, and an order from a copy of its parent, change nothing', async () => {
    const { above, below, upper, lower, add, child } = await newFlow()
    await add(child('c'))
    const { store, flows } = lower.leader()
    const { family, token } = (await store.statusAt(store.rowOf('status', 'c')))!.parent!
    const message = { session: 'other', replaces: '', sequence: 1 }
    const report = { type: 'report', id: 'c', family, round: 0, outcome: 'completed' } as const
    const reported = await upper.leader().flows.inbox.take({
      ...message,
      from: below,
      about: 'reports',
      items: [{ ...report, token: `${token}0` }],
    })
    const removed = await flows.inbox.take({
      ...message,
      from: `copy-of-${above}`,
      about: 'links',
      items: [{ type: 'remove', id: 'c', token }],
    })
    assert.deepEqual([reported.results, await upper.states('p')], [['done'], ['delayed']])
    assert.deepEqual([removed.results, await lower.states('c')], [['missing'], ['waiting']])
  })

  test('a parent that is added again keeps the children that it had, whatever their states', async () => {
    const { above, below, upper, lower, add, child, runChild } = await newFlow()
    const leaves = ['done', 'dead', 'waits'].map(id => ({
      queue: below,
      id,
      value: id,
      under: 1,
      ifFailed: 'wait',
    }))
    const between = (id: string) => ({ ...child(id), queue: above })
    await add(between('top'), { ...between('middle'), under: 0 }, ...leaves)
    await lower.until({ waits: 'waiting' })
    await runChild()
    await reject(below)
    await upper.change([{ remove: { id: 'top' } }, { remove: { id: 'middle' } }])
    await upper.until({ p: 'failed' })
    await upper.change([{ move: { id: 'p' } }])
    await until(
      'the dead one is retried, or the flow has failed',
      async () => (await lower.states('dead'))[0] === 'waiting' || (await upper.states('p'))[0] === 'failed',
    )
    assert.deepEqual(await lower.states('done', 'dead', 'waits'), ['completed', 'waiting', 'waiting'])
    await runChild()
    await runChild()
    await upper.until({ middle: 'waiting' })
  })

  test('the link of a parent that is gone does not take its child back from the one that was added again', async t => {
    const { above, upper, lower, add, child, runChild } = await newFlow()
    const links: any[] = []
    const watching = intercept(t, ({ about, items }, send) => {
      if (about === 'links') links.push(...items.filter(({ id }: any) => id === 'leaf'))
      return items.some(({ id }: any) => id === 'leaf') ? send().then(() => UNKNOWN) : send()
    })
    await add({ ...child('middle'), queue: above }, { ...child('leaf'), under: 0 })
    await lower.until({ leaf: 'waiting' })
    await upper.change([{ remove: { id: 'middle' } }])
    await upper.until({ p: 'failed' })
    const sentBefore = links.length
    await until('the link is sent without its parent', async () => links.length > sentBefore + 1)
    const late = links.at(-1)
    watching.mock.restore()
    await upper.change([{ move: { id: 'p' } }])
    const linkOfLeaf = async () => (await lower.read({ ids: ['leaf'] })).jobs[0]!.parent!.link
    await until('it has its new parent', async () => (await linkOfLeaf()) !== late.parent.token)
    const { inbox } = lower.leader().flows
    const message = { from: above, about: 'links', session: 'other', sequence: 1 } as const
    const { session } = await inbox.take({ ...message, items: [] })
    assert.notEqual((await inbox.take({ ...message, replaces: session, items: [late] })).results, null)
    assert.notEqual(await linkOfLeaf(), late.parent.token)
    await runChild()
    await upper.until({ middle: 'waiting' })
  })

  test("a result that is too large for the parent's queue by now fails its link", async () => {
    const { above, below, upper, lower, add, child } = await newFlow()
    await add(child('c'))
    await shared.scene.known(
      shared.scene.write('PATCH', `/topics/${above}`, { config: { 'max.message.bytes': '50000' } }),
    )
    const [job] = await shared.scene.take(below, 1)
    await lower.change([
      { end: { id: 'c', lock: job!.status!.lock!, outcome: 'completed', result: 'x'.repeat(55_000) } },
    ])
    await until('the parent has heard', async () => (await upper.states('p'))[0] !== 'delayed')
    const [parent] = (await upper.read({ ids: ['p'] })).jobs
    assert.match(`${parent!.failures.at(-1)?.reason}`, /the result for its parent.*55000/)
  })

  test('a child that the schema of its queue refuses leaves nothing of its flow', async () => {
    const { upper, lower, add, child, rowsOf } = await newFlow()
    const topicConfig = { 'confluent.value.schema.validation': 'true' }
    await queueWithLeaderIn(shared.scene, 'validated', { topicConfig })
    const [{ error }] = await add(child('c'), { ...child('odd'), queue: 'validated', under: 0 })
    assert.match(
      `${error?.code} ${error?.message}`,
      /^INVALID_RECORD .* "odd" for validated: the value names no schema/,
    )
    assert.deepEqual(
      [await upper.states('p'), await lower.states('c'), rowsOf(upper)],
      [[undefined], [undefined], 0],
    )
  })

  test('a large flow needs room only for its parents and links, and one without that is told so', async t => {
    const { above, upper, lower, add, child } = await newFlow()
    await Promise.all([upper.add('first'), lower.add('first')])
    const many = (count: number, more = {}) =>
      Array.from({ length: count }, (_, i) => ({ ...child(`c${i}`, 'x'.repeat(30_000)), ...more }))
    shared.scene.leaveRoom(t, `${above}.scheduled`, 20)
    assert.equal((await add(...many(60)))[0].error?.code, 'SCHEDULE_FULL')
    shared.scene.leaveRoom(t, `${above}.scheduled`, 70)
    // A child may pass the limit of its node.
    assert.equal((await add(child('middle'), ...many(60, { under: 0 })))[0].id, 'p')
    await until(
      'the last is there, or the flow has failed',
      async () => (await lower.states('c59'))[0] === 'waiting' || (await upper.states('p'))[0] === 'failed',
    )
    assert.deepEqual(await upper.states('p'), ['delayed'])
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
    const { store } = upper.leader()

    const proving = t.mock.method(store, 'proveLeadership', () => Promise.reject(new NotLeaderOrNotReady()))
    await add(child('c'))
    await until('it has tried twice', async () => proving.mock.callCount() >= 2)
    assert.deepEqual(await lower.states('c'), [undefined])
    proving.mock.restore()
    await lower.until({ c: 'waiting' })
  })

  test('the children of a parent that is removed before they were sent still run, once', async t => {
    const { upper, lower, add, child, runChild, untilOrdered, untilTidy } = await newFlow()
    const cut = intercept(t, () => UNKNOWN)
    await add(child('c'))
    await upper.change([{ remove: { id: 'p' } }])
    await untilOrdered()
    cut.mock.restore()
    await runChild()
    await untilTidy()
    assert.equal((await lower.read({})).counts.completedTotal, 1)
  })

  test('a schedule with a mistyped target tells no queue of its flows, which go on when that is mended', async () => {
    const { scene } = shared
    const { above, upper, lower, add, child, runChild } = await newFlow()
    await add(child('c'))
    await lower.until({ c: 'waiting' })
    const setTarget = (target: string) => scene.retarget(`${above}.scheduled`, target)
    await setTarget('mistyped')
    const { nodes } = scene.cluster
    await scene.bounce(nodes.running[0]!.broker.clusterView.brokerId, [`${above}.scheduled`])
    await until('it is loaded', async () => {
      const held = nodes.leaderOf(`${above}.scheduled`, 0)
      return held && nodes.running[0]!.jobs.schedules.loaded(held)
    })
    assert.equal(upper.leader(), null)
    await setTarget(above)
    await runChild()
    await upper.until({ p: 'waiting' })
  })

  test('the explanation of a full schedule counts the links of its flows', async t => {
    const { above, add, child } = await newFlow()
    await add(child('c'), child('d'))
    shared.scene.leaveRoom(t, `${above}.scheduled`, 0)
    assert.match(
      JSON.stringify(await shared.scene.write('GET', `/explain/group/${above}`)),
      /refuses new jobs.* has 2 links from parents to their children.*start more workers/,
    )
  })

  test('a crash between the links of a large flow and its root leaves nothing', async () => {
    const { above, below, upper, lower, child, rowsOf, untilTidy } = await newFlow()
    await upper.add('first')
    const { flows } = upper.leader()
    const descendants = Array.from({ length: 8 }, (_, i) => child(`c${i}`, 'x'.repeat(200_000)))
    const stored = Promise.withResolvers<void>()
    const parent = () => ({
      id: 'p',
      runId: undefined,
      key: undefined,
      bullmqQueue: undefined,
      children: undefined,
    })
    void flows.staging.with({ descendants, parent }, () => new Promise(() => stored.resolve()))
    await stored.promise
    await upper.leader().store.queueLog.committed()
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

  test('a dead parent outlasts the history, and a redrive runs it only with its children', async () => {
    const { above, below, add, child } = await newFlow({ historyMs: 1 })
    await add(child('c'))
    await reject(below)
    await shared.scene.untilDead(above, 1)
    await shared.scene.advance(120_000)
    const { reopened } = await shared.scene.write('POST', `/queues/${above}/redrive`, {})
    assert.deepEqual([reopened, await shared.scene.receive(above)], [1, []])
    await shared.scene.accept(below, await shared.scene.take(below, 1))
    assert.equal((await shared.scene.take(above, 1))[0]!.status!.id, 'p')
    await shared.scene.untilDead(above, 0)
  })

  test('a cancel holds for the children that an earlier retry has not reached', async t => {
    const { below, upper, lower, add, child, untilOrdered } = await newFlow()
    const ids = ['dead', 'waiting', 'removed']
    await add(...ids.map(id => child(id)))
    await reject(below)
    await upper.until({ p: 'failed' })
    let passes: string | null = null
    const away = intercept(t, ({ about }, send) => (about === passes ? send() : UNKNOWN))
    await lower.change([{ remove: { id: 'removed' } }])
    for (const change of [{ move: { id: 'p' } }, { cancel: { id: 'p' } }]) {
      await upper.change([change])
      await untilOrdered()
    }
    passes = 'links'
    await until(
      'the cancel has arrived',
      async () => (await upper.leader().flows.counts())!.unsent.length === 0,
    )
    away.mock.restore()
    await until(
      'no link is open',
      async () => (await upper.read({ ids: ['p'] })).jobs[0]!.children!.open === 0,
    )
    assert.deepEqual(await lower.states(...ids), ['failed', undefined, undefined])
  })

  test('a child that arrives while its dead parent is set aside keeps its runId when it is added again', async t => {
    const { above, below, upper, lower, add, child } = await newFlow()
    const away = intercept(t, ({ items }, send) => (items[0].id === 'late' ? UNKNOWN : send()))
    await add({ queue: above, id: 'failing', value: 'failing' }, child('late'))
    await reject(above)
    await shared.scene.arrived(`dlq.${above}`, 2)
    await upper.change([{ add: { id: 'p', value: 'next', replaces: ['failed'] } }])
    away.mock.restore()
    const [first] = await shared.scene.take(below, 1)
    await lower.change([{ remove: { id: 'late', evenIfActive: true } }])
    await upper.change([{ remove: { id: 'p' } }])
    await upper.redrive()
    const [second] = await shared.scene.take(below, 1)
    const [before, after] = [first, second].map(job => `${headersOf(job!)[SCHEDULE_HEADERS.runId]}`)
    assert.match(before!, /^late@/)
    assert.equal(after, before)
  })

  test('a redrive that has selected a dead job leaves its flow if that is cancelled meanwhile', async t => {
    const { above, below, upper, add, child } = await newFlow()
    await add(child('c'))
    await reject(below)
    await shared.scene.arrived(`dlq.${above}`, 1)
    const { leaders } = shared.scene.cluster.nodes.running[0]!.jobs
    interceptCall(t, leaders, 'changeMany', async change => {
      await callAt(upper.leader(), 'change', { body: { changes: [{ cancel: { id: 'p' } }] } })
      return change()
    })
    await upper.redrive()
    assert.equal((await upper.read({ ids: ['p'] })).jobs[0]!.isCancelled, true)
  })
})
