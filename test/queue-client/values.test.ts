import assert from 'node:assert/strict'
import { test } from 'node:test'
import { runInNewContext } from 'node:vm'
import { connect } from '../../packages/dmq-queue/src/index.ts'
import { jsonOf } from '../../packages/dmq-queue/src/job-value.ts'
import { reasonOf } from '../../packages/dmq-queue/src/reasons.ts'
import { RequestSize } from '../../packages/dmq-queue/src/request-size.ts'

test('values: what JSON would lose is refused with its path, unless lossyJson is set', async () => {
  const cases: [unknown, string][] = [
    [new Set([1]), 'value is of type Set'],
    [{ a: { b: 1 }, c: [{}, { 'd e': new Map() }] }, "value.c[1]['d e'] is of type Map"],
    [{ error: Object.assign(new Error('x'), { code: 1 }) }, 'value.error is of type Error'],
    [{ user: Promise.resolve() }, 'value.user is of type Promise'],
    [{ none: null, sum: Number.NaN }, 'value.sum is NaN'],
    [[1 / 0], 'value[0] is Infinity'],
    [[() => {}], 'value[0] is of type function'],
    [{ query: new URLSearchParams('a=1') }, 'value.query is of type URLSearchParams'],
    [{ toJSON: () => ({ ids: runInNewContext('new Set()') }) }, 'value.ids is of type Set'],
  ]
  await using connection = connect({ urls: 'http://127.0.0.1:1' })
  for (const [value, text] of cases) {
    const error = await connection
      .queue('any')
      .send(value)
      .catch(error => error)
    assert.deepEqual([error.code, error.message.split(',')[0]], ['INVALID_ARGUMENT', text])
    assert.match(error.message, /lossyJson: true/)
    assert.equal(jsonOf(value, true), JSON.stringify(value))
  }
})

test('values: toJSON, undefined fields, methods and instances of classes pass as JSON has them', () => {
  class Tags extends Set {
    toJSON = () => [...this]
  }
  class Empty {}
  const value = {
    at: new Date(0),
    tags: new Tags(['a']),
    no: undefined,
    run() {},
    bytes: Buffer.from('a'),
    empty: new Empty(),
    list: [undefined],
  }
  assert.equal(jsonOf(value, false), JSON.stringify(value))
})

test('reasons: have the name, the causes and the first frames, also of a long message', () => {
  function addressOf(order: any) {
    return order.customer.address
  }
  assert.throws(
    () => addressOf({}),
    error => /^TypeError: Cannot read [^;]*; at addressOf \(\S*values\.test\.ts:\d+/.test(reasonOf(error)),
  )
  const refused = new AggregateError([new Error('at ::1'), new Error('at 127.0.0.1')])
  const failed = new TypeError('fetch failed', { cause: Object.assign(refused, { code: 'ECONNREFUSED' }) })
  assert.equal(
    reasonOf(failed).split('; at ')[0],
    'TypeError: fetch failed; caused by AggregateError (ECONNREFUSED); caused by Error: at ::1; caused by Error: at 127.0.0.1',
  )
  const long = reasonOf(new Error('x'.repeat(5_000)))
  assert.deepEqual([long.length, /values\.test\.ts/.test(long)], [1_024, true])
})

test('reasons: anything may be thrown', () => {
  const circular = new Error('round')
  Object.assign(circular, { cause: circular, stack: '' })
  const hostile = new Proxy({}, { get: () => assert.fail() })
  assert.deepEqual([circular, hostile, { status: 500 }, 'text', undefined].map(reasonOf), [
    'Error: round',
    'something was thrown that has no text',
    '{"status":500}',
    'text',
    'undefined',
  ])
})

test('requests: grow on a fast link, shrink on a slow one, and stay below what a proxy has refused', () => {
  const size = new RequestSize()
  const after = (share: number, times: number): number => {
    for (let i = 0; i < times; i++) size.took(size.max, share)
    return size.max
  }
  assert.deepEqual(
    [size.max, after(0, 10), after(0.5, 2), after(0.1, 5), after(2, 20)],
    [2 ** 18, 2 ** 21, 2 ** 19, 2 ** 19, 2 ** 14],
  )
  size.refused(100_000)
  assert.equal(after(0, 20), 50_000)
})
