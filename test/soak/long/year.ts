import assert from 'node:assert/strict'
import { globSync, readdirSync, statSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { test } from 'node:test'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import { setUpNode } from '../../../src/server/node-setup.ts'
import { readOptions } from '../../../src/server/options/read-options.ts'
import type { StorageServer } from '../../../src/server/storage/storage-server.ts'
import { startStorageServer } from '../../../src/server/storage/storage-server.ts'
import { nodeWorld } from '../../../src/shared/io/node-world.ts'
import { INTERNAL_TOPICS } from '../../../src/shared/metadata/internal-topics.ts'
import { addPartitionsToTxn } from '../../../src/shared/protocol/kafka/apis/add-partitions-to-txn.ts'
import { endTxn } from '../../../src/shared/protocol/kafka/apis/end-txn.ts'
import { findCoordinator } from '../../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { initProducerId } from '../../../src/shared/protocol/kafka/apis/init-producer-id.ts'
import { offsetCommit } from '../../../src/shared/protocol/kafka/apis/offset-commit.ts'
import { produce } from '../../../src/shared/protocol/kafka/apis/produce.ts'
import { TRANSACTIONAL } from '../../../src/shared/protocol/kafka/record-batch.ts'
import type { BatchOptions, NewRecord } from '../../../src/shared/protocol/kafka/records.ts'
import { batchWith } from '../../../src/shared/protocol/kafka/records.ts'
import { ExpiryClock } from '../../../src/testing/expiry-clock.ts'
import { Cluster } from '../../harness/cluster.ts'
import { RawClient } from '../../harness/kafka/raw-client.ts'
import { createTopic, kafkaPort } from '../../harness/kafka-cluster.ts'
import { CLUSTER_KEY } from '../../harness/program.ts'
import { until } from '../../harness/until.ts'

// A storage node runs in this process, on the real disk, with a clock that leaps by a day at a time.

const DAY_MS = 86_400_000
const MONTH = 30
const WEEK = { 'retention.ms': `${7 * DAY_MS}` }
const KEYED = { 'cleanup.policy': 'compact', 'segment.ms': `${DAY_MS / 2}` }

setFlagsFromString('--expose-gc')
const collectGarbage = runInNewContext('gc') as () => void

/** The clients of one day. Each day has producers, groups and transactional ids of its own. */
class Day {
  readonly #client: RawClient
  readonly #day: number
  readonly #now: number

  constructor(client: RawClient, day: number, now: number) {
    this.#client = client
    this.#day = day
    this.#now = now
  }

  /** Asks until the answer has no error. */
  #ask(api: any, version: number, request: object): Promise<any> {
    let last = ''
    return until(`${api.name} of day ${this.#day}`, async () => {
      const answer = await this.#client.ask(api, version, request as never)
      last = JSON.stringify(answer)
      return /"errorCode":[^0]/.test(last) ? null : answer
    }).catch(error => assert.fail(`${error.message}: ${last}`))
  }

  async #write(
    name: string,
    records: readonly NewRecord[],
    how: Partial<BatchOptions> = {},
    transactionalId: string | null = null,
  ) {
    const partitions = [{ index: 0, records: batchWith(records, { timestamp: this.#now, ...how }) }]
    await this.#ask(produce, 9, {
      transactionalId,
      acks: -1,
      timeoutMs: 60_000,
      topics: [{ name, partitions }],
    })
  }

  #producer(transactionalId: string | null) {
    return this.#ask(initProducerId, 2, { transactionalId, transactionTimeoutMs: 60_000 })
  }

  async plain(topic: string): Promise<void> {
    for (let i = 0; i < 10; i++) {
      const producer = await this.#producer(null)
      for (const name of [topic, 'events'])
        await this.#write(name, [{ key: null, value: Buffer.alloc(i === 0 ? 300_000 : 20_000) }], {
          producer,
          baseSequence: 0,
        })
    }
  }

  /** Makes keys, and deletes those of the day before. Half of the transactions are aborted. */
  async transactions(): Promise<void> {
    for (let i = 0; i < 10; i++) {
      const transactionalId = `day-${this.#day}-${i}`.padEnd(400, '.')
      await this.#ask(findCoordinator, 2, { key: transactionalId, keyType: 1 })
      const { producerId, producerEpoch } = await this.#producer(transactionalId)
      const owner = { transactionalId, producerId, producerEpoch }
      await this.#ask(addPartitionsToTxn, 2, {
        ...owner,
        topics: ['events', 'state'].map(name => ({ name, partitions: [0] })),
      })
      const records = [
        { key: Buffer.from(`${this.#day}-${i}`), value: Buffer.alloc(1_000) },
        { key: Buffer.from(`${this.#day - 1}-${i}`), value: null },
      ]
      for (const name of ['events', 'state'])
        await this.#write(
          name,
          records,
          { producer: owner, baseSequence: 0, attributes: TRANSACTIONAL },
          transactionalId,
        )
      await this.#ask(endTxn, 2, { ...owner, committed: i % 2 === 0 })
    }
  }

  async groups(): Promise<void> {
    for (let i = 0; i < 10; i++) {
      const groupId = `day-${this.#day}-${i}`.padEnd(400, '.')
      await this.#ask(findCoordinator, 2, { key: groupId, keyType: 0 })
      const partitions = [{ partitionIndex: 0, committedOffset: i, committedMetadata: 'x'.repeat(1_500) }]
      await this.#ask(offsetCommit, 5, {
        groupId,
        generationId: -1,
        memberId: '',
        topics: [{ name: 'events', partitions }],
      })
    }
  }
}

function measure(folder: string, { broker }: StorageServer): Record<string, number> {
  const paths = globSync(`${folder}/records/**`)
  const bytesOf = (some: readonly string[]) =>
    some.reduce((sum, path) => sum + (statSync(path, { throwIfNoEntry: false })?.size ?? 0), 0)
  const internal = [...broker.replicas].filter(({ topicId }) =>
    INTERNAL_TOPICS.has(broker.clusterView.image.topicById(topicId)?.name ?? ''),
  )
  collectGarbage()
  return {
    heap: process.memoryUsage().heapUsed,
    disk: bytesOf(paths),
    files: paths.length,
    descriptors: readdirSync('/proc/self/fd').length,
    checkpoint: bytesOf(paths.filter(path => path.endsWith('checkpoint.a'))),
    'internal topics': internal.reduce((sum, { bytes }) => sum + bytes, 0),
  }
}

test('after a year of topics, groups, producers and transactions that come and go, a node takes what it took after three months', {
  skip: process.platform !== 'linux',
}, async t => {
  await using cluster = await Cluster.prepare({
    metadata: 1,
    storage: 1,
    args: ['--session-timeout-ms', '600000'],
  })
  const { folder, entry } = cluster.storage[0]!
  cluster.metadata[0]!.start()
  const flags = {
    'node-id': `${entry.id}`,
    services: join(dirname(folder), 'services.json'),
    'data-dir': folder,
    'cluster-key': CLUSTER_KEY,
    'kafka-port': '0',
    'log-level': 'error',
  }
  const { options } = readOptions({ flags, env: {}, file: null })
  const expiryClock = new ExpiryClock()
  const server = await startStorageServer(options, setUpNode('storage', options, nodeWorld), {
    ...nodeWorld,
    expiryClock,
    fatal: assert.ifError,
  })
  const client = await RawClient.connect(await kafkaPort(cluster))
  await createTopic(cluster, 'events', { config: WEEK })
  await createTopic(cluster, 'state', { config: KEYED })

  const peaks = new Map<number, Record<string, number>>([
    [3, {}],
    [12, {}],
  ])
  for (let day = 0; day < 12 * MONTH; day++) {
    await createTopic(cluster, `day-${day}`)
    if (day >= 3) await cluster.write('DELETE', `/topics/day-${day - 3}`)
    const clients = new Day(client, day, expiryClock.epoch())
    await clients.plain(`day-${day}`)
    await clients.transactions()
    await clients.groups()
    await until('all transactions have ended', async () =>
      [...server.broker.replicas].every(held => held.lastStableOffset === held.end),
    )
    await expiryClock.advance(DAY_MS, () => {})

    const peak = peaks.get(1 + Math.floor(day / MONTH))
    if (peak !== undefined)
      for (const [name, value] of Object.entries(measure(folder, server)))
        peak[name] = Math.max(value, peak[name] ?? 0)
  }
  client.close()
  await server.stop()

  t.diagnostic(JSON.stringify(Object.fromEntries(peaks)))
  for (const [name, early] of Object.entries(peaks.get(3)!))
    assert.ok(
      peaks.get(12)![name]! <= 1.1 * early,
      `${name}: ${early} in month 3, ${peaks.get(12)![name]} in month 12`,
    )
})
