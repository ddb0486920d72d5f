import { gzipSync, zstdCompressSync } from 'node:zlib'
import { compressFrameSync } from 'lz4-napi'
import { compressSync } from 'snappy'
import { XERIAL } from '../../../src/shared/protocol/kafka/codecs/snappy-chunks.ts'

export type Pack = (records: Buffer) => Buffer

function xerial(records: Buffer): Buffer {
  const blocks = [records.subarray(0, 5), records.subarray(5)].map(part => compressSync(part))
  const u32 = (value: number): Buffer => Buffer.from(value.toString(16).padStart(8, '0'), 'hex')
  return Buffer.concat([XERIAL, u32(1), u32(1), ...blocks.flatMap(block => [u32(block.length), block])])
}

/** Every way in which clients compress: the number of the codec, and the function. */
export const PACKINGS: Readonly<Record<string, readonly [number, Pack]>> = {
  none: [0, records => records],
  gzip: [1, gzipSync],
  snappy: [2, records => compressSync(records)],
  'snappy of Java': [2, xerial],
  lz4: [3, records => compressFrameSync(records)],
  'lz4 with checksums': [
    3,
    records => compressFrameSync(records, { blockChecksums: true, contentChecksum: true }),
  ],
  zstd: [4, zstdCompressSync],
}
