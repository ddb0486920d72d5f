import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findCoordinator } from '../../src/shared/protocol/kafka/apis/find-coordinator.ts'
import { initProducerId } from '../../src/shared/protocol/kafka/apis/init-producer-id.ts'
import { offsetCommit } from '../../src/shared/protocol/kafka/apis/offset-commit.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'
import { createTopic, kafkaPort, startKafkaCluster } from '../harness/kafka-cluster.ts'
import { until } from '../harness/until.ts'

/** What the least memory allows. */
const MOST = 16_667
const PASSING: readonly number[] = [
  KAFKA_ERRORS.COORDINATOR_LOAD_IN_PROGRESS,
  KAFKA_ERRORS.COORDINATOR_NOT_AVAILABLE,
  KAFKA_ERRORS.NOT_COORDINATOR,
]

const KINDS: Record<string, (client: RawClient, name: string) => Promise<number>> = {
  groups: async (client, groupId) => {
    const topics = [{ name: 't', partitions: [{ partitionIndex: 0, committedOffset: 1 }] }]
    const request = { groupId, generationId: -1, memberId: '', topics }
    return (await client.ask(offsetCommit, 5, request as never)).topics[0]!.partitions[0]!.errorCode
  },
  'transactional ids': async (client, transactionalId) =>
    (await client.ask(initProducerId, 1, { transactionalId, transactionTimeoutMs: 60_000 } as never))
      .errorCode,
}

for (const [keyType, [kind, use]] of Object.entries(KINDS).entries())
  test(`a node refuses more ${kind} than its memory is for, says so, and serves those that it has`, async () => {
    await using cluster = await startKafkaCluster(1, ['--memory', '256MiB'])
    await createTopic(cluster, 't')
    const port = await kafkaPort(cluster)
    const clients = await Promise.all(Array.from({ length: 32 }, () => RawClient.connect(port)))
    await clients[0]!.ask(findCoordinator, 2, { key: 'any', keyType } as never)
    const codeOf = async (i: number): Promise<number> =>
      (
        await until('the coordinator answers', async () => {
          const code = await use(clients[i % clients.length]!, `name-${i}`)
          return PASSING.includes(code) ? null : { code }
        })
      ).code

    await Promise.all(
      clients.map(async (_, first) => {
        for (let i = first; i < MOST; i += clients.length) assert.equal(await codeOf(i), KAFKA_ERRORS.NONE)
      }),
    )
    assert.deepEqual(
      [await codeOf(MOST), await codeOf(0)],
      [KAFKA_ERRORS.POLICY_VIOLATION, KAFKA_ERRORS.NONE],
    )
    await until('it is logged', async () => /coordinator\.full.*--memory/.test(cluster.storage[0]!.output))
    for (const client of clients) client.close()
  })
