import assert from 'node:assert/strict'
import { test } from 'node:test'
import { contentOfText, exactTextOf } from 'dmq-wire/rest/exact-text'
import { bytesOf, contentOf } from 'dmq-wire/rest/record-line'
import { parseExactly, stringifyExactly } from '../../packages/dmq-queue/src/big-integers.ts'
import fc from '../harness/fast-check.ts'

const textOf = (bytes: Uint8Array) => exactTextOf(contentOf(Buffer.from(bytes)))!

test('a key is its text, and other bytes are spelled in hexadecimal', () => {
  assert.deepEqual(
    [Buffer.from('ü'), Buffer.from([0, 0xff]), Buffer.from('\uFFFDab c'), Buffer.from('\uFFFDff')].map(
      textOf,
    ),
    ['ü', '\uFFFD00ff', '\uFFFDab c', '\uFFFDefbfbd6666'],
  )
})

test('the text of any key names the same bytes, also where that is the spelling of another key', async () => {
  await fc.assert(
    fc.property(fc.uint8Array({ maxLength: 4 }), fc.nat(3), (first, depth) => {
      let bytes = Buffer.from(first)
      for (let i = 0; i < depth; i++) bytes = Buffer.from(textOf(bytes))
      assert.deepEqual(bytesOf(contentOfText(textOf(bytes))), bytes)
    }),
  )
})

test('only an integer whose digits would change is a bigint', () => {
  assert.deepEqual(
    parseExactly(
      '[9007199254740992, 9007199254740993, -1234567890123456789, 0.12345678901234567, 1e21, "\\"12345678901234567890"]',
    ),
    [2 ** 53, 2n ** 53n + 1n, -1234567890123456789n, 0.12345678901234566, 1e21, '"12345678901234567890'],
  )
})

test('any integer keeps its digits through JSON, beside any text', async () => {
  await fc.assert(
    fc.property(fc.bigInt({ min: -(2n ** 80n), max: 2n ** 80n }), fc.string(), (integer, text) => {
      const json = stringifyExactly([text, integer])!
      assert.equal(json, `[${JSON.stringify(text)},${integer}]`)
      assert.equal(stringifyExactly(parseExactly(json)), json)
    }),
  )
})
