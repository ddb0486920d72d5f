// What must not be told of lost records: a loss that is none, and the same one by each metadata node.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InnerCluster } from '../harness/inner-cluster.ts'
import { clientOf, patientClient } from '../harness/kafka/kafkajs.ts'
import { createTopic, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'
import { writeNumbers } from './group-member.ts'

const resetTo = (offset: string) => ['group', 'reset-offsets', 'g', '--topic', 't', '--to', offset, '--yes']
const DELETE_ALL = ['topic', 'delete-records', 't', '--before', 'latest']

test('a group that commits and then deletes its records, while it is described, has lost nothing', async t => {
  await using cluster = await InnerCluster.start(1)
  const topicId = await createTopic(cluster, 't')
  await writeNumbers(clientOf(cluster.nodes.addresses), 't', 0, 10)
  await cluster.dmq(...resetTo('0'))
  // The survey keeps its count, so the next read is that of the description.
  await until('it is counted', async () => (await cluster.read('/figures/groups')).body.groups[0].lag === 10)

  const held = cluster.nodes.running[0]!.broker.hosted(topicId, 0)!
  const { readLocal } = held
  const reads = t.mock.method(held, 'readLocal')
  reads.mock.mockImplementationOnce(async request => {
    await cluster.dmq(...resetTo('latest'))
    await cluster.dmq(...DELETE_ALL)
    return readLocal.call(held, request)
  })
  const { losses } = (await cluster.read('/consumer-groups/g')).body
  await until('the records are deleted', async () => held.start === 10)
  assert.deepEqual(losses, [])
})

test('of three metadata nodes that all see a loss, only the controller logs it', async () => {
  await using cluster = await startKafkaCluster(1, [], 3)
  await createTopic(cluster, 't')
  await writeNumbers(await patientClient(cluster), 't', 0, 10)
  await cluster.dmq(...resetTo('0'))
  await cluster.dmq(...DELETE_ALL)
  for (const node of cluster.metadata)
    await until(
      `${node.url} sees the loss`,
      async () => (await cluster.readAt(node, '/figures/groups')).body.groups[0].lostOffsets === 10,
    )
  const controller = await cluster.controller()
  await until('it is logged', async () => controller.logged('group.recordsLost').length > 0)

  await Promise.all(cluster.metadata.map(node => node.end('SIGKILL')))
  const others = cluster.metadata.filter(node => node.logged('elected').length === 0)
  assert.deepEqual(
    others.flatMap(node => node.logged('group.recordsLost')),
    [],
  )
})
