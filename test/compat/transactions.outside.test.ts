import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { test } from 'node:test'
import { promisify } from 'node:util'
import { startCluster } from '../../src/testing/index.ts'
import { CONFLUENT } from '../harness/foreign-client.ts'
import { unlessInstalled } from '../harness/installed.ts'

const run = promisify(execFile)

const PIPELINE = `
import sys
from confluent_kafka import Consumer, Producer, TopicPartition
servers = {'bootstrap.servers': sys.argv[1]}
consumer = Consumer({**servers, 'group.id': 'billing', 'auto.offset.reset': 'earliest', 'enable.auto.commit': False})
producer = Producer({**servers, 'transactional.id': 'billing'})
producer.init_transactions(60)
consumer.subscribe(['orders'])
copied = 0
rounds = 0
while copied < 300:
    messages = consumer.consume(50, 5)
    if not messages:
        continue
    producer.begin_transaction()
    for message in messages:
        producer.produce('bills', message.value(), message.key())
    producer.send_offsets_to_transaction(consumer.position(consumer.assignment()), consumer.consumer_group_metadata(), 60)
    rounds += 1
    if rounds == 2:
        producer.abort_transaction(60)
        for place in consumer.committed(consumer.assignment(), 60):
            consumer.seek(TopicPartition(place.topic, place.partition, max(0, place.offset)))
        continue
    producer.commit_transaction(60)
    copied += len(messages)
consumer.close()
print('done')
`

test('confluent-kafka reads, writes and commits exactly once', unlessInstalled(CONFLUENT), async () => {
  await using cluster = await startCluster({ brokers: 3 })
  await cluster.createTopic('orders', { partitions: 2 })
  await cluster.createTopic('bills', { partitions: 2 })
  await cluster.produce('orders', ...Array.from({ length: 300 }, (_, i) => ({ key: `${i}`, value: `${i}` })))
  const { stdout } = await run('python3', ['-c', PIPELINE, cluster.brokers.join()])
  assert.equal(stdout.trim(), 'done')
  const values = (await cluster.records('bills', { atLeast: 300 }))
    .map(({ value }) => Number(value))
    .sort((a, b) => a - b)
  assert.deepEqual(
    values,
    Array.from({ length: 300 }, (_, i) => i),
  )
  await cluster.consumed('billing')
})
