import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePorts } from '../ports.ts'
import { ForeignServer } from '../server-process.ts'
import { until } from '../until.ts'

const VERSION = '4.4.0'
export const KAFKA_LIBRARY = join('.dmq', `kafka-${VERSION}`)
const HOST = '127.0.0.1'
const MEMORY = '-Xmx512m'
/** As Kafka's start script has them. The last one keeps the threads of the compiler, so that their time can be read. */
const BROKER_FLAGS = [
  ...['-Xmx1G', '-Xms1G', '-XX:+UseG1GC', '-XX:MaxGCPauseMillis=20', '-XX:InitiatingHeapOccupancyPercent=35'],
  ...['-XX:+ExplicitGCInvokesConcurrent', '-XX:MaxInlineLevel=15', '-XX:-UseDynamicNumberOfCompilerThreads'],
]

/** Kafka Connect with its file connectors and MirrorMaker 2. They are clients, and have libraries of their own. */
const CONNECT_VERSION = '4.0.0'
const CONNECT_LIBRARY = join('.dmq', `connect-${CONNECT_VERSION}`)
const WITHOUT_LIBRARIES =
  '<exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>'

export function dependency(name: string, version: string, more = ''): string {
  return `<dependency><groupId>org.apache.kafka</groupId><artifactId>${name}</artifactId><version>${version}</version>${more}</dependency>`
}

/** Installs Apache Kafka with its tools from Maven Central, once. Throws if Java or Maven is missing. */
export function installKafka(): void {
  install(KAFKA_LIBRARY, [
    ...['kafka_2.13', 'kafka-tools', 'kafka-streams'].map(name => dependency(name, VERSION)),
    // It has LocalTieredStorage, which keeps remote segments in a folder.
    dependency('kafka-storage', VERSION, `<classifier>test-fixtures</classifier>${WITHOUT_LIBRARIES}`),
    dependency('kafka-streams-examples', CONNECT_VERSION, WITHOUT_LIBRARIES),
  ])
}

export function installConnect(): void {
  install(
    CONNECT_LIBRARY,
    ['connect-runtime', 'connect-file', 'connect-mirror'].map(name => dependency(name, CONNECT_VERSION)),
  )
}

export function install(library: string, dependencies: readonly string[]): void {
  const done = join(library, 'done')
  const list = dependencies.join('')
  if (existsSync(done) && readFileSync(done, 'utf8') === list) return
  rmSync(library, { recursive: true, force: true })
  mkdirSync(library, { recursive: true })

  const head =
    '<modelVersion>4.0.0</modelVersion><groupId>dmq</groupId><artifactId>bench</artifactId><version>1</version>'
  writeFileSync(join(library, 'pom.xml'), `<project>${head}<dependencies>${list}</dependencies></project>`)

  const args = ['-q', '-B', 'dependency:copy-dependencies', '-DoutputDirectory=.', '-DincludeScope=runtime']
  const { status } = spawnSync('mvn', args, { cwd: library, stdio: 'inherit' })
  if (status !== 0)
    throw new Error('Kafka cannot be installed: Java 25 and Maven are needed, and Maven Central')
  writeFileSync(done, list)
}

/** Starts a class of Kafka that goes on until it is killed. */
export function spawnKafka(
  className: string,
  args: readonly string[],
  heap: readonly string[] = [MEMORY],
): ChildProcess {
  const library = className.startsWith('org.apache.kafka.connect.') ? CONNECT_LIBRARY : KAFKA_LIBRARY
  return spawn('java', [...heap, '-cp', `${library}/*`, className, ...args], { stdio: 'ignore' })
}

/** Runs a class of Kafka with `input` on its standard input. Resolves with its output. */
export async function runKafka(className: string, args: readonly string[], input = ''): Promise<string> {
  const command = [MEMORY, '-cp', `${KAFKA_LIBRARY}/*`, className, ...args]
  const running = promisify(execFile)('java', command)
  running.child.stdin!.end(input)
  return (await running).stdout
}

/** Starts brokers with Kafka's defaults, and the lines of `more` and further listeners for each id. Each is a controller as well. */
export async function startKafka(
  folder: string,
  brokers = 1,
  more = (_id: number): string[] => [],
  listenersOf = (_id: number): string[] => [],
): Promise<ForeignServer[]> {
  const ports = await freePorts(2 * brokers)
  const places = Array.from({ length: brokers }, (_, i) => ({
    id: i + 1,
    port: ports[2 * i]!,
    controller: ports[2 * i + 1]!,
    listeners: listenersOf(i + 1),
  }))

  const voters = places.map(({ id, controller }) => `${id}@${HOST}:${controller}`).join(',')
  const members = await Promise.all(
    places.map(place =>
      startBroker(join(folder, `${place.id}`), place, voters, [
        `offsets.topic.replication.factor=${Math.min(3, brokers)}`,
        ...more(place.id),
      ]),
    ),
  )
  for (const { port } of members) await until('Kafka listens', () => listens(port))
  return members
}

type Place = {
  readonly id: number
  readonly port: number
  readonly controller: number
  readonly listeners: readonly string[]
}

async function startBroker(
  folder: string,
  { id, port, controller, listeners }: Place,
  voters: string,
  more: readonly string[],
): Promise<ForeignServer> {
  mkdirSync(folder, { recursive: true })
  const properties = join(folder, 'server.properties')
  const lines = [
    'process.roles=broker,controller',
    `node.id=${id}`,
    `controller.quorum.voters=${voters}`,
    `listeners=${[`PLAINTEXT://${HOST}:${port}`, `CONTROLLER://${HOST}:${controller}`, ...listeners]}`,
    'controller.listener.names=CONTROLLER',
    `log.dirs=${join(folder, 'data')}`,
    ...more,
  ]
  writeFileSync(properties, lines.join('\n'))
  await runKafka('kafka.tools.StorageTool', ['format', '-t', 'MkU3OEVBNTcwNTJENDM2Qk', '-c', properties])

  const log = openSync(join(folder, 'log'), 'a')
  const command = [...BROKER_FLAGS, '-cp', `${KAFKA_LIBRARY}/*`, 'kafka.Kafka', properties]
  return new ForeignServer(`Kafka ${id}`, { host: HOST, port }, ['java', ...command], {
    stdio: ['ignore', log, log],
  })
}

export function listens(port: number): Promise<true | null> {
  return new Promise(resolve => {
    const socket = connect(port, HOST, () => resolve(true))
    socket.on('error', () => resolve(null))
    socket.on('connect', () => socket.destroy())
  })
}
