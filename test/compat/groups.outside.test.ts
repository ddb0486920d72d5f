import assert from 'node:assert/strict'
import { after, before, describe, type TestContext, test } from 'node:test'
import type { Cluster } from '../harness/cluster.ts'
import { CLIENTS, type ClientSpec, CONFLUENT } from '../harness/foreign-client.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../harness/kafka/number-writer.ts'
import { createTopic, kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'
import { Member } from './member.ts'

const PARTITIONS = 6
const CLASSIC = { 'session.timeout.ms': 6_000, 'heartbeat.interval.ms': 500 }
/** A member that only goes silent would keep its partitions for longer than this test waits. */
const LONG_SESSION = { 'session.timeout.ms': 1_200_000, 'max.poll.interval.ms': 1_200_000 }

describe('groups of three', () => {
  let cluster: Cluster
  let servers: string
  let groups = 0

  before(async () => {
    cluster = await startKafkaCluster(3, [], 3)
    const ports = await Promise.all(cluster.storage.map(node => kafkaPort(cluster, node)))
    servers = ports.map(port => `localhost:${port}`).join()
  })
  after(() => cluster?.[Symbol.asyncDispose]())

  async function coordinatorOf(group: string) {
    const { body } = await cluster.read(`/consumer-groups/${group}`)
    return cluster.storage.find(({ entry }) => entry.id === body.coordinator)!
  }

  /** Members come and go while numbers are written without a pause. */
  async function comeAndGo(context: TestContext, spec: ClientSpec, config: object): Promise<void> {
    const group = `group${groups++}`
    await createTopic(cluster, group, { numPartitions: PARTITIONS, replicationFactor: 3 })
    const writer = new NumberWriter(await patientClient(cluster), { topic: group, pauseMs: 20 })
    await writer.start()
    const members: Member[] = []
    context.after(() => {
      for (const { client } of members) client.kill()
      return writer.stop()
    })
    const join = (special: object = {}): Member => {
      const member = new Member(spec, servers, group, { 'group.id': group, ...config, ...special })
      members.push(member)
      return member
    }
    const check = () => {
      for (const { fault } of members) if (fault !== null) throw fault
    }
    const shared = (...owners: readonly Member[]) =>
      until(`${owners.length} members share out the partitions`, async () => {
        check()
        const owned = owners.flatMap(member => member.owned)
        return (
          owners.every(member => member.owned.length === PARTITIONS / owners.length) &&
          new Set(owned).size === PARTITIONS
        )
      })
    const readOn = async () => {
      await writer.more(20)
      const written = [...writer.acknowledged]
      await until(`${written.length} numbers are read`, async () => {
        check()
        const read = new Set(members.flatMap(member => member.read))
        return written.every(number => read.has(number))
      })
    }

    const leaving = join('session.timeout.ms' in config ? LONG_SESSION : {})
    const killed = join()
    await shared(leaving, killed)
    await readOn()
    const staying = join()
    await shared(leaving, killed, staying)
    await readOn()
    await leaving.end('SIGTERM')
    await shared(killed, staying)
    await killed.end('SIGKILL')
    await shared(staying)
    await readOn()

    const coordinator = await coordinatorOf(group)
    await coordinator.end('SIGKILL')
    const late = join()
    await shared(staying, late)
    await readOn()
    coordinator.start()
    await cluster.ready()

    await Promise.all([staying, late].map(member => member.end('SIGTERM')))
    await writer.more(20)
    join()
    await readOn()
    await members.at(-1)!.end('SIGTERM')
    const commits = members.flatMap(({ committed }, member) => committed.map(number => ({ number, member })))
    const again = [...Map.groupBy(commits, ({ number }) => number).values()].filter(same => same.length > 1)
    assert.deepEqual(again, [], 'nothing is read again after it was committed')
  }

  for (const spec of CLIENTS)
    for (const protocol of spec.groups)
      test(`${spec.name}, ${protocol} protocol`, unlessInstalled(spec), context =>
        comeAndGo(context, spec, protocol === 'classic' ? CLASSIC : { 'group.protocol': 'consumer' }),
      )

  test(
    'partitions stay where they are when they can (cooperative-sticky)',
    unlessInstalled(CONFLUENT),
    context =>
      comeAndGo(context, CONFLUENT, { ...CLASSIC, 'partition.assignment.strategy': 'cooperative-sticky' }),
  )
})
