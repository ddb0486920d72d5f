import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import {
  checkTopicConfig,
  TOPIC_CONFIG,
  uncleanElectionAllowed,
} from '../../../../src/shared/metadata/topic-config.ts'
import fc from '../../../harness/fast-check.ts'

const SEED = { seed: 20_261_121 }

describe('a value is taken in its one written form', () => {
  const cases: [string, string, string][] = [
    ['retention.ms', '1000', '1000'],
    ['retention.ms', ' 1000 ', '1000'],
    ['retention.ms', '007', '7'],
    ['retention.ms', '-1', '-1'],
    ['retention.bytes', '9007199254740991', '9007199254740991'],
    ['max.message.bytes', '0', '0'],
    ['max.message.bytes', '-0', '0'],
    ['segment.bytes', '14', '14'],
    ['segment.bytes', '2147483647', '2147483647'],
    ['min.insync.replicas', '1', '1'],
    ['cleanup.policy', 'delete', 'delete'],
    ['cleanup.policy', 'delete,compact', 'delete,compact'],
    ['cleanup.policy', ' compact , delete,compact', 'compact,delete'],
    ['compression.type', 'zstd', 'zstd'],
    ['unclean.leader.election.enable', 'true', 'true'],
    ['flush.ms', '9223372036854775807', '9223372036854775807'],
    ['min.cleanable.dirty.ratio', '.50', '.50'],
    ['min.cleanable.dirty.ratio', '0.5f', '0.5'],
    ['message.timestamp.type', 'CreateTime', 'CreateTime'],
  ]
  for (const [key, value, written] of cases)
    test(`${key}=${JSON.stringify(value)} is ${JSON.stringify(written)}`, () =>
      assert.deepEqual(checkTopicConfig(key, value), { value: written }))
})

describe('a value that is not legal is refused, with what was given and what is expected', () => {
  const cases: [string, string, RegExp][] = [
    ['retention.ms', 'soon', /^retention\.ms is "soon"; expected an integer from -1 to 9223372036854775807$/],
    ['retention.ms', '-2', /expected an integer from -1/],
    ['retention.ms', '1.5', /expected an integer/],
    ['retention.ms', '1e3', /expected an integer/],
    ['retention.ms', '0x10', /expected an integer/],
    ['retention.ms', '', /expected an integer/],
    ['retention.ms', ' ', /expected an integer/],
    ['retention.ms', 'Infinity', /expected an integer/],
    ['retention.bytes', '9223372036854775808', /expected an integer/],
    ['retention.bytes', '9'.repeat(400), /expected an integer/],
    ['segment.bytes', '13', /from 14 to 2147483647/],
    ['segment.bytes', '2147483648', /from 14 to 2147483647/],
    ['min.insync.replicas', '0', /from 1 to/],
    ['cleanup.policy', 'DELETE', /expected one of delete, compact \(several with commas\)$/],
    ['cleanup.policy', 'delete,', /expected one of delete, compact/],
    ['cleanup.policy', 'delete,burn', /expected one of delete, compact/],
    ['compression.type', 'gzip,lz4', /expected one of producer, uncompressed, gzip, snappy, lz4, zstd$/],
    ['compression.type', 'ZSTD', /expected one of/],
    ['unclean.leader.election.enable', 'yes', /expected one of true, false$/],
    ['flush.ms', '9223372036854775808', /to 9223372036854775807$/],
    ['min.cleanable.dirty.ratio', '1.1', /expected a number from 0 to 1$/],
    ['message.timestamp.type', 'createtime', /expected one of CreateTime, LogAppendTime$/],
    ['leader.replication.throttled.replicas', '0:1,x', /expected pairs of partition and broker/],
  ]
  for (const [key, value, why] of cases)
    test(`${key}=${JSON.stringify(value.slice(0, 20))}`, () => {
      const checked = checkTopicConfig(key, value)
      assert('fault' in checked)
      assert.match(checked.fault, why)
    })
})

test('an unknown key is refused with the keys that there are, also one that every object has', () => {
  for (const key of ['retention', 'Retention.ms', '', 'constructor', '__proto__', 'toString']) {
    const checked = checkTopicConfig(key, '1')
    assert('fault' in checked, key)
    assert(
      checked.fault.startsWith(`unknown topic config key ${JSON.stringify(key)}; known are cleanup.policy`),
    )
  }
})

test('a cluster that is being upgraded takes what all of its nodes know', () => {
  assert.deepEqual(checkTopicConfig('segment.ms', '5', 8), { value: '5' })
  const checked = checkTopicConfig('segment.ms', '5', 7)
  assert('fault' in checked)
  assert.match(
    checked.fault,
    /^unknown topic config key "segment.ms"; it is taken from metadata.version 8 on/,
  )
})

test('every default is legal, in its one written form', () => {
  for (const [key, { default: value }] of Object.entries(TOPIC_CONFIG))
    assert.deepEqual(checkTopicConfig(key, value), { value }, key)
})

test('what was written is taken again as it is', async () => {
  const values = fc.oneof(
    fc.integer().map(String),
    fc.constantFrom('delete', 'compact,delete', 'lz4', 'true'),
    fc.string(),
  )
  await fc.assert(
    fc.property(fc.constantFrom(...Object.keys(TOPIC_CONFIG)), values, (key, value) => {
      const checked = checkTopicConfig(key, value)
      if ('value' in checked) assert.deepEqual(checkTopicConfig(key, checked.value), checked)
    }),
    { ...SEED, numRuns: 1000 },
  )
})

test('unclean elections are allowed only by name', () => {
  assert.equal(uncleanElectionAllowed({}), false)
  assert.equal(uncleanElectionAllowed({ 'unclean.leader.election.enable': 'false' }), false)
  assert.equal(uncleanElectionAllowed({ 'unclean.leader.election.enable': 'true' }), true)
})

describe('a value that Kafka takes is taken from level 16 on, and refused before, so that older logs replay alike', () => {
  const cases: [key: string, given: string, written: string][] = [
    ['retention.ms', '9223372036854775807', '9223372036854775807'],
    ['retention.bytes', '-9223372036854775808', '-9223372036854775808'],
    ['retention.ms', '+5', '5'],
    ['retention.ms', '\u0663\uff11', '31'],
    ['cleanup.policy', '', ''],
    ['preallocate', ' TRUE ', 'true'],
    ['compression.type', ' gzip ', 'gzip'],
    ['min.cleanable.dirty.ratio', '1.0E-2', '0.01'],
    ['min.cleanable.dirty.ratio', '1.', '1'],
    ['min.cleanable.dirty.ratio', '0.5f', '0.5'],
    ['min.cleanable.dirty.ratio', '0x1.8p-2', '0.375'],
    ['message.timestamp.type', 'LogAppendTime', 'LogAppendTime'],
    ['local.retention.ms', '-2', '-2'],
    ['follower.replication.throttled.replicas', '0:1, 1:2', '0:1,1:2'],
    ['follower.replication.throttled.replicas', '*', '*'],
  ]
  for (const [key, given, written] of cases)
    test(`${key}=${JSON.stringify(given)}`, () => {
      assert.deepEqual(checkTopicConfig(key, given, 16), { value: written })
      const before = checkTopicConfig(key, given, 15)
      assert('fault' in before)
      assert.match(before.fault, /taken from metadata.version 16 on/)
    })
})

test('remote.storage.enable can be true from level 18 on', () => {
  assert.deepEqual(checkTopicConfig('remote.storage.enable', 'TRUE', 18), { value: 'true' })
  assert.deepEqual(checkTopicConfig('remote.storage.enable', 'true', 17), {
    fault: 'remote.storage.enable can be true from metadata.version 18 on (dmq features upgrade)',
  })
})
