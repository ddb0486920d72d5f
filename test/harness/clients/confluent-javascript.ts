// @confluentinc/kafka-javascript (librdkafka), by its API of promises, behind the protocol of `foreign-client.ts`.
import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'
import { resolve } from 'node:path'
import type { Create, Join, Login, Read, Write } from '../foreign-client.ts'
import { printEvent, serve } from './json-lines.ts'
import { login } from './login.ts'

type Delivery = {
  readonly partition: number
  readonly message: { readonly offset: string; readonly value: Buffer }
}

const { KafkaJS, CODES } = createRequire(resolve('.dmq/clients/confluent-javascript/package.json'))(
  '@confluentinc/kafka-javascript',
)

function secured({ mechanism, ca, certificate, key, username, password, tokenUrl }: Login): object {
  const tls = { 'ssl.ca.location': ca }
  if (mechanism === 'certificate')
    return {
      ...tls,
      'security.protocol': 'ssl',
      'ssl.certificate.location': certificate,
      'ssl.key.location': key,
    }
  const sasl = { ...tls, 'security.protocol': 'sasl_ssl', 'sasl.mechanism': mechanism }
  if (mechanism !== 'OAUTHBEARER') return { ...sasl, 'sasl.username': username, 'sasl.password': password }
  return {
    ...sasl,
    'sasl.oauthbearer.method': 'oidc',
    'sasl.oauthbearer.client.id': username,
    'sasl.oauthbearer.client.secret': password,
    'sasl.oauthbearer.token.endpoint.url': tokenUrl,
  }
}

// Its log would go to the output, between the answers.
for (const level of ['log', 'info', 'debug'] as const) console[level] = console.error
const kafka = new KafkaJS.Kafka({ 'bootstrap.servers': process.argv[2], ...(login && secured(login)) })

async function asAdmin<T>(work: (admin: any) => Promise<T>): Promise<T> {
  const admin = kafka.admin()
  await admin.connect()
  return work(admin).finally(() => admin.disconnect())
}

async function subscribed(topic: string, config: object): Promise<any> {
  const consumer = kafka.consumer({ 'auto.offset.reset': 'earliest', 'enable.auto.commit': false, ...config })
  await consumer.connect()
  await consumer.subscribe({ topics: [topic] })
  return consumer
}

/**
 * `commitOffsets` does not wait for the broker. To read the commit back would not do either: if its response was lost, librdkafka
 * sends it once more, perhaps behind the next one, and the group's offset goes back.
 */
async function commit(consumer: any, topic: string, { partition, message }: Delivery): Promise<void> {
  consumer._getInternalClient().commitSync([{ topic, partition, offset: Number(message.offset) + 1 }])
}

const timeout = 60_000

await serve({
  create: ({ topic, partitions }: Create) =>
    asAdmin(admin =>
      admin.createTopics({ topics: [{ topic, numPartitions: partitions, replicationFactor: 3 }], timeout }),
    ),

  topics: () => asAdmin(admin => admin.listTopics({ timeout })),

  delete: ({ topic }: { topic: string }) =>
    asAdmin(admin => admin.deleteTopics({ topics: [topic], timeout })),

  async write({ topic, values, codec, acks, idempotent }: Write) {
    const producer = kafka.producer({
      'compression.codec': codec,
      acks: acks === 'all' ? -1 : Number(acks),
      'enable.idempotence': idempotent,
      'linger.ms': 50,
    })
    await producer.connect()
    await producer.send({ topic, messages: values.map(value => ({ value, partition: 0 })) })
    await producer.disconnect()
  },

  async read({ topic, count, offset = 0, time }: Read) {
    const [start] =
      time === undefined
        ? [{ offset: `${offset}` }]
        : await asAdmin<{ offset: string }[]>(admin =>
            admin.fetchTopicOffsetsByTimestamp(topic, time, { timeout }),
          )

    const values: string[] = []
    const consumer = await subscribed(topic, { 'group.id': randomUUID() })
    consumer.seek({ topic, partition: 0, offset: start!.offset })
    await new Promise<void>(done => {
      void consumer.run({
        eachMessage: async ({ message }: Delivery) => {
          if (values.push(message.value.toString()) === count) done()
        },
      })
    })
    await consumer.disconnect()
    return values
  },

  async join({ topic, config }: Join) {
    const ended = new Promise(done => process.once('SIGTERM', done))
    const owned = new Set<number>()
    const consumer = await subscribed(topic, {
      ...config,
      rebalance_cb({ code }: { code: number }, partitions: readonly { partition: number }[]): void {
        for (const { partition } of partitions)
          if (code === CODES.ERRORS.ERR__ASSIGN_PARTITIONS) owned.add(partition)
          else owned.delete(partition)
        printEvent({ owned: [...owned] })
      },
    })
    await consumer.run({
      eachMessage: async (delivery: Delivery) => {
        const value = delivery.message.value.toString()
        printEvent({ read: value })
        await commit(consumer, topic, delivery).then(
          () => printEvent({ committed: value }),
          error => printEvent({ refused: String(error) }),
        )
      },
    })
    await ended
    await consumer.disconnect()
  },
})
