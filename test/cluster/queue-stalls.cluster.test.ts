// One storage node has a share group with as many unfinished records as a partition may have, and a queue with as many
// jobs in a backoff. It goes on serving others while operators look at them.

import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import { UNFINISHED_MAX } from '../../src/storage-node/shares/share-partition.ts'
import type { Cluster } from '../harness/cluster.ts'
import { workShared } from '../harness/kafka/share-worker.ts'
import { kafkaPort, knownToAll, prepareKafkaCluster } from '../harness/kafka-cluster.ts'
import { Stalls } from '../harness/stalls.ts'
import { until } from '../harness/until.ts'
import { HOUR_MS, QueueScene } from '../queues/queue-scene.ts'

const AT_ONCE = 1_000

let cluster: Cluster
let scene: QueueScene
let stalls: Stalls

before(async () => {
  cluster = await prepareKafkaCluster()
  cluster.metadata[0]!.start()
  stalls = Stalls.start(cluster.storage[0]!, cluster.home)
  await cluster.ready()
  // The only storage node knows a queue when its creation is answered.
  scene = new QueueScene(Object.assign(cluster, { caughtUp: async () => {} }))
  await scene.create({ name: 'full' })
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
  await releaseAll('shared', 'full')
})

/** Makes a share group, all of whose records are in a backoff. */
async function releaseAll(group: string, topic: string): Promise<void> {
  const config = {
    'share.auto.offset.reset': 'earliest',
    'share.release.backoff.mode': 'exponential',
    'share.release.backoff.ms': `${HOUR_MS}`,
    'share.release.backoff.max.ms': `${2 * HOUR_MS}`,
  }
  await scene.write('PATCH', '/configs', { group, config })
  await knownToAll(cluster.metadata[0]!.url)
  const stop = new AbortController()
  const working = workShared({
    ports: [await kafkaPort(cluster)],
    group,
    topic,
    maxRecords: AT_ONCE,
    signal: stop.signal,
    judge: records => records.map(record => ({ ...record, type: 'release' })),
    confirmed() {},
  })
  await until('all records are in a backoff', async () => {
    const { body } = await cluster.read(`/consumer-groups/${group}`)
    return body.share.partitions[0].waiting === UNFINISHED_MAX
  }).finally(() => stop.abort())
  await working
}

after(() => cluster?.[Symbol.asyncDispose]())

for (const path of [
  '/queues',
  '/queues/full',
  '/queues/full/jobs?limit=1000',
  '/queues/full/jobs?state=running',
  '/queues/full/job?id=none',
  '/queues/full/job?partition=0&offset=99999',
  '/explain/group/full',
  '/consumer-groups/shared',
  '/explain/group/shared',
])
  test(`GET ${path}`, async t => {
    await stalls.isQuick(path, () => scene.write('GET', path))
    t.diagnostic(`${stalls.measured.at(-1)!.ms.toFixed(0)} ms`)
  })
