// Three queues on one topic of Avro events, which are written in transactions. The handlers' own record is the judge.

import assert from 'node:assert/strict'
import { join } from 'node:path'
import type { Kafka } from 'kafkajs'
import { type Connection, connect } from '../../packages/dmq-queue/src/index.ts'
import { startCluster } from '../../src/testing/index.ts'
import type { Upload } from '../harness/avro-events.ts'
import { clientOf, patientClient } from '../harness/kafka/kafkajs.ts'
import { kafkaPort } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'
import { allInSync, startWithTopics } from './partitions.ts'

const QUEUES = {
  scans: { where: 'type = "file"', keyBy: 'tenant', matches: (one: Upload) => one.type === 'file' },
  bills: { where: 'tenant = "t1"', keyBy: 'type', matches: (one: Upload) => one.tenant === 't1' },
  audit: { where: '', keyBy: '', matches: () => true },
}
const TIMEOUT_MS = 150_000
const IN_TRANSACTION = 100
const IN_BATCH = 5
/** kafkajs gives up a transaction whose coordinator moves while it ends. So leaders change only by the losses of power. */
const LEADERS_STAY = ['--leader-balance-delay-ms', '0']

type Run = { readonly queue: string; readonly runId: string; readonly key: string | null; readonly n: number }

export type Serialize = (event: Upload) => Buffer | Promise<Buffer>

/** Through losses of power, added partitions, a replay and a restore. `serializerAt` gets the URL of the registry. */
export async function assertOneJobForEachEvent(
  serializerAt: (url: string) => Promise<Serialize>,
): Promise<void> {
  await using cluster = await startWithTopics({ uploads: {} }, true, undefined, LEADERS_STAY)
  const serialize = await until('the registry serves', () =>
    serializerAt(cluster.metadata[0]!.url).catch(() => null),
  )
  const committed: Upload[] = []
  const runs: Run[] = []
  let written = 0

  /** The second of three transactions is aborted. */
  async function write(kafka: Kafka): Promise<void> {
    const producer = kafka.producer({ transactionalId: 'uploader', maxInFlightRequests: 1 })
    await producer.connect()
    for (const end of ['commit', 'abort', 'commit'] as const) {
      const events = Array.from({ length: IN_TRANSACTION }, (): Upload => {
        const n = written++
        return { n, tenant: `t${n % 17}`, type: n % 3 === 0 ? 'folder' : 'file' }
      })
      const transaction = await producer.transaction()
      const messages = await Array.fromAsync(events, async one => ({
        key: `doc-${Math.floor(one.n / IN_BATCH) % 41}`,
        value: await serialize(one),
      }))
      // One partition in each call: kafkajs silently leaves out a partition whose leader moves to a broker that has answered already.
      for (let at = 0; at < messages.length; at += IN_BATCH)
        await transaction.send({ topic: 'uploads', messages: messages.slice(at, at + IN_BATCH) })
      await transaction[end]()
      if (end === 'commit') committed.push(...events)
    }
    await producer.disconnect()
  }

  function work(connection: Connection) {
    return Object.keys(QUEUES).map(name =>
      connection
        .queue<Upload>(name)
        .work(({ queue, runId, key, value }) => void runs.push({ queue, runId, key, n: value.n }), {
          concurrency: 20,
          onError() {},
        }),
    )
  }

  async function drained(connection: Connection): Promise<void> {
    for (const [name, { matches }] of Object.entries(QUEUES)) {
      const missing = (): number[] => {
        const seen = new Set(runs.filter(({ queue }) => queue === name).map(({ n }) => n))
        return committed.filter(one => matches(one) && !seen.has(one.n)).map(({ n }) => n)
      }
      const counts = () => connection.queue(name).counts()
      await until(`${name} is drained`, async () => {
        if (missing().length > 0) return false
        const { unread, available, running, retrying, blocked } = await counts()
        return unread + available + running + retrying + blocked === 0
      }).catch(async cause => {
        const state = JSON.stringify({ written, missing: missing(), counts: await counts() })
        throw new Error(`${name} is not drained: ${state}`, { cause })
      })
    }
  }

  await using live = connect({ urls: cluster.storage.map(({ url }) => url), timeoutMs: TIMEOUT_MS })
  for (const [name, { where, keyBy }] of Object.entries(QUEUES))
    await live.createQueue(name, {
      topic: 'uploads',
      where,
      keyBy,
      order: 'key',
      attempts: 100,
      lockMs: 5_000,
    })
  const kafka = await patientClient(cluster)
  const workers = work(live)

  for (const nodes of [cluster.storage.slice(0, 1), cluster.storage]) {
    await write(kafka)
    await Promise.all(nodes.map(node => node.end('SIGKILL')))
    for (const node of nodes) node.start()
    await allInSync(cluster)
  }
  await cluster.dmq('topic', 'alter', 'uploads', '--partitions', '9')
  await write(kafka)
  await drained(live)
  const replayed = new Set(committed.map(({ n }) => n))
  await live.queue('scans').replay({ from: 'earliest' })
  await drained(live)

  await Promise.all(workers.map(worker => worker.stop()))
  await write(kafka)
  const backup = join(cluster.home, 'backup')
  await cluster.dmq('copy', '--from', `kafka://localhost:${await kafkaPort(cluster)}`, '--to', backup)
  await using restored = await startCluster({ brokers: 3, from: backup })
  await using again = connect({ urls: restored.urls, timeoutMs: TIMEOUT_MS })
  work(again)
  await write(clientOf(restored.brokers))
  await drained(again)

  const firsts = [...Map.groupBy(runs, ({ queue, runId }) => `${queue} ${runId}`).values()]
  assert.ok(
    firsts.every(all => all.every(({ n }) => n === all[0]!.n)),
    'no two events share a run id',
  )
  for (const [name, { matches }] of Object.entries(QUEUES)) {
    const jobs = firsts.map(([first]) => first!).filter(({ queue }) => queue === name)
    assert.deepEqual(
      jobs.map(({ n }) => n).sort((a, b) => a - b),
      committed.filter(matches).flatMap(({ n }) => (name === 'scans' && replayed.has(n) ? [n, n] : n)),
      name,
    )
    const lanes = Map.groupBy(jobs, ({ key, runId }) => `${key} in ${runId.replace(/-\d+/, '')}`)
    for (const [lane, all] of lanes)
      assert.deepEqual(
        all,
        all.toSorted((a, b) => a.n - b.n),
        `${name}: ${lane}`,
      )
  }
}
