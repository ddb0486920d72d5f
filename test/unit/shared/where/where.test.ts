import assert from 'node:assert/strict'
import { test } from 'node:test'
import { matcherOf } from '../../../../src/shared/where/where.ts'

const order = Buffer.from(
  '{"total":120,"customer":{"id":"c-7","vip":false},"items":[{"unit price":5}],"paid":null,"id":9007199254740993}',
)

test('records are found by what their JSON has', () => {
  const found = [
    ...[
      'total > 100',
      'total>=120',
      'total <= 120',
      'total != 1',
      'customer.id = "c-7"',
      'customer.id < "d"',
    ],
    ...['items.0."unit price" = 5', 'paid = null', 'paid exists', 'customer exists', 'customer.vip = false'],
    ...[
      'total > 100 and customer.id = "c-7" and paid exists',
      ' id = 9007199254740993 ',
      'id > 9007199254740992',
    ],
  ]
  for (const where of found) assert.equal(matcherOf(where)(order), true, where)
})

test('what is not there, or of another kind, matches nothing', () => {
  const missed = [
    ...['total > 120', 'total < "200"', 'total = "120"', 'refund exists', 'refund != 1', 'paid < 1'],
    ...[
      'total.toString exists',
      'constructor exists',
      '__proto__ exists',
      'items.1 exists',
      'id = 9007199254740992',
    ],
    'total > 100 and customer.id = "c-8"',
  ]
  for (const where of missed) assert.equal(matcherOf(where)(order), false, where)
  for (const value of [
    null,
    Buffer.from(''),
    Buffer.from('total 120'),
    Buffer.from('['.repeat(100_000)),
    Buffer.from('7'),
  ])
    assert.equal(matcherOf('total exists')(value), false)
})

test('a mistake is named, with what is expected', () => {
  const expected = /; expected is something as total > 100 and customer.id = "c-7", with =, !=/
  const faults: [string, RegExp][] = [
    ['total >', /where cannot be read from "total >" on;/],
    ['', /from "" on;/],
    ['total > 1 and', /from "total > 1 and" on;/],
    ['total > 1 and x ~ 2', /from "x ~ 2" on;/],
    ['total == 1', /cannot be read/],
    ['totalexists', /cannot be read/],
    ['id = c-7', /where has c-7, which is not a number, "text" in double quotes,/],
    ["id = 'c-7'", /where has 'c-7', which is not a number/],
    ['process.exit(1)', /cannot be read/],
  ]
  for (const [where, message] of faults) {
    assert.throws(() => matcherOf(where), message, where)
    assert.throws(() => matcherOf(where), expected, where)
  }
})
