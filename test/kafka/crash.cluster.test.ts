import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { join } from 'node:path'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { ask } from '../harness/http.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { NumberWriter } from '../harness/kafka/number-writer.ts'
import { readAll } from '../harness/kafka/read-all.ts'
import { createTopic, kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { root } from '../harness/program.ts'
import { until } from '../harness/until.ts'

const execute = promisify(execFile)
const KILLS = 2

test('a storage node is killed again and again: every acknowledged record is there once, and in order', async () => {
  await using cluster = await startKafkaCluster()
  const port = await kafkaPort(cluster)
  const node = cluster.storage[0]!
  await createTopic(cluster, 'killed')

  const writer = new NumberWriter(await patientClient(cluster), { topic: 'killed', pauseMs: 5 })
  await writer.start()
  for (let kill = 0; kill < KILLS; kill++) {
    await writer.more(50)
    await node.end('SIGKILL')
    node.start()
  }
  await writer.stop()
  const { acknowledged } = writer

  assert.deepEqual(await readAll(port, 'killed'), acknowledged)

  // The dump finds the name of the topic in the copy of the metadata that the node has on its disk.
  await until('the topic is in the copy', async () => {
    const { body } = await ask('GET', `${node.url}/api/v1/storage/status?partitions=false`)
    return body.savedMetadataVersion === body.metadataVersion
  })
  await node.end('SIGKILL')
  assert.deepEqual(await valuesOnDisk(node.folder, 'killed-0'), acknowledged)
})

/** Returns values in the order of their offsets, each once: a batch in a segment may still lie in the journal as well. */
async function valuesOnDisk(folder: string, partition: string): Promise<number[]> {
  const args = ['log', 'dump', folder, '--partition', partition, '--records']
  const options = { maxBuffer: Number.POSITIVE_INFINITY }
  const { stdout } = await execute(process.execPath, [join(root, 'bin', 'dmq.mjs'), ...args], options)
  const values = new Map<number, number>()
  for (const line of stdout.trim().split('\n'))
    for (const { offset, value } of JSON.parse(line).records) values.set(offset, Number(value))
  return [...values].sort(([a], [b]) => a - b).map(([, value]) => value)
}
