import assert from 'node:assert/strict'
import { test } from 'node:test'
import { inSyncOffsets } from '../../../../src/storage-node/partition/in-sync-offsets.ts'

/** Each step is a partition epoch, the ISR as a mask over brokers 1 to 3, and the end of the log on broker 1. */
const after = (...steps: [number, number, number][]) =>
  steps.reduce<any>(
    (before, [partitionEpoch, isr, end]) =>
      inSyncOffsets(before, { partitionEpoch, isr, replicas: [1, 2, 3] }, { brokerId: 1, end }),
    null,
  ).byBroker

test('in-sync offsets: a member keeps its offset until it leaves, and gets a new one when it is back', () => {
  assert.deepEqual(after([0, 0b111, 0], [1, 0b011, 5], [2, 0b111, 9], [2, 0b111, 12]), { 1: 0, 2: 0, 3: 9 })
})

test('in-sync offsets: after a missed change, all members count from now', () => {
  assert.deepEqual(after([0, 0b111, 0], [2, 0b111, 9]), { 1: 9, 2: 9, 3: 9 })
})

test('in-sync offsets: a replica vouches for a new member only if it was in sync itself', () => {
  assert.deepEqual(after([0, 0b011, 0], [1, 0b110, 5]), { 2: 0, 3: 5 })
  assert.deepEqual(after([0, 0b011, 0], [1, 0b010, 5], [2, 0b110, 5]), { 2: 0 })
})
