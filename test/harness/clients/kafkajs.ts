// kafkajs, behind the protocol of `foreign-client.ts`.
import { randomUUID } from 'node:crypto'
import { type Admin, CompressionTypes, Kafka, logLevel } from 'kafkajs'
import type { Configure, Create, Join, Read, Write } from '../foreign-client.ts'
import { printEvent, serve } from './json-lines.ts'
import { login, tls } from './login.ts'

/** Not `ConfigResourceTypes.TOPIC`: Node does not find this export of a CommonJS module. */
const TOPIC = 2

const kafka = new Kafka({
  brokers: process.argv[2]!.split(','),
  ssl: tls ?? false,
  ...(login !== null &&
    login.mechanism !== 'certificate' && {
      connectionTimeout: 60_000,
      sasl: {
        ...login,
        mechanism: login.mechanism.toLowerCase(),
        oauthBearerProvider: async () => ({ value: login!.token }),
      } as never,
    }),
  logLevel: logLevel.NOTHING,
  retry: { retries: 1_000, initialRetryTime: 50, maxRetryTime: 300 },
})

async function asAdmin<T>(work: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = kafka.admin()
  await admin.connect()
  return work(admin).finally(() => admin.disconnect())
}

await serve({
  create: ({ topic, partitions }: Create) =>
    asAdmin(admin =>
      admin.createTopics({ topics: [{ topic, numPartitions: partitions, replicationFactor: 3 }] }),
    ),

  topics: () => asAdmin(admin => admin.listTopics()),

  configure: ({ topic, name, value }: Configure) =>
    asAdmin(async admin => {
      const resource = { type: TOPIC, name: topic }
      await admin.alterConfigs({
        validateOnly: false,
        resources: [{ ...resource, configEntries: [{ name, value }] }],
      })

      const { resources } = await admin.describeConfigs({
        includeSynonyms: false,
        resources: [{ ...resource, configNames: [name] }],
      })
      return resources[0]!.configEntries[0]!.configValue
    }),

  delete: ({ topic }: { topic: string }) => asAdmin(admin => admin.deleteTopics({ topics: [topic] })),

  async write({ topic, values, codec, acks, idempotent }: Write) {
    const producer = kafka.producer({ idempotent })
    await producer.connect()
    await producer.send({
      topic,
      acks: acks === 'all' ? -1 : Number(acks),
      compression: codec === 'gzip' ? CompressionTypes.GZIP : CompressionTypes.None,
      messages: values.map(value => ({ value, partition: 0 })),
    })
    await producer.disconnect()
  },

  async read({ topic, count, offset, time }: Read) {
    const start =
      time === undefined
        ? `${offset ?? 0}`
        : await asAdmin(async admin => (await admin.fetchTopicOffsetsByTimestamp(topic, time))[0]!.offset)

    const values: string[] = []
    const consumer = kafka.consumer({ groupId: randomUUID(), maxWaitTimeInMs: 200 })
    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })

    await new Promise<void>(resolve => {
      void consumer.run({
        autoCommit: false,
        eachMessage: async ({ message }) => {
          if (BigInt(message.offset) >= BigInt(start)) values.push(message.value!.toString())
          if (values.length === count) resolve()
        },
      })
      consumer.seek({ topic, partition: 0, offset: start })
    })

    await consumer.disconnect()
    return values
  },

  async join({ topic, config }: Join) {
    const consumer = kafka.consumer({
      groupId: config['group.id'],
      sessionTimeout: config['session.timeout.ms'],
      heartbeatInterval: config['heartbeat.interval.ms'],
      maxWaitTimeInMs: 200,
    })
    consumer.on('consumer.group_join', ({ payload }) =>
      printEvent({ owned: payload.memberAssignment[topic] ?? [] }),
    )

    await consumer.connect()
    await consumer.subscribe({ topic, fromBeginning: true })
    await consumer.run({
      autoCommit: false,
      eachMessage: async ({ partition, message }) => {
        const value = message.value!.toString()
        printEvent({ read: value })
        await consumer.commitOffsets([{ topic, partition, offset: `${BigInt(message.offset) + 1n}` }]).then(
          () => printEvent({ committed: value }),
          error => printEvent({ refused: String(error) }),
        )
      },
    })

    await new Promise(resolve => process.once('SIGTERM', resolve))
    await consumer.disconnect()
  },
})
