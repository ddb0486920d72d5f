import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { installKafka, startKafka } from '../bench/lib/kafka.ts'
import { Gate } from '../src/testing/gate.ts'
import { Nodes } from '../src/testing/nodes.ts'
import { PATIENCE_MS, until } from '../src/testing/until.ts'
import { RawClient } from '../test/kafka/raw-client.ts'
import { apiVersions, describeQuorum } from './apis.ts'

/** A cluster that cases are played on. Its brokers have the ids 1, 2, … and the racks `rack-1`, `rack-2`, … */
export type System = AsyncDisposable & {
  readonly ports: readonly number[]
  /** Resolves when every broker acts on all changes that were answered until now. */
  caughtUp(): Promise<void>
}

const rackOf = (id: number): string => `rack-${id}`

export async function startDmq(brokers: number, gate = new Gate()): Promise<System> {
  const nodes = await Nodes.start(
    // Kafka's default, which a cluster inside a test shortens.
    {
      brokers,
      controllers: 1,
      flags: { 'group-heartbeat-interval-ms': '5000' },
      controllerFlags: { 'session-timeout-ms': '600000' },
      rackOf,
    },
    gate,
  )
  return {
    ports: nodes.addresses.map(address => Number(address.split(':')[1])),
    async caughtUp() {
      const { version } = nodes.image
      const isKnown = () => nodes.running.every(({ broker }) => broker.place.image.version >= version) || null
      await until(isKnown, PATIENCE_MS, () => nodes.lastLogLines)
    },
    [Symbol.asyncDispose]: () => nodes.stop(),
  }
}

/** Starts Apache Kafka. It differs from its defaults only where those need three brokers, make cases wait, or are options in DMQ. */
export async function startApacheKafka(brokers: number): Promise<System> {
  installKafka()
  const folder = mkdtempSync(join(tmpdir(), 'dmq-referee-'))
  const members = await startKafka(folder, brokers, id => [
    `broker.rack=${rackOf(id)}`,
    'replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector',
    'auto.create.topics.enable=false',
    'group.initial.rebalance.delay.ms=0',
    'group.consumer.assignment.interval.ms=0',
    `transaction.state.log.replication.factor=${brokers}`,
    'transaction.state.log.min.isr=1',
    'metadata.max.idle.interval.ms=10',
  ])
  const ports = members.map(({ port }) => port)
  const clients = await Promise.all(ports.map(port => RawClient.connect(port)))

  // Cases that ask while a look is under way share the next one.
  let [last, next]: [Promise<void>, Promise<void> | null] = [Promise.resolve(), null]
  return {
    ports,
    caughtUp() {
      next ??= last.then(() => {
        next = null
        last = haveApplied(clients)
        return last
      })
      return next
    },
    async [Symbol.asyncDispose]() {
      for (const client of clients) client.close()
      await Promise.all(members.map(member => member.end('SIGKILL')))
      rmSync(folder, { recursive: true, force: true })
    },
  }
}

/** A broker of Kafka tells an offset of the metadata before it has acted on it. When it tells a later one, it has. */
async function haveApplied(clients: readonly RawClient[]): Promise<void> {
  const topics = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
  const committed = (await clients[0]!.ask(describeQuorum, 0, { topics })).topics[0]!.partitions[0]!
    .highWatermark
  for (const client of clients) {
    const beyond = (offset: number): Promise<number> =>
      until(
        async () => {
          const answer = await client.ask(apiVersions, 3, {
            clientSoftwareName: 'referee',
            clientSoftwareVersion: '1',
          })
          return answer.finalizedFeaturesEpoch > offset ? answer.finalizedFeaturesEpoch : null
        },
        PATIENCE_MS,
        () => 'a broker of Kafka does not follow its controller',
      )
    await beyond(await beyond(committed - 2))
  }
}
