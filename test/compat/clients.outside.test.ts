import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { codecOf, lastOffsetOf } from '../../src/shared/protocol/kafka/record-batch.ts'
import type { Cluster } from '../harness/cluster.ts'
import { CLIENTS, CODECS, ForeignClient, type Write } from '../harness/foreign-client.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { batchesAt } from '../harness/kafka/read-all.ts'
import { kafkaPort, knownToAll, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { root } from '../harness/program.ts'
import { until } from '../harness/until.ts'

/** Makes values long and alike: librdkafka compresses a batch only if that makes it smaller. */
const PADDING = '-'.repeat(500)

test('docs/using/clients.md says what is tested with each client', () => {
  const page = readFileSync(join(root, 'docs', 'using', 'clients.md'), 'utf8')
  const rows = CLIENTS.map(({ name, codecs, hasAdmin, lacksConfigs, groups }) => {
    const admin = lacksConfigs ? 'creates and deletes' : 'yes'
    const cells = [name, codecs.join(', '), hasAdmin ? admin : 'no', groups.join(', ') || 'no']
    return `| ${cells.join(' | ')} |\n`
  })
  assert.ok(page.includes(rows.join('')), rows.join(''))
})

describe('unmodified clients', () => {
  let cluster: Cluster
  let servers: string

  before(async () => {
    cluster = await startKafkaCluster(3, ['--auto-create-topics', 'true'], 3)
    const ports = await Promise.all(cluster.storage.map(node => kafkaPort(cluster, node)))
    servers = ports.map(port => `localhost:${port}`).join()
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  /** Returns the codecs of the batches that the leader of the only partition has stored. */
  async function storedCodecs(topic: string): Promise<string[]> {
    const { body } = await cluster.read(`/topics/${topic}`)
    const leader = cluster.storage.find(({ entry }) => entry.id === body.partitions[0].leader)!
    const client = await RawClient.connect(await kafkaPort(cluster, leader))
    const batches: Buffer[] = []
    for (let fetchOffset = 0; ; fetchOffset = lastOffsetOf(batches.at(-1)!) + 1) {
      const more = await batchesAt(client, { topic, partition: 0, fetchOffset })
      if (more.length === 0) break
      batches.push(...more)
    }
    client.close()
    return batches.map(batch => CODECS[codecOf(batch)]!)
  }

  for (const spec of CLIENTS)
    test(
      `${spec.name} writes with each codec it has, and reads from any offset and time`,
      unlessInstalled(spec),
      async context => {
        const client = new ForeignClient(spec, servers)
        context.after(() => client.kill())
        const topic = spec.name.replaceAll(/\W/g, '')
        if (spec.hasAdmin) await client.call('create', { topic, partitions: 1 })
        else await cluster.dmq('topic', 'create', topic, '--partitions', '1', '--replication-factor', '3')
        await until('it is listed', async () => (await client.call('topics')).includes(topic))
        await knownToAll(cluster.metadata[0]!.url)

        const write = (values: readonly string[], options: Omit<Write, 'topic' | 'values'>) =>
          client.call('write', { topic, values: values.map(value => value + PADDING), ...options })
        const read = async (count: number, from: object = {}): Promise<string[]> => {
          const values: string[] = await client.call('read', { topic, count, ...from })
          return values.slice(0, count).map(value => value.replace(PADDING, ''))
        }

        const written: string[] = []
        for (const codec of spec.codecs)
          for (const acks of ['0', '1', 'all'] as const) {
            const values = ['a', 'b', 'c'].map(value => `${codec} ${acks} ${value}`)
            await write(values, { codec, acks, idempotent: acks === 'all' })
            written.push(...values)
          }
        const all = await read(written.length)
        // Without an answer to wait for, what is written later may come first.
        assert.deepEqual(all.toSorted(), written.toSorted())
        assert.deepEqual(new Set(await storedCodecs(topic)), new Set(spec.codecs))
        assert.deepEqual(await read(2, { offset: 4 }), all.slice(4, 6))
        const time = Date.now()
        await write(['late', 'later'], { codec: 'none', acks: 'all', idempotent: true })
        assert.deepEqual(await read(2, { time }), ['late', 'later'])

        if (!spec.hasAdmin) return
        if (!spec.lacksConfigs) {
          // A client may read the value back from another broker than the one at which it has set it.
          const configure = () => client.call('configure', { topic, name: 'retention.ms', value: '7000' })
          await configure()
          await knownToAll(cluster.metadata[0]!.url)
          assert.equal(await configure(), '7000')
        }
        await client.call('delete', { topic })
        await until('it is gone', async () => !(await client.call('topics')).includes(topic))
      },
    )
})
