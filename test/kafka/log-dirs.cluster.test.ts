import assert from 'node:assert/strict'
import { join, relative, resolve } from 'node:path'
import { test } from 'node:test'
import { describeLogDirs } from '../../src/shared/protocol/kafka/apis/describe-log-dirs.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'

test('DescribeLogDirs names a full path, also if --data-dir is relative', async context => {
  await using cluster = await startKafkaCluster(1, [], 1)
  const node = cluster.storage[0]!
  await node.end('SIGTERM')
  node.ownArgs = [...node.ownArgs, '--data-dir', relative('.', node.folder)]
  node.start()
  await cluster.ready()
  const client = await RawClient.connect(await kafkaPort(cluster, node))
  context.after(() => client.close())
  const { results } = await client.ask(describeLogDirs, 4, { topics: [] })
  assert.equal(results[0]!.logDir, join(resolve(node.folder), 'records'))
})
