import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Compactor, type CompactorParts } from '../../../../src/storage-node/broker/cleanup/compactor.ts'
import { BROKER_LIMITS } from '../../../../src/storage-node/broker/limits.ts'
import type { CompactionRules } from '../../../../src/storage-node/records/compaction/compaction-rules.ts'

test('compaction rests as long as it has worked, and not for every batch', async () => {
  let now = 1_000
  const rests: number[] = []
  const clock = {
    monotonic: () => now,
    epoch: () => now,
    timer(ms: number, callback: () => unknown) {
      if (ms < 1_000) {
        rests.push(ms)
        callback()
      }
      return { cancel() {} }
    },
  }
  const records = {
    rewrites: {
      async compact(_log: unknown, { pause }: CompactionRules) {
        for (const workMs of [5, 4, 16, 3]) {
          now += workMs
          await pause!()
        }
        return null
      },
    },
    measures: {},
  }
  const log = {
    compaction: { end: 0, due: () => ({ tombstones: [] }) },
    transactions: { isChecked: true },
    limits: {},
  }
  const topic = { name: 'keyed', config: { 'cleanup.policy': 'compact' } }
  const compactor = new Compactor({
    limits: BROKER_LIMITS,
    clock,
    records,
    compactedEnds: { ofOthers: async () => 0 },
    clusterView: {
      image: { topicById: () => topic, cluster: { features: {} }, configOf: () => topic.config },
    },
    hosted: () => [{ topicId: 'id', hasLog: true, lastStableOffset: 0, log }],
  } as unknown as CompactorParts)
  await compactor.runDueWork()
  compactor.stop()
  assert.deepEqual(rests, [25])
})
