import assert from 'node:assert/strict'
import { test } from 'node:test'
import { consumerGroupDescribe } from '../../src/shared/protocol/kafka/apis/consumer-group-describe.ts'
import { consumerGroupHeartbeat } from '../../src/shared/protocol/kafka/apis/consumer-group-heartbeat.ts'
import { describeConfigs, RESOURCE, SOURCE } from '../../src/shared/protocol/kafka/apis/describe-configs.ts'
import { findCoordinator, GROUP } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { shareGroupDescribe, shareGroupHeartbeat } from '../../src/shared/protocol/kafka/apis/share-groups.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { joining } from '../harness/kafka/requests.ts'
import { until } from '../harness/until.ts'

const SHORT = Object.fromEntries(
  ['consumer', 'share'].flatMap(kind => [
    [`group.${kind}.min.heartbeat.interval.ms`, '100'],
    [`group.${kind}.heartbeat.interval.ms`, '150'],
    [`group.${kind}.min.session.timeout.ms`, '500'],
    [`group.${kind}.session.timeout.ms`, '1000'],
  ]),
)

test('members of KIP-848 and of share groups get the heartbeats and the sessions of all brokers', async context => {
  await using cluster = await startCluster({ topics: { orders: 1 }, config: SHORT })
  const client = await RawClient.connect(Number(cluster.brokers[0]!.split(':')[1]))
  context.after(() => client.close())
  const asked = { key: 'any', keyType: GROUP, coordinatorKeys: [] }
  while ((await client.ask(findCoordinator, 3, asked)).errorCode !== KAFKA_ERRORS.NONE);

  const began = performance.now()
  const sharing = {
    groupId: 'shared',
    memberId: 'a',
    memberEpoch: 0,
    rackId: null,
    subscribedTopicNames: ['orders'],
  }
  const answers = [
    await client.ask(
      consumerGroupHeartbeat,
      1,
      joining('plain', 'a', [], { subscribedTopicNames: ['orders'] }) as never,
    ),
    await client.ask(shareGroupHeartbeat, 1, sharing),
  ]
  assert.deepEqual(
    answers.map(({ heartbeatIntervalMs }) => heartbeatIntervalMs),
    [150, 150],
  )
  await until('the silent members are removed', async () => {
    const plain = await client.ask(consumerGroupDescribe, 1, { groupIds: ['plain'] })
    const shared = await client.ask(shareGroupDescribe, 1, { groupIds: ['shared'] })
    return [plain, shared].every(({ groups }) => groups[0]!.groupState === 'Empty')
  })
  assert.ok(performance.now() - began < 45_000, 'before the default session ends')

  const configurationKeys = ['consumer.session.timeout.ms']
  const resources = [{ resourceType: RESOURCE.group, resourceName: 'plain', configurationKeys }]
  const { results } = await client.ask(describeConfigs, 4, { resources })
  assert.partialDeepStrictEqual(results[0]!.configs, [{ value: '1000', configSource: SOURCE.cluster }])
})
