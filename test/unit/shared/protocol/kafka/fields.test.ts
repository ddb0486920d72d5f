import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Codec, i64, text } from '../../../../../src/shared/protocol/kafka/fields.ts'
import { MalformedMessage, WireReader } from '../../../../../src/shared/protocol/kafka/wire-reader.ts'
import { WireWriter } from '../../../../../src/shared/protocol/kafka/wire-writer.ts'

function written<T>(codec: Codec<T>, value: T): Buffer {
  const writer = new WireWriter()
  codec.write(writer, value)
  return Buffer.concat(writer.finish())
}

test('the largest and the smallest number of 64 bits are written as they were read, and stand for all beyond them', () => {
  const codec = i64.codec(0, false)
  for (const hex of ['7fffffffffffffff', '8000000000000000']) {
    const value = codec.read(new WireReader(Buffer.from(hex, 'hex')))
    assert.equal(written(codec, value).toString('hex'), hex)
    assert.equal(written(codec, 2 * value).toString('hex'), hex)
  }
})

test('a text that could not be written back is refused', () => {
  const bytes = Buffer.concat([Buffer.from('4000', 'hex'), Buffer.alloc(0x4000, 0xff)])
  assert.throws(() => text.codec(0, false).read(new WireReader(bytes)), MalformedMessage)
})

test('a text is cut only if it is too long for a message', () => {
  for (const codec of [text.codec(0, false), text.codec(0, true)]) {
    const sent = (value: string): string => codec.read(new WireReader(written(codec, value)))
    const longest = `${'€'.repeat(10_922)}x`
    assert.equal(sent(longest), longest)
    assert.match(sent(`there is no ${longest}`), /^there is no €+$/)
  }
})
