import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Quantities } from '../../../../src/shared/schemas/quantities.ts'
import type { Schema } from '../../../../src/shared/schemas/schema.ts'
import { matcherOf, pathsIn } from '../../../../src/shared/where/where.ts'
import { parsed } from '../../shared/schemas/parsed.ts'

const avro = (type: unknown) => parsed('AVRO', { type: 'record', name: 'R', fields: [{ name: 'v', type }] })
const proto = (type: string) =>
  parsed(
    'PROTOBUF',
    `syntax = "proto3"; import "google/protobuf/timestamp.proto"; import "google/protobuf/duration.proto"; import "confluent/type/decimal.proto"; message R { ${type} v = 1; }`,
  )
const MILLIS = avro({ type: 'long', logicalType: 'timestamp-millis' })

/** Returns the positions of the values that match. */
function found(schema: Schema, values: readonly unknown[], where: string): number[] {
  return values.flatMap((v, i) => {
    const quantities = new Quantities(pathsIn(where))
    const json = schema.decode(schema.encode(JSON.stringify({ v })), quantities)
    return matcherOf(where)(json, quantities.found) ? i : []
  })
}

test('where: compares times as instants, however they are spelt', () => {
  const times = ['2026-01-01T23:30:00Z', '2026-01-02T00:00:00Z', '2026-01-02T00:00:00.500Z']
  const cases: Record<string, number[]> = {
    'v >= "2026-01-02T00:00:00Z"': [1, 2],
    'v < "2026-01-02T00:00:00Z"': [0],
    'v = "2026-01-02T00:00:00Z"': [1],
    'v != "2026-01-02T01:00+0100"': [0, 2],
    'v > "2026-01-02T00:45:00+01:00"': [1, 2],
    'v > "2026-01-02 00:00:00.499999999"': [2],
    'v <= "2026-01-02"': [0, 1],
  }
  for (const schema of [MILLIS, proto('google.protobuf.Timestamp'), parsed('JSON', {})])
    for (const [where, expected] of Object.entries(cases))
      assert.deepEqual(found(schema, times, where), expected, where)
  assert.deepEqual(found(MILLIS, [0, 2e15], 'v > "9999"'), [1])
  assert.deepEqual(found(MILLIS, times, `v = ${Date.parse(times[1]!)}`), [1])
  assert.deepEqual(
    found(
      avro({ type: 'int', logicalType: 'date' }),
      ['2026-01-02', '2026-01-03'],
      'v > "2026-01-02T12:00Z"',
    ),
    [1],
  )
})

test('where: refuses a constant that is not a time or a duration, for a field that is one', () => {
  const refusal = {
    code: 'INVALID_REQUEST',
    message: /^where compares "v" with .*, and the schema makes it a (time|duration); expected/,
  }
  for (const constant of ['"yesterday"', '"2026-02-30"'])
    assert.throws(() => found(MILLIS, [0], `v > ${constant}`), refusal)
  assert.throws(
    () => found(proto('google.protobuf.Timestamp'), ['2026-01-02T00:00:00Z'], 'v > 1700000000'),
    refusal,
  )
  assert.throws(() => found(proto('google.protobuf.Duration'), ['1s'], 'v > "1m"'), refusal)
})

test('where: compares numbers and durations by their value, with all digits', () => {
  const decimal = avro({ type: 'bytes', logicalType: 'decimal', precision: 30, scale: 2 })
  const cases: [Schema, unknown[], string, number[]][] = [
    [decimal, ['1234567890123456789.01', '1234567890123456789.02'], 'v > 1234567890123456789.01', [1]],
    [decimal, ['1.50', '-1.50'], 'v = "1.5"', [0]],
    [decimal, ['-2', '-10', '0'], 'v < -9.5', [1]],
    [proto('int64'), [9, 11], 'v > "10"', [1]],
    [proto('string'), ['9', '1'], 'v > "10"', [0]],
    [proto('float'), [0.1, 0.2], 'v = 0.1', [0]],
    [proto('double'), ['Infinity', '-Infinity', 'NaN', 1], 'v > 5', [0]],
    [avro('double'), ['Infinity', 'NaN'], 'v = "NaN"', [1]],
    [proto('google.protobuf.Duration'), ['9s', '10.5s'], 'v > "10s"', [1]],
    [proto('confluent.type.Decimal'), [{ value: 'AJY=', scale: 2 }, { value: 'Dw==' }], 'v = 1.5', [0]],
    [
      proto('map<string, int64>'),
      [
        { a: 9, b: 11 },
        { a: 11, b: 9 },
      ],
      'v.a > "10"',
      [1],
    ],
    [
      avro({ type: 'array', items: ['null', 'long'] }),
      [
        [9, 11],
        [11, null],
      ],
      'v.1 = "11" and v.0 < "10"',
      [0],
    ],
  ]
  for (const [schema, values, where, expected] of cases)
    assert.deepEqual(found(schema, values, where), expected, where)
})

test('where: plain JSON keeps long numbers apart, and takes the long print of a double for that double', () => {
  const value = Buffer.from('{"sum":12345678901234567.89,"share":0.10000000000000001,"big":1e21}')
  const wheres = [
    'sum > 12345678901234567.88',
    'sum != 12345678901234568',
    'share = 0.1',
    'big = 1000000000000000000000',
  ]
  for (const where of wheres) assert.equal(matcherOf(where)(value), true, where)
})
