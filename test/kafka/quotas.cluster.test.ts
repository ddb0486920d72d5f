import assert from 'node:assert/strict'
import { after, before, test } from 'node:test'
import {
  alterClientQuotas,
  describeClientQuotas,
  MATCH,
} from '../../src/shared/protocol/kafka/apis/client-quotas.ts'
import { metadata } from '../../src/shared/protocol/kafka/apis/metadata.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'

let cluster: Cluster
let client: RawClient
before(async () => {
  cluster = await startCluster()
  client = await RawClient.connect(portOf(cluster))
})
after(async () => {
  client?.close()
  await cluster?.stop()
})

function portOf({ brokers }: Cluster): number {
  return Number(brokers[0]!.split(':')[1])
}

const CLIENTS = { entityType: 'client-id', entityName: null }

function alter(
  entity: readonly { readonly entityType: string; readonly entityName: string | null }[],
  key: string,
  value: number,
  from = client,
) {
  const ops = [{ key, value, remove: value === 0 }]
  return from.ask(alterClientQuotas, 1, { entries: [{ entity: [...entity], ops }], validateOnly: false })
}

async function described(filter: { entityType: string; matchType: number; match: string | null }) {
  const { entries } = await client.ask(describeClientQuotas, 1, { components: [filter], strict: true })
  return entries!.map(({ entity, values }) => [entity[0]!.entityName, values[0]!.key, values[0]!.value])
}

test('answers name the client id of a quota before its user', async () => {
  const [clientId, user] = ['client-id', 'user'].map(entityType => ({ entityType, entityName: 'both' }))
  const altered = await alter([user!, clientId!], 'producer_byte_rate', 1_000_000)
  const components = [{ entityType: 'user', matchType: MATCH.exact, match: 'both' }]
  const { entries } = await client.ask(describeClientQuotas, 1, { components, strict: false })
  await alter([user!, clientId!], 'producer_byte_rate', 0)
  assert.deepEqual(altered.entries[0]!.entity, [clientId, user])
  assert.deepEqual(entries![0]!.entity, [clientId, user])
})

test("DescribeClientQuotas: limits come in Kafka's order, and a user's own quota before those of its client ids", async () => {
  const user = { entityType: 'user', entityName: 'ordered' }
  const entities = [[user], [{ entityType: 'client-id', entityName: 'one' }, user]]
  const limits = ['consumer_byte_rate', 'request_percentage', 'producer_byte_rate']
  const setAll = async (value: number): Promise<void> => {
    for (const entity of entities) for (const key of limits.toReversed()) await alter(entity, key, value)
  }
  await setAll(1_000)
  const components = [{ entityType: 'user', matchType: MATCH.exact, match: user.entityName }]
  const { entries } = await client.ask(describeClientQuotas, 1, { components, strict: false })
  await setAll(0)
  assert.deepEqual(
    entries!.map(({ entity, values }) => [entity, values.map(({ key }) => key)]),
    entities.map(entity => [entity, limits]),
  )
})

test('quotas are set, found by client id, and refused for entities and limits that do not exist', async () => {
  await alter([{ ...CLIENTS, entityName: 'reports' }], 'consumer_byte_rate', 1_000_000)
  await alter([CLIENTS], 'producer_byte_rate', 2_000_000)
  const filter = { entityType: 'client-id', matchType: MATCH.any, match: null }
  const [each, reports] = [
    [null, 'producer_byte_rate', 2_000_000],
    ['reports', 'consumer_byte_rate', 1_000_000],
  ]
  assert.deepEqual((await described(filter)).toSorted(), [each, reports].toSorted())
  assert.deepEqual(await described({ ...filter, matchType: MATCH.default }), [each])
  assert.deepEqual(await described({ ...filter, matchType: MATCH.exact, match: 'reports' }), [reports])
  assert.deepEqual(await described({ ...filter, entityType: 'user' }), [])
  const wrong = [
    [[{ entityType: 'ip', entityName: '::1' }], 'connection_creation_rate', 5],
    [[CLIENTS], 'controller_mutation_rate', 5],
    [[CLIENTS], 'producer_byte_rate', -1],
    [[], 'producer_byte_rate', 1],
  ] as const
  for (const [entity, key, value] of wrong)
    assert.equal((await alter(entity, key, value)).entries[0]!.errorCode, KAFKA_ERRORS.INVALID_REQUEST)
  await alter([{ ...CLIENTS, entityName: 'reports' }], 'consumer_byte_rate', 0)
  await alter([CLIENTS], 'producer_byte_rate', 0)
  assert.deepEqual(await described(filter), [])
})

test('a client that has used more than its quota is told for how long it is held', async () => {
  const ask = () =>
    client.ask(metadata, 9, {
      topics: [],
      allowAutoTopicCreation: false,
      includeClusterAuthorizedOperations: false,
      includeTopicAuthorizedOperations: false,
    })
  assert.equal((await ask()).throttleTimeMs, 0)
  // The connection that sets the quota is throttled for a second, so the operator has one of its own.
  const operator = await RawClient.connect(portOf(cluster))
  await alter([CLIENTS], 'request_percentage', 1e-9, operator)
  operator.close()
  const { throttleTimeMs } = await ask()
  assert.ok(throttleTimeMs > 0, `${throttleTimeMs} ms`)
})
