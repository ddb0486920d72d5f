import assert from 'node:assert/strict'
import { cpSync, rmSync, statfsSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { startBucketServer } from '../harness/bucket-server.ts'
import { runCommand } from '../harness/cli.ts'
import type { Cluster } from '../harness/cluster.ts'
import { SEAWEEDFS, unlessInstalled } from '../harness/installed.ts'
import { readLightly } from '../harness/kafka/light-consumer.ts'
import { fillEvenly } from '../harness/kafka/light-producer.ts'
import { createTopic, kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { METADATA, SecureCluster } from '../harness/secure-cluster.ts'
import { TcpProxy } from '../harness/tcp-proxy.ts'
import { allEvicted, bucketRequests, EVICTING } from '../harness/tiers.ts'
import { until } from '../harness/until.ts'
import { findingOf, ledBy, logOf, numbers, read, write } from './scene.ts'

const MIB = 2 ** 20

describe('tiered storage in SeaweedFS', unlessInstalled(SEAWEEDFS), () => {
  let server: Awaited<ReturnType<typeof startBucketServer>>
  before(async () => {
    server = await startBucketServer()
  })
  after(() => server?.[Symbol.asyncDispose]())

  const start = (brokers: number, args = server.tierArgs('tier')) =>
    startKafkaCluster(brokers, [], 1, undefined, async ({ storage }) => {
      for (const node of storage) node.ownArgs = [...node.ownArgs, ...args]
    })

  /** Gives each list of numbers an object. */
  async function tier(cluster: Cluster, ...objects: number[][]): Promise<void> {
    for (const values of objects) {
      await write(cluster, values)
      await allEvicted(cluster, 'x')
    }
  }

  async function keysOf(cluster: Cluster, topicId: string): Promise<string[]> {
    const [bucket, folder] = [
      server.at('tier'),
      `${(await cluster.read('/cluster')).body.clusterId}/${topicId}/0`,
    ]
    return (await bucket.list(folder).finally(() => bucket.close())).map(({ name }) => `${folder}/${name}`)
  }

  test('a missing bucket, a wrong key and a wrong folder are named before a topic relies on them', async () => {
    await using cluster = await start(1, [])
    const node = cluster.storage[0]!
    const plain = node.ownArgs
    for (const [args, env, expected] of [
      [[], {}, /broker 101: it has no bucket for tiered storage: start it with --tier-bucket/],
      [
        server.tierArgs('tier'),
        { AWS_SECRET_ACCESS_KEY: 'wrong' },
        /broker 101: cannot write s3:.*(secret|[sS]ignature)/,
      ],
      [['--tier-dir', join(cluster.home, 'services.json')], {}, /broker 101: cannot write .*services.json/],
    ] as const) {
      await node.end('SIGTERM')
      Object.assign(node, { ownArgs: [...plain, ...args], env })
      node.start()
      await kafkaPort(cluster)
      const { body } = await cluster.write('POST', '/topics', {
        topicName: 'x',
        numPartitions: 1,
        replicationFactor: 1,
        config: EVICTING,
      })
      assert.match(body.error.message, expected)
    }
  })

  test('a wiped replica copies nothing that is tiered, and leads with the same log start', async () => {
    await using cluster = await start(2)
    const [first, second] = cluster.storage
    await createTopic(cluster, 'x', { assignments: [[101, 102]], config: EVICTING })
    await tier(cluster, numbers(0, 4), numbers(4, 8))
    await cluster.dmq('topic', 'delete-records', 'x', '--before', '2')
    await second!.end('SIGKILL')
    await ledBy(cluster, 101)
    second!.wipe()
    second!.start()
    await ledBy(cluster, 101, 2)
    assert.equal(second!.logged('tier.resumed').at(-1).end, 8)
    await first!.end('SIGKILL')
    await ledBy(cluster, 102)
    await write(cluster, [8])
    assert.deepEqual([(await logOf(cluster)).startOffset, await read(cluster, 'x', 2)], [2, numbers(2, 9)])
    assert.match(await cluster.dmq('topic', 'describe', 'x'), /in the bucket.*UPLOAD LAG/s)
  })

  test('an old backup of the metadata and the bucket bring a topic back, and nothing is deleted before the claim', async () => {
    await using cluster = await start(1)
    const [[metadata], [node]] = [cluster.metadata, cluster.storage]
    const topicId = await createTopic(cluster, 'x', { config: EVICTING })
    await tier(cluster, [0])
    await metadata!.end('SIGTERM')
    cpSync(metadata!.folder, `${metadata!.folder}.backup`, { recursive: true })
    metadata!.start()
    await cluster.ready()
    await tier(cluster, [1], [2])
    for (const one of cluster.all) await one.end('SIGKILL')
    node!.wipe()
    rmSync(metadata!.folder, { recursive: true })
    cpSync(`${metadata!.folder}.backup`, metadata!.folder, { recursive: true })

    await cluster.dmq('recover', metadata!.folder, '--without-copies', '--yes')
    await cluster.startAll()
    await findingOf(cluster, /broker 101 has started with an empty data directory/)
    await cluster.dmq('leader', 'elect', '--all', '--unclean')
    await tier(cluster, [3])
    assert.deepEqual(await read(cluster), [0, 1, 2, 3])

    const before = await keysOf(cluster, topicId)
    await cluster.dmq('topic', 'delete-records', 'x', '--before', '3')
    await tier(cluster, [4])
    assert.deepEqual((await keysOf(cluster, topicId)).slice(0, -1), before)
    assert.match(await cluster.dmq('tier', 'list'), /dmq tier claim --yes/)
    await cluster.dmq('tier', 'claim', '--yes')
    await until('expired objects are deleted', async () => (await keysOf(cluster, topicId)).length === 2)
    assert.deepEqual(await read(cluster, 'x', 3), [3, 4])
  })

  test('a missing object is never skipped until it is given up, and dmq log dump reads a saved one', async () => {
    await using cluster = await start(1)
    const topicId = await createTopic(cluster, 'x', { config: EVICTING })
    await tier(cluster, [0], [1], [2])
    const [bucket, [, key], file] = [
      server.at('tier'),
      await keysOf(cluster, topicId),
      join(cluster.home, 'object'),
    ]
    const { content } = (await bucket.get(key!))!
    await bucket.remove(key!).finally(() => bucket.close())

    await assert.rejects(read(cluster), { actual: 56 })
    await until('it is a finding', async () =>
      /RECORDS_DAMAGED/.test(JSON.stringify((await cluster.read('/explain')).body)),
    )
    await cluster.dmq('topic', 'damage', 'x-0', '--give-up')
    assert.deepEqual(await read(cluster), [0, 2])

    writeFileSync(file, content)
    const [, batch] = (await runCommand(['log', 'dump', file, '--records'])).out.trim().split('\n')
    assert.deepEqual(
      JSON.parse(batch!).records.map(({ offset, value }: any) => [offset, value]),
      [[1, '1']],
    )
    writeFileSync(file, content.subarray(0, -1))
    assert.match(
      (await runCommand(['log', 'dump', file])).err,
      /does not end with the footer of a remote segment/,
    )
  })

  test('an upload that gets no response is tried again', async t => {
    const link = await TcpProxy.to(server.port)
    t.after(() => link.close())
    await using cluster = await start(1, server.tierArgs('tier', `http://localhost:${link.port}`))
    const topicId = await createTopic(cluster, 'x', { config: EVICTING })
    link.silence({ there: true, back: false })
    await write(cluster, [0])
    await until('the object has arrived', async () => (await keysOf(cluster, topicId)).length > 0)
    await write(cluster, [1])
    assert.equal((await logOf(cluster)).localStartOffset, 0)
    link.heal()
    await allEvicted(cluster, 'x')
    assert.deepEqual(await read(cluster), [0, 1])
  })

  test('200 partitions are replayed together, and few chunks are loaded twice', async () => {
    await using cluster = await start(1)
    await createTopic(cluster, 'x', { numPartitions: 200 })
    const target = { port: await kafkaPort(cluster), topic: 'x' }
    await fillEvenly(target, 1_000, 195 * MIB)
    const bytes = await readLightly(target)
    await cluster.write('PATCH', '/topics/x', { config: EVICTING })
    await allEvicted(cluster, 'x')
    const before = await bucketRequests(cluster.storage[0]!)
    assert.equal(await readLightly(target), bytes)
    const chunks = (await bucketRequests(cluster.storage[0]!)) - before - 200
    assert.ok(chunks <= (1.2 * bytes) / MIB, `${chunks} requests beside those for the footers`)
  })

  test('a disk that is low evicts what the local retention would keep', async () => {
    const { bavail, bsize } = statfsSync(tmpdir())
    await using cluster = await start(1, [
      ...server.tierArgs('tier'),
      '--min-free-bytes',
      `${Math.floor(0.35 * bavail * bsize)}`,
    ])
    await createTopic(cluster, 'x', { config: { 'remote.storage.enable': 'true' } })
    // Less than 1 MiB is not worth a request.
    const target = { port: await kafkaPort(cluster), topic: 'x' }
    const records = await fillEvenly(target, 1_000, 3e6)
    await until('records are evicted', async () => (await logOf(cluster)).localStartOffset > 0)
    assert.ok((await readLightly(target)) >= 1_000 * records)
  })

  test('in a secure cluster, brokers commit their uploads, and only an administrator claims the bucket', async () => {
    await using cluster = await SecureCluster.start(1, 1, server.tierArgs('tier'))
    const ask = (method: string, path: string, body?: object, user = cluster.admin) =>
      cluster.ask(cluster.nodes.metadata[0]!, method, `${METADATA}${path}`, body, { user })
    await ask('POST', '/topics', { topicName: 'x', numPartitions: 1, replicationFactor: 1, config: EVICTING })
    await cluster.known()
    assert.equal((await cluster.dmq(['produce', 'x'], cluster.admin, {}, 'hello\n')).code, 0)
    await allEvicted({ read: (path: string) => ask('GET', path) } as never, 'x')
    assert.match((await cluster.dmq(['consume', 'x'], cluster.admin)).out, /hello/)

    const stranger = await cluster.user('stranger')
    const statuses = [
      await ask('POST', '/tiers/claim'),
      await ask('POST', '/tiers/claim', undefined, stranger),
      await ask('POST', '/tiers/sweeps', { brokerId: 101, brokerEpoch: 1, topicId: 'x' }),
    ]
    assert.deepEqual(
      statuses.map(({ status }) => status),
      [204, 403, 403],
    )
  })

  test('dmq copy reads both tiers, and leaves the config out where there is no bucket', async () => {
    await using source = await start(1)
    await using target = await start(1, [])
    await createTopic(source, 'x', { config: EVICTING })
    await tier(source, [0, 1])
    await source.write('PATCH', '/topics/x', { config: { 'local.retention.ms': '-2' } })
    await write(source, [2])
    const { code, out, err } = await runCommand([
      'copy',
      '--from',
      `kafka://localhost:${await kafkaPort(source)}`,
      '--to',
      target.metadata[0]!.url,
    ])
    assert.equal(code, 0, err)
    assert.match(out + err, /x: remote.storage.enable=true is left out: the target has no tiered storage/)
    assert.deepEqual(await read(target), [0, 1, 2])
  })
})
