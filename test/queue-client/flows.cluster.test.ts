// Flows, as a program and an operator use them.

import assert from 'node:assert/strict'
import { AsyncLocalStorage } from 'node:async_hooks'
import { tracingChannel } from 'node:diagnostics_channel'
import { test } from 'node:test'
import { FLOW_LIMITS } from 'dmq-wire/rest/flow-limits'
import { type NewChild, type Queue, Reject, WaitFor } from '../../packages/dmq-queue/src/index.ts'
import { until } from '../harness/until.ts'
import { flowScene, phaseOf, untilPhase, untilStates } from './flow-scene.ts'
import { failureOf, HOUR_MS, PATIENTLY, QUIETLY, untilAborted } from './scene.ts'

const { shared, dmq, newQueues } = flowScene()

test('a parent is blocked until its children have finished, and gets their results in the order of definition', async () => {
  const [reports, pages] = await newQueues()
  const children = [3, 2, 1].map(priority => ({ queue: pages, value: priority, priority }))
  const id = await reports.send('report', { children })
  const { phase, blockedBy } = (await reports.job(id))!
  const { blocked, available, scheduled } = await reports.counts()
  assert.deepEqual([phase, blockedBy, blocked, available, scheduled], ['blocked', 'children', 1, 0, 0])
  assert.deepEqual(
    (await reports.jobs({ state: 'blocked' })).map(job => job.id),
    [id],
  )

  reports.work(async job => (await job.children()).map(({ result }) => result))
  const parents: unknown[] = []
  pages.work(({ value, parent }) => parents.push(parent) && 10 * value)
  assert.deepEqual(await reports.result(id), [30, 20, 10])
  assert.deepEqual(parents, Array(3).fill({ queue: reports.name, id }))
})

test('a job with no children runs, and after an empty wait its handler knows that it has waited', async () => {
  const [queue] = await newQueues()
  queue.work(({ waits, attempt }) => (waits === 0 ? Promise.reject(new WaitFor([])) : [waits, attempt]))
  assert.deepEqual(await queue.result(await queue.send(1, { children: [] })), [1, 1])
})

test('a handler waits for children without a slot, and they get its key', async () => {
  const [queue] = await newQueues()
  queue.work(async job => {
    if (job.value !== 'parent') return job.key
    if (job.waits === 0) throw new WaitFor([{ value: 'a' }, { value: 'b', key: 'own' }])
    return (await job.children()).map(({ result }) => result)
  })
  assert.deepEqual(await queue.result(await queue.send('parent', { key: 'tenant' })), ['tenant', 'own'])
})

test('a handler adds children in parts, fails, and resumes without duplicates', async () => {
  const [imports, rows] = await newQueues()
  const part = (from: number) =>
    [0, 1, 2].map(i => ({ queue: rows, id: `row-${from + i}`, value: from + i, keepCompleted: { count: 0 } }))
  const ran: number[] = []
  const added: number[] = []
  rows.work(({ value }) => ran.push(value))
  imports.work(async job => {
    if (job.waits > 0) return (await job.children()).length
    added.push(await job.addChildren(part(0)))
    if (job.attempt === 1) {
      await untilStates(imports, job.id, Array(3).fill('completed'))
      throw new Error('the stream has broken')
    }
    throw new WaitFor(part(3))
  }, QUIETLY)
  assert.equal(await imports.result(await imports.send('file', { attempts: 2 })), 6)
  assert.deepEqual(
    [added, ran],
    [
      [3, 0],
      [0, 1, 2, 3, 4, 5],
    ],
  )
})

test('a root that is a duplicate adds nothing, and a later flow never gets the result of an earlier child', async () => {
  const [nights, steps] = await newQueues()
  const send = (value: string) =>
    nights.send(value, { id: 'night', children: [{ queue: steps, id: 'step', value }] })
  await send('monday')
  await send('again')
  assert.equal((await steps.counts()).available, 1)
  steps.work(({ value }) => value)
  nights.work(async job => (await job.children())[0]!.result)
  assert.equal(await nights.result('night'), 'monday')
  await send('tuesday')
  assert.equal(await nights.result('night'), 'tuesday')
})

test('a child whose id another job has fails its link', async () => {
  const [parents, steps] = await newQueues()
  await steps.send('stranger', { id: 'taken' })
  const id = await parents.send(1, { children: [{ queue: steps, id: 'taken', value: 'own' }] })
  assert.match(
    (await failureOf(parents.result(id))).message,
    /its child "taken" .* another job of .* has its id/,
  )
  assert.equal((await steps.job('taken'))!.value, 'stranger')
})

test('the handler of a later root does not get the child of an earlier one with its id', async () => {
  const [parents, steps] = await newQueues()
  parents.work(({ value }) => {
    throw new WaitFor([{ queue: steps, id: 'taken', value }])
  })
  await parents.send('earlier', { id: 'root' })
  await untilPhase(steps, 'taken', 'available')
  await parents.purge({ state: 'blocked' })
  await shared.scene.cluster.advance(1)
  await parents.send('later', { id: 'root' })
  assert.match((await failureOf(parents.result('root'))).message, /another job of .* has its id/)
})

const PARENT_AFTER = {
  failParent: 'dead',
  wait: 'blocked',
  ignore: 'blocked',
  runParent: 'available',
} as const
const FAILURES: Record<string, (queue: Queue<any>) => Promise<unknown>> = {
  'is rejected': async queue => void queue.work(() => Promise.reject(new Reject('no')), QUIETLY),
  'is removed': async queue =>
    Promise.all((await queue.jobs({ state: 'available' })).map(job => queue.remove(job.id!))),
  'is purged': queue => queue.purge({ state: 'available' }),
  'is refused by the schema of its worker': async ({ name }) => {
    const parse = () => assert.fail('not the expected shape')
    shared.scene
      .connect()
      .queue(name, { parse })
      .work(() => {}, QUIETLY)
  },
  'returns too much': async queue => void queue.work(() => 'x'.repeat(600_000), QUIETLY),
  async 'loses its lock'(queue) {
    const asked = await fetch(`${shared.scene.cluster.urls[0]}/api/v1/storage/queues/${queue.name}/receive`, {
      method: 'POST',
      headers: { 'content-type': 'application/json' },
      body: JSON.stringify({ max: 10, lockMs: 1_000 }),
    })
    assert.equal(((await asked.json()) as any).records.length, 4)
  },
}
for (const [what, fail] of Object.entries(FAILURES))
  test(`a child that ${what} follows ifFailed`, async () => {
    const [parents, steps] = await newQueues()
    const rules = Object.keys(PARENT_AFTER) as (keyof typeof PARENT_AFTER)[]
    for (const ifFailed of rules) {
      const later = { queue: steps, id: `later-${ifFailed}`, value: 2, delayMs: HOUR_MS }
      await parents.send(1, { id: ifFailed, children: [{ queue: steps, value: 1, ifFailed }, later] })
    }
    await until('all children are there', async () => (await steps.counts()).available === 4)
    await fail(steps)
    for (const id of rules) await untilStates(parents, id, ['failed', 'unfinished'])
    assert.deepEqual(await Promise.all(rules.map(id => phaseOf(parents, id))), Object.values(PARENT_AFTER))

    await shared.scene.clear()
    const [again, other] = [parents, steps].map(({ name }) => shared.scene.connect().queue(name))
    other!.work(() => {})
    for (const id of ['ignore', 'wait']) await other!.retry(`later-${id}`)
    await untilPhase(again!, 'ignore', 'available')
    await untilStates(again!, 'wait', ['failed', 'completed'])
    assert.equal(await phaseOf(again!, 'wait'), 'blocked')
  })

test('a child whose own flow is cancelled follows ifFailed, also after keepFailed has trimmed it', async () => {
  const [parents, steps] = await newQueues()
  const rules = Object.keys(PARENT_AFTER) as (keyof typeof PARENT_AFTER)[]
  const later = { queue: steps, value: 0, delayMs: HOUR_MS }
  for (const ifFailed of rules) {
    const step = {
      queue: steps,
      id: ifFailed,
      value: 0,
      ifFailed,
      keepFailed: { count: 1 },
      children: [later],
    }
    await parents.send(1, { id: ifFailed, children: [step, later] })
    await untilPhase(steps, ifFailed, 'blocked')
    await steps.cancelFlow(ifFailed)
  }
  for (const id of rules.slice(0, -1)) await untilPhase(steps, id, undefined)
  for (const id of rules) await untilStates(parents, id, ['failed', 'unfinished'])
  assert.deepEqual(await Promise.all(rules.map(id => phaseOf(parents, id))), Object.values(PARENT_AFTER))
})

test('a failed child that is not kept never counts as a success, and a retry of its parent adds it again', async () => {
  const [parents, steps] = await newQueues()
  let runs = 0
  steps.work(() => (++runs === 1 ? Promise.reject(new Error('once')) : 'well'), QUIETLY)
  parents.work(async job => (await job.children())[0]!.result)
  const id = await parents.send(1, {
    children: [{ queue: steps, value: 1, ifFailed: 'wait', keepFailed: { count: 0 } }],
  })
  await untilStates(parents, id, ['failed'])
  assert.deepEqual(
    (await parents.flow(id)).map(({ phase }) => phase),
    ['blocked', 'removed'],
  )

  await shared.scene.cluster.advance(HOUR_MS)
  assert.match(
    await dmq('explain', 'queue', parents.name),
    /waits for the job with the id .* which has failed and is gone: .*once/,
  )
  assert.equal(await parents.retry(id), true)
  assert.deepEqual([await parents.result(id), runs], ['well', 2])
})

test('a failure climbs the tree, and one retry of the root runs only the failed descendants again', async () => {
  const [upper, leaves] = await newQueues()
  const ran: string[] = []
  let isBroken = true
  const middle = (id: string, ...names: string[]): NewChild => ({
    id,
    value: id,
    children: names.map(name => ({ queue: leaves, id: name, value: name })),
  })
  await upper.send('root', { id: 'root', children: [middle('good', 'a'), middle('bad', 'b', 'broken')] })
  upper.work(({ id }) => ran.push(id))
  leaves.work(
    ({ id }) => (ran.push(id) && id === 'broken' && isBroken ? Promise.reject(new Error('boom')) : id),
    QUIETLY,
  )
  await untilStates(upper, 'root', ['completed', 'failed'])
  await untilStates(upper, 'bad', ['completed', 'failed'])
  assert.match((await upper.job('root'))!.reason!, /its child "bad" .* its child "broken" .*boom/s)
  assert.equal((await shared.scene.cluster.deadLetters(upper.name, { atLeast: 2, ...PATIENTLY })).length, 2)
  const tree = (await dmq('job', 'show', upper.name, 'root')).split('FLOW')[1]!
  assert.deepEqual(
    tree
      .trim()
      .split('\n')
      .slice(1)
      .map(line => line.replace(/\s+queue-\d+\s+-\s+(\w+).*/, ' $1')),
    [
      'root dead',
      '├─ good completed',
      '│  └─ a completed',
      '└─ bad dead',
      '   ├─ b completed',
      '   └─ broken dead',
    ],
  )

  isBroken = false
  ran.length = 0
  assert.match(await dmq('job', 'retry', upper.name, 'root'), /its failed descendants run again/)
  await upper.result('root')
  assert.deepEqual(ran, ['broken', 'bad', 'root'])
  await until(
    'no job is dead',
    async () => (await upper.counts()).dead === 0 && (await leaves.counts()).dead === 0,
  )
})

test('one call cancels the rest of a flow, even while a child runs, and a retry resumes it', async () => {
  const [upper, leaves] = await newQueues({ lockMs: 1_000 })
  const leaf = (id: string) => ({ queue: leaves, id, value: id })
  await upper.send(0, {
    id: 'root',
    children: [leaf('done'), leaf('runs'), { id: 'middle', value: 0, children: [leaf('waits')] }],
  })
  const ran: string[] = []
  const aborted = Promise.withResolvers<string>()
  let isCancelled = false
  leaves.work(({ id, signal }) => {
    ran.push(id)
    return id === 'runs' && !isCancelled
      ? untilAborted(signal).catch(({ code }) => aborted.resolve(code))
      : id
  }, QUIETLY)
  await untilPhase(leaves, 'runs', 'running')
  await untilPhase(leaves, 'waits', 'available')
  await leaves.pause()
  assert.match(await dmq('job', 'cancel-flow', upper.name, 'root'), /is cancelled/)
  isCancelled = true
  assert.equal(await aborted.promise, 'LOCK_LOST')
  await untilStates(upper, 'middle', ['failed'])
  await untilStates(upper, 'root', ['completed', 'failed', 'failed'])
  assert.deepEqual(
    (await upper.flow('root')).map(({ id, phase }) => `${id} ${phase}`),
    ['root dead', 'done completed', 'runs removed', 'middle dead', 'waits removed'],
  )
  assert.equal(await leaves.cancelFlow('done'), false)

  await leaves.resume()
  upper.work(() => {})
  await upper.retry('root')
  await upper.result('root')
  assert.deepEqual(ran.sort(), ['done', 'runs', 'runs', 'waits'])
})

test('the removal of a parent takes its descendants, and a purge leaves them', async () => {
  const [upper, leaves] = await newQueues()
  const send = (id: string) =>
    upper.send(0, { id, children: [{ value: 0, children: [{ queue: leaves, id: `of-${id}`, value: 0 }] }] })
  await Promise.all([send('removed'), send('purged')])
  await until('both leaves are there', async () => (await leaves.counts()).available === 2)
  await upper.remove('removed')
  await untilPhase(leaves, 'of-removed', undefined)
  assert.equal(await upper.purge(), 2)
  assert.deepEqual(
    [await phaseOf(upper, 'purged'), await phaseOf(leaves, 'of-purged')],
    [undefined, 'available'],
  )
})

test('a parent whose children have finished goes ahead of those that wait, and its delay begins then', async () => {
  const [parents, steps] = await newQueues()
  await parents.send('older')
  const children = [{ queue: steps, value: 0 }]
  await parents.send('parent', { id: 'parent', children })
  await parents.send('delayed', { id: 'delayed', children, delayMs: HOUR_MS })
  await shared.scene.cluster.advance(2 * HOUR_MS)
  steps.work(() => {})
  await untilPhase(parents, 'parent', 'available')
  await untilPhase(parents, 'delayed', 'scheduled')
  assert.deepEqual(
    (await parents.jobs({ state: 'available' })).map(({ value }) => value),
    ['parent', 'older'],
  )
})

test('a child that fails while its parent runs fails that at its end', async () => {
  const [parents, steps] = await newQueues()
  steps.work(() => Promise.reject(new Error('no')), QUIETLY)
  parents.work(async job => {
    await job.addChildren([{ queue: steps, id: 'step', value: 0 }])
    await untilStates(parents, job.id, ['failed'])
  })
  assert.match((await failureOf(parents.result(await parents.send(0)))).message, /its child "step"/)
})

test('a flow that is larger than one write is stored whole, with large results', async () => {
  const [upper, leaves] = await newQueues()
  const large = '€😀'.repeat(40_000)
  const below = Array.from({ length: 6 }, (_, i) => ({ queue: leaves, value: `${i}${large}` }))
  const many = Array.from({ length: 700 }, (_, value) => ({ queue: leaves, value }))
  leaves.work(({ value }) => value, { concurrency: 50 })
  upper.work(async job => {
    const results: unknown[] = []
    for await (const { result } of job.children()) results.push(result)
    return job.value === 'root'
      ? results
      : results.every((one, i) => one === below[i]!.value) && results.length
  })
  const id = await upper.send('root', { children: [{ value: 'middle', children: below }, ...many] })
  assert.deepEqual(await upper.result(id), [6, ...many.keys()])
})

test('a flow beyond a limit, or for a queue that cannot take it, is refused and leaves nothing', async () => {
  const [parents, steps] = await newQueues()
  const endless: any = { value: 0 }
  endless.children = [endless]
  const deep = Array.from({ length: FLOW_LIMITS.levels }).reduce<NewChild>(
    child => ({ value: 0, children: [child] }),
    { value: 0 },
  )
  const refusals: [NewChild[], RegExp][] = [
    [[{ queue: 'nowhere', value: 0 }], /nowhere, and there is no such queue/],
    [[{ queue: steps, id: 'big', value: 'x'.repeat(2 ** 20) }], /because of the job "big".*jobBytesMax/],
    [[endless], /descendants, and one call may add 20000/],
    [[deep], /101 levels/],
    [Array(17).fill({ value: 'x'.repeat(1_000_000) }), /bytes, and one call may add/],
    [[{ value: 0, children: [{ id: 'root', value: 0 }] }], /the id "root" twice/],
    [[{ value: 0, ifFailed: 'retry' as never }], /ifFailed is 'retry'; expected one of/],
  ]
  for (const [children, expected] of refusals) {
    const sending = parents.send(0, { id: 'root', children: [{ queue: steps, value: 'first' }, ...children] })
    assert.match((await failureOf(sending)).message, expected)
  }
  assert.deepEqual([await parents.jobs({ state: 'all' }), await steps.jobs({ state: 'all' })], [[], []])
})

test('a deleted queue holds its parents up, which the explanation says, and they go on when it is back', async () => {
  const [parents, steps] = await newQueues()
  const id = await parents.send(0, { children: [{ queue: steps, value: 'step' }] })
  await dmq('queue', 'delete', steps.name, '--yes')
  await until('it is explained', async () =>
    new RegExp(`flows wait for the queue ${steps.name}`).test(await dmq('explain', 'queue', parents.name)),
  )
  assert.equal(await phaseOf(parents, id), 'blocked')
  await shared.scene.cluster.createQueue(steps.name)
  steps.work(({ value }) => value)
  parents.work(async job => (await job.children())[0]!.result)
  assert.equal(await parents.result(id), 'step')
})

test('all jobs of a flow pass the channel of sends in the context of their sender, and WaitFor is no error', async t => {
  const [queue] = await newQueues()
  const context = new AsyncLocalStorage<string>()
  const errors: unknown[] = []
  const subscribers = {
    send: { start: ({ jobs }: any) => jobs.map(({ headers }: any) => (headers.from = context.getStore())) },
    attempt: {
      start(trace: any) {
        const { handler } = trace
        trace.handler = (job: any) => context.run(job.value, handler, job)
      },
      error: ({ error }: any) => errors.push(error),
    },
  }
  for (const [name, own] of Object.entries(subscribers)) {
    tracingChannel(`dmq.queue.${name}`).subscribe(own as never)
    t.after(() => tracingChannel(`dmq.queue.${name}`).unsubscribe(own as never))
  }
  const senders: Record<string, unknown> = {}
  queue.work(async job => {
    senders[job.value] = job.headers.from
    if (job.value !== 'root' || job.waits > 0) return
    await job.addChildren([{ value: 'added' }])
    throw new WaitFor([{ value: 'awaited' }])
  })
  await queue.result(
    await context.run('request', () => queue.send('root', { children: [{ value: 'sent' }] })),
  )
  assert.deepEqual(
    [senders, errors],
    [{ root: 'request', sent: 'request', added: 'root', awaited: 'root' }, []],
  )
})
