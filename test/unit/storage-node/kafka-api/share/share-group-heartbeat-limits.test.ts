import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KAFKA_ERRORS } from '../../../../../src/shared/protocol/kafka/error-codes.ts'
import { handleShareGroupHeartbeat } from '../../../../../src/storage-node/kafka-api/share/share-group-heartbeat.ts'
import { Machine } from '../../../shared/metadata/machine.ts'
import { callOf } from '../client.ts'

test('a member of a share group may name 10,000 topics, and no more', async () => {
  const shard = { shareMembers: { heartbeat: async () => ({ epoch: 1, assigned: null }) } }
  const context = { broker: { clusterView: new Machine() }, groups: { shardOf: async () => shard } }
  const join = async (length: number) => {
    const subscribedTopicNames = Array.from({ length }, (_, i) => `t${i}`)
    const request = { groupId: 'g', memberId: 'm', memberEpoch: 0, rackId: null, subscribedTopicNames }
    const answer = await handleShareGroupHeartbeat.handle(context as never, request as never, callOf(1))
    return (answer as unknown as { errorCode: number }).errorCode
  }
  assert.deepEqual(
    [await join(10_000), await join(10_001)],
    [KAFKA_ERRORS.NONE, KAFKA_ERRORS.INVALID_REQUEST],
  )
})
