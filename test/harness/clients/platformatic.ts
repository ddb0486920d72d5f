// @platformatic/kafka, behind the protocol of `foreign-client.ts`.
import { randomUUID } from 'node:crypto'
import {
  Admin,
  ConfigResourceTypes,
  Consumer,
  IncrementalAlterConfigOperationTypes,
  type MessagesStream,
  Producer,
  roundRobinAssigner,
  stringDeserializers,
  stringSerializers,
} from '@platformatic/kafka'
import type { Configure, Create, Join, Read, Write } from '../foreign-client.ts'
import { printEvent, serve } from './json-lines.ts'
import { login, tls } from './login.ts'

const servers = {
  clientId: 'test',
  bootstrapBrokers: process.argv[2]!.split(','),
  ...(tls && { tls }),
  ...(login !== null &&
    login.mechanism !== 'certificate' && {
      sasl:
        login.mechanism === 'OAUTHBEARER'
          ? { mechanism: login.mechanism, token: login.token }
          : { mechanism: login.mechanism, username: login.username, password: login.password },
    }),
  retries: 1_000,
  retryDelay: 100,
}

async function asAdmin<T>(work: (admin: Admin) => Promise<T>): Promise<T> {
  const admin = new Admin(servers)
  return work(admin).finally(() => admin.close())
}

await serve({
  create: ({ topic, partitions }: Create) =>
    asAdmin(admin => admin.createTopics({ topics: [topic], partitions, replicas: 3 })),

  topics: () => asAdmin(admin => admin.listTopics()),

  configure: ({ topic, name, value }: Configure) =>
    asAdmin(async admin => {
      const resource = { resourceType: ConfigResourceTypes.TOPIC, resourceName: topic }
      const change = { name, value, configOperation: IncrementalAlterConfigOperationTypes.SET }
      await admin.incrementalAlterConfigs({ resources: [{ ...resource, configs: [change] }] })
      const [found] = await admin.describeConfigs({ resources: [{ ...resource, configurationKeys: [name] }] })
      return found!.configs[0]!.value
    }),

  delete: ({ topic }: { topic: string }) => asAdmin(admin => admin.deleteTopics({ topics: [topic] })),

  async write({ topic, values, codec, acks, idempotent }: Write) {
    const producer = new Producer({ ...servers, serializers: stringSerializers })
    await producer.send({
      idempotent,
      compression: codec,
      acks: acks === 'all' ? -1 : Number(acks),
      messages: values.map(value => ({ topic, value, partition: 0 })),
    })
    await producer.close()
  },

  async read({ topic, count, offset = 0, time }: Read) {
    const consumer = new Consumer({
      ...servers,
      groupId: randomUUID(),
      maxWaitTime: 200,
      deserializers: stringDeserializers,
    })
    const start =
      time === undefined
        ? BigInt(offset)
        : (await consumer.listOffsets({ topics: [topic], timestamp: BigInt(time) })).get(topic)![0]!

    const offsets = [{ topic, partition: 0, offset: start }]
    const stream = await consumer.consume({ topics: [topic], mode: 'manual', offsets, autocommit: false })

    const values: string[] = []
    for await (const { value } of stream) if (values.push(value) === count) break
    await consumer.close(true)
    return values
  },

  async join(wanted: Join) {
    while (!(await takePart(wanted)));
  },
})
// A consumer that could not leave its group, as when its coordinator has moved, keeps its connections open.
process.stdout.write('', () => process.exit())

/** Resolves with true after SIGTERM, and with false if the consumer is stuck on a coordinator that is gone. */
function takePart({ topic, config }: Join): Promise<boolean> {
  const { promise, resolve, reject } = Promise.withResolvers<boolean>()
  let isOver = false
  let stream: MessagesStream<string, string, string, string> | null = null
  const end = (): void => {
    isOver = true
    void stream?.close()
  }

  const consumer = new Consumer({
    ...servers,
    retryDelay(_client, operation, attempt, _retries, error) {
      // If its coordinator leaves the metadata before it has failed to reach it, it never asks for another.
      if (
        attempt === 20 &&
        operation !== 'fetch' &&
        error.message.includes('not available in the current cluster')
      ) {
        process.off('SIGTERM', end)
        resolve(isOver)
        end()
        consumer
          .on('error', () => {})
          .close(true)
          .catch(() => {})
      }
      return servers.retryDelay
    },
    // Between two streams a member joins without topics. If all do, the leader assigns its own without their metadata.
    partitionAssigner: roundRobinAssigner,
    partitionAssignerTopicsSelector: () => [topic],
    groupId: config['group.id'],
    sessionTimeout: config['session.timeout.ms'],
    rebalanceTimeout: Math.max(config['session.timeout.ms'], 60_000),
    heartbeatInterval: config['heartbeat.interval.ms'],
    maxWaitTime: 200,
    deserializers: stringDeserializers,
  })
  consumer.on('consumer:group:join', () => {
    printEvent({
      owned: consumer.assignments?.find(assignment => assignment.topic === topic)?.partitions ?? [],
    })
    // A stream still hands out what it had fetched for the last generation. So each generation gets a new one.
    void stream?.close()
  })
  process.once('SIGTERM', end)

  async function readOn(): Promise<void> {
    while (!isOver) {
      stream = await consumer.consume({
        topics: [topic],
        mode: 'committed',
        fallbackMode: 'earliest',
        autocommit: false,
      })
      // SIGTERM may have come while this stream was made.
      if (isOver) break
      await readAll(consumer, stream).catch(error => printEvent({ refused: String(error) }))
    }
    await consumer.close(true)
  }
  readOn().then(() => resolve(true), reject)
  return promise
}

/** Reads and commits records one by one, until the stream or its generation ends. */
async function readAll(
  consumer: Consumer<string, string, string, string>,
  stream: MessagesStream<string, string, string, string>,
): Promise<void> {
  const { generationId } = consumer
  for await (const { topic, partition, offset, leaderEpoch, value } of stream) {
    if (consumer.generationId !== generationId) return
    printEvent({ read: value })
    await consumer.commit({ offsets: [{ topic, partition, offset: offset + 1n, leaderEpoch }] })
    printEvent({ committed: value })
  }
}
