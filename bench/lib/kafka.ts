import { type ChildProcess, execFile, spawn, spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, openSync, readFileSync, writeFileSync } from 'node:fs'
import { connect } from 'node:net'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { freePorts, Member, until } from './servers.ts'

const VERSION = '4.4.0'
export const KAFKA_LIBRARY = join('.dmq', `kafka-${VERSION}`)
const HOST = '127.0.0.1'
const MEMORY = '-Xmx512m'

/** Small programs that people run beside Kafka. Each is one jar, which runs on the libraries of the newer release. */
const PROGRAMS_VERSION = '4.0.0'
const WITHOUT_LIBRARIES =
  '<exclusions><exclusion><groupId>*</groupId><artifactId>*</artifactId></exclusion></exclusions>'

const DEPENDENCIES = [
  ...['kafka_2.13', 'kafka-tools', 'kafka-streams'].map(name => dependency(name, VERSION)),
  ...['kafka-streams-examples', 'connect-file'].map(name =>
    dependency(name, PROGRAMS_VERSION, WITHOUT_LIBRARIES),
  ),
].join('')

function dependency(name: string, version: string, more = ''): string {
  return `<dependency><groupId>org.apache.kafka</groupId><artifactId>${name}</artifactId><version>${version}</version>${more}</dependency>`
}

/** Installs Apache Kafka with its tools from Maven Central, once. Throws if Java or Maven is missing. */
export function installKafka(): void {
  const done = join(KAFKA_LIBRARY, 'done')
  if (existsSync(done) && readFileSync(done, 'utf8') === DEPENDENCIES) return
  mkdirSync(KAFKA_LIBRARY, { recursive: true })

  const head =
    '<modelVersion>4.0.0</modelVersion><groupId>dmq</groupId><artifactId>bench</artifactId><version>1</version>'
  const dependencies = `<dependencies>${DEPENDENCIES}</dependencies>`
  writeFileSync(join(KAFKA_LIBRARY, 'pom.xml'), `<project>${head}${dependencies}</project>`)

  const args = ['-q', '-B', 'dependency:copy-dependencies', '-DoutputDirectory=.', '-DincludeScope=runtime']
  const { status } = spawnSync('mvn', args, { cwd: KAFKA_LIBRARY, stdio: 'inherit' })
  if (status !== 0)
    throw new Error('Kafka cannot be installed: Java 17 and Maven are needed, and Maven Central')
  writeFileSync(done, DEPENDENCIES)
}

/** Starts a class of Kafka that goes on until it is killed. */
export function spawnKafka(className: string, args: readonly string[]): ChildProcess {
  const command = [MEMORY, '-cp', `${KAFKA_LIBRARY}/*`, className, ...args]
  return spawn('java', command, { stdio: 'ignore' })
}

/** Runs a class of Kafka with `input` on its standard input. Resolves with its output. */
export async function runKafka(className: string, args: readonly string[], input = ''): Promise<string> {
  const command = [MEMORY, '-cp', `${KAFKA_LIBRARY}/*`, className, ...args]
  const running = promisify(execFile)('java', command)
  running.child.stdin!.end(input)
  return (await running).stdout
}

/** Starts brokers with Kafka's defaults. Each is a controller as well. */
export async function startKafka(folder: string, brokers = 1): Promise<Member[]> {
  const ports = await freePorts(2 * brokers)
  const places = Array.from({ length: brokers }, (_, i) => ({
    id: i + 1,
    port: ports[2 * i]!,
    controller: ports[2 * i + 1]!,
  }))

  const voters = places.map(({ id, controller }) => `${id}@${HOST}:${controller}`).join(',')
  const members = await Promise.all(
    places.map(place => startBroker(join(folder, `${place.id}`), place, voters, Math.min(3, brokers))),
  )
  for (const { port } of members) await until('Kafka listens', () => listens(port))
  return members
}

type Place = { readonly id: number; readonly port: number; readonly controller: number }

async function startBroker(
  folder: string,
  { id, port, controller }: Place,
  voters: string,
  replicas: number,
): Promise<Member> {
  mkdirSync(folder, { recursive: true })
  const properties = join(folder, 'server.properties')
  const lines = [
    'process.roles=broker,controller',
    `node.id=${id}`,
    `controller.quorum.voters=${voters}`,
    `listeners=PLAINTEXT://${HOST}:${port},CONTROLLER://${HOST}:${controller}`,
    'controller.listener.names=CONTROLLER',
    `log.dirs=${join(folder, 'data')}`,
    `offsets.topic.replication.factor=${replicas}`,
  ]
  writeFileSync(properties, lines.join('\n'))
  await runKafka('kafka.tools.StorageTool', ['format', '-t', 'MkU3OEVBNTcwNTJENDM2Qk', '-c', properties])

  const log = openSync(join(folder, 'log'), 'a')
  const command = [MEMORY, '-cp', `${KAFKA_LIBRARY}/*`, 'kafka.Kafka', properties]
  return new Member(port, () => spawn('java', command, { stdio: ['ignore', log, log] }))
}

function listens(port: number): Promise<true | null> {
  return new Promise(resolve => {
    const socket = connect(port, HOST, () => resolve(true))
    socket.on('error', () => resolve(null))
    socket.on('connect', () => socket.destroy())
  })
}
