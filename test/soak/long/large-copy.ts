import assert from 'node:assert/strict'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { test } from 'node:test'
import { startBucketServer } from '../../harness/bucket-server.ts'
import type { Cluster } from '../../harness/cluster.ts'
import { startCopy } from '../../harness/copying.ts'
import { fillEvenly } from '../../harness/kafka/light-producer.ts'
import { createTopic, kafkaPort, startKafkaCluster } from '../../harness/kafka-cluster.ts'
import { numberIn } from '../../harness/proc.ts'
import { until } from '../../harness/until.ts'

const PARTITIONS = 1_000
const RECORD_BYTES = 1_000
const MIB_MAX = 400

/** Returns the most memory that the command has had, in MiB. */
async function peakOf(line: string): Promise<number> {
  const { child, ended } = startCopy(line)
  let peak = 0
  await until(
    line,
    async () => {
      if (child.exitCode !== null) return true
      peak = Math.max(peak, numberIn(child.pid!, 'status', 'VmHWM') / 1_024)
      return false
    },
    3_000_000,
  )
  assert.equal((await ended).code, 0, (await ended).err)
  return peak
}

async function endsOf(cluster: Cluster, topic: string): Promise<number[]> {
  const all = async () => (await cluster.read(`/topics/${topic}/logs`)).body.partitions
  return (
    await until('all leaders answer', () => all().then(logs => logs.length === PARTITIONS && logs))
  ).map(({ endOffset }: any) => endOffset)
}

test('10 GB in 1,000 partitions go to a folder and to a bucket, and back, in bounded memory, and no faster than they may', {
  timeout: 7_200_000,
}, async t => {
  await using cluster = await startKafkaCluster()
  const port = await kafkaPort(cluster)
  const fill = async (topic: string, bytes: number): Promise<number> => {
    await createTopic(cluster, topic, { numPartitions: PARTITIONS })
    return RECORD_BYTES * (await fillEvenly({ port, topic }, RECORD_BYTES, bytes))
  }
  const from = `--from kafka://localhost:${port}`

  const [bytes, rate] = [await fill('limited', 1e8), 20e6]
  const began = performance.now()
  await peakOf(`${from} --to ${join(cluster.home, 'limited')} --topic limited --bytes-per-second ${rate}`)
  assert.ok(performance.now() - began >= (1_000 * bytes) / rate)

  await fill('large', 1e10)
  const folder = join(cluster.home, 'large')
  const peaks = [
    await peakOf(`${from} --to ${folder} --topic large`),
    await peakOf(`--from ${folder} --to ${cluster.metadata[0]!.url} --rename large=back --finish`),
  ]
  t.diagnostic(`peak MiB of the backup and the restore: ${peaks.map(Math.round).join(', ')}`)
  assert.deepEqual(await endsOf(cluster, 'back'), Array(PARTITIONS).fill(10_000))
  assert.ok(
    peaks.every(peak => peak < MIB_MAX),
    `${peaks}`,
  )

  rmSync(folder, { recursive: true })
  await cluster.dmq('topic', 'delete', 'back')
  await using _server = await startBucketServer()
  const ofBucket = [
    await peakOf(`${from} --to s3://backups/large --topic large`),
    await peakOf(`--from s3://backups/large --to ${cluster.metadata[0]!.url} --rename large=again --finish`),
  ]
  t.diagnostic(`the same with a bucket: ${ofBucket.map(Math.round).join(', ')}`)
  assert.deepEqual(await endsOf(cluster, 'again'), Array(PARTITIONS).fill(10_000))
  assert.ok(
    ofBucket.every((peak, i) => peak <= 1.5 * peaks[i]!),
    `${ofBucket}`,
  )
})
