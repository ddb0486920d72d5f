import assert from 'node:assert/strict'
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { test } from 'node:test'
import { patientClient } from '../../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../../harness/kafka/number-writer.ts'
import { createTopic, startKafkaCluster } from '../../harness/kafka-cluster.ts'
import { main } from '../../harness/program.ts'
import { endWithUs } from '../../harness/server-process.ts'
import { until } from '../../harness/until.ts'
import { textLines } from '../../src/cli/text-lines.ts'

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
