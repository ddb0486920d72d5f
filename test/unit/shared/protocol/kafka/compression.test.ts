import assert from 'node:assert/strict'
import { test } from 'node:test'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { compressFrameSync } from 'lz4-napi'
import { compressSync } from 'snappy'
import { decompressed } from '../../../../../src/shared/protocol/kafka/compression.ts'
import { BATCH_HEADER_BYTES } from '../../../../../src/shared/protocol/kafka/record-batch.ts'
import { batchWith, recordsIn } from '../../../../../src/shared/protocol/kafka/records.ts'

const TEXT = 'all the same '.repeat(20_000)
const batch = batchWith([{ key: null, value: Buffer.from(TEXT) }], { timestamp: 1 })
const records = batch.subarray(BATCH_HEADER_BYTES)

/** Compresses like Java's clients. */
function xerial(bytes: Buffer): Buffer {
  const head = Buffer.from('82534e4150505900' + '0000000100000001', 'hex')
  const pieces = [bytes.subarray(0, 32_768), bytes.subarray(32_768)].map(piece => compressSync(piece))
  return Buffer.concat([head, ...pieces.flatMap(piece => [length(piece), piece])])
}

function length(piece: Buffer): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(piece.length)
  return bytes
}

function compressedBy(codec: number, content: Buffer): Buffer {
  const header = Buffer.from(batch.subarray(0, BATCH_HEADER_BYTES))
  header.writeInt16BE(codec, 21)
  return Buffer.concat([header, content])
}

test('what any client has compressed is read', async () => {
  const all = {
    none: batch,
    gzip: compressedBy(1, gzipSync(records)),
    snappy: compressedBy(2, compressSync(records)),
    'snappy of Java': compressedBy(2, xerial(records)),
    lz4: compressedBy(3, compressFrameSync(records)),
    zstd: compressedBy(4, zstdCompressSync(records)),
  }
  for (const [name, compressed] of Object.entries(all))
    assert.equal(`${recordsIn(await decompressed(compressed))[0]!.value}`, TEXT, name)
  await assert.rejects(decompressed(compressedBy(5, records)), /no client compresses with codec 5/)
})

test('a few bytes that would come to very many are not opened', async () => {
  const zeros = Buffer.alloc(80 * 1024 * 1024)
  const all = [gzipSync(zeros), compressSync(zeros), compressFrameSync(zeros), zstdCompressSync(zeros)]
  for (const [i, content] of all.entries())
    await assert.rejects(decompressed(compressedBy(i + 1, content)), `codec ${i + 1}`)
})

test('a batch of very many empty pieces is not opened', async () => {
  const content = Buffer.concat([xerial(records), Buffer.from('0000000100'.repeat(5_000), 'hex')])
  await assert.rejects(decompressed(compressedBy(2, content)), /more than 4096 compressed pieces/)
})
