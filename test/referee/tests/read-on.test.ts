import assert from 'node:assert/strict'
import { test } from 'node:test'
import { batch, fetchRequest } from '../../harness/kafka/requests.ts'
import { readOn } from '../read-on.ts'

const TOPIC = { name: 'a' } as never

function responseWith(offset: number, aborted: number[]): any {
  const records = batch(1)
  records.writeBigInt64BE(BigInt(offset))
  const abortedTransactions = aborted.map(firstOffset => ({ producerId: 7, firstOffset }))
  const partition = { highWatermark: 2, lastStableOffset: 2, abortedTransactions, records: [records] }
  return { sessionId: 0, topics: [{ partitions: [partition] }] }
}

test('referee: a fetch that ends early is read on, and names each aborted transaction once', async () => {
  const response = responseWith(0, [0])
  await readOn(fetchRequest(TOPIC) as never, response, async ({ topics }) =>
    responseWith(topics[0]!.partitions[0]!.fetchOffset, [0, 1]),
  )
  const { records, abortedTransactions } = response.topics[0].partitions[0]
  assert.deepEqual(
    records.map((one: Buffer) => Number(one.readBigInt64BE())),
    [0, 1],
  )
  assert.deepEqual(
    abortedTransactions.map(({ firstOffset }: any) => firstOffset),
    [0, 1],
  )
})

test('referee: a fetch that tries a limit is compared as it is', async () => {
  const request = fetchRequest(TOPIC, { partitionMaxBytes: 1 })
  await readOn(request as never, responseWith(0, []), () => assert.fail('it was read on'))
})
