// What does tiered storage cost? npm run bench -- tiers [--only PART,...] ... Needs SeaweedFS, which .ci/clients installs.

import { randomBytes, randomInt, randomUUID } from 'node:crypto'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { ThreadedBucket } from '../src/server/storage/threaded-bucket.ts'
import { inParallel } from '../src/shared/base/in-parallel.ts'
import { contentMd5 } from '../src/shared/io/fingerprint.ts'
import { BUCKET, startBucketServer } from '../test/harness/bucket-server.ts'
import { Cluster } from '../test/harness/cluster.ts'
import { readLightly } from '../test/harness/kafka/light-consumer.ts'
import { fillEvenly, writeLightly } from '../test/harness/kafka/light-producer.ts'
import { RawClient } from '../test/harness/kafka/raw-client.ts'
import { batchesAt } from '../test/harness/kafka/read-all.ts'
import { createTopic, kafkaPort, startKafkaCluster } from '../test/harness/kafka-cluster.ts'
import { freePorts } from '../test/harness/ports.ts'
import { numberIn } from '../test/harness/proc.ts'
import { root } from '../test/harness/program.ts'
import { TcpProxy } from '../test/harness/tcp-proxy.ts'
import { allEvicted, bucketRequests, EVICTING } from '../test/harness/tiers.ts'
import { until } from '../test/harness/until.ts'
import { writeLongTier } from './lib/long-tier.ts'
import { cpuSeconds, machineLine } from './lib/machine.ts'
import { isWritten } from './lib/one-by-one.ts'
import { benchOptions } from './lib/options.ts'
import { built, checkoutOf } from './lib/releases.ts'
import { type Figures, printRuns } from './lib/rows.ts'
import { LAST_SIGNAL, PROFILE_FLAGS } from './lib/servers.ts'
import { percentile } from './lib/stats.ts'

const values = benchOptions('tiers', 'What does tiered storage cost?', {
  only: ['producers,replay,cpu,readers,replace,segments', 'these parts'],
  beside: ['', 'for the part cpu: a commit of DMQ, or a folder with one'],
  rounds: [3, 'measurements of each; the median counts'],
  seconds: [10, 'of each measurement of producers, and of the random readers'],
  megabytes: [600, 'in a topic that is replayed'],
  gigabytes: [[1, 10], 'in the bucket when a broker is replaced'],
  segments: [[1_000, 1_000_000], 'remote segments of one partition'],
})
const MIB = 2 ** 20
const RECORD_BYTES = 1_000
const RATE = 20e6
const [DELAY_MS, READERS, MEMORY_MIB] = [30, 500, 512]

type Row = readonly [name: string, measure: () => Promise<Figures>]

/** Measures the rows in turns, and prints them with their ratios to the first. */
async function compare(title: string, rows: readonly Row[]): Promise<void> {
  const runs = rows.map((): Figures[] => [])
  for (let round = 0; round < values.rounds; round++)
    for (const [i, [, measure]] of rows.entries()) runs[i]!.push(await measure())
  printRuns(
    title,
    rows.map(([name]) => ({ name })),
    runs,
  )
}

async function timed(work: () => Promise<unknown>): Promise<number> {
  const begun = performance.now()
  await work()
  return performance.now() - begun
}

function startCluster(brokers: number, args: (cluster: Cluster) => string[]): Promise<Cluster> {
  return startKafkaCluster(brokers, [], 1, undefined, async cluster => {
    for (const node of cluster.storage) {
      node.runtime = [...node.runtime, ...PROFILE_FLAGS]
      node.ownArgs = [...node.ownArgs, '--memory', `${MEMORY_MIB}MiB`, ...args(cluster)]
    }
  })
}

/** Creates a topic, and fills it with records that are only in the bucket. */
async function tiered(cluster: Cluster, topic: string, numPartitions: number, bytes: number) {
  const topicId = await createTopic(cluster, topic, { numPartitions, config: EVICTING })
  const target = { port: await kafkaPort(cluster), topic }
  const records = await fillEvenly(target, RECORD_BYTES, bytes)
  await allEvicted(cluster, topic)
  return { ...target, records, folder: `${(await cluster.read('/cluster')).body.clusterId}/${topicId}` }
}

async function producers(): Promise<void> {
  await using cluster = await startCluster(1, () => server.tierArgs('producers'))
  const old = await tiered(cluster, 'old', 1, values.megabytes * 1e6)
  const local = { ...old, topic: 'local' }
  await createTopic(cluster, local.topic)
  await fillEvenly(local, RECORD_BYTES, values.megabytes * 1e6)
  await createTopic(cluster, 'plain', { numPartitions: 2 })
  const config = { 'remote.storage.enable': 'true', 'local.retention.bytes': `${64 * MIB}` }
  await createTopic(cluster, 'tiered', { numPartitions: 2, config })

  // Another client gives the bucket server, and so this machine, the same work.
  const other = new ThreadedBucket({
    bucket: BUCKET,
    prefix: 'other/',
    endpoint: server.endpoint,
    timeoutMs: 60_000,
  })
  const [object, md5] = [randomBytes(64 * MIB), contentMd5()]
  md5.add(object)
  const body = {
    bytes: object.length,
    md5: md5.finish(),
    async *chunks() {
      for (let at = 0; at < object.length; at += MIB) yield Buffer.from(object.subarray(at, at + MIB))
    },
  }
  const upload = () => Promise.all([other.write(randomUUID(), body), pause((1_000 * object.length) / RATE)])

  async function write(topic: string, beside?: () => Promise<unknown>): Promise<Figures> {
    const ending = AbortSignal.timeout(1_000 * values.seconds)
    const writing = writeLightly(
      { ...old, topic },
      { recordBytes: RECORD_BYTES, bytesPerSecond: RATE },
      ending,
    )
    while (beside !== undefined && !ending.aborted) await beside()
    const { waitsMs, records } = await writing
    const rate = (records * RECORD_BYTES) / 1e6 / values.seconds
    return { 'p99 ms': percentile(waitsMs, 0.99), 'p50 ms': percentile(waitsMs, 0.5), 'MB/s': rate }
  }
  async function withQuota(measure: () => Promise<Figures>): Promise<Figures> {
    const set = (rate: number | null) =>
      cluster.write('PATCH', '/quotas', { user: null, limits: { consumer_byte_rate: rate } })
    await set(RATE)
    return measure().finally(() => set(null))
  }
  await compare('producers', [
    ['untiered', () => write('plain')],
    ['untiered, while another client uploads', () => write('plain', upload)],
    ['untiered, beside a replay from the disk', () => write('plain', () => readLightly(local))],
    ['tiered', () => write('tiered')],
    ['tiered, beside a replay', () => write('tiered', () => readLightly(old))],
    ['tiered, beside a replay with a quota', () => withQuota(() => write('tiered', () => readLightly(old)))],
  ])
  other.close()
  await cluster.storage[0]!.end(LAST_SIGNAL)
}

async function replay(): Promise<void> {
  for (const delayMs of [0, DELAY_MS]) {
    const link = await TcpProxy.to(server.port)
    const endpoint = delayMs === 0 ? server.endpoint : `http://localhost:${link.port}`
    await using cluster = await startCluster(1, () => server.tierArgs('replay', endpoint))
    const bucket = server.at('replay', endpoint)
    for (const partitions of [1, 200]) {
      link.delayMs = 0
      const topic = await tiered(cluster, `p${partitions}`, partitions, values.megabytes * 1e6)
      const parts: [key: string, position: number][] = []
      for (let partition = 0; partition < partitions; partition++)
        for (const { name, bytes } of await bucket.list(`${topic.folder}/${partition}`))
          for (let at = 0; at < bytes; at += MIB) parts.push([`${topic.folder}/${partition}/${name}`, at])
      link.delayMs = delayMs

      // As many requests at once as a node has for one reader, and as fit into its cache.
      const limit = () =>
        inParallel(
          parts,
          partitions === 1 ? 4 : 24,
          async ([key, at]) => void (await bucket.readPart(key, at, MIB)),
        )
      const rateOf = async (work: () => Promise<unknown>): Promise<number> =>
        (1_000 * values.megabytes) / (await timed(work))
      const perMiB = (requests: number): number => requests / ((values.megabytes * 1e6) / MIB)
      async function read(): Promise<Figures> {
        const before = await bucketRequests(cluster.storage[0]!)
        const rate = await rateOf(() => readLightly(topic))
        return { 'MB/s': rate, 'GETs/MiB': perMiB((await bucketRequests(cluster.storage[0]!)) - before) }
      }
      await compare(`replay of ${partitions}, ${delayMs} ms away`, [
        [
          'the S3 client alone',
          async () => ({ 'MB/s': await rateOf(limit), 'GETs/MiB': perMiB(parts.length) }),
        ],
        ['DMQ', read],
      ])
    }
    bucket.close()
    link.close()
  }
}

/** Both releases run as they are published, and have replayed once before they are measured. */
async function cpu(): Promise<void> {
  await using clusters = new AsyncDisposableStack()
  const checkouts = [
    ['DMQ', root],
    ...(values.beside === '' ? [] : [[values.beside, checkoutOf(values.beside)]]),
  ]
  const rows: Row[] = []
  for (const [name, checkout] of checkouts as [string, string][]) {
    const cluster = clusters.use(await Cluster.prepare({ metadata: 1, storage: 1 }))
    const node = cluster.storage[0]!
    const [port] = await freePorts(1)
    node.ownArgs = ['--kafka-port', `${port}`, '--memory', `${MEMORY_MIB}MiB`, ...server.tierArgs('cpu')]
    node.runtime = [...node.runtime, ...PROFILE_FLAGS]
    await cluster.startAll(join(built(checkout), 'bin', 'dmq.mjs'))
    const topic = await tiered(cluster, 'old', 1, values.megabytes * 1e6)
    await readLightly(topic)

    async function measure(): Promise<Figures> {
      const before = cpuSeconds(node.pid)
      const ms = await timed(() => readLightly(topic))
      const cpuMs = 1_000 * (cpuSeconds(node.pid) - before)
      return { 'CPU ms for a MB': cpuMs / values.megabytes, 'MB/s': (1_000 * values.megabytes) / ms }
    }
    rows.push([name, measure])
  }
  await compare('the broker in a replay', rows)
}

async function readers(): Promise<void> {
  await using cluster = await startCluster(1, () => server.tierArgs('readers'))
  const { port, topic, records } = await tiered(cluster, 'old', 10, values.megabytes * 1e6)
  const ending = AbortSignal.timeout(1_000 * values.seconds)
  let reads = 0
  async function read(): Promise<void> {
    const client = await RawClient.connect(port)
    for (; !ending.aborted; reads++) {
      const place = { topic, partition: randomInt(10), fetchOffset: randomInt(records / 10) }
      await batchesAt(client, place)
    }
    client.close()
  }
  const ms = await timed(() => Promise.all(Array.from({ length: READERS }, read)))
  const peakMiB = Math.round(numberIn(cluster.storage[0]!.pid, 'status', 'VmHWM') / 1024)
  console.log(
    `\n${READERS} random readers: ${Math.round((1_000 * reads) / ms)} reads/s, at most ${peakMiB} of ${MEMORY_MIB} MiB`,
  )
}

async function replace(): Promise<void> {
  await using clusters = new AsyncDisposableStack()
  const rows: Row[] = []
  for (const gigabytes of values.gigabytes) {
    const cluster = clusters.use(await startCluster(2, () => server.tierArgs('replace')))
    const [first, second] = cluster.storage.map(({ entry }) => entry.id) as [number, number]
    await createTopic(cluster, 'old', { assignments: [[first], [first], [first], [first]], config: EVICTING })
    for (let filled = 0; filled < gigabytes; filled++) {
      await fillEvenly({ port: await kafkaPort(cluster), topic: 'old' }, RECORD_BYTES, 1e9)
      await allEvicted(cluster, 'old')
    }
    const moves = [0, 1, 2, 3].map(partition => ({ topic: 'old', partition, replicas: [first, second] }))
    const inSync = (count: number) =>
      until(`${count} replicas are in sync`, async () =>
        (await cluster.read('/topics/old')).body.partitions.every(
          ({ isr }: { isr: number[] }) => isr.length === count,
        ),
      )
    await cluster.write('POST', '/reassignments', moves)
    await inSync(2)

    async function measure(): Promise<Figures> {
      const node = cluster.storage[1]!
      await node.end('SIGKILL')
      await inSync(1)
      node.wipe()
      node.start()
      return { 'ms until in sync': await timed(() => inSync(2)) }
    }
    rows.push([`${gigabytes} GB`, measure])
  }
  await compare('a broker with a new disk', rows)
}

async function segments(): Promise<void> {
  await using clusters = new AsyncDisposableStack()
  const rows: Row[] = []
  for (const count of values.segments) {
    const cluster = clusters.use(await startCluster(1, ({ home }) => ['--tier-dir', join(home, 'tier')]))
    const [[metadata], [node]] = [cluster.metadata, cluster.storage]
    const topicId = await createTopic(cluster, 'old', { config: { ...EVICTING, 'local.retention.ms': '-2' } })
    const [port, { clusterId }] = [await kafkaPort(cluster), (await cluster.read('/cluster')).body]
    // After a recovery, the leader takes what it finds in the bucket.
    for (const one of cluster.all.toReversed()) await one.end('SIGTERM')
    await writeLongTier(join(cluster.home, 'tier'), `${clusterId}/${topicId}/0`, count)
    await cluster.dmq('recover', metadata!.folder, '--without-copies', '--yes')
    await cluster.startAll()
    const takesRecords = () => until('a record is taken', () => isWritten([port], 'old'))
    await takesRecords()

    async function measure(): Promise<Figures> {
      await node!.end('SIGKILL')
      node!.start()
      const startMs = await timed(takesRecords)
      const client = await RawClient.connect(port)
      const oldest = { topic: 'old', partition: 0, fetchOffset: 0 }
      const readMs = await timed(() => batchesAt(client, oldest))
      client.close()
      return {
        'ms from start to a write': startMs,
        MiB: numberIn(node!.pid, 'status', 'VmRSS') / 1024,
        'ms for the oldest record': readMs,
      }
    }
    rows.push([`${count} segments`, measure])
  }
  await compare('a long tier', rows)
}

console.log(machineLine())
await using server = await startBucketServer()
for (const [name, part] of Object.entries({ producers, replay, cpu, readers, replace, segments }))
  if (values.only.split(',').includes(name)) await part()
