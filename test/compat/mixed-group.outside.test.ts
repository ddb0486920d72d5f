import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { startCluster } from '../../src/testing/index.ts'
import { CONFLUENT } from '../harness/foreign-client.ts'
import { unlessInstalled } from '../harness/installed.ts'
import { until } from '../harness/until.ts'
import { Member } from './member.ts'

const PARTITIONS = 6

test('a group of the classic protocol takes in a newer member, and is as before when that has left', {
  ...unlessInstalled(CONFLUENT),
}, async context => {
  await using cluster = await startCluster({ brokers: 3, topics: { mixed: PARTITIONS } })
  const read: string[] = []
  const consumer = new Kafka({ brokers: cluster.brokers, logLevel: logLevel.NOTHING }).consumer({
    groupId: 'mixed',
    heartbeatInterval: 200,
  })
  let owned = 0
  consumer.on('consumer.group_join', ({ payload }) => {
    owned = payload.memberAssignment.mixed?.length ?? 0
  })
  await consumer.connect()
  await consumer.subscribe({ topic: 'mixed', fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => void read.push(message.value!.toString()) })
  await until('it has all', async () => owned === PARTITIONS)

  const newer = new Member(CONFLUENT, cluster.brokers.join(), 'mixed', {
    'group.id': 'mixed',
    'group.protocol': 'consumer',
  })
  context.after(() => newer.client.kill())
  await until('both have half', async () => owned === 3 && newer.owned.length === 3)
  let written = 0
  const write = async () => {
    const records = Array.from({ length: 60 }, (_, i) => ({
      value: `${written + i}`,
      partition: i % PARTITIONS,
    }))
    written += records.length
    await cluster.produce('mixed', ...records)
    await until('all is read', async () => read.length + newer.read.length === written)
  }
  await write()
  assert.equal(newer.read.length, 30)

  await newer.end('SIGTERM')
  await until('it has all again', async () => owned === PARTITIONS)
  await write()
  assert.equal(newer.read.length, 30)
  await consumer.disconnect()
})
