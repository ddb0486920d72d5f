import assert from 'node:assert/strict'
import { test } from 'node:test'
import { TOPICS_ARE_QUEUES } from '../../../../src/shared/metadata/features.ts'
import { struct } from '../../../../src/shared/protocol/kafka/fields.ts'
import { featuresOf } from '../../../../src/storage-node/kafka-api/admin/update-features.ts'
import type { KafkaCall, KafkaContext } from '../../../../src/storage-node/kafka-api/handler.ts'
import { SERVED } from '../../../../src/storage-node/kafka-api/served-apis.ts'
import { Machine } from '../../shared/metadata/machine.ts'

test('share groups: below their level all seven APIs are refused, and `share.version` is not in force', async () => {
  const machine = new Machine()
  machine.accept({ type: 'UpdateFeaturesCommand', levels: { 'metadata.version': TOPICS_ARE_QUEUES - 1 } })
  const context = { broker: { clusterView: machine } } as unknown as KafkaContext
  const handlers = SERVED.filter(({ api }) => api.name.includes('Share'))
  assert.equal(handlers.length, 7)
  for (const { api, answer } of handlers) {
    const request = { ...struct(api.requestFields).initial, groupIds: ['g'], groups: [{ groupId: 'g' }] }
    const refusal = await answer(context, request as never, { version: api.versions.max } as KafkaCall)
    assert.match(
      JSON.stringify(refusal),
      /"errorCode":35,"errorMessage":"[^"]*dmq features upgrade/,
      api.name,
    )
  }
  assert.ok(!featuresOf(machine.image).finalizedFeatures.some(({ name }) => name === 'share.version'))
})
