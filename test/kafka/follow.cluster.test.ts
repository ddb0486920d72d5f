import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { textLines } from '../../src/clients/cli/text-lines.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../harness/kafka/number-writer.ts'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { main } from '../harness/program.ts'
import { endWithUs } from '../harness/server-process.ts'
import { until } from '../harness/until.ts'

const MANY = 100

test('who follows a topic gets each record once, though the node that it reads from is killed', async () => {
  await using cluster = await startKafkaCluster(3)
  await createTopic(cluster, 'orders', { numPartitions: 6, replicationFactor: 3 })
  const writer = new NumberWriter(await patientClient(cluster), { topic: 'orders', pauseMs: 5 })
  await writer.start()

  const args = ['--follow', '--values', '--from', 'earliest', '--timeout', '300000']
  const reader = spawn(process.execPath, [main, 'consume', 'orders', ...args], {
    env: { ...process.env, DMQ_BOOTSTRAP: cluster.metadata[0]!.url },
    stdio: ['ignore', 'pipe', 'inherit'],
  })
  endWithUs(reader)
  const ended = once(reader, 'close')
  const seen: number[] = []
  const reading = (async () => {
    for await (const value of textLines(reader.stdout)) seen.push(Number(value))
  })()

  await until('records are read', async () => seen.length >= MANY)
  // The command reads from the first node of the list.
  await cluster.storage[0]!.end('SIGKILL')
  await writer.more(MANY)
  await writer.stop()
  await until('all is read', async () => seen.length >= writer.acknowledged.length)
  reader.kill()
  await Promise.all([ended, reading])
  assert.deepEqual(
    seen.toSorted((a, b) => a - b),
    writer.acknowledged,
  )
})

test('who follows a topic gets the records of new partitions, and is told when another topic has its name', async () => {
  await using cluster = await startKafkaCluster(1)
  await createTopic(cluster, 'orders', { numPartitions: 1, replicationFactor: 1 })
  const produce = (value: string, partition: string) =>
    cluster.dmq('produce', 'orders', '--value', value, '--partition', partition, '--timeout', '2m')
  const args = ['--follow', '--values', '--from', 'earliest', '--timeout', '300000']
  const reader = spawn(process.execPath, [main, 'consume', 'orders', ...args], {
    env: { ...process.env, DMQ_BOOTSTRAP: cluster.metadata[0]!.url },
  })
  endWithUs(reader)
  const ended = once(reader, 'close')
  let printed = ''
  for (const stream of [reader.stdout, reader.stderr]) stream.on('data', chunk => (printed += chunk))

  await produce('first', '0')
  await until('the first record is read', async () => printed === 'first\n')
  await cluster.dmq('topic', 'alter', 'orders', '--partitions', '2')
  await produce('second', '1')
  await until('the record of the new partition is read', async () => printed === 'first\nsecond\n')

  reader.kill('SIGSTOP')
  await cluster.storage[0]!.end('SIGKILL')
  cluster.storage[0]!.start()
  await cluster.ready()
  await cluster.dmq('topic', 'delete', 'orders')
  await createTopic(cluster, 'orders', { numPartitions: 2, replicationFactor: 1 })
  reader.kill('SIGCONT')
  assert.deepEqual(await ended, [1, null])
  assert.match(printed, /topic orders was deleted while it was read/)
})
