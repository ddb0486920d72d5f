import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { KafkaContext } from '../../../../src/storage-node/kafka-api/handler.ts'
import { handleListOffsets } from '../../../../src/storage-node/kafka-api/records/list-offsets.ts'
import { asyncDisk } from '../../../harness/disks/async-memory-disk.ts'
import { MemoryDisk } from '../../../harness/disks/memory-disk.ts'
import { appendTo, Brokers } from '../broker/brokers.ts'
import { batchOf } from '../records/batches.ts'

test('a search by time reads one log after the other, however many partitions a request names', async () => {
  await using brokers = new Brokers()
  brokers.createTopic('t')
  const disk = asyncDisk(new MemoryDisk())
  let [reading, most] = [0, 0]
  await brokers.start(1, {
    ...disk,
    async open(path, mode) {
      const file = await disk.open(path, mode)
      const read = file.read.bind(file)
      return Object.assign(file, {
        async read(...to: Parameters<typeof read>) {
          most = Math.max(most, ++reading)
          return read(...to).finally(() => {
            reading -= 1
          })
        },
      })
    },
  })
  for (let i = 0; i < 20; i++) appendTo(brokers.hosted(1), batchOf({ timestamp: i }))
  await brokers.start(1)

  const partition = { partitionIndex: 0, currentLeaderEpoch: -1, timestamp: 7 }
  const memory = { reserve: async () => () => {} }
  const context = { broker: brokers.broker(1), memory } as unknown as KafkaContext
  const topics = [{ name: 't', partitions: Array(10).fill(partition) }]
  const answer = (await handleListOffsets.handle(
    context,
    { topics } as never,
    { version: 5 } as never,
  )) as unknown as {
    topics: { partitions: { errorCode: number }[] }[]
  }
  assert.equal(answer.topics[0]!.partitions.length, 10)
  assert.equal(most, 1)
})
