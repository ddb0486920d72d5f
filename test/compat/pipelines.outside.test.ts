import assert from 'node:assert/strict'
import type { ChildProcess } from 'node:child_process'
import { appendFileSync, existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { runKafka, spawnKafka } from '../harness/apache-kafka/kafka.ts'
import { APACHE_KAFKA, unlessInstalled } from '../harness/installed.ts'
import { freePorts } from '../harness/ports.ts'
import { until } from '../harness/until.ts'

describe('pipelines of Apache Kafka, as they are', unlessInstalled(APACHE_KAFKA), () => {
  const folder = mkdtempSync(join(tmpdir(), 'dmq-pipelines-'))
  const running = new Set<ChildProcess>()
  let cluster: Cluster

  before(async () => {
    cluster = await startCluster({ brokers: 3 })
  })
  after(async () => {
    for (const process of running) process.kill('SIGKILL')
    await cluster?.stop()
    rmSync(folder, { recursive: true, force: true })
  })

  function start(className: string, config: Readonly<Record<string, string | number>>): ChildProcess {
    const file = join(folder, `${className}.properties`)
    const all = { 'bootstrap.servers': cluster.brokers.join(), ...config }
    writeFileSync(
      file,
      Object.entries(all)
        .map(([name, value]) => `${name}=${value}\n`)
        .join(''),
    )

    const process = spawnKafka(className, [file])
    running.add(process)
    process.once('exit', () => running.delete(process))
    return process
  }

  test('Kafka Streams counts words exactly once, though it is killed while it does', async () => {
    const [input, output] = ['streams-plaintext-input', 'streams-wordcount-output']
    await cluster.createTopic(input, { partitions: 3 })
    await cluster.createTopic(output, { partitions: 3 })
    const counts = new Map<string, number>()
    const consumer = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING }).consumer({
      groupId: 'reader',
    })
    await consumer.connect()
    await consumer.subscribe({ topic: output, fromBeginning: true })
    await consumer.run({
      eachMessage: async ({ message: { key, value } }) =>
        void counts.set(key!.toString(), Number(value!.readBigInt64BE())),
    })

    const streams = () =>
      start('org.apache.kafka.streams.examples.wordcount.WordCountDemo', {
        'processing.guarantee': 'exactly_once_v2',
        'state.dir': join(folder, 'state'),
        // A process that is killed comes back with another id, and the group waits for the old one.
        'session.timeout.ms': 6_000,
      })
    let process = streams()
    let written = 0
    const write = async (lines: number) => {
      written += lines
      const records = Array.from({ length: lines }, (_, i) => ({
        value: `all one of${i % 10}`,
        partition: i % 3,
      }))
      await cluster.produce(input, ...records)
    }
    const counted = () =>
      until(
        `${written} lines are counted`,
        // The words are counted in different partitions, and each line has three.
        async () => counts.values().reduce((sum, count) => sum + count, 0) >= 3 * written,
      )

    await write(300)
    await counted()
    for (let round = 0; round < 2; round++) {
      await write(300)
      process.kill('SIGKILL')
      await write(300)
      process = streams()
      await counted()
    }
    await consumer.disconnect()
    process.kill('SIGKILL')
    const tenth = Array.from({ length: 10 }, (_, i) => [`of${i}`, written / 10] as const)
    assert.deepEqual(
      Object.fromEntries(counts),
      Object.fromEntries([['all', written], ['one', written], ...tenth]),
    )
  })

  test('Kafka Connect copies a file through a topic into another file', async () => {
    await cluster.createTopic('lines')
    const [port] = (await freePorts(1)) as [number]
    start('org.apache.kafka.connect.cli.ConnectDistributed', {
      'group.id': 'connect',
      listeners: `http://127.0.0.1:${port}`,
      'offset.storage.topic': 'offsets',
      'config.storage.topic': 'configs',
      'status.storage.topic': 'status',
      'key.converter': STRINGS,
      'value.converter': STRINGS,
      'offset.flush.interval.ms': 1_000,
    })
    const connect = (method: string, path: string, body?: object) =>
      fetch(`http://127.0.0.1:${port}${path}`, {
        method,
        headers: { 'content-type': 'application/json' },
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      }).catch(() => null)
    await until('Connect answers', async () => (await connect('GET', '/connectors'))?.status === 200)

    const [source, sink] = [join(folder, 'source'), join(folder, 'sink')]
    const lines = (from: number) => Array.from({ length: 500 }, (_, i) => `line ${from + i}\n`).join('')
    writeFileSync(source, lines(0))
    const connector = (name: string, config: object) => ({
      name,
      config: { 'connector.class': `org.apache.kafka.connect.file.FileStream${name}Connector`, ...config },
    })
    const made = [
      connector('Source', { file: source, topic: 'lines' }),
      connector('Sink', { file: sink, topics: 'lines' }),
    ]
    for (const one of made) {
      // 409: the worker has not joined its group yet.
      const answer = await until(`${one.name} is answered`, async () => {
        const answer = await connect('POST', '/connectors', one)
        return answer !== null && ![404, 409].includes(answer.status) && answer
      })
      assert.equal(answer.status, 201, await answer.text())
    }

    const copied = (content: string) =>
      until('the file is copied', async () => existsSync(sink) && readFileSync(sink, 'utf8') === content)
    await copied(lines(0))
    appendFileSync(source, lines(500))
    await copied(lines(0) + lines(500))
  })

  test('records are copied exactly once, in transactions that each have an epoch, whoever is killed meanwhile', async () => {
    const count = 200
    const numbers = Array.from({ length: count }, (_, i) => i)
    await cluster.createTopic('sales')
    await cluster.createTopic('bills', { partitions: 3 })
    await cluster.produce('sales', ...numbers.map(i => ({ key: `${i}`, value: `${i}` })))
    const copying = runKafka('org.apache.kafka.tools.TransactionalMessageCopier', [
      ...['--broker-list', cluster.brokers.join(), '--input-topic', 'sales', '--input-partition', '0'],
      ...['--transactional-id', 'billing', '--consumer-group', 'billing', '--output-topic', 'bills'],
      ...['--transaction-size', '10', '--enable-random-aborts', '--use-group-metadata'],
    ])
    await cluster.records('bills', { atLeast: 1, withinMs: 60_000 })
    // One of them coordinates the transactions.
    for (const id of [1, 2, 3]) {
      await cluster.broker(id).kill()
      await cluster.broker(id).start()
      await cluster.settled({ withinMs: 60_000 })
    }
    await copying
    const copies = await cluster.records('bills', { atLeast: count, withinMs: 60_000 })
    const copied = copies.map(({ value }) => Number(value)).sort((a, b) => a - b)
    assert.deepEqual(copied, numbers)
    const described = await runKafka('org.apache.kafka.tools.TransactionsCommand', [
      ...['--bootstrap-server', cluster.brokers.join(), 'describe', '--transactional-id', 'billing'],
    ])
    const [, epoch] = /^\d+\s+billing\s+\d+\s+(\d+)/m.exec(described)!
    assert.ok(Number(epoch) >= count / 10, described)
  })
})

const STRINGS = 'org.apache.kafka.connect.storage.StringConverter'
