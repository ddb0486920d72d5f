import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Image } from '../../../../src/shared/metadata/image.ts'
import type { ConsumerHeartbeat } from '../../../../src/storage-node/groups/consumer/messages.ts'
import { handleConsumerGroupHeartbeat } from '../../../../src/storage-node/kafka-api/groups/consumer-group-heartbeat.ts'
import type { KafkaCall, KafkaContext } from '../../../../src/storage-node/kafka-api/handler.ts'
import { OPEN_SECURITY, STRANGER } from '../../shared/security/scene.ts'

/** Returns the request that the coordinator gets for a heartbeat in which only `said` has changed. */
async function requestAtShard(fields: object): Promise<ConsumerHeartbeat> {
  const requests: ConsumerHeartbeat[] = []
  const shard = {
    async consumerHeartbeat(_: string, request: ConsumerHeartbeat) {
      requests.push(request)
      return { epoch: request.epoch, assigned: null }
    },
  }

  const context = {
    groups: { shardOf: async () => shard, topics: { async resolvePattern() {} } },
    broker: { clusterView: { image: new Image() } },
  } as unknown as KafkaContext
  const same = { instanceId: null, rackId: null, rebalanceTimeoutMs: -1, serverAssignor: null }
  const lists = { subscribedTopicNames: null, subscribedTopicRegex: null, topicPartitions: null }
  const request = { groupId: 'g', memberId: 'a', memberEpoch: 1, ...same, ...lists, ...fields }
  const call = {
    clientId: null,
    client: { host: 'host' },
    version: 1,
    access: OPEN_SECURITY.accessOf(STRANGER),
  } as unknown as KafkaCall
  await handleConsumerGroupHeartbeat.handle(context, request as never, call)
  return requests[0]!
}

test('who says everything again hears everything, also if it wants a pattern of topics', async () => {
  const all = { rebalanceTimeoutMs: 60_000, topicPartitions: [] }
  assert.equal((await requestAtShard({ ...all, subscribedTopicNames: ['t'] })).asksForAll, true)
  assert.equal((await requestAtShard({ ...all, subscribedTopicRegex: 't.*' })).asksForAll, true)
  assert.equal((await requestAtShard({ topicPartitions: [] })).asksForAll, false)
})
