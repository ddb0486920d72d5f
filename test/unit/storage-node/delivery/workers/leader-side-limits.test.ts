import assert from 'node:assert/strict'
import { test } from 'node:test'
import { nodeClock } from '../../../../../src/shared/io/node-clock.ts'
import { shareRulesFrom } from '../../../../../src/shared/metadata/share-config.ts'
import { OpenedBatch } from '../../../../../src/storage-node/delivery/shares/opened-batch.ts'
import { LeaderSide } from '../../../../../src/storage-node/delivery/workers/leader-side.ts'
import { SharePartition } from '../../../../../src/storage-node/queues/share-partition.ts'
import { NO_PROGRESS, ShareState } from '../../../../../src/storage-node/queues/share-state.ts'
import { batch } from '../../../../harness/kafka/requests.ts'

const MIB = 2 ** 20
const FRESH = { progress: { ...NO_PROGRESS, stateEpoch: 1 }, ranges: [] }

/** The leader of a partition that has one batch, with values of these sizes. */
async function leaderWith(...valueBytes: readonly number[]) {
  const records = batch(valueBytes.map(bytes => ({ key: null, value: Buffer.alloc(bytes) })))
  const end = valueBytes.length
  const piece = { first: 0, end, batch: records, opened: await OpenedBatch.of(records, nodeClock) }
  const rules = shareRulesFrom({ 'errors.deadletterqueue.topic.name': 'dlq.q' })
  const partition = new SharePartition(new ShareState(FRESH), rules, 0)
  const share = {
    key: { partition: 0 },
    partition,
    source: { end, known: () => piece },
    log: {
      start: 0,
      highWatermark: end,
      whenCommitted: (_: number, done: (is: boolean) => void) => done(true),
    },
    isOurs: true,
    now: 0,
    isDelivering: true,
    applyLimits() {},
    changed() {},
    commit: async () => true,
  }
  const broker = { clock: nodeClock, timeouts: nodeClock }
  const leader = new LeaderSide({ broker, loaded: () => share } as never, () => {})
  const asked = { group: 'q', topicId: 't', worker: 'w', request: '', call: 'c', partitions: [0], max: 1_000 }
  const receive = async () => (await leader.acquire(asked as never)).jobs.map(({ offset }) => offset)
  return { partition, receive }
}

test('a leader hands out 2 MiB of jobs at a time, and the rest with the next request', async () => {
  const { receive } = await leaderWith(MIB, MIB, 1)
  assert.deepEqual([await receive(), await receive()], [[0, 1], [2]])
})

test('a job of more than 16 MiB is not handed out over HTTP: it is dead, with the reason', async () => {
  const { partition, receive } = await leaderWith(16 * MIB + 1, 16 * MIB)
  assert.deepEqual([await receive(), partition.dead.size], [[1], 1])
  const { reason } = partition.state.jobs.get(0) as { reason: string }
  assert.match(reason, /over HTTP: it has 16777217 bytes, and the limit is 16777216/)
})
