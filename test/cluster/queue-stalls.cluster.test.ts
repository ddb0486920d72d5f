// One storage node leads and coordinates a partition with as many unfinished jobs as it may have. It goes on serving
// others while operators look at them.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { UNFINISHED_MAX } from '../../src/storage-node/queues/share-partition.ts'
import { Cluster } from '../harness/cluster.ts'
import { Stalls } from '../harness/stalls.ts'
import { HOUR_MS, QueueScene } from '../queues/queue-scene.ts'

const AT_ONCE = 1_000

let cluster: Cluster
let scene: QueueScene
let stalls: Stalls

before(async () => {
  cluster = await Cluster.prepare({ metadata: 1, storage: 1 })
  cluster.metadata[0]!.start()
  stalls = Stalls.start(cluster.storage[0]!, cluster.home)
  await cluster.ready()
  // The only storage node knows a queue when its creation is answered.
  scene = new QueueScene(Object.assign(cluster, { caughtUp: async () => {} }))
  await scene.createOnTopic({ name: 'full' })
  for (let first = 0; first < UNFINISHED_MAX; first += AT_ONCE) {
    await scene.send(
      'full',
      Array.from({ length: AT_ONCE }, (_, i) => ({ key: `${first + i}`, value: '1' })),
    )
    const jobs = await scene.take('full', AT_ONCE)
    // Each has a time of its own, so that no two share a range.
    const release = jobs.map(({ receipt }, i) => ({ receipt, delayMs: HOUR_MS + i, reason: 'busy' }))
    await scene.acknowledge('full', { release })
  }
  assert.equal((await scene.describe('full')).waiting, UNFINISHED_MAX)
})

after(() => cluster?.[Symbol.asyncDispose]())

for (const path of [
  '/queues',
  '/queues/full',
  '/queues/full/jobs?limit=1000',
  '/queues/full/jobs?state=running',
  '/queues/full/job?id=none',
  '/queues/full/job?partition=0&offset=99999',
  '/explain/group/full',
])
  test(`GET ${path}`, async t => {
    await stalls.isQuick(path, () => scene.write('GET', path))
    t.diagnostic(`${stalls.measured.at(-1)!.ms.toFixed(0)} ms`)
  })
