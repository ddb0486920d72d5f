import { execFile } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { mkdirSync, writeFileSync } from 'node:fs'
import { delimiter, join, resolve } from 'node:path'
import { promisify } from 'node:util'
import { listens } from '../../../test/harness/apache-kafka/kafka.ts'
import { freePorts } from '../../../test/harness/ports.ts'
import { peerClient, peerPrograms } from '../../../test/harness/queue-peers.ts'
import { ForeignServer } from '../../../test/harness/server-process.ts'
import { until } from '../../../test/harness/until.ts'
import type { BenchQueue } from './jobs.ts'

const HOST = '127.0.0.1'
const NAMES = [1, 2, 3].map(i => `bench${i}@localhost`)
const QUEUE = 'bench'

/** Starts three nodes of RabbitMQ with one quorum queue. Sends are persistent and confirmed. */
export async function startRabbitMq(given: string): Promise<BenchQueue & AsyncDisposable> {
  const [folder, programs] = [resolve(given), peerPrograms()]
  const [mapperPort, ...ports] = (await freePorts(1 + 2 * NAMES.length)) as [number, ...number[]]
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, '.erlang.cookie'), randomUUID(), { mode: 0o400 })
  const env = {
    PATH: `${programs}${delimiter}${process.env.PATH}`,
    HOME: folder,
    LANG: 'C.UTF-8',
    ERL_EPMD_PORT: `${mapperPort}`,
  }
  // Left to the nodes, Erlang's port mapper would be a daemon that outlives them.
  const mapper = new ForeignServer(
    'epmd',
    { host: HOST, port: mapperPort },
    [join(programs, 'epmd'), '-address', HOST],
    { env },
  )
  await until('epmd listens', () => listens(mapperPort))

  const servers = NAMES.map((name, i) => {
    const own = nodeEnvironment(join(folder, name), name, ports[2 * i]!, ports[2 * i + 1]!)
    const command = [join(programs, 'rabbitmq-server')]
    return new ForeignServer(name, { host: HOST, port: ports[2 * i]! }, command, { env: { ...env, ...own } })
  })
  for (const { port } of servers) await until('RabbitMQ listens', () => listens(port), 600_000)
  const formed = ['-n', NAMES[0]!, 'await_online_nodes', `${NAMES.length}`]
  await promisify(execFile)(join(programs, 'rabbitmqctl'), formed, { env })

  const { connect } = peerClient('amqplib')
  const open = () => connect(`amqp://${HOST}:${servers[0]!.port}`, { noDelay: true })
  const [sending, working] = [await open(), await open()]
  const sender = await sending.createConfirmChannel()
  const quorum = { 'x-queue-type': 'quorum', 'x-quorum-initial-group-size': NAMES.length }
  await sender.assertQueue(QUEUE, { durable: true, arguments: quorum })
  const send = promisify(sender.sendToQueue.bind(sender))
  return {
    name: 'RabbitMQ',
    servers,
    send: value => send(QUEUE, Buffer.from(JSON.stringify(value)), { persistent: true }),
    async work(concurrency, handle) {
      const channel = await working.createChannel()
      await channel.prefetch(concurrency)
      const { consumerTag } = await channel.consume(QUEUE, (message: { content: Buffer }) => {
        handle(JSON.parse(message.content.toString()))
        channel.ack(message)
      })
      // RabbitMQ answers no acknowledgement. The cancel follows them through the queue's log.
      return () => channel.cancel(consumerTag).then(() => channel.close())
    },
    async [Symbol.asyncDispose]() {
      await Promise.all([sending.close(), working.close()])
      await Promise.all([...servers, mapper].map(server => server.end('SIGKILL')))
    },
  }
}

/** Writes the configuration of a node, and returns the variables that name it. */
function nodeEnvironment(
  folder: string,
  name: string,
  port: number,
  peerPort: number,
): Record<string, string> {
  mkdirSync(folder)
  const lines = [
    `listeners.tcp.1 = ${HOST}:${port}`,
    `distribution.listener.interface = ${HOST}`,
    'cluster_formation.peer_discovery_backend = classic_config',
    ...NAMES.map((one, i) => `cluster_formation.classic_config.nodes.${i + 1} = ${one}`),
  ]
  writeFileSync(join(folder, 'rabbitmq.conf'), `${lines.join('\n')}\n`)
  return {
    RABBITMQ_NODENAME: name,
    RABBITMQ_DIST_PORT: `${peerPort}`,
    RABBITMQ_CONFIG_FILE: join(folder, 'rabbitmq.conf'),
    RABBITMQ_MNESIA_BASE: folder,
    RABBITMQ_LOG_BASE: folder,
    RABBITMQ_ENABLED_PLUGINS_FILE: join(folder, 'plugins'),
    // The start script then becomes the server, so the process that is measured and killed is the right one.
    RUNNING_UNDER_SYSTEMD: 'true',
  }
}
