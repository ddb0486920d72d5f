// Runbooks of Kafka's operators. Each is carried out on Apache Kafka and on DMQ, and must end the same.

import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { runKafka } from '../harness/apache-kafka/kafka.ts'
import { type ScratchKafka, startScratchKafka } from '../harness/apache-kafka/scratch-kafka.ts'
import type { Cluster } from '../harness/cluster.ts'
import { APACHE_KAFKA, unlessInstalled } from '../harness/installed.ts'
import { clientOf } from '../harness/kafka/kafkajs.ts'
import { kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

describe("Kafka's runbooks", unlessInstalled(APACHE_KAFKA), () => {
  let kafka: ScratchKafka
  let dmq: Cluster
  let servers: Record<'kafka' | 'dmq', string>

  before(async () => {
    ;[kafka, dmq] = await Promise.all([startScratchKafka(1), startKafkaCluster()])
    servers = { kafka: `127.0.0.1:${kafka.ports[0]}`, dmq: `localhost:${await kafkaPort(dmq)}` }
  })
  after(() => Promise.all([kafka, dmq].map(one => one?.[Symbol.asyncDispose]())))

  const tool = (server: string, name: string, ...args: string[]): Promise<string> =>
    runKafka(`org.apache.kafka.tools.${name}`, ['--bootstrap-server', server, ...args])

  async function write(server: string, topic: string, ...values: string[]): Promise<void> {
    const producer = clientOf([server]).producer()
    await producer.connect()
    await producer
      .send({ topic, messages: values.map(value => ({ value, partition: 0 })) })
      .finally(() => producer.disconnect())
  }

  const create = (server: string, topic: string) =>
    tool(server, 'TopicCommand', '--create', '--topic', topic, '--partitions', '2')

  test('dmq group reset-offsets prepares a new group as kafka-consumer-groups does', async () => {
    for (const server of Object.values(servers)) {
      await create(server, 'orders')
      await write(server, 'orders', 'a', 'b', 'c')
    }
    const groups = (server: string, ...args: string[]) =>
      tool(server, 'consumer.group.ConsumerGroupCommand', '--group', 'audit', '--timeout', '120000', ...args)
    await groups(servers.kafka, '--reset-offsets', '--topic', 'orders', '--to-offset', '2', '--execute')
    await dmq.dmq('group', 'reset-offsets', 'audit', '--topic', 'orders', '--to', '2', '--yes')

    for (const server of Object.values(servers)) {
      const rows = (await groups(server, '--describe'))
        .match(/^audit .*/gm)!
        .map(row => row.trim().split(/ +/).join(' '))
      assert.deepEqual(rows.sort(), ['audit orders 0 2 3 1 - - -', 'audit orders 1 0 0 0 - - -'], server)
      assert.match(await groups(server, '--describe', '--state'), /^audit .* Empty +0/m, server)
    }
  })

  for (const system of ['kafka', 'dmq'] as const)
    test(`kafka-transactions abort lets read_committed consumers go on, on ${system}`, async t => {
      const server = servers[system]
      await create(server, 'stuck')
      await write(server, 'stuck', 'before')
      const producer = clientOf([server]).producer({
        transactionalId: 'hangs',
        idempotent: true,
        transactionTimeout: 900_000,
      })
      await producer.connect()
      t.after(() => producer.disconnect())
      await (await producer.transaction()).send({
        topic: 'stuck',
        messages: [{ value: 'hanging', partition: 0 }],
      })
      await write(server, 'stuck', 'after')

      const transactions = (command: string, ...args: string[]) =>
        tool(server, 'TransactionsCommand', command, '--topic', 'stuck', '--partition', '0', ...args)
      assert.match(await transactions('describe-producers'), /\s1\s*$/m)
      await assert.rejects(
        transactions('abort', '--start-offset', '0'),
        /Could not find any open transactions/,
      )
      await transactions('abort', '--start-offset', '1')

      const read: string[] = []
      const consumer = clientOf([server]).consumer({ groupId: 'reader', maxWaitTimeInMs: 100 })
      t.after(() => consumer.disconnect())
      await consumer.subscribe({ topic: 'stuck', fromBeginning: true })
      await consumer.run({ eachMessage: async ({ message }) => void read.push(`${message.value}`) })
      await until('the last record is read', async () => read.includes('after'))
      assert.deepEqual(read, ['before', 'after'])
    })
})
