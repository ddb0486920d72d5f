import assert from 'node:assert/strict'
import { after, before, beforeEach, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { describeAcls } from '../../src/shared/protocol/kafka/apis/acls.ts'
import { alterReplicaLogDirs } from '../../src/shared/protocol/kafka/apis/alter-replica-log-dirs.ts'
import type { AnyApi, RequestOf, ResponseOf } from '../../src/shared/protocol/kafka/apis/api.ts'
import { describeClientQuotas } from '../../src/shared/protocol/kafka/apis/client-quotas.ts'
import { describeLogDirs } from '../../src/shared/protocol/kafka/apis/describe-log-dirs.ts'
import { describeProducers } from '../../src/shared/protocol/kafka/apis/describe-producers.ts'
import { describeQuorum } from '../../src/shared/protocol/kafka/apis/describe-quorum.ts'
import { describeTopicPartitions } from '../../src/shared/protocol/kafka/apis/describe-topic-partitions.ts'
import { electLeaders, PREFERRED } from '../../src/shared/protocol/kafka/apis/elect-leaders.ts'
import {
  alterPartitionReassignments,
  listPartitionReassignments,
} from '../../src/shared/protocol/kafka/apis/partition-reassignments.ts'
import { describeUserScramCredentials } from '../../src/shared/protocol/kafka/apis/scram-credentials.ts'
import { describeTransactions, listTransactions } from '../../src/shared/protocol/kafka/apis/transactions.ts'
import { KAFKA_ERRORS } from '../../src/shared/protocol/kafka/error-codes.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { RawClient } from '../harness/kafka/raw-client.ts'

const { NONE, SECURITY_DISABLED, RESOURCE_NOT_FOUND, LOG_DIR_NOT_FOUND, UNKNOWN_TOPIC_OR_PARTITION } =
  KAFKA_ERRORS

describe('what consoles and tools ask for', () => {
  let cluster: Cluster
  let clients: RawClient[]
  before(async () => {
    cluster = await startCluster({ brokers: 3 })
    clients = await Promise.all(
      cluster.brokers.map(address => RawClient.connect(Number(address.split(':')[1]))),
    )
  })
  after(async () => {
    for (const client of clients ?? []) client.close()
    await cluster?.stop()
  })
  beforeEach(() => cluster.reset())

  function ask<A extends AnyApi>(api: A, request: RequestOf<A>, broker = 1): Promise<ResponseOf<A>> {
    return clients[broker - 1]!.ask(api, api.versions.max, request)
  }

  test('a move is begun, listed while it lasts, and a preferred leader is elected', async () => {
    await cluster.createTopic('moved', { replicas: 1 })
    const from = (await cluster.leader('moved')).id
    const to = (from % 3) + 1
    const move = (partitionIndex: number) =>
      ask(alterPartitionReassignments, {
        timeoutMs: 1_000,
        allowReplicationFactorChange: true,
        topics: [{ name: 'moved', partitions: [{ partitionIndex, replicas: [to] }] }],
      })
    assert.deepEqual((await move(0)).responses[0]!.partitions[0], {
      partitionIndex: 0,
      errorCode: NONE,
      errorMessage: null,
    })
    assert.equal(
      (await move(7)).responses[0]!.partitions[0]!.errorCode,
      KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
    )
    for (;;) {
      const { topics } = await ask(listPartitionReassignments, { timeoutMs: 1_000, topics: null })
      if (topics.length === 0) break
      const { partitions } = topics[0]!
      assert.deepEqual(partitions, [
        { partitionIndex: 0, replicas: [from, to], addingReplicas: [to], removingReplicas: [from] },
      ])
    }
    assert.equal((await cluster.leader('moved')).id, to)

    const elect = (topicPartitions: { topic: string; partitions: number[] }[] | null) =>
      ask(electLeaders, { electionType: PREFERRED, timeoutMs: 1_000, topicPartitions })
    const named = await elect([{ topic: 'moved', partitions: [0] }])
    assert.equal(named.replicaElectionResults[0]!.partitionResult[0]!.errorCode, 84, 'it is led so already')
    assert.deepEqual((await elect(null)).replicaElectionResults, [])
  })

  test('an open transaction shows at its coordinator, and at the partition', async () => {
    await cluster.createTopic('bills')
    const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ transactionalId: 'billing', idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'bills', messages: [{ value: 'x' }] })

    const all = { stateFilters: ['Ongoing', 'Odd'], producerIdFilters: [], durationFilter: -1 }
    const lists = await Promise.all([1, 2, 3].map(broker => ask(listTransactions, all, broker)))
    const [found] = lists.flatMap(({ transactionStates }) => transactionStates)
    assert.equal(found!.transactionalId, 'billing')
    assert.deepEqual(lists[0]!.unknownStateFilters, ['Odd'])
    const coordinator = lists.findIndex(({ transactionStates }) => transactionStates.length > 0) + 1
    const named = { transactionalIds: ['billing', 'nobody'] }
    const { transactionStates } = await ask(describeTransactions, named, coordinator)
    assert.deepEqual(transactionStates[0]!.topics, [{ topic: 'bills', partitions: [0] }])
    assert.notEqual(transactionStates[1]!.errorCode, NONE)

    const leader = (await cluster.leader('bills')).id
    const topics = [{ name: 'bills', partitionIndexes: [0] }]
    const { activeProducers } = (await ask(describeProducers, { topics }, leader)).topics[0]!.partitions[0]!
    const [{ producerId, currentTxnStartOffset }] = activeProducers as [(typeof activeProducers)[0]]
    assert.deepEqual([producerId, currentTxnStartOffset], [found!.producerId, 0])
    await transaction.abort()
    await producer.disconnect()
  })

  test('many partitions come some at a time, and each is there once', async () => {
    for (const [name, partitions] of Object.entries({ a: 3, b: 1, c: 4 }))
      await cluster.createTopic(name, { partitions })
    const found: string[] = []
    let cursor: { topicName: string; partitionIndex: number } | null = null
    do {
      const topics = ['c', 'a', 'missing', 'b'].map(name => ({ name }))
      const answer: ResponseOf<typeof describeTopicPartitions> = await ask(describeTopicPartitions, {
        topics,
        cursor,
        responsePartitionLimit: 2,
      })
      for (const { name, errorCode, partitions } of answer.topics)
        found.push(
          ...(errorCode === NONE ? partitions.map(each => `${name}${each.partitionIndex}`) : [`no ${name}`]),
        )
      cursor = answer.nextCursor
    } while (cursor !== null)
    assert.deepEqual(found, ['a0', 'a1', 'a2', 'b0', 'c0', 'c1', 'c2', 'c3', 'no missing'])
  })

  test('the controllers show as the quorum that they are', async () => {
    const wanted = [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }]
    const { topics, nodes } = await ask(describeQuorum, { topics: wanted })
    const { leaderId, highWatermark, currentVoters } = topics[0]!.partitions[0]!
    assert.deepEqual([currentVoters.map(({ replicaId }) => replicaId), nodes.length], [[leaderId], 1])
    assert.ok(highWatermark > 0 && nodes[0]!.listeners[0]!.port > 0)
  })

  test('replicas stay in the one folder that a broker has', async () => {
    await cluster.createTopic('lying', { replicas: 3 })
    await cluster.settled()
    const { logDir } = (await ask(describeLogDirs, { topics: null })).results[0]!
    const move = async (path: string, name: string) => {
      const dirs = [{ path, topics: [{ name, partitions: [0] }] }]
      return (await ask(alterReplicaLogDirs, { dirs })).results[0]!.partitions[0]!.errorCode
    }
    assert.equal(await move(logDir, 'lying'), NONE, 'it is there')
    assert.equal(await move(logDir, 'missing'), UNKNOWN_TOPIC_OR_PARTITION)
    assert.equal(await move('/elsewhere', 'lying'), LOG_DIR_NOT_FOUND)
  })

  test('the disk, and what there is no such thing of yet', async () => {
    await cluster.createTopic('big')
    await cluster.produce('big', { value: 'x'.repeat(10_000) })
    const [disk] = (await ask(describeLogDirs, { topics: null })).results
    const { partitionSize } = disk!.topics.find(({ name }) => name === 'big')!.partitions[0]!
    assert.ok(partitionSize > 10_000 && disk!.totalBytes >= disk!.usableBytes)

    const rule = { resourceTypeFilter: 1, patternTypeFilter: 1, operation: 1, permissionType: 1 }
    const nobody = { resourceNameFilter: null, principalFilter: null, hostFilter: null }
    assert.equal((await ask(describeAcls, { ...rule, ...nobody })).errorCode, SECURITY_DISABLED)
    assert.deepEqual((await ask(describeClientQuotas, { components: [], strict: false })).entries, [])
    const { results } = await ask(describeUserScramCredentials, { users: [{ name: 'ann' }] })
    assert.equal(results[0]!.errorCode, RESOURCE_NOT_FOUND)
  })
})
