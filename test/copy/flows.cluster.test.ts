import assert from 'node:assert/strict'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { connect, type Job, type Queue, WaitFor } from '../../packages/dmq-queue/src/index.ts'
import { copy } from '../harness/copying.ts'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { until } from '../harness/until.ts'

/** The flow is `root` and `leaf` in the queue upper, and between them `middle` and `side` in the queue lower. */
const RESULT = 'root(middle(leaf()),side())'
/** A backup is taken when the flow is about to be sent, when it is sent, and then after each of these has run. */
const MOMENTS = ['empty', 'sent', 'leaf', 'middle', 'root'] as const
type Moment = (typeof MOMENTS)[number]

async function start() {
  const cluster = await InnerCluster.start()
  const connection = connect({ urls: cluster.url, timeoutMs: 120_000 })
  const ran: string[] = []
  const handler = async (job: Job<unknown>) => {
    ran.push(job.id)
    return `${job.id}(${(await job.children()).map(({ result }) => result)})`
  }
  return {
    cluster,
    connection,
    ran,
    handler,
    upper: connection.queue('upper'),
    lower: connection.queue('lower'),
    async [Symbol.asyncDispose]() {
      await connection.close({ graceMs: 0 })
      await cluster[Symbol.asyncDispose]()
    },
  }
}

const statesOf = async (queue: Queue<unknown>, id: string) =>
  `${(await queue.children(id)).map(({ state }) => state)}`

describe('dmq copy of the queues of a flow', () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-copy-flows-'))
  after(() => rmSync(folder, { recursive: true }))

  const restore = (cluster: InnerCluster, moment: Moment, more = '') =>
    copy(`--from ${join(folder, moment)} --to ${cluster.url} --finish ${more}`.trim())

  before(async () => {
    await using it = await start()
    const { cluster, connection, upper, lower } = it
    const backUp = (moment: Moment) =>
      copy(`--from kafka://localhost:${cluster.kafkaPorts[0]} --to ${join(folder, moment)}`)
    const run = async (queue: Queue<unknown>, ...ids: string[]) => {
      await using _worker = queue.work(it.handler)
      for (const id of ids) await queue.result(id)
    }
    for (const name of ['upper', 'lower']) await connection.createQueue(name, { partitions: 1 })
    await backUp('empty')
    const middle = {
      queue: lower,
      id: 'middle',
      value: 0,
      children: [{ queue: upper, id: 'leaf', value: 0 }],
    }
    await upper.send(0, { id: 'root', children: [middle, { queue: lower, id: 'side', value: 0 }] })
    await until('the leaf is there', () => upper.job('leaf'))
    await backUp('sent')
    await run(upper, 'leaf')
    await until('its parent has heard', async () => (await statesOf(lower, 'middle')) === 'completed')
    await backUp('leaf')
    await run(lower, 'middle', 'side')
    await until('the root has heard', async () => (await statesOf(upper, 'root')) === 'completed,completed')
    await backUp('middle')
    await run(upper, 'root')
    await backUp('root')
  })

  const CASES: [upper: Moment, lower: Moment, runs: string[]][] = [
    ['sent', 'sent', ['leaf', 'middle', 'root', 'side']],
    ['leaf', 'leaf', ['middle', 'root', 'side']],
    ['sent', 'empty', ['leaf', 'middle', 'root', 'side']],
    ['leaf', 'empty', ['middle', 'root', 'side']],
    ['leaf', 'sent', ['middle', 'root', 'side']],
    ['sent', 'root', ['leaf', 'root']],
    ['middle', 'sent', ['middle', 'root', 'side']],
  ]
  for (const [ofUpper, ofLower, runs] of CASES)
    test(`upper as of "${ofUpper}" and lower as of "${ofLower}": the flow completes, and runs ${runs}`, async () => {
      await using it = await start()
      const { cluster, upper, lower, ran } = it
      if (ofUpper === ofLower) await restore(cluster, ofUpper)
      else {
        await restore(cluster, ofUpper, '--topic upper')
        await restore(cluster, ofLower, '--topic lower')
      }
      lower.work(it.handler)
      // In a queue that was restored empty, the child exists only once its parent has sent it again.
      await until('the side is there', () => lower.job('side'))
      // So the leaf is still as it was restored when its parent asks for it.
      await lower.result('side')
      await until('no link is unsent', async () => (await upper.flow('root')).length === 4)
      upper.work(it.handler)
      assert.equal(await upper.result('root'), RESULT)
      assert.deepEqual(
        [await lower.result('middle'), await upper.result('leaf')],
        ['middle(leaf())', 'leaf()'],
      )
      assert.deepEqual(ran.sort(), runs)
    })

  test('children whose parents were restored to a time before them run alone', async () => {
    await using it = await start()
    const { cluster, upper, lower } = it
    await restore(cluster, 'empty', '--topic upper')
    await restore(cluster, 'sent', '--topic lower')
    for (const queue of [upper, lower]) queue.work(it.handler)
    assert.deepEqual([await lower.result('middle'), await lower.result('side')], ['middle(leaf())', 'side()'])
    assert.equal(await upper.job('root'), null)
  })

  test('--rename: the copy of a parent adds no children to the queues of the original', async () => {
    await using it = await start()
    const { cluster, connection, lower } = it
    await restore(cluster, 'root')
    await restore(cluster, 'sent', '--topic upper --rename upper=then')
    const then = connection.queue('then')
    await until('the copy has given up', async () => (await statesOf(then, 'root')) === 'failed,failed')
    assert.match((await then.job('root'))!.reason!, /its flow was sent to upper.*under that name/)
    await assert.rejects(then.cancelFlow('root'), /renamed copy/)
    assert.deepEqual(await Promise.all(['middle', 'side'].map(async id => (await lower.job(id))?.phase)), [
      'completed',
      'completed',
    ])
  })
})

test('a root that is restored to a time before its WaitFor gets the children that it had added', async t => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-copy-flows-'))
  t.after(() => rmSync(folder, { recursive: true }))
  const leaf = { id: 'leaf', value: 0 }
  const children = [
    { queue: 'lower', id: 'done', value: 0 },
    { queue: 'lower', id: 'waits', value: 0, delay: '1d' },
    { queue: 'lower', id: 'blocked', value: 0, children: [{ ...leaf, delay: '1d' }] },
  ]
  const work = ({ upper, lower, handler }: Awaited<ReturnType<typeof start>>) => {
    upper.work(job => (job.waits > 0 ? handler(job) : Promise.reject(new WaitFor(children))))
    lower.work(handler)
  }
  {
    await using it = await start()
    const backUp = (name: string) =>
      copy(`--from kafka://localhost:${it.cluster.kafkaPorts[0]} --to ${join(folder, name)} --topic ${name}`)
    for (const name of ['upper', 'lower']) await it.connection.createQueue(name, { partitions: 1 })
    await it.upper.send(0, { id: 'root' })
    await backUp('upper')
    work(it)
    await until('the leaf is there', () => it.lower.job('leaf'))
    await it.lower.result('done')
    await backUp('lower')
  }

  await using it = await start()
  for (const name of ['upper', 'lower'])
    await copy(`--from ${join(folder, name)} --to ${it.cluster.url} --finish`)
  work(it)
  await until('the root has heard', async () => /^completed/.test(await statesOf(it.upper, 'root')))
  for (const id of ['waits', 'leaf']) await it.lower.retry(id)
  assert.equal(await it.upper.result('root'), 'root(done(),waits(),blocked(leaf()))')
  assert.deepEqual(it.ran.sort(), ['blocked', 'leaf', 'root', 'waits'])
})
