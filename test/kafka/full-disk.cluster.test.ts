import assert from 'node:assert/strict'
import { globSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { produce } from '../../src/shared/protocol/kafka/apis/produce.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { batchWith } from '../../src/shared/protocol/kafka/records.ts'
import { HANGS_MS } from '../../src/storage-node/node/disk-watch.ts'
import { Cluster } from '../harness/cluster.ts'
import { ask } from '../harness/http.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { createTopic, kafkaPort } from '../harness/kafka-cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { asRoot, bytesLeftIn, mountSmallDisk } from '../harness/small-disk.ts'
import { until } from '../harness/until.ts'

const MIB = 1024 * 1024
const ORDER = batchWith([{ key: null, value: Buffer.from('order') }], { timestamp: Date.now() })

/** Sends one record after the other, and returns the answer for each. */
async function producer(cluster: Cluster, records: Buffer, node = cluster.storage[0]!) {
  const client = await RawClient.connect(await kafkaPort(cluster, node))
  const send = async () => {
    const topics = [{ name: 'orders', partitions: [{ index: 0, records }] }]
    const answer = await client.ask(produce, 9, { transactionalId: null, acks: -1, timeoutMs: 5_000, topics })
    return answer.topics[0]!.partitions[0]!
  }
  return { send, close: () => client.close() }
}

test(
  'a disk that fills up refuses records before it is full, gives back what it has, and takes more when there is room',
  asRoot,
  async t => {
    const args = ['--min-free-bytes', String(30 * MIB)]
    await using cluster = await Cluster.prepare({ metadata: 1, storage: 1, args })
    const node = cluster.storage[0]!
    node.ownArgs = ['--kafka-port', '0']
    using disk = mountSmallDisk(node.folder, 200 * MIB)
    if (disk === null) return t.skip('this machine does not allow a mount')
    await cluster.startAll()
    await createTopic(cluster, 'orders')
    const { send, close } = await producer(cluster, ORDER)
    assert.equal((await send()).errorCode, KAFKA_ERRORS.NONE)

    const other = join(node.folder, 'something-else')
    writeFileSync(other, Buffer.alloc(150 * MIB))
    const refused = await until('records are refused', async () => {
      const answer = await send()
      return answer.errorCode === KAFKA_ERRORS.NONE ? null : answer
    })
    assert.equal(refused.errorCode, KAFKA_ERRORS.KAFKA_STORAGE_ERROR)
    assert.match(
      refused.errorMessage!,
      /the disk of broker 101 has \d+ bytes left, of which 62914560 are its reserve/,
    )
    writeFileSync(other, Buffer.alloc(2 * MIB), { flag: 'a' })
    await until(
      'the refusal has the bytes that are left now',
      async () => bytesLeftIn((await send()).errorMessage) <= bytesLeftIn(refused.errorMessage) - MIB,
    )
    assert.match(await cluster.dmq('consume', 'orders'), /order/)
    const ready = await fetch(`${node.url}/health/ready`)
    assert.match(await ready.text(), /the disk is nearly full/)

    rmSync(other)
    await until('records are taken again', async () => (await send()).errorCode === KAFKA_ERRORS.NONE)
    close()
    await node.end('SIGKILL')
  },
)

test(
  'a disk that another program fills at once ends no node: it waits, and goes on when there is room',
  asRoot,
  async t => {
    const args = ['--min-free-bytes', '0']
    await using cluster = await Cluster.prepare({ metadata: 1, storage: 1, args })
    const node = cluster.storage[0]!
    node.ownArgs = ['--kafka-port', '0']
    using disk = mountSmallDisk(node.folder, 200 * MIB)
    if (disk === null) return t.skip('this machine does not allow a mount')
    await cluster.startAll()
    await createTopic(cluster, 'orders')
    const large = batchWith([{ key: null, value: Buffer.alloc(900_000) }], { timestamp: Date.now() })
    const { send, close } = await producer(cluster, large)
    assert.equal((await send()).errorCode, KAFKA_ERRORS.NONE)

    const other = join(node.folder, 'something-else')
    const fill = () => assert.throws(() => writeFileSync(other, Buffer.alloc(300 * MIB)), { code: 'ENOSPC' })
    fill()
    const sending = (async () => {
      for (let i = 0; i < 60; i++) await send()
    })()
    await until('the node waits for room', async () => node.logged('records.wait').length > 0)
    await createTopic(cluster, 'payments')
    assert.match(await cluster.dmq('broker', 'list'), /101/)

    rmSync(other)
    await sending
    await until('records are taken again', async () => (await send()).errorCode === KAFKA_ERRORS.NONE)
    close()
    fill()
    assert.equal(await node.end('SIGTERM'), 0)

    // It starts without a free byte, and a deletion makes room.
    assert.throws(() => writeFileSync(`${other}-too`, Buffer.alloc(300 * MIB)), { code: 'ENOSPC' })
    node.start()
    await cluster.write('DELETE', '/topics/orders')
    await until('the records are gone', async () => node.logged('records.deleted').length > 0)
    await node.end('SIGKILL')
  },
)

test(
  'a broker with a full disk hands its leadership over, says why, still deletes, and comes back by itself',
  asRoot,
  async t => {
    const args = ['--min-free-bytes', String(30 * MIB), '--leader-balance-delay-ms', '1']
    await using cluster = await Cluster.prepare({ metadata: 1, storage: 2, args })
    for (const node of cluster.storage) node.ownArgs = ['--kafka-port', '0']
    const [full, other] = cluster.storage as [NodeProcess, NodeProcess]
    using disk = mountSmallDisk(full.folder, 200 * MIB)
    if (disk === null) return t.skip('this machine does not allow a mount')
    await cluster.startAll()
    await createTopic(cluster, 'orders', {
      assignments: [[101, 102]],
      config: { 'min.insync.replicas': '1' },
    })
    const isLedBy = (leader: number, inSync: number) =>
      until(`${leader} leads, with ${inSync} in sync`, async () => {
        const { body } = await cluster.read('/topics/orders/partitions/0')
        return body.leader === leader && body.isr.length === inSync
      })
    const write = async (node: NodeProcess, records: Buffer) => {
      const { send, close } = await producer(cluster, records, node)
      await until('a record is taken', async () => (await send()).errorCode === KAFKA_ERRORS.NONE)
      close()
    }
    await write(full, batchWith([{ key: null, value: Buffer.alloc(900_000) }], { timestamp: Date.now() }))

    const filler = join(full.folder, 'something-else')
    writeFileSync(filler, Buffer.alloc(180 * MIB))
    // On its way the disk is nearly full. Then the broker leads no more, but still copies.
    await until('the broker copies nothing', async () => full.logged('disk.full').length > 0)
    await isLedBy(102, 2)
    await write(other, ORDER)
    await isLedBy(102, 1)
    assert.match(await cluster.dmq('cluster'), /broker 101 +takes no records: its disk is full/)
    assert.match(
      await cluster.dmq('explain', 'partition', 'orders-0'),
      /broker 101 takes no records, and copies none/,
    )

    await cluster.dmq('topic', 'delete-records', 'orders', '--before', 'latest')
    await cluster.dmq('topic', 'alter', 'orders', '-c', 'retention.ms=1d')
    await until(
      'the follower has deleted too',
      async () => globSync(`${full.folder}/records/logs/*/*.log`).length === 0,
    )
    rmSync(filler)
    await isLedBy(101, 2)
    await full.end('SIGKILL')
  },
)

test(
  'on a full disk that a metadata node uses, topics can be altered and deleted, and not created',
  asRoot,
  async t => {
    await using cluster = await Cluster.prepare({
      metadata: 1,
      storage: 1,
      args: ['--min-free-bytes', String(100 * MIB)],
    })
    const node = cluster.metadata[0]!
    using disk = mountSmallDisk(node.folder, 200 * MIB)
    if (disk === null) return t.skip('this machine does not allow a mount')
    await cluster.startAll()
    await createTopic(cluster, 'orders')
    writeFileSync(join(node.folder, 'something-else'), Buffer.alloc(110 * MIB))
    await until('the node notices', async () => node.logged('disk.full').length > 0)
    const created = await ask('POST', `${node.url}/api/v1/metadata/topics`, {
      topicName: 'more',
      assignments: [[101]],
    })
    assert.equal(created.body.error.code, 'STORAGE_FULL')
    await cluster.dmq('topic', 'alter', 'orders', '-c', 'retention.ms=1000')
    await cluster.dmq('topic', 'delete', 'orders')
    await node.end('SIGKILL')
  },
)

test(
  'a disk without inodes: a write that waits for room is not taken for a disk that hangs',
  asRoot,
  async t => {
    await using cluster = await Cluster.prepare({ metadata: 1, storage: 1 })
    const node = cluster.storage[0]!
    node.ownArgs = ['--kafka-port', '0']
    using disk = mountSmallDisk(node.folder, 2_000 * MIB, 60)
    if (disk === null) return t.skip('this machine does not allow a mount')
    await cluster.startAll()
    await createTopic(cluster, 'orders', { config: { 'segment.bytes': '300000' } })
    const large = batchWith([{ key: null, value: Buffer.alloc(200_000) }], { timestamp: Date.now() })
    const { send, close } = await producer(cluster, large)
    await until('a write waits', async () => (await send()).errorCode !== KAFKA_ERRORS.NONE)
    for (const end = performance.now() + 1.5 * HANGS_MS; performance.now() < end;) await send()
    assert.deepEqual(node.logged('disk.hangs'), [])
    assert.match(await cluster.dmq('explain', 'broker', '101').catch(String), /disk is full/)
    assert.match(await cluster.dmq('consume', 'orders', '-n', '1', '--json'), /"offset":0/)
    close()
    await node.end('SIGKILL')
  },
)
