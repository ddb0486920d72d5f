import assert from 'node:assert/strict'
import { test } from 'node:test'
import { KAFKA_ERRORS } from '../../../../../src/shared/protocol/kafka/error-codes.ts'
import { afterRefusal, outcomeOf } from '../../../../../src/storage-node/jobs/log/batch-rules.ts'
import { type OwnState, stateIn, withState } from '../../../../../src/storage-node/jobs/log/own-records.ts'
import {
  batchRecordOf,
  loadBatch,
  type NamedBatch,
  PendingBatches,
} from '../../../../../src/storage-node/jobs/log/pending-batches.ts'

const record = { key: Buffer.from('id'), value: Buffer.from('1') }
const withJson = (json: string) => ({
  ...record,
  headers: [{ name: 'dmq-schedule-state', value: Buffer.from(json) }],
})
const jsonOf = (state: OwnState) => withState(record, state).headers![0]!.value!.toString()

const OF_LEVEL_18 = {
  unique: '{"sendId":"s","forMs":null}',
  marker: '{"sendId":"s","forMs":1000,"partition":0,"offset":7,"until":99}',
  repeat: '{"skipped":0,"skippedInARow":0,"timing":{"everyMs":1000},"overlap":"skip","nextAt":5}',
}

test('a state of level 18 is read, and is written with its kind and version', () => {
  for (const [kind, json] of Object.entries(OF_LEVEL_18)) {
    const state = stateIn(withJson(json))!
    assert.deepEqual(state, { ...JSON.parse(json), kind })
    assert.deepEqual(JSON.parse(jsonOf(state)), { ...state, version: 1 })
    assert.deepEqual(stateIn(withJson(jsonOf(state))), state)
  }
})

test('what a client wrote under that header before level 18, or a later release, is no state', () => {
  const others = [
    '',
    'null',
    '5',
    '"until"',
    '[]',
    '{}',
    '{"until":1}',
    '{"version":1,"kind":"other","sendId":"s"}',
  ]
  for (const json of [...others, '{"version":2,"kind":"unique","sendId":"s"}'])
    assert.equal(stateIn(withJson(json)), null, json)
})

test('a pending batch keeps the order of its jobs, and its tombstone ends it', () => {
  const state = { kind: 'batch', producerId: 2 ** 50, producerEpoch: 4, fromOffset: 9 } as const
  const batch = { partition: 12, jobOffsets: [2 ** 40, 3, 4, 0], state }
  const stored = batchRecordOf(batch, state)
  const pending = new PendingBatches<NamedBatch>(({ jobOffsets }) => jobOffsets)
  loadBatch(pending, 20, stored)
  assert.deepEqual(
    [pending.all, pending.hasJob(3), pending.hasJob(1)],
    [[{ ...batch, offset: 20 }], true, false],
  )
  loadBatch(pending, 21, { key: stored.key, value: null })
  assert.deepEqual([pending.all, pending.hasJob(3)], [[], false])
})

test('only an error that comes before the append lets the jobs of a batch go into another at once', () => {
  const kindOf = (name: keyof typeof KAFKA_ERRORS) =>
    outcomeOf({ errorCode: KAFKA_ERRORS[name], message: '' }, 2).kind
  assert.deepEqual(
    (
      [
        'NOT_ENOUGH_REPLICAS',
        'REQUEST_TIMED_OUT',
        'NOT_LEADER_OR_FOLLOWER',
        'INVALID_RECORD',
        'INVALID_TIMESTAMP',
      ] as const
    ).map(kindOf),
    ['failed', 'inDoubt', 'inDoubt', 'refused', 'failed'],
  )
})

test('a refused batch goes on without the records that are named, or else in halves', () => {
  assert.deepEqual(afterRefusal(['a', 'b', 'c'], new Map([[1, 'why']])), [['a', 'c']])
  assert.deepEqual(afterRefusal(['a', 'b', 'c'], new Map()), [['a'], ['b', 'c']])
})
