import assert from 'node:assert/strict'
import { renameSync, rmSync } from 'node:fs'
import { test } from 'node:test'
import { createTopic, metadataVersionAt, startKafkaCluster } from '../harness/kafka-cluster.ts'
import type { NodeProcess } from '../harness/node-process.ts'
import { until } from '../harness/until.ts'

test('a node without its volume says so and takes no records; the volume is known when it returns, and its given-up logs are kept', async () => {
  await using cluster = await startKafkaCluster(1)
  const [node] = cluster.storage as [NodeProcess]
  for (const topic of ['waits', 'given-up']) {
    await createTopic(cluster, topic)
    await cluster.dmq('produce', topic, '--value', 'old')
  }

  const volume = `${node.folder}-volume`
  async function restart(change: () => void): Promise<void> {
    await node.end('SIGTERM')
    change()
    node.start()
    await cluster.ready()
  }
  const leaderOf = async (topic: string) => (await cluster.read(`/topics/${topic}/partitions/0`)).body.leader
  /** Resolves when the storage node knows all that the controller has decided. */
  async function reachesNode(): Promise<void> {
    const { version } = (await cluster.read('/brokers')).body
    await until(`the node has version ${version}`, async () => (await metadataVersionAt(node.url)) >= version)
  }
  const metrics = async () => (await fetch(`${cluster.metadata[0]!.url}/metrics`)).text()

  await restart(() => renameSync(node.folder, volume))
  assert.equal(node.logged('disk.missing').length, 1)
  assert.equal(await leaderOf('waits'), null)
  assert.match(await metrics(), /^dmq_brokers_disk_missing 1$/m)
  assert.match(await cluster.dmq('explain', 'broker', '101'), /without its disk.* last copy of 2 partitions/)
  assert.match(
    await cluster.dmq('explain', 'partition', 'waits-0'),
    /started without that disk.*dmq leader elect waits-0 --unclean/s,
  )
  await cluster.dmq('leader', 'elect', 'given-up-0', '--unclean')
  await reachesNode()

  await restart(() => {
    rmSync(node.folder, { recursive: true })
    renameSync(volume, node.folder)
  })
  assert.equal(await leaderOf('waits'), 101)
  await reachesNode()
  assert.match(await cluster.dmq('consume', 'waits', '--values'), /^old$/m)
  assert.match(await cluster.dmq('broker', 'kept-logs', '101'), /given-up/)

  await cluster.dmq('leader', 'elect', '--all', '--unclean')
  await reachesNode()
  assert.doesNotMatch(await cluster.dmq('consume', 'given-up', '--values'), /old/)
  await until('the alert ends', async () => /^dmq_brokers_disk_missing 0$/m.test(await metrics()))
})
