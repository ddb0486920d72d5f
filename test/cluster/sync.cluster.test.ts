import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { encodePieces } from '../../src/shared/base/piece-stream.ts'
import { writeImage } from '../../src/shared/metadata/snapshot.ts'
import { readImageStream } from '../../src/storage-node/node/copy/image-stream.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { fence } from '../harness/kafka-cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'
import { lossesOf } from './partitions.ts'

/** Tests how metadata reaches storage nodes, and what they do when it cannot. */
const METADATA = '/api/v1/metadata'

async function statusOf(node: NodeProcess): Promise<any> {
  return (await ask('GET', `${node.url}/api/v1/storage/status`)).body
}

async function syncStatusOf(cluster: Cluster, id: number): Promise<any> {
  const { body } = await ask('GET', `${(await cluster.controller()).url}${METADATA}/sync/status`)
  return body?.nodes?.find((node: any) => node.serviceId === id)
}

/** Creates a topic once there are enough brokers: one may be away for a moment after a test has stopped the controller. */
async function topic(cluster: Cluster, topicName: string, replicationFactor = 1): Promise<void> {
  await until(`topic ${topicName} is created`, async () => {
    const answer = await cluster.write('POST', '/topics', { topicName, numPartitions: 2, replicationFactor })
    assert.ok([201, 409].includes(answer.status), JSON.stringify(answer.body))
    return answer.status === 201
  })
}

/** Waits until every running storage node has the controller's metadata, and holds a session with the controller. */
async function inSync(cluster: Cluster, nodes: readonly NodeProcess[] = cluster.storage): Promise<void> {
  await until('the storage nodes are in sync', async () => {
    // Asked anew each time: a node that was stopped may still believe for a moment that it is the controller.
    const controller = await cluster.controller()
    const { body } = await ask('GET', `${controller.url}${METADATA}/sync`)
    const copies = await Promise.all(nodes.map(statusOf))
    return copies.every(
      copy =>
        copy?.metadataVersion === body.version &&
        copy.stateHash === body.stateHash &&
        copy.controller?.url === controller.url &&
        copy.session,
    )
  })
}

describe('in one cluster of three and three, which each test leaves whole', () => {
  let cluster: Cluster

  before(async () => {
    cluster = await Cluster.start({ metadata: 3, storage: 3 })
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  test('kill -9 of the controller: sessions move to the next one, and so do pushes', async () => {
    await topic(cluster, 'before', 3)
    await inSync(cluster)
    const old = await cluster.controller()
    const sessions = (await ask('GET', `${old.url}${METADATA}/sync/status`)).body.nodes
    assert.deepEqual(
      sessions.filter((node: any) => node.serviceType === 'STORAGE').map((node: any) => node.session),
      [true, true, true],
    )
    const losses = () => Promise.all(cluster.storage.map(({ entry }) => lossesOf(cluster, entry.id)))
    const lost = await losses()
    await old.end('SIGKILL')
    const next = await cluster.controller()
    await topic(cluster, 'after', 3)
    await inSync(cluster)
    await until('every storage node has a session, and lacks nothing', async () => {
      const { body } = await ask('GET', `${next.url}${METADATA}/sync/status`)
      const storage = body.nodes.filter((each: any) => each.serviceType === 'STORAGE')
      return storage.every((node: any) => node.session && node.state === 'IN_SYNC' && node.lag === 0)
    })
    assert.deepEqual(await losses(), lost, 'nobody was fenced for it')
    old.start()
    await cluster.ready()
  })

  test('a controller that stands still keeps its connections, and the sessions move all the same', async () => {
    await inSync(cluster)
    const old = await cluster.controller()
    const others = cluster.metadata.filter(node => node !== old)
    old.pause()
    const next = await until('another controller', async () => {
      for (const node of others)
        if ((await ask('GET', `${node.url}${METADATA}/controller`)).body?.nodeState === 'LEADER') return node
      return null
    })
    await until('the storage nodes hold sessions with it', async () => {
      const copies = await Promise.all(cluster.storage.map(statusOf))
      return copies.every(copy => copy.controller?.url === next.url && copy.session)
    })
    old.wake()
    await inSync(cluster)
  })

  test('a storage node that starts while the quorum is down shows its copy, and pulls only what it missed', async () => {
    for (const name of ['a', 'b', 'c']) await topic(cluster, name, 2)
    await inSync(cluster)
    const [node, ...others] = cluster.storage as [NodeProcess, ...NodeProcess[]]
    const before = await until('its copy is on disk', async () => {
      const status = await statusOf(node)
      return status.savedMetadataVersion === status.metadataVersion ? status : null
    })
    await node.end('SIGKILL')
    await topic(cluster, 'missed', 1)
    await inSync(cluster, others)
    await Promise.all(cluster.metadata.map(each => each.end('SIGKILL')))
    node.start()
    const alone = await until('it answers', () => statusOf(node))
    assert.deepEqual(
      [alone.metadataVersion, alone.stateHash, alone.clusterId, alone.savedMetadataVersion],
      [before.metadataVersion, before.stateHash, before.clusterId, before.metadataVersion],
    )
    assert.deepEqual(
      alone.partitions.map(({ topic, partition }: any) => `${topic}-${partition}`),
      before.partitions.map(({ topic, partition }: any) => `${topic}-${partition}`),
    )
    assert.deepEqual([alone.brokerEpoch, alone.session, alone.controller], [null, false, null])
    for (const each of cluster.metadata) each.start()
    await inSync(cluster)
    assert.deepEqual(node.logged('sync.diverged'), [])
  })

  test('a copy that was changed on disk is named and repaired', async () => {
    await topic(cluster, 'changed', 2)
    await inSync(cluster)
    const node = cluster.storage[0]!
    assert.equal(await node.end('SIGTERM'), 0)
    const path = join(node.folder, 'metadata-copy')
    const { head, image } = await readImageStream([readFileSync(path)], async () => {})
    image.changeTopic({ ...image.topic('changed')!, config: { 'retention.ms': '1' } })
    const tampered = { ...head, stateHash: image.stateHash }
    writeFileSync(path, Buffer.concat([...encodePieces(tampered, writeImage(image))]))
    node.start()
    const seen = await until('the controller names it', async () => {
      const status = await syncStatusOf(cluster, 101)
      return status?.divergences > 0 && status.state === 'IN_SYNC' ? status : null
    })
    assert.notEqual(seen.lastDivergence.stateHash, seen.lastDivergence.expected)
    await inSync(cluster)
    const [named] = (await cluster.controller()).logged('sync.diverged')
    assert.deepEqual([named.kind, named.nodeId], ['storage', 101])
    assert.equal(node.logged('sync.diverged').length, 1)
    const nodes = await until('all nodes tell what they have', async () => {
      const { body } = await ask('GET', `${(await cluster.controller()).url}${METADATA}/sync/consistency`)
      return body.status === 'CONSISTENT' && body.notCompared.length === 0 ? body.nodes : null
    })
    assert.equal(nodes.length, 6)
  })

  test('a copy that is damaged is told, thrown away and fetched anew; one of another cluster is refused', async () => {
    const node = cluster.storage[1]!
    assert.equal(await node.end('SIGTERM'), 0)
    const path = join(node.folder, 'metadata-copy')
    const bytes = readFileSync(path)
    bytes[bytes.length - 20]! ^= 1
    writeFileSync(path, bytes)
    node.start()
    await inSync(cluster)
    assert.match(node.logged('sync.damaged')[0].reason, /metadata-copy: a piece fails its checksum/)
    assert.equal(await node.end('SIGTERM'), 0)
    const read = await readImageStream([readFileSync(path)], async () => {})
    const foreign = { ...read.head, clusterId: 'another cluster' }
    writeFileSync(path, Buffer.concat([...encodePieces(foreign, writeImage(read.image))]))
    node.start()
    await until('it is refused', async () =>
      node.logged('refused').some(({ code }) => code === 'CLUSTER_ID_MISMATCH'),
    )
    assert.equal((await statusOf(node)).clusterId, 'another cluster')
    await node.end('SIGKILL')
    node.wipe()
    node.start()
  })

  test('POST /sync brings everything to a registered node, and to nobody else', async () => {
    await topic(cluster, 'one')
    await inSync(cluster)
    const controller = await cluster.controller()
    const follower = cluster.metadata.find(node => node !== controller)!
    const node = cluster.storage[0]!
    const push = (at: NodeProcess, requestingServiceUrl: string) =>
      ask('POST', `${at.url}${METADATA}/sync`, { requestingServiceUrl })
    const done = await push(controller, `${node.url}/`)
    const { version, stateHash, ...outcome } = done.body
    assert.deepEqual([done.status, outcome], [200, { success: true, brokerId: 101 }])
    // The metadata may have changed since.
    const then = await ask('GET', `${controller.url}${METADATA}/sync/hash?version=${version}`)
    assert.equal(then.body.stateHash, stateHash)
    assert.equal((await push(controller, 'http://localhost:1')).body.error.code, 'INVALID_REQUEST')
    assert.equal((await push(controller, 'not an address')).body.error.code, 'INVALID_REQUEST')
    assert.equal((await push(follower, node.url)).body.error.code, 'NOT_CONTROLLER')
    await node.end('SIGKILL')
    const failed = await push(controller, node.url)
    assert.deepEqual([failed.status, failed.body.success], [200, false])
  })
})

test('a storage node that stood still while the ring ran over comes back by the snapshot stream', async () => {
  await using cluster = await Cluster.start({
    metadata: 1,
    storage: 2,
    args: ['--change-ring-bytes', '4096', '--heartbeat-interval-ms', '200', '--log-level', 'debug'],
  })
  await inSync(cluster)
  const node = cluster.storage[0]!
  const since = (await statusOf(node)).metadataVersion
  node.pause()
  const controller = await cluster.controller()
  await until('the ring has run over', async () => {
    await topic(cluster, `t-${performance.now()}`, 1)
    return (await ask('GET', `${controller.url}${METADATA}/sync?since=${since}`)).body.snapshot !== undefined
  })
  await fence(cluster, 101)
  node.wake()
  await inSync(cluster)
  assert.ok(node.logged('sync').some(({ by }) => by === 'snapshot'))
})
