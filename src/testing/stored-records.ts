import { within } from '../shared/io/clock.ts'
import { nodeClock } from '../shared/io/node-clock.ts'
import { decompressed } from '../shared/protocol/kafka/compression.ts'
import { lastOffsetOf } from '../shared/protocol/kafka/record-batch.ts'
import { type KeyAndValue, type ReadRecord, recordsIn } from '../shared/protocol/kafka/records.ts'
import type { LocalPartition } from '../storage-node/broker/local-partition.ts'
import { isUnreadable, isVisible } from '../storage-node/broker/partition-reads.ts'
import type { Registry } from '../storage-node/registry/registry.ts'
import { decoderOf } from '../storage-node/topics/record-decoder.ts'
import { jsonOf, type TopicRecord } from '../storage-node/topics/topic-record.ts'
import type { Content, NewRecord, StoredHeader, StoredRecord } from './types.ts'

const READ_BYTES = 1024 * 1024

/** Records that only the leader has confirmed are committed within this time, unless too few replicas are in sync. */
const COMMITTING_MS = 1_000

/**
 * Returns all that consumers see of a partition from an offset on, read at its leader: committed records, but none of a transaction that was
 * aborted or is open. Records that producers have been told of count, with `acks=1` as well: it waits until they are committed.
 */
export async function storedRecords(hosted: LocalPartition, from = hosted.start): Promise<StoredRecord[]> {
  const { id, end } = hosted
  const committed = new Promise<boolean>(resolve => hosted.whenCommitted(end, resolve))
  await within(committed, COMMITTING_MS, nodeClock, false)

  const { lastStableOffset } = hosted
  const start = Math.max(from, hosted.start)
  const found: StoredRecord[] = []
  for (let offset = start; offset < lastStableOffset;) {
    const read = await hosted.read({ offset, bytesMax: READ_BYTES, upTo: 'lastStableOffset' })
    if (isUnreadable(read)) throw read.error
    if (read.kind === 'outOfRange' || read.batches.length === 0) break
    const { batches, aborted } = read
    const counting = batches.filter(batch => isVisible(batch, aborted))
    const opened = await Promise.all(counting.map(decompressed))
    // The first batch may begin before the first record that is kept.
    const seen = opened.flatMap(recordsIn).filter(record => record.offset >= start)
    found.push(...seen.map(record => storedRecord(id, record)))
    offset = lastOffsetOf(batches.at(-1)!) + 1
  }
  return found
}

export function storedRecord(
  partition: number,
  { offset, timestamp, key, value, headers }: ReadRecord,
): StoredRecord {
  return {
    partition,
    offset,
    timestamp,
    key: key?.toString() ?? null,
    value: value?.toString() ?? null,
    headers: Object.fromEntries(headers.map(({ name, value }) => [name, value?.toString() ?? ''])),
    headerList: headers.map(({ name, value }) => ({
      name,
      value: value?.toString() ?? null,
      valueBytes: value && Uint8Array.from(value),
    })),
    keyBytes: key && Uint8Array.from(key),
    valueBytes: value && Uint8Array.from(value),
  }
}

/** Returns the records with the JSON of each key and value that fits a schema. */
export async function decodedRecords(
  registry: Registry,
  topic: string,
  records: readonly StoredRecord[],
): Promise<StoredRecord[]> {
  const plain = records.map(({ partition, offset, timestamp, keyBytes, valueBytes, headerList }) => ({
    partition,
    offset,
    timestamp,
    ...contentOf({ key: keyBytes, value: valueBytes, headers: headerList }),
  }))
  const decoded = await decoderOf(registry, () => true, topic)(plain)
  return records.map((record, i) => withJson(record, decoded[i]!))
}

export function withJson(record: StoredRecord, decoded: Pick<TopicRecord, 'decoded'>): StoredRecord {
  return {
    ...record,
    key: jsonOf(decoded, 'key') ?? record.key,
    value: jsonOf(decoded, 'value') ?? record.value,
  }
}

export function contentOf({ key = null, value = null, headers = {} }: NewRecord): Required<KeyAndValue> {
  const list = isList(headers) ? headers : Object.entries(headers).map(([name, value]) => ({ name, value }))
  return {
    key: bytesOf(key),
    value: bytesOf(value),
    headers: list.map(header => ({
      name: header.name,
      value: bytesOf((header as Partial<StoredHeader>).valueBytes ?? header.value),
    })),
  }
}

const isList = Array.isArray as (value: unknown) => value is readonly unknown[]

function bytesOf(content: Content): Buffer | null {
  return content === null ? null : Buffer.from(content as string)
}
