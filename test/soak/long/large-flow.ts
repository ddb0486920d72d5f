// A flow of 100,000 children in three queues is cancelled while workers run, and its leaders are killed meanwhile.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { setTimeout as work } from 'node:timers/promises'
import { connect, WaitFor } from '../../../packages/dmq-queue/src/index.ts'
import { Cluster } from '../../harness/cluster.ts'
import { until } from '../../harness/until.ts'

const CHILDREN = 100_000
const AT_ONCE = 5_000
const QUEUES = ['mails', 'texts', 'pushes']
const SLOTS = 20
const PATIENCE_MS = 600_000

test('after a large cancel has resolved, no child begins that a worker had not been given', {
  timeout: 3 * PATIENCE_MS,
}, async t => {
  await using cluster = await (await Cluster.prepare({ metadata: 3, storage: 3 })).startAll()
  await using dmq = connect({ urls: cluster.storage.map(({ url }) => url), timeoutMs: PATIENCE_MS })
  const campaigns = await dmq.createQueue<string>('campaigns')
  const queues = await Array.fromAsync(QUEUES, name => dmq.createQueue<number>(name))
  const quietly = { onError: () => {} }
  async function unfinished(): Promise<number> {
    const all = await Array.fromAsync(queues, queue => queue.counts())
    return all.reduce((sum, { available, running, retrying }) => sum + available + running + retrying, 0)
  }
  async function killLeaderOf(queue: string): Promise<void> {
    const { leader } = (await cluster.read(`/topics/${queue}.scheduled`)).body.partitions[0]
    const node = cluster.storage.find(({ entry }) => entry.id === leader)!
    await node.end('SIGKILL')
    node.start()
    await cluster.ready()
  }

  // Half are children of the root, and half those of its child.
  campaigns.work(async job => {
    if (job.value === 'root') await job.addChildren([{ id: 'middle', value: 'middle' }])
    for (let from = 0; from < CHILDREN / 2; from += AT_ONCE)
      await job.addChildren(
        Array.from({ length: AT_ONCE }, (_, i) => ({
          queue: QUEUES[i % QUEUES.length]!,
          id: `${job.value}-${from + i}`,
          value: from + i,
        })),
      )
    throw new WaitFor()
  }, quietly)
  await campaigns.send('root', { id: 'root' })
  await until('all children wait', async () => (await unfinished()) === CHILDREN, PATIENCE_MS)

  let begun = 0
  for (const queue of queues) queue.work(() => work(50, ++begun), { concurrency: SLOTS, ...quietly })
  await until('children run', async () => begun > 200)
  let begunAtEnd = -1
  let leftAtEnd = -1
  const cancelling = campaigns.cancelFlow('root').then(async () => {
    begunAtEnd = begun
    leftAtEnd = await unfinished()
  })
  await until(
    'the cancel is under way',
    async () => (await unfinished()) + begun < 0.9 * CHILDREN,
    PATIENCE_MS,
  )
  assert.equal(begunAtEnd, -1)
  for (const queue of ['campaigns', QUEUES[0]!]) await killLeaderOf(queue)
  await cancelling

  // Whatever a worker had been given has begun before a later job has ended.
  for (const queue of queues) await queue.result(await queue.send(-1))
  const late = begun - QUEUES.length - begunAtEnd
  t.diagnostic(`${begunAtEnd} children began before the cancel had resolved, and ${late} after it`)
  assert.equal(leftAtEnd, 0)
  assert.ok(late <= QUEUES.length * SLOTS, `${late} children have begun too late`)
})
