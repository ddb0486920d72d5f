import { gzipSync, zstdCompressSync } from 'node:zlib'
import {
  checksumOf,
  type InTransaction,
  TRANSACTIONAL,
} from '../../../src/shared/protocol/kafka/record-batch.ts'
import { recordBytes, sealedBatch } from '../../../src/shared/protocol/kafka/records.ts'
import type { Chance } from '../../harness/chance.ts'
import { noise } from './frames.ts'

const [PLAIN, GZIP, SNAPPY, LZ4, ZSTD] = [0, 1, 2, 3, 4]
const MIB = 1024 * 1024
const RECORD = recordBytes({ key: Buffer.from('k'), value: Buffer.from('v') }, 0, 0)

type Content = readonly [codec: number, bytes: Buffer]

/** Just small enough to be opened. */
export const OPENED_BOMB: Content = [ZSTD, zstdCompressSync(Buffer.alloc(31 * MIB))]
/** Java's format, in which each of these pieces is opened by itself. */
export const SNAPPY_CRUMBS: Content = [
  SNAPPY,
  Buffer.from(`82534e41505059000000000100000001${'0000000100'.repeat(200_000)}`, 'hex'),
]
const BOMBS: readonly Content[] = [
  OPENED_BOMB,
  SNAPPY_CRUMBS,
  [GZIP, Buffer.concat(Array(900).fill(gzipSync(Buffer.alloc(MIB))))],
  [ZSTD, zstdCompressSync(Buffer.alloc(200 * MIB))],
  // These two claim to be gigabytes long.
  [SNAPPY, Buffer.from('ffffffff0f00', 'hex')],
  [LZ4, Buffer.from(`04224d18607073${'0100008000'.repeat(1_000)}00000000`, 'hex')],
]

/** Position and size of each number in the header of a batch. */
const NUMBERS = Object.entries({ 0: 8, 12: 4, 21: 2, 23: 4, 27: 8, 35: 8, 43: 8, 51: 2, 53: 4, 57: 4 })
const EDGES = [
  '7fffffffffffffff',
  '8000000000000000',
  'fffffffffffffffe',
  '0000000000000000',
  '0020000000000001',
]

export function batchOf(
  [codec, bytes]: Content,
  rest: Partial<Parameters<typeof sealedBatch>[1]> = {},
): Buffer {
  return sealedBatch(bytes, { first: 1, latest: 1, lastDelta: 0, count: 1, attributes: codec, ...rest })
}

/** Makes a batch whose checksum is right. Anything else in it may be a lie. */
export function lyingBatch(chance: Chance, producer: InTransaction | null): Buffer {
  const content = contentOf(chance)
  const count = chance.pick([1, 1, 1, 2, 5_000, 2 ** 31 - 1])
  const batch = batchOf(content, {
    count,
    lastDelta: count - 1,
    producer,
    baseSequence: chance.pick([0, 0, 1]),
    attributes: content[0] | (producer !== null && chance.happens(0.5) ? TRANSACTIONAL : 0),
    latest: chance.pick([-1, 1, Date.now()]),
  })

  for (const [at, bytes] of NUMBERS)
    if (chance.happens(0.08)) batch.write(chance.pick(EDGES), Number(at), bytes, 'hex')
  batch.writeUInt32BE(checksumOf(batch), 17)
  return batch
}

function contentOf(chance: Chance): Content {
  if (chance.happens(0.1)) return chance.pick(BOMBS)

  const far = (): number => chance.pick([0, -1, 2 ** 31, 2 ** 52, -(2 ** 62)])
  const astray = recordBytes({ key: Buffer.from('k'), value: null }, far(), far())
  const records = chance.pick([RECORD, astray, noise(chance, 60)])
  return chance.pick<Content>([
    [PLAIN, records],
    [GZIP, gzipSync(records)],
    [chance.between(PLAIN, ZSTD + 1), records],
  ])
}
