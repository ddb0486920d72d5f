import { rmSync } from 'node:fs'
import { basename, join } from 'node:path'
import { createTopics } from '../../src/shared/protocol/kafka/apis/create-topics.ts'
import { deleteTopics } from '../../src/shared/protocol/kafka/apis/delete-topics.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { installKafka, startKafka } from '../../test/harness/apache-kafka/kafka.ts'
import { readLightly } from '../../test/harness/kafka/light-consumer.ts'
import { RawClient } from '../../test/harness/kafka/raw-client.ts'
import { freePorts } from '../../test/harness/ports.ts'
import type { Listening } from '../../test/harness/server-process.ts'
import { until } from '../../test/harness/until.ts'
import { cpuSeconds } from './machine.ts'
import { releaseOf } from './releases.ts'
import { Securing } from './secure-targets.ts'
import { LAST_SIGNAL, request, startDmq } from './servers.ts'

/** A topic of a cluster that speaks Kafka's protocol. */
export type Target = {
  readonly name: string
  readonly servers: readonly Listening[]
  /** Port of the first broker. */
  readonly port: number
  /** Ports of all brokers, in the order of `servers`. */
  readonly ports: readonly number[]
  readonly topic: string
  /** Folder with the data of all its brokers. */
  readonly folder: string
}

export type Shape = {
  /** Of each cluster. Every broker has a copy of each record. */
  readonly brokers: number
  readonly partitions: number
  readonly isSecure?: boolean
  /** {@link BESIDE} */
  readonly beside?: string
}

/** The option that names the peers. */
export const BESIDE = [
  'kafka',
  'peers, with commas between them: kafka, and commits of DMQ or folders with one',
] as const
export const KAFKA = 'Kafka'
export const SYNCED_KAFKA = 'Kafka, synced'

type Config = Readonly<Record<string, string>>
const SYNCED: Config = { 'flush.messages': '1' }
const TOPIC_MS = 60_000

const idsOf = (brokers: number): number[] => Array.from({ length: brokers }, (_, i) => 101 + i)

type Stop = () => Promise<unknown>

/**
 * Starts DMQ, the other versions of `beside`, Apache Kafka with its defaults, and Apache Kafka that syncs each record as DMQ does; in this order. Removes them
 * and their data when `work` is done. Kafka needs Java 25 and Maven.
 */
export async function withTargets(
  shape: Shape,
  work: (targets: readonly Target[]) => Promise<void>,
): Promise<void> {
  const peers = (shape.beside ?? BESIDE[0]).split(',').filter(peer => peer !== '')
  const folder = join('.dmq', `bench-${process.pid}`)
  const stops: Stop[] = []
  if (peers.includes('kafka')) installKafka()
  try {
    const securing = shape.isSecure
      ? await Securing.prepare(join(folder, 'certs'), idsOf(shape.brokers))
      : null
    const targets = [await startOurs(join(folder, 'dmq'), shape, stops, securing)]
    for (const [i, version] of peers.filter(peer => peer !== 'kafka').entries()) {
      const other = await startOurs(join(folder, `other-${i}`), shape, stops, securing, releaseOf(version))
      targets.push({ ...other, name: `DMQ at ${basename(version)}` })
    }
    if (peers.includes('kafka'))
      targets.push(...(await startTheirs(join(folder, 'kafka'), shape, stops, securing)))
    await work(targets)
  } finally {
    await Promise.all(stops.map(stop => stop()))
    rmSync(folder, { recursive: true, force: true })
  }
}

async function startOurs(
  folder: string,
  { brokers, partitions }: Shape,
  stops: Stop[],
  securing: Securing | null,
  release?: string,
): Promise<Target> {
  const ports = await freePorts(2 * brokers)
  const plain = ports.splice(brokers)
  const { group, storage: servers } = await startDmq(folder, {
    storage: brokers,
    release,
    argsOf: i => securing?.dmqArguments(plain[i]!, ports[i]!) ?? ['--kafka-port', String(ports[i])],
  })
  stops.push(() => group.stop())
  stops.push(() => Promise.all(servers.map(server => server.end(LAST_SIGNAL))))
  const base = `${(await group.leader()).url}/api/v1/metadata`
  const topic = { topicName: 'bench', numPartitions: partitions, replicationFactor: brokers }
  await until('a topic', async () =>
    (await request('POST', `${base}/topics`, topic)).status === 201 ? true : null,
  )
  await securing?.secureDmq(base, ports)
  return { name: 'DMQ', servers, port: ports[0]!, ports, topic: 'bench', folder }
}

async function startTheirs(
  folder: string,
  { brokers, partitions }: Shape,
  stops: Stop[],
  securing: Securing | null,
): Promise<Target[]> {
  const more = await freePorts(2 * brokers)
  const servers = await startKafka(
    folder,
    brokers,
    () => [
      `transaction.state.log.replication.factor=${Math.min(3, brokers)}`,
      `transaction.state.log.min.isr=${Math.min(2, brokers)}`,
      'log.segment.delete.delay.ms=1000',
      // With its default of 50, most of 2,000 clients that connect at once wait for the system to try again.
      'socket.listen.backlog.size=4096',
      ...(securing?.kafkaLines ?? []),
    ],
    id => securing?.kafkaListeners(more[id - 1]!, more[brokers + id - 1]!) ?? [],
  )
  stops.push(() => Promise.all(servers.map(server => server.end('SIGKILL'))))
  const plain = servers[0]!.port
  await createTopic({ port: plain, topic: 'bench' }, { brokers, partitions })
  await createTopic({ port: plain, topic: 'synced' }, { brokers, partitions }, SYNCED)
  const ports = securing === null ? servers.map(({ port }) => port) : more.slice(0, brokers)
  const port = ports[0]!
  await securing?.secureKafka(plain, ports)
  return [
    { name: KAFKA, servers, port, ports, topic: 'bench', folder },
    { name: SYNCED_KAFKA, servers, port, ports, topic: 'synced', folder },
  ]
}

/** `port`: one without a login. */
export async function createTopic(
  { port, topic }: Pick<Target, 'port' | 'topic'>,
  { brokers, partitions }: Shape,
  config: Config = {},
): Promise<void> {
  const configs = Object.entries(config).map(([name, value]) => ({ name, value }))
  const wanted = {
    name: topic,
    numPartitions: partitions,
    replicationFactor: brokers,
    assignments: [],
    configs,
  }
  const client = await RawClient.connect(port)
  await until(`${topic} is created`, async () => {
    const { topics } = await client.ask(createTopics, 4, { topics: [wanted], timeoutMs: TOPIC_MS })
    const { errorCode, errorMessage } = topics[0]!
    // Kafka listens before all its brokers are registered.
    if (errorCode === KAFKA_ERRORS.INVALID_REPLICATION_FACTOR) return false
    if (errorCode !== KAFKA_ERRORS.NONE)
      throw new Error(`${topic}: ${errorNameOf(errorCode)}: ${errorMessage}`)
    return true
  }).finally(() => client.close())
}

/** Brokers name the leaders of a new topic before those have made its logs, and the light clients do not try again. */
export async function untilServed(target: Target): Promise<void> {
  await until(`all leaders serve ${target.topic}`, () =>
    readLightly(target).then(
      () => true,
      () => false,
    ),
  )
}

/** Gives each target a new topic while `work` runs, so that the disk holds the records of one measurement only. */
export async function withNewTopics(
  targets: readonly Target[],
  shape: Shape,
  work: (targets: readonly Target[]) => Promise<void>,
  config: Config = {},
): Promise<void> {
  const fresh = targets.map(target => ({ ...target, topic: `${target.topic}-${Date.now()}` }))
  for (const { name, port, topic } of fresh)
    await createTopic({ port, topic }, shape, name === SYNCED_KAFKA ? { ...config, ...SYNCED } : config)
  for (const target of fresh) await untilServed(target)
  await work(fresh)
  for (const { port, topic } of fresh) {
    const client = await RawClient.connect(port)
    await client
      .ask(deleteTopics, 3, { topicNames: [topic], timeoutMs: TOPIC_MS })
      .finally(() => client.close())
  }
}

/** Leaves out the Kafka that syncs. */
export function withDefaults(targets: readonly Target[]): Target[] {
  return targets.filter(({ name }) => name !== SYNCED_KAFKA)
}

/** Measures all targets in turns, so that a slow minute of the machine hits them all. Returns the runs of each, without the first round, which warms up. */
export async function inTurns<T>(
  targets: readonly Target[],
  rounds: number,
  measure: (target: Target, round: number) => Promise<T>,
): Promise<readonly (readonly T[])[]> {
  const runs = targets.map((): T[] => [])
  for (let round = 0; round <= rounds; round++)
    for (const [i, target] of targets.entries()) {
      const measured = await measure(target, round)
      if (round > 0) runs[i]!.push(measured)
    }
  return runs
}

/** Processor time of all its brokers up to now, in microseconds. */
export function cpuOf({ servers }: Target): number {
  return 1e6 * servers.reduce((sum, { pid }) => sum + cpuSeconds(pid), 0)
}
