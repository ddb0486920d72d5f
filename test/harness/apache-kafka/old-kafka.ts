import { mkdirSync, openSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { freePorts } from '../ports.ts'
import { ForeignServer } from '../server-process.ts'
import { until } from '../until.ts'
import { dependency, install, listens } from './kafka.ts'

/** The oldest Kafka that `dmq copy` reads. */
const VERSION = '2.8.2'
export const OLD_KAFKA_LIBRARY = join('.dmq', `old-kafka-${VERSION}`)

export function installOldKafka(): void {
  install(OLD_KAFKA_LIBRARY, [dependency('kafka_2.13', VERSION)])
}

/** Starts ZooKeeper and one broker, which gets the lines of `more`, and further listeners. */
export async function startOldKafka(
  folder: string,
  more: readonly string[],
  listeners: readonly string[] = [],
): Promise<{ readonly zooKeeper: ForeignServer; readonly broker: ForeignServer }> {
  const [zooKeeperPort, port] = await freePorts(2)
  const zooKeeper = await start(folder, 'org.apache.zookeeper.server.ZooKeeperServerMain', zooKeeperPort!, [
    `dataDir=${join(folder, 'zookeeper')}`,
    'clientPortAddress=127.0.0.1',
    `clientPort=${zooKeeperPort}`,
    'admin.enableServer=false',
  ])
  const broker = await start(folder, 'kafka.Kafka', port!, [
    `zookeeper.connect=127.0.0.1:${zooKeeperPort}`,
    'zookeeper.session.timeout.ms=60000',
    `listeners=${[`PLAINTEXT://127.0.0.1:${port}`, ...listeners]}`,
    `log.dirs=${join(folder, 'data')}`,
    ...['offsets.topic', 'transaction.state.log'].flatMap(topic => [
      `${topic}.replication.factor=1`,
      `${topic}.num.partitions=1`,
    ]),
    'transaction.state.log.min.isr=1',
    ...more,
  ])
  return { zooKeeper, broker }
}

async function start(
  folder: string,
  className: string,
  port: number,
  lines: readonly string[],
): Promise<ForeignServer> {
  mkdirSync(folder, { recursive: true })
  const properties = join(folder, `${className}.properties`)
  writeFileSync(properties, lines.join('\n'))
  const log = openSync(join(folder, 'log'), 'a')
  const command = ['-Xmx512m', '-cp', `${OLD_KAFKA_LIBRARY}/*`, className, properties]
  const member = new ForeignServer(className, { host: '127.0.0.1', port }, ['java', ...command], {
    stdio: ['ignore', log, log],
  })
  await until(`${className} listens`, () => listens(port))
  return member
}
