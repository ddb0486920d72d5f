import assert from 'node:assert/strict'
import { test } from 'node:test'
import * as lz4 from 'lz4-napi'
import * as snappy from 'snappy'
import { lz4Block } from '../../../../../src/shared/protocol/kafka/codecs/lz4-block.ts'
import { snappyBlock, snappyBytes } from '../../../../../src/shared/protocol/kafka/codecs/snappy-block.ts'
import { Chance } from '../../../../harness/chance.ts'

const ROOM = 256 * 1024

/** Our decoders, and the libraries as their judges. That of LZ4 has the length of the output in front of a block. */
const CODECS = {
  lz4: {
    compress: (bytes: Buffer) => lz4.compressSync(bytes).subarray(4),
    theirs: (block: Buffer) =>
      lz4.uncompressSync(Buffer.concat([Buffer.from(Uint32Array.of(ROOM).buffer), block])),
    ours: (block: Buffer) => lz4Block(block, ROOM),
  },
  snappy: {
    compress: (bytes: Buffer) => snappy.compressSync(bytes),
    theirs: (block: Buffer) =>
      snappyBytes(block) > ROOM ? assert.fail() : (snappy.uncompressSync(block) as Buffer),
    ours: (block: Buffer) => (snappyBytes(block) > ROOM ? assert.fail() : snappyBlock(block)),
  },
}

/** Returns noise and repeats, both short and long, near and far. */
function contentOf(chance: Chance, length: number): Buffer {
  const bytes = Buffer.alloc(length)
  for (let at = 0; at < length;) {
    const distance = chance.happens(0.4)
      ? 0
      : Math.min(at, chance.between(1, chance.pick([3, 9, 70, 70_000])))
    const end = Math.min(length, at + chance.between(1, chance.pick([8, 20, 80, 600])))
    for (; at < end; at++) bytes[at] = distance === 0 ? chance.between(0, 255) : bytes[at - distance]!
  }
  return bytes
}

function attempt(decompress: (block: Buffer) => Buffer, block: Buffer): string | null {
  try {
    return decompress(block).toString('hex')
  } catch {
    return null
  }
}

for (const [name, { compress, theirs, ours }] of Object.entries(CODECS)) {
  test(`${name}: what the library compresses comes back, whatever was decompressed before`, () => {
    const chance = new Chance(1)
    for (const length of [0, 1, ROOM, ...Array.from({ length: 400 }, () => chance.between(2, 5_000))]) {
      const content = contentOf(chance, length)
      assert.ok(content.equals(ours(compress(content))), `${length} bytes`)
    }
  })

  test(`${name}: a damaged block is refused, or read as the library reads it`, () => {
    const chance = new Chance(2)
    const outcomes = { read: 0, refused: 0 }
    for (let i = 0; i < 3_000; i++) {
      const whole = Buffer.from(compress(contentOf(chance, chance.between(1, 400))))
      const block = chance.happens(0.2) ? whole.subarray(0, chance.between(1, whole.length)) : whole
      block[chance.between(0, block.length - 1)] = chance.pick([0, 0xff, 0xf0, 0xfc, chance.between(0, 255)])
      const read = attempt(ours, block)
      // Only for LZ4 is this library more lenient than that of Kafka's clients.
      if (read !== null || name === 'snappy')
        assert.equal(read, attempt(theirs, block), block.toString('hex'))
      outcomes[read === null ? 'refused' : 'read'] += 1
    }
    assert.ok(outcomes.read > 300 && outcomes.refused > 300, JSON.stringify(outcomes))
  })
}

test('lz4: a block has no more bytes than its frame allows, and five literals behind its last match', () => {
  const block = CODECS.lz4.compress(Buffer.alloc(1_000, 7))
  assert.equal(lz4Block(block, 1_000).length, 1_000)
  assert.throws(() => lz4Block(block, 999), /larger than its frame allows/)
  const endingWith = (last: string) => Buffer.from([0x10, 97, 1, 0, last.length << 4, ...Buffer.from(last)])
  assert.equal(lz4Block(endingWith('bcdef'), 100).toString(), 'aaaaabcdef')
  assert.throws(() => lz4Block(endingWith('bcde'), 100), /corrupt/)
})

test('snappy: distances and lengths of four bytes, which the library never writes', () => {
  const literals = [0xfc, 1, 0, 0, 0, 97, 98]
  const copy = [(4 << 2) | 3, 2, 0, 0, 0]
  assert.equal(snappyBlock(Buffer.from([7, ...literals, ...copy])).toString(), 'abababa')
})
