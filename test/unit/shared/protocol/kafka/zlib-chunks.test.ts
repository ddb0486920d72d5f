import assert from 'node:assert/strict'
import { test } from 'node:test'
import { onFallback } from '../../../../../src/shared/base/fallbacks.ts'
import type { Decoder } from '../../../../../src/shared/protocol/kafka/codecs/chunks.ts'
import { GZIP, ZSTD, zlibDecoder } from '../../../../../src/shared/protocol/kafka/codecs/zlib-chunks.ts'

async function decoded(decoder: Decoder, compressed: Buffer): Promise<string> {
  let all = ''
  for (const chunk of decoder(compressed)) all += typeof chunk === 'function' ? await chunk() : chunk
  return all
}

const ENGINES = {
  'is gone': () => ({ close() {} }),
  'writes nothing': () => ({ _handle: { writeSync() {}, reset() {} }, _writeState: [1, 0], close() {} }),
}

for (const [name, codec] of Object.entries({ gzip: GZIP, zstd: ZSTD })) {
  const long = 'record '.repeat(100_000)
  const compressed = codec.compress(Buffer.from(long))

  test(`${name}: this Node's private engine is used`, () => {
    assert.ok(zlibDecoder(codec)(compressed).every(Buffer.isBuffer))
  })

  for (const [change, create] of Object.entries(ENGINES))
    test(`${name}: if Node's private engine ${change}, its public functions take and refuse the same`, async () => {
      for (const decoder of [zlibDecoder(codec), zlibDecoder({ ...codec, create })]) {
        assert.equal(await decoded(decoder, compressed), long)
        assert.equal(await decoded(decoder, Buffer.concat([compressed, compressed])), long + long)
        for (const rest of [Buffer.alloc(4), Buffer.from('rest')])
          await assert.rejects(decoded(decoder, Buffer.concat([compressed, rest])))
        await assert.rejects(decoded(decoder, Buffer.from(compressed).fill(7, 0, 4)))
      }
    })
}

test('a process that has to do without the private engines says so once', () => {
  const told: string[] = []
  onFallback(path => told.push(path))
  for (const codec of [GZIP, ZSTD])
    zlibDecoder({ ...codec, create: ENGINES['is gone'] })(codec.compress(Buffer.from('a')))
  assert.deepEqual(told.filter(path => path === 'decompression in chunks').length, 1)
})
