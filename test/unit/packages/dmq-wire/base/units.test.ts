import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Measure, measureOf, parseAmount } from 'dmq-wire/base/units'

test('durations and sizes are read with their units', () => {
  const cases: [string, Measure | null, number][] = [
    ['7d', 'ms', 604_800_000],
    [' 1h 30m ', 'ms', 5_400_000],
    ['1.5 Hours', 'ms', 5_400_000],
    ['250ms', 'ms', 250],
    ['-1', 'ms', -1],
    ['1w', 'minutes', 10_080],
    ['48h', 'days', 2],
    ['50MB', 'bytes', 50_000_000],
    ['50mb', 'bytes', 50_000_000],
    ['1 kB', 'bytes', 1_000],
    ['0.5GiB', 'bytes', 2 ** 29],
    ['64Mi', 'bytes', 2 ** 26],
    ['10MB/s', 'bytes/s', 10_000_000],
    ['1_000_000', null, 1_000_000],
  ]
  for (const [text, measure, value] of cases) assert.equal(parseAmount(text, measure), BigInt(value), text)
})

test('what could mean two things, or comes to no whole number, is not read', () => {
  const cases: [Measure | null, string[]][] = [
    ['ms', ['1M', '1y', '1,5h', '1,000', '1.5', '0.1ms', '7 d x', 'd', '', '-1d', '5MB', '10:30']],
    ['minutes', ['90s']],
    ['bytes', ['50M', '50Mb', '1GB1MB', '10MB/s', '1.5B', '7d']],
    [null, ['5s', '0x10', '1e3']],
  ]
  for (const [measure, texts] of cases)
    for (const text of texts) assert.equal(parseAmount(text, measure), null, text)
})

test('the end of a name tells what it counts', () => {
  const names = [
    'retention.ms',
    'broker.session-timeout-ms',
    'max.message.bytes',
    'offsets.retention.minutes',
    'producer_byte_rate',
    'flush.messages',
  ]
  assert.deepEqual(names.map(measureOf), ['ms', 'ms', 'bytes', 'minutes', 'bytes/s', null])
})
