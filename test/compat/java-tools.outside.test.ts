import assert from 'node:assert/strict'
import { once } from 'node:events'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { READY_MAX } from 'dmq-wire/rest/job-limits'
import { runKafka, spawnKafka } from '../harness/apache-kafka/kafka.ts'
import type { Cluster } from '../harness/cluster.ts'
import { APACHE_KAFKA, unlessInstalled } from '../harness/installed.ts'
import { kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { endWithUs } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'

describe("Apache Kafka's own command line tools", unlessInstalled(APACHE_KAFKA), () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-tools-'))
  let cluster: Cluster
  let servers: string[]

  before(async () => {
    // Each command is a short process.
    process.env.JDK_JAVA_OPTIONS = '-XX:TieredStopAtLevel=1 -XX:+UseSerialGC'
    cluster = await startKafkaCluster(3, [], 3)
    const ports = await Promise.all(cluster.storage.map(node => kafkaPort(cluster, node)))
    servers = ['--bootstrap-server', ports.map(port => `localhost:${port}`).join()]
  })
  after(async () => {
    await cluster?.[Symbol.asyncDispose]()
    rmSync(folder, { recursive: true })
  })

  const tool = (name: string, ...args: string[]): Promise<string> =>
    runKafka(`org.apache.kafka.tools.${name}`, [...servers, ...args])
  const configs = (...args: string[]) => tool('ConfigCommand', ...args)
  const create = (topic: string, partitions: number) =>
    tool(
      'TopicCommand',
      '--create',
      '--topic',
      topic,
      '--partitions',
      `${partitions}`,
      '--replication-factor',
      '3',
    )
  const produce = (topic: string, ...lines: string[]) =>
    runKafka('org.apache.kafka.tools.ConsoleProducer', [...servers, '--topic', topic], lines.join('\n'))

  /** Writes a file for tools that read JSON. */
  function json(content: object): string {
    const file = join(folder, 'content.json')
    writeFileSync(file, JSON.stringify(content))
    return file
  }

  test('kafka-topics and kafka-configs: topics are made, configured, described, grown and deleted', async () => {
    const topic = ['--topic', 'orders']
    await create('orders', 2)
    await tool('TopicCommand', '--alter', ...topic, '--partitions', '3')
    const described = await tool('TopicCommand', '--describe', ...topic)
    assert.match(described, /PartitionCount: 3\s+ReplicationFactor: 3/)
    assert.match(described, /Partition: 2\s+Leader: \d+\s+Replicas: \d+,\d+,\d+\s+Isr: \d+,\d+,\d+/)
    const entity = ['--entity-type', 'topics', '--entity-name', 'orders']
    await configs(...entity, '--alter', '--add-config', 'retention.ms=86400000')
    assert.match(await configs(...entity, '--describe'), /retention\.ms=86400000/)
    assert.match(await tool('TopicCommand', '--list'), /^orders$/m)
    await tool('TopicCommand', '--delete', ...topic)
    await until('it is gone', async () => !(await tool('TopicCommand', '--list')).includes('orders'))
  })

  test('kafka-consumer-groups: a queue is listed with its unread events as lag, and cannot be reset', async () => {
    await cluster.dmq('queue', 'create', 'scans', '--topic', 'uploads', '--partitions', '1')
    await produce('uploads', ...Array.from({ length: READY_MAX + 25 }, (_, i) => `${i}`))
    const groups = (...args: string[]) => tool('consumer.group.ConsumerGroupCommand', ...args)
    assert.match(await groups('--list'), /^scans$/m)
    const lag = new RegExp(`scans +uploads +0 +${READY_MAX} +${READY_MAX + 25} +25 `)
    await until('it has paused', async () => lag.test(await groups('--describe', '--group', 'scans')))
    await groups('--reset-offsets', '--group', 'scans', '--all-topics', '--to-earliest', '--execute').catch(
      () => {},
    )
    assert.match(await groups('--describe', '--all-groups'), lag)
    await cluster.dmq('queue', 'delete', 'scans', '--yes')
  })

  test('kafka-configs: configs are changed for all brokers', async () => {
    const all = ['--entity-type', 'brokers', '--entity-default']
    await configs(...all, '--alter', '--add-config', 'log.retention.ms=86400000,num.partitions=4')
    assert.match(await configs(...all, '--describe'), /log\.retention\.ms=86400000/)
    await configs(...all, '--alter', '--delete-config', 'log.retention.ms,num.partitions')
    assert.doesNotMatch(await configs(...all, '--describe'), /retention/)
  })

  test('kafka-console-producer, kafka-console-consumer and kafka-consumer-groups', async () => {
    await create('lines', 1)
    await produce('lines', 'one', 'two', 'three')
    const reading = ['--topic', 'lines', '--group', 'readers', '--from-beginning']
    const read = await tool('consumer.ConsoleConsumer', ...reading, '--max-messages', '3')
    assert.match(read, /one\ntwo\nthree\n/)

    const groups = (...args: string[]) =>
      tool('consumer.group.ConsumerGroupCommand', '--group', 'readers', '--timeout', '120000', ...args)
    assert.match(await groups('--describe'), /readers\s+lines\s+0\s+3\s+3\s+0/)
    const member = spawnKafka('org.apache.kafka.tools.consumer.ConsoleConsumer', [...servers, ...reading])
    endWithUs(member)
    await until('the member is shown', async () =>
      /readers\s+console-consumer-\S+\s+\/127\S+\s+console-consumer\s+1/.test(
        await groups('--describe', '--members'),
      ),
    )
    const over = once(member, 'close')
    member.kill('SIGTERM')
    await over

    const topic = ['--topic', 'lines', '--execute']
    assert.match(await groups('--reset-offsets', '--to-earliest', ...topic), /readers\s+lines\s+0\s+0/)
    assert.match(await groups('--reset-offsets', '--shift-by', '2', ...topic), /readers\s+lines\s+0\s+2/)
    assert.match(await groups('--delete-offsets', '--topic', 'lines'), /lines\s+0\s+Successful/)
    assert.match(await groups('--delete'), /successful/)
    const all = await tool('consumer.group.ConsumerGroupCommand', '--list')
    assert.doesNotMatch(all, /readers/)
  })

  test('kafka-console-consumer and kafka-consumer-groups with the newer protocol', async () => {
    await create('news', 3)
    await produce('news', 'one', 'two', 'three')
    const read = await tool(
      'consumer.ConsoleConsumer',
      ...['--topic', 'news', '--group', 'newer', '--from-beginning', '--max-messages', '3'],
      ...['--command-property', 'group.protocol=consumer'],
    )
    assert.deepEqual(read.trim().split('\n').sort(), ['one', 'three', 'two'])
    const groups = await tool('consumer.group.ConsumerGroupCommand', '--list', '--type')
    assert.match(groups, /newer\s+Consumer/)
  })

  test('kafka-get-offsets, kafka-delete-records, kafka-log-dirs and kafka-producer-perf-test', async () => {
    await create('old', 1)
    const before = Date.now()
    await produce('old', 'a', 'b', 'c', 'd', 'e')
    const offsets = (...args: string[]) => tool('GetOffsetShell', '--topic', 'old', ...args)
    assert.match(await offsets(), /^old:0:5$/m)
    assert.match(await offsets('--time', `${before}`), /^old:0:0$/m)
    const file = json({ version: 1, partitions: [{ topic: 'old', partition: 0, offset: 3 }] })
    assert.match(await tool('DeleteRecordsCommand', '--offset-json-file', file), /low_watermark: 3/)
    assert.match(await offsets('--time', 'earliest'), /^old:0:3$/m)
    assert.match(await tool('LogDirsCommand', '--describe', '--topic-list', 'old'), /"partition":"old-0"/)

    const amount = ['--num-records', '2000', '--record-size', '100', '--throughput', '-1']
    const measured = await runKafka('org.apache.kafka.tools.ProducerPerformance', [
      ...['--topic', 'old', ...amount],
      ...['--producer-props', `bootstrap.servers=${servers[1]}`],
    ])
    assert.match(measured, /^2000 records sent, .* records\/sec/m)
    assert.match(await offsets(), /^old:0:2005$/m)
  })

  test('kafka-reassign-partitions, kafka-leader-election and kafka-metadata-quorum', async () => {
    await create('moved', 1)
    const move = 'reassign.ReassignPartitionsCommand'
    const file = json({ version: 1, partitions: [{ topic: 'moved', partition: 0, replicas: [103, 101] }] })
    const limit = ['--throttle', '5000000']
    await tool(move, '--execute', '--reassignment-json-file', file, ...limit)
    const broker = ['--entity-type', 'brokers', '--entity-name', '103', '--describe']
    assert.match(await configs(...broker), /leader\.replication\.throttled\.rate=5000000/)
    await until('the partition has moved', async () =>
      /Reassignment of partition moved-0 is completed/.test(
        await tool(move, '--verify', '--reassignment-json-file', file),
      ),
    )
    assert.doesNotMatch(await configs(...broker), /throttled/, 'the limit goes with the move')
    const one = ['--topic', 'moved', '--partition', '0']
    await tool('LeaderElectionCommand', '--election-type', 'preferred', ...one)
    await until('the first replica leads', async () =>
      /Leader: 103\s+Replicas: 103,101/.test(await tool('TopicCommand', '--describe', '--topic', 'moved')),
    )
    assert.match(await tool('MetadataQuorumCommand', 'describe', '--status'), /LeaderId:\s+\d+/)
  })
})
