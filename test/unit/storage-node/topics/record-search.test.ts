import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../src/shared/io/node-clock.ts'
import { KAFKA_ERRORS } from '../../../../src/shared/protocol/kafka/error-codes.ts'
import { stamp } from '../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith } from '../../../../src/shared/protocol/kafka/records.ts'
import type { LeaderClient } from '../../../../src/storage-node/kafka-api/leader-client.ts'
import { RecordSearch } from '../../../../src/storage-node/topics/record-search.ts'

const MUCH = 1_000_000_000

/** Searches a topic without an end, from offset 5, for `ms` milliseconds. */
function endlessSearch(ms: number) {
  let [now, asked] = [0, 0]
  const answerFor = ({
    partition: partitionIndex,
    fetchOffset,
  }: {
    partition: number
    fetchOffset: number
  }) => {
    const batch = batchWith([{ key: null, value: Buffer.from('x') }], { timestamp: 1 })
    stamp(batch, fetchOffset, 0)
    return { partitionIndex, errorCode: KAFKA_ERRORS.NONE, records: [batch], abortedTransactions: [] }
  }
  const client = {
    // Each look at this clock takes 10 ms.
    broker: {
      clock: { ...nodeClock, monotonic: () => (now += 10) },
      clusterView: { image: { topic: () => null } },
    },
    leaderOf: () => 1,
    heldMs: () => 0,
    ask: async (_id: number, _api: object, _version: number, { topics: [topic] }: any) => {
      asked += 1
      return { topics: [{ partitions: topic.partitions.map(answerFor) }] }
    },
  } as unknown as LeaderClient
  const from = { kind: 'offsets', by: new Map([[0, 5]]) } as const
  const search = { client, topic: 'endless', partitions: [0], from, isLive: true, isWanted: () => false }
  const lines = new RecordSearch(search, { records: MUCH, bytes: MUCH, ms }).lines()
  return { lines, asked: () => asked }
}

test('a search gets further, however little time it has', async () => {
  const lines = await Array.fromAsync(endlessSearch(1).lines)
  assert.deepEqual(lines.at(-1), [{ state: 'time', read: 1, next: '0:6' }])
})

test('a search that finds nothing tells that it goes on, and ends when nobody listens any more', async () => {
  const { lines, asked } = endlessSearch(MUCH)
  assert.deepEqual((await lines.next()).value, [{ state: 'reading', read: 0, next: '0:5' }])
  const [sign] = (await lines.next()).value as [{ state: string; read: number; next: string }]
  assert.deepEqual([sign.state, sign.next], ['reading', `0:${5 + sign.read}`])
  assert.ok(sign.read > 0)

  const last = lines.next()
  await lines.return(undefined)
  await last
  const before = asked()
  for (let i = 0; i < 10; i++) await new Promise(resolve => nodeClock.afterPending(() => resolve(null)))
  assert.equal(asked(), before)
})
