import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32c } from '../../../../../src/shared/protocol/kafka/crc32c.ts'

test('checksums are those of RFC 3720, appendix B.4', () => {
  const ascending = Buffer.from(Array.from({ length: 32 }, (_, i) => i))
  assert.equal(crc32c(Buffer.alloc(32)), 0x8a91_36aa)
  assert.equal(crc32c(Buffer.alloc(32, 0xff)), 0x62a8_ab43)
  assert.equal(crc32c(ascending), 0x46dd_794e)
  assert.equal(crc32c(Buffer.from(ascending).reverse()), 0x113f_db5c)
  assert.equal(crc32c(Buffer.from('123456789')), 0xe306_9283)
})

test('few bytes, which are summed up here, and many, which native code sums up, come to the same', () => {
  const bytes = Buffer.from(Array.from({ length: 299 }, (_, i) => (i * 7) & 0xff))
  // The checksum of a message together with its own checksum is the same for all messages.
  const residue = (message: Buffer): number => {
    const sum = Buffer.alloc(4)
    sum.writeUInt32LE(crc32c(message))
    return crc32c(Buffer.concat([message, sum]))
  }
  assert.equal(residue(bytes), residue(Buffer.from('x')))
  assert.equal(residue(Buffer.concat([bytes, bytes])), residue(bytes))
})
