import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { Target } from '../../src/clients/copy/ends.ts'
import { GaveUp } from '../../src/clients/copy/patience.ts'
import { nodeClock } from '../../src/shared/io/node-clock.ts'
import { startCluster } from '../../src/testing/index.ts'
import { sourceAt, targetAt } from '../harness/copying.ts'
import { MemoryDisk } from '../harness/disks/memory-disk.ts'
import { patientClient } from '../harness/kafka/kafkajs.ts'
import { createTopic, kafkaPort, metadataVersionAt, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'
import { folderOn, newCopy, saved } from '../unit/clients/copy/scene.ts'

test('a partition of the source loses its only broker during a copy: it is named, and the others arrive', async t => {
  await using cluster = await startKafkaCluster(2)
  await createTopic(cluster, 't', { assignments: [[101], [102]] })
  await createTopic(cluster, 'dark', { assignments: [[102]] })
  await createTopic(cluster, 'whole')
  const producer = (await patientClient(cluster)).producer()
  await producer.connect()
  await producer.send({ topic: 't', messages: [0, 1].map(partition => ({ partition, value: 'a' })) })
  await producer.send({ topic: 'dark', messages: [{ value: 'a' }] })
  await producer.disconnect()

  const address = { host: 'localhost', port: await kafkaPort(cluster) }
  const source = sourceAt(address)
  t.after(() => source.close())
  const read = source.read.bind(source)
  let losing: Promise<void> | undefined
  source.read = async (...args) => {
    losing ??= (async () => {
      await cluster.storage[1]!.end('SIGKILL')
      await until('102 is fenced', async () => (await cluster.read('/brokers/102')).body.status === 'OFFLINE')
      const { version } = (await cluster.read('/topics')).body
      await until('101 knows', async () => (await metadataVersionAt(cluster.storage[0]!.url)) >= version)
    })()
    await losing
    return read(...args)
  }
  // With so little patience a slow machine may need another run.
  const copyTo = (target: Target) =>
    until('a run gets through', async () => {
      const copy = newCopy(source, target, { timeoutMs: 500, groups: null, clock: nodeClock })
      try {
        await copy.plan()
        await copy.run()
      } catch (error) {
        if (error instanceof GaveUp) return null
        throw error
      }
      const isHeldUp = copy.faults.some(fault => /^(t-0|whole)/.test(fault))
      return isHeldUp ? null : { copy, faults: copy.faults }
    })
  const faults = ['dark-0', 't-1'].map(
    name => `${name} is not copied: it has no leader at the source (tried for 500 ms)`,
  )

  const disk = new MemoryDisk()
  const backup = await copyTo(await folderOn(disk))
  assert.deepEqual([backup.faults.sort(), (await saved(disk)).records], [faults, ['0:a']])

  const first = await copyTo(await folderOn(new MemoryDisk()))
  assert.deepEqual([first.faults.sort(), first.copy.totals.records], [faults, 1])

  await using standby = await startCluster()
  const target = targetAt(standby.restUrl)
  t.after(() => target.close())
  assert.deepEqual((await copyTo(target)).faults.sort(), faults)
  assert.deepEqual([...(await target.topics()).keys()], ['whole'])
})
