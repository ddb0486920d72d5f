import assert from 'node:assert/strict'
import { cpSync, existsSync, readdirSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { Cluster } from '../harness/cluster.ts'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { answers } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'

test('a backup of one metadata node is made a cluster, twice; the storage node follows the one and the other', async () => {
  await using cluster = await Cluster.start({ metadata: 3, storage: 1 })
  const [one, ...lost] = cluster.metadata
  const [storage] = cluster.storage
  assert.equal(
    (await cluster.write('POST', '/topics', { topicName: 'kept', numPartitions: 1, replicationFactor: 1 }))
      .status,
    201,
  )
  const backup = `${one!.folder}.backup`
  await one!.end('SIGTERM')
  cpSync(one!.folder, backup, { recursive: true })

  for (const node of lost) await node.end('SIGKILL')
  for (const round of ['first', 'second']) {
    await one!.end('SIGKILL')
    rmSync(one!.folder, { recursive: true })
    cpSync(backup, one!.folder, { recursive: true })
    await cluster.dmq('recover', one!.folder, '--without-copies', '--yes')
    one!.start()
    await answers(one!, '/health/ready')
    await answers(storage!, '/health/ready')
    const topicName = `of-the-${round}`
    assert.equal(
      (await cluster.write('POST', '/topics', { topicName, numPartitions: 1, replicationFactor: 1 })).status,
      201,
    )
    const { topics } = (await cluster.read('/topics')).body
    assert.deepEqual(
      topics.map((topic: { topicName: string }) => topic.topicName),
      ['kept', topicName],
    )
  }
})

test('an old backup, or no backup at all: the copies of storage nodes bring back topics and records', async () => {
  await using cluster = await startKafkaCluster(2)
  const [metadata] = cluster.metadata
  const folder = metadata!.folder
  const backup = `${folder}.backup`
  await createTopic(cluster, 'before')
  await metadata!.end('SIGTERM')
  cpSync(folder, backup, { recursive: true })
  metadata!.start()
  await answers(metadata!, '/health/ready')
  await createTopic(cluster, 'since', { numPartitions: 2, replicationFactor: 2 })
  await cluster.dmq('produce', 'since', '--value', 'kept')
  const paths = cluster.storage.map(node => `${node.folder}/metadata-copy`)
  const copies = paths.flatMap(path => ['--copy', path])
  const { version } = (await cluster.read('/cluster')).body
  await metadata!.end('SIGKILL')

  rmSync(folder, { recursive: true })
  cpSync(backup, folder, { recursive: true })
  await assert.rejects(cluster.dmq('recover', folder, '--yes'), /nothing has been changed: .*--copy/)
  await until('the copies on the disks are the newest', async () => {
    if (!paths.every(existsSync)) return false
    const report = JSON.parse(await cluster.dmq('recover', folder, ...copies, '--json'))
    return report.copy?.version >= version
  })
  await cluster.dmq('recover', folder, ...copies, '--yes')
  await serves()
  const again = JSON.parse(await cluster.dmq('cluster', '--json'))
  assert.ok(again.version > version)

  await metadata!.end('SIGKILL')
  rmSync(folder, { recursive: true })
  await cluster.dmq('recover', folder, '--node-id', '1', ...copies, '--yes')
  await serves()

  async function serves(): Promise<void> {
    metadata!.start()
    for (const node of [metadata!, ...cluster.storage]) await answers(node, '/health/ready')
    assert.match(await cluster.dmq('consume', 'since'), /kept/)
    await createTopic(cluster, `topic-${Date.now()}`)
  }
})

test('a restore deletes no records: those of newer topics stay over restarts, until an operator deletes them', async () => {
  await using cluster = await startKafkaCluster(1)
  const [metadata, storage] = [cluster.metadata[0]!, cluster.storage[0]!]
  const backup = `${metadata.folder}.backup`
  await metadata.end('SIGTERM')
  cpSync(metadata.folder, backup, { recursive: true })
  metadata.start()
  await answers(metadata, '/health/ready')
  await createTopic(cluster, 'since')
  await cluster.dmq('produce', 'since', '--value', 'precious')

  await metadata.end('SIGKILL')
  rmSync(metadata.folder, { recursive: true })
  cpSync(backup, metadata.folder, { recursive: true })
  await cluster.dmq('recover', metadata.folder, '--without-copies', '--yes')
  metadata.start()
  const keptLogs = (...more: string[]) =>
    cluster.dmq('broker', 'kept-logs', String(storage.entry.id), ...more)
  await until('the log is kept', async () => /RECORDS/.test(await keptLogs().catch(String)))

  await storage.end('SIGTERM')
  storage.start()
  await answers(storage, '/health/ready')
  const [, partition] = /--partition (\S+)/.exec(await keptLogs())!
  await storage.end('SIGTERM')
  assert.match(
    await cluster.dmq('log', 'dump', storage.folder, '--partition', partition!, '--records'),
    /precious/,
  )

  storage.start()
  await answers(storage, '/health/ready')
  assert.match(await keptLogs('--delete'), /are deleted/)
  assert.match(await keptLogs(), /keeps no log/)
  assert.deepEqual(readdirSync(`${storage.folder}/records/logs`), [])
})

test('a log that goes as far as the copies stays', async () => {
  await using cluster = await startKafkaCluster(1)
  const [metadata] = cluster.metadata
  const [storage] = cluster.storage
  await createTopic(cluster, 'orders')
  await storage!.end('SIGTERM')
  const config = { 'retention.ms': '3600000' }
  assert.equal((await cluster.write('PATCH', '/topics/orders', { config })).status, 200)
  await metadata!.end('SIGKILL')
  const copy = ['--copy', `${storage!.folder}/metadata-copy`]
  const report = JSON.parse(await cluster.dmq('recover', metadata!.folder, ...copy, '--yes', '--json'))
  assert.deepEqual([report.copy, report.done], [null, true])
  assert.match(
    await cluster.dmq('recover', metadata!.folder, ...copy),
    /metadata-copy is NOT used: it is from before the last recovery.*--node-id 1/,
  )
  metadata!.start()
  await answers(metadata!, '/health/ready')
  assert.deepEqual((await cluster.read('/topics/orders')).body.config, config)
})
