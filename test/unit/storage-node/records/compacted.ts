import assert from 'node:assert/strict'
import { gzipSync, zstdCompressSync } from 'node:zlib'
import { decompressed } from '../../../../src/shared/protocol/kafka/compression.ts'
import {
  BATCH_HEADER_BYTES,
  baseOffsetOf,
  headerOf,
  isControl,
  lastOffsetOf,
} from '../../../../src/shared/protocol/kafka/record-batch.ts'
import {
  batchWith,
  type ReadRecord,
  recordsIn,
  sealedBatch,
} from '../../../../src/shared/protocol/kafka/records.ts'
import type { PartitionLog } from '../../../../src/storage-node/records/partition-log.ts'
import { contentOf, durable } from './store.ts'

export const RULES = { olderThan: Number.POSITIVE_INFINITY, deletedBefore: 0, dirtyRatio: 0 }

export type Said = { readonly key: string; readonly value: string | null }

export function said(records: readonly Said[], timestamp = 1): Buffer {
  const all = records.map(({ key, value }) => ({
    key: Buffer.from(key),
    value: value === null ? null : Buffer.from(value),
  }))
  return batchWith(all, { timestamp })
}

export function compressedBy(codec: number, batch: Buffer): Buffer {
  if (codec === 0) return batch
  const content = batch.subarray(BATCH_HEADER_BYTES)
  const { count, maxTimestamp: latest, baseTimestamp: first } = headerOf(batch)
  const bytes = codec === 1 ? gzipSync(content) : zstdCompressSync(content)
  return sealedBatch(bytes, { first, latest, lastDelta: count - 1, count, attributes: codec })
}

export async function append(log: PartitionLog, ...batches: readonly Buffer[]): Promise<void> {
  log.beginEpoch(1)
  for (const batch of batches) log.append(batch, 1)
  await durable(log)
}

/** Reads all records as a consumer does. Checks that the batches follow each other without a gap. */
export async function recordsOf(log: PartitionLog): Promise<ReadRecord[]> {
  const batches = await contentOf(log)
  // Deletion may end in the middle of a batch.
  let next = Math.min(log.start, ...batches.slice(0, 1).map(batch => baseOffsetOf(batch)))
  for (const batch of batches) {
    assert.equal(baseOffsetOf(batch), next)
    next = lastOffsetOf(batch) + 1
  }
  const opened = await Promise.all(batches.filter(batch => !isControl(batch)).map(decompressed))
  return opened.flatMap(recordsIn)
}

/** Returns the newest value of each key, as a consumer knows it that has read everything. */
export function newest(
  records: readonly { readonly key: unknown; readonly value: unknown }[],
): Record<string, string> {
  const known: Record<string, string> = {}
  for (const { key, value } of records)
    if (value === null) delete known[`${key}`]
    else known[`${key}`] = `${value}`
  return known
}

/** Fills segments with the same few keys, again and again. Only full segments are compacted. */
export async function fill(log: PartitionLog, batches: number, from = 0): Promise<void> {
  log.limits = { segmentBytes: 2_000, segmentMs: Number.POSITIVE_INFINITY }
  const value = (i: number) => `${i}`.padStart(300, '.')
  await append(
    log,
    ...Array.from({ length: batches }, (_, i) => said([{ key: `${i % 3}`, value: value(from + i) }])),
  )
}
