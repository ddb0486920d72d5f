import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import {
  GROUPS_TOPIC,
  INTERNAL_PARTITIONS,
  partitionOfId,
  TRANSACTIONS_TOPIC,
} from '../../src/shared/metadata/internal-topics.ts'
import { type Cluster, startCluster } from '../../src/testing/index.ts'
import { runKafka } from '../harness/apache-kafka/kafka.ts'
import { APACHE_KAFKA, unlessInstalled } from '../harness/installed.ts'

describe("Apache Kafka's formatters", unlessInstalled(APACHE_KAFKA), () => {
  let cluster: Cluster

  before(async () => {
    cluster = await startCluster()
  })
  after(() => cluster?.stop())

  const tool = (name: string, ...args: string[]): Promise<string> =>
    runKafka(`org.apache.kafka.tools.${name}`, ['--bootstrap-server', cluster.brokers.join(), ...args])

  test('the topics in which groups and transactions are kept are read by the formatters for them', async () => {
    await cluster.createTopic('orders')
    const kafka = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING })
    const producer = kafka.producer({ transactionalId: 'billing', idempotent: true, maxInFlightRequests: 1 })
    await producer.connect()
    const transaction = await producer.transaction()
    await transaction.send({ topic: 'orders', messages: [{ value: 'one' }] })
    await transaction.commit()
    await producer.disconnect()
    await tool(
      'consumer.ConsoleConsumer',
      ...['--topic', 'orders', '--group', 'readers', '--from-beginning', '--max-messages', '1'],
    )

    const formatted = async (topic: string, id: string, name: string) => {
      const partition = partitionOfId(id, INTERNAL_PARTITIONS)
      const records = (await cluster.records(topic)).filter(record => record.partition === partition)
      return tool(
        'consumer.ConsoleConsumer',
        ...['--topic', topic, '--partition', `${partition}`, '--offset', 'earliest'],
        ...['--max-messages', `${records.length}`, '--formatter', `org.apache.kafka.tools.consumer.${name}`],
      )
    }
    assert.match(
      await formatted(GROUPS_TOPIC, 'readers', 'OffsetsMessageFormatter'),
      /"group":"readers","topic":"orders","partition":0}},"value":{"version":\d,"data":{"offset":2,/,
    )
    assert.match(
      await formatted(GROUPS_TOPIC, 'readers', 'GroupMetadataMessageFormatter'),
      /"group":"readers"}},"value":{"version":\d,"data":{"protocolType":"consumer","generation":1,/,
    )
    assert.match(
      await formatted(TRANSACTIONS_TOPIC, 'billing', 'TransactionLogMessageFormatter'),
      /"transactionalId":"billing"}},"value":.*"transactionPartitions":\[{"topic":"orders","partitionIds":\[0]}]/,
    )
  })
})
