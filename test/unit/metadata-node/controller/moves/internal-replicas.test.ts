import assert from 'node:assert/strict'
import { test } from 'node:test'
import { InternalReplicas } from '../../../../../src/metadata-node/controller/moves/internal-replicas.ts'
import { ReplicaMoves } from '../../../../../src/metadata-node/controller/moves/replica-moves.ts'
import { Topics } from '../../../../../src/metadata-node/controller/topics.ts'
import { nodeRandom } from '../../../../../src/shared/io/node-random.ts'
import { GROUPS_TOPIC } from '../../../../../src/shared/metadata/internal-topics.ts'
import { Stage, WRITE } from '../stage.ts'

async function clusterOfOne(): Promise<Stage> {
  const stage = (await new Stage().withBrokers(1)).throttledTo(10)
  for (const name of [GROUPS_TOPIC, 'orders']) await stage.withTopic(name, [[1]])
  const topics = new Topics({ ...stage, random: nodeRandom })
  new InternalReplicas({ ...stage, topics, moves: new ReplicaMoves(stage) })
  return stage
}

/** Lets these brokers run, and catch up. Returns the replicas of the topic of groups, and its `min.insync.replicas`. */
async function after(stage: Stage, ...running: number[]): Promise<[readonly number[], number]> {
  await stage.pass(11_000, ...running)
  const { replicas } = stage.partition(GROUPS_TOPIC)
  await stage.proposer.propose(stage.isrIs(GROUPS_TOPIC, replicas))
  await stage.pass(11_000, ...running)
  return [replicas, Number(stage.metadata.image.topic(GROUPS_TOPIC)!.config['min.insync.replicas'] ?? 1)]
}

test('internal topics get more replicas as storage nodes come, three at most, and other topics do not', async () => {
  const stage = await clusterOfOne()
  assert.deepEqual(await after(await stage.withBrokers(2), 1, 2), [[1, 2], 1])
  assert.deepEqual(await after(await stage.withBrokers(3), 1, 2, 3), [[1, 2, 3], 2])
  assert.deepEqual(await after(await stage.withBrokers(4), 1, 2, 3, 4), [[1, 2, 3], 2])
  assert.deepEqual(stage.partition('orders').replicas, [1])
})

test('internal topics get three replicas also when two nodes come at once', async () => {
  const stage = await (await clusterOfOne()).withBrokers(2, 3)
  await after(stage, 1, 2, 3)
  assert.deepEqual(await after(stage, 1, 2, 3), [[1, 2, 3], 2])
})

test('a storage node that is decommissioned does not count for internal topics', async () => {
  const stage = await (await clusterOfOne()).withBrokers(2, 3)
  await stage.brokers.drain(3, 'DECOMMISSION', WRITE)
  assert.deepEqual(await after(stage, 1, 2, 3), [[1, 2], 1])
})
