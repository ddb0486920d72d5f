import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Kafka, logLevel } from 'kafkajs'
import { startCluster } from '../../src/testing/index.ts'

test('LogAppendTime: the leader gives records their time, whatever their producer says', async () => {
  await using cluster = await startCluster({
    topics: { stamped: { config: { 'message.timestamp.type': 'LogAppendTime' } } },
  })
  const producer = new Kafka({ brokers: [...cluster.brokers], logLevel: logLevel.NOTHING }).producer()
  await producer.connect()
  const before = Date.now()
  const messages = [1, before + 86_400_000].map(time => ({ value: 'x', timestamp: `${time}` }))
  const [answer] = await producer.send({ topic: 'stamped', messages })
  await producer.disconnect()

  const time = Number(answer!.logAppendTime)
  assert.ok(time >= before && time <= Date.now(), `${time} is not the time of the write`)
  assert.deepEqual(
    (await cluster.records('stamped')).map(({ timestamp }) => timestamp),
    [time, time],
  )
})
