import assert from 'node:assert/strict'
import { test } from 'node:test'
import { shorteningOf } from '../../../../src/shared/metadata/retention-config.ts'
import { compactionLagMsOf } from '../../../../src/shared/metadata/schedule-topic.ts'

const NONE = { olderThanMs: null, beyondBytes: null, compacts: false }

test('a change of configs is a shortening if it lets more records go', () => {
  const cases: [Record<string, string>, Record<string, string>, object | null][] = [
    [{}, { 'retention.ms': '1000' }, { olderThanMs: 1_000 }],
    [{ 'retention.ms': '-1' }, {}, { olderThanMs: 604_800_000 }],
    [{}, { 'retention.bytes': '0' }, { beyondBytes: 0 }],
    [{}, { 'cleanup.policy': 'compact' }, { compacts: true }],
    [{ 'cleanup.policy': 'compact' }, { 'cleanup.policy': 'compact,delete' }, { olderThanMs: 604_800_000 }],
    [{ 'dmq.retention.wait.for': 'mails' }, {}, { olderThanMs: 604_800_000 }],
    [{}, { 'dmq.retention.from': 'timestamp' }, { olderThanMs: 604_800_000 }],
    [{}, { 'retention.ms': '-1' }, null],
    [{ 'retention.ms': '1000' }, { 'retention.ms': '1001' }, null],
    [{ 'cleanup.policy': 'compact' }, { 'cleanup.policy': 'compact', 'retention.ms': '1' }, null],
    [{ 'retention.ms': '-1', 'dmq.retention.wait.for': 'mails' }, { 'retention.ms': '-1' }, null],
  ]
  for (const [before, after, wanted] of cases)
    assert.deepEqual(
      shorteningOf(before, after),
      wanted && { ...NONE, ...wanted },
      JSON.stringify([before, after]),
    )
})

test('a schedule is compacted within a day, unless a config says otherwise', () => {
  const schedule = { 'dmq.schedule.target': 'mails' }
  assert.equal(compactionLagMsOf(schedule), 86_400_000)
  assert.equal(compactionLagMsOf({ ...schedule, 'max.compaction.lag.ms': '5' }), 5)
  assert.ok(compactionLagMsOf({}) > Number.MAX_SAFE_INTEGER)
})
