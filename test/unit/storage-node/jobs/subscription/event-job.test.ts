import assert from 'node:assert/strict'
import { test } from 'node:test'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { jobOf, selectionOf } from '../../../../../src/storage-node/jobs/subscription/event-job.ts'
import type { DecodedValue } from '../../../../../src/storage-node/jobs/subscription/topics.ts'

function made(value: string | null, rules: object = {}, decoded: DecodedValue = null) {
  const event = { key: Buffer.from('own'), value: value === null ? null : Buffer.from(value), headers: [] }
  const selection = selectionOf({ where: '', keyBy: '', ...rules })
  const job = jobOf({ ...event, partition: 0, offset: 0, timestamp: 0 }, decoded, selection)
  return job && { ...job, key: job.key?.toString() ?? null, value: job.value?.toString() ?? null }
}

test('without where and keyBy, any value passes unchanged', () => {
  for (const value of ['{ "a": 1 }', 'text', '', null])
    assert.deepEqual(made(value), { key: 'own', value, headers: [] })
})

test('where drops the events that do not match, and tombstones', () => {
  const keeps = (value: string | null) => made(value, { where: 'type = "a"' }) !== null
  assert.deepEqual(['{"type":"a"}', '{"type":"b"}', '{}', null].map(keeps), [true, false, false, false])
})

test('keyBy takes a field with all its digits, a job without that field has no key, and a tombstone keeps its own', () => {
  const keyOf = (value: string | null) => made(value, { keyBy: 'c.id' })!.key
  assert.deepEqual(
    ['{"c":{"id":"x"}}', '{"c":{"id":1234567890123456789}}', '{"c":{"id":null}}', '{}', 'text', null].map(
      keyOf,
    ),
    ['x', '1234567890123456789', null, null, null, 'own'],
  )
})

test('a decoded value is what the job has, and what where and keyBy read', () => {
  const json = '{"type":"a","tenant":"t"}'
  assert.deepEqual(made('avro', { where: 'type = "a"', keyBy: 'tenant' }, { json, quantities: undefined }), {
    key: 't',
    value: json,
    isDecoded: true,
    headers: [],
  })
})

test('an event that where cannot judge is a dead job with its bytes', () => {
  assert.partialDeepStrictEqual(made('text', { where: 'a = 1' }), {
    value: 'text',
    undecoded: 'kept',
    fault: 'its value is not JSON, so where cannot be applied to it',
  })
})

test('bytes that only look as if they named a schema are dead only where a schema is expected', () => {
  const faultOf = (hasSubject: boolean, rules = {}) =>
    made('x', rules, { fault: 'no schema 7', hasSubject })!.fault
  const reason = 'its value cannot be decoded: no schema 7'
  assert.deepEqual(
    [faultOf(false), faultOf(true), faultOf(false, { keyBy: 'a' })],
    [undefined, reason, reason],
  )
})

test('an event that is too large for any job is a dead job that says so', () => {
  const job = made('x'.repeat(STATUS_LIMITS.jobBytes + 1))!
  assert.deepEqual([job.value, job.undecoded], [null, 'lost'])
  assert.match(job.fault!, /Read it with a consumer of the topic/)
})
