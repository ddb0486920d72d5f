// A sender lives longer than the cluster or the topic that gave it its ticket.

import assert from 'node:assert/strict'
import { after, afterEach, before, test } from 'node:test'
import type { Queue } from '../../packages/dmq-queue/src/index.ts'
import { partitionOfKey } from '../../src/shared/protocol/kafka/partitioner.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { ask } from '../harness/http.ts'
import { isWritten, PATIENTLY, Scene } from './scene.ts'

let scene: Scene
let successor: Cluster
before(async () => {
  scene = await Scene.start()
  successor = await startCluster()
})
afterEach(() => scene.clear())
after(() => Promise.all([scene?.[Symbol.asyncDispose](), successor?.stop()]))

const KEYS = Array.from({ length: 20 }, (_, i) => `key-${i}`)

const publishKeys = (queue: Queue<string>) => Promise.all(KEYS.map(key => queue.publish(key, { key })))

async function assertKeysAreIn(cluster: Cluster, topic: string, partitions: number): Promise<void> {
  const records = (await cluster.records(topic, PATIENTLY)).filter(({ key }) => key !== null)
  assert.deepEqual(
    records.map(({ key, partition }) => [key, partition]).sort(),
    KEYS.map(key => [key, partitionOfKey(Buffer.from(key), partitions)]).sort(),
  )
}

test('send: loses no job and fences no other sender when its address comes to lead to another cluster', async () => {
  const [relay, name] = [await scene.relay(), await scene.newQueue()]
  await successor.createQueue(name)
  const survivor = scene.connect({ urls: relay.url }).queue<string>(name)
  await survivor.send('to the old cluster')

  relay.target = successor.urls[0]!
  const newcomer = scene.connect({ urls: relay.url }).queue<string>(name)
  const sent: string[] = []
  for (let n = 0; n < 5; n++) {
    await newcomer.send(`newcomer ${n}`)
    await survivor.send(`survivor ${n}`)
    sent.push(`newcomer ${n}`, `survivor ${n}`)
  }
  assert.deepEqual(
    (await successor.jobs(name)).map(({ value }) => value),
    sent,
  )
})

for (const partitions of [1, 4])
  test(`publish: a repeat of 4 partitions that reaches another cluster with ${partitions} is stored there once`, async () => {
    const [relay, name] = [await scene.relay(), await scene.newQueue({ partitions: 4 })]
    await successor.createQueue(name, { partitions })
    let drops = 0
    // The response of the old cluster is lost, and so is the first one of the new cluster.
    relay.fate = exchange => {
      if (!isWritten(exchange) || ++drops > 2) return 'pass'
      relay.target = successor.urls[0]!
      return 'drop'
    }
    await publishKeys(scene.connect({ urls: relay.url }).queue(name))
    assert.equal(drops, 3)
    await assertKeysAreIn(successor, name, partitions)
  })

test('publish: keys go to the partitions of a topic that has grown since the last event', async () => {
  const { cluster } = scene
  const queue = scene.connect().queue<string>(await scene.newQueue({ partitions: 2 }))
  await queue.publish('gets a ticket')
  const grown = await ask('POST', `${cluster.restUrl}/api/v1/metadata/topics/${queue.name}/partitions`, {
    numPartitions: 7,
  })
  assert.equal(grown.status, 200)
  await cluster.settled(PATIENTLY)

  await publishKeys(queue)
  await assertKeysAreIn(cluster, queue.name, 7)
})

test('publish: goes on in a topic that was recreated with fewer partitions', async () => {
  const { cluster } = scene
  const queue = scene.connect().queue<string>(await scene.newQueue({ partitions: 6 }))
  await queue.publish('gets a ticket')
  assert.ok((await ask('DELETE', `${cluster.restUrl}/api/v1/metadata/queues/${queue.name}`)).status < 300)
  await cluster.createQueue(queue.name, { partitions: 2 })
  await cluster.settled(PATIENTLY)

  await publishKeys(queue)
  await assertKeysAreIn(cluster, queue.name, 2)
})

test('producer ids: two clusters give out different ones', async () => {
  const name = await scene.newQueue()
  await successor.createQueue(name)
  const idsOf = async ({ urls }: Cluster): Promise<number[]> => {
    const ids: number[] = []
    while (ids.length < 20) {
      const url = `${urls[0]}/api/v1/storage/records/${name}?ticket=new`
      const { headers } = await fetch(url, {
        method: 'POST',
        headers: { 'content-type': 'application/x-ndjson' },
      })
      ids.push(Number.parseInt(headers.get('x-next-ticket')!, 10))
    }
    return ids
  }
  assert.equal(new Set([...(await idsOf(scene.cluster)), ...(await idsOf(successor))]).size, 40)
})
