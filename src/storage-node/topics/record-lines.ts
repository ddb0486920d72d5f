import { bytesOf, contentOf } from 'dmq-wire/rest/record-line'
import type { Decoded, NewRecordLine, RecordLine } from 'dmq-wire/rest/record-schemas'
import type { NewRecord } from '../../shared/protocol/kafka/records.ts'
import { contentBytes } from '../../shared/protocol/kafka/records.ts'
import { PARTS } from '../../shared/schemas/wire.ts'
import { jsonOf, type TopicRecord } from './topic-record.ts'

export function recordLine(whole: TopicRecord, contentMax = Number.POSITIVE_INFINITY): RecordLine {
  const record = contentBytes(whole) > contentMax ? shortened(whole, contentMax) : whole
  const isCut =
    contentBytes(record) < contentBytes(whole) ||
    PARTS.some(part => (jsonOf(whole, part)?.length ?? 0) > contentMax)
  const cut = { key: whole.key?.length ?? 0, value: whole.value?.length ?? 0, headers: whole.headers.length }
  const { partition, offset, timestamp, key, value, headers, unreadable } = record
  return {
    ...(unreadable === undefined ? {} : { unreadable }),
    ...(isCut ? { cut } : {}),
    partition,
    offset,
    timestamp,
    key: contentOf(key),
    value: contentOf(value),
    headers: headers.map(({ name, value }) => ({ name, value: contentOf(value) })),
    ...(whole.decoded && { decoded: decodedWithin(whole.decoded, contentMax) }),
  }
}

function decodedWithin(decoded: NonNullable<TopicRecord['decoded']>, lengthMax: number): typeof decoded {
  const within = (one: Decoded): Decoded =>
    'json' in one && one.json.length > lengthMax
      ? { ...one, json: one.json.slice(0, lengthMax).toWellFormed() }
      : one
  return Object.fromEntries(Object.entries(decoded).map(([part, one]) => [part, within(one)]))
}

function shortened(record: TopicRecord, bytesMax: number): TopicRecord {
  let left = bytesMax
  const headers = []
  for (const { name, value } of record.headers) {
    left -= 1 + name.length
    if (left < 0) break
    headers.push({ name, value: beginningOf(value, left) })
    left -= value?.length ?? 0
  }
  return {
    ...record,
    key: beginningOf(record.key, bytesMax),
    value: beginningOf(record.value, bytesMax),
    headers,
  }
}

/** Cuts between two characters, so that text stays text. */
function beginningOf(bytes: Buffer | null, bytesMax: number): Buffer | null {
  if (bytes === null || bytes.length <= bytesMax) return bytes
  let end = bytesMax
  while (end > Math.max(0, bytesMax - 3) && (bytes[end]! & 0xc0) === 0x80) end -= 1
  return bytes.subarray(0, end)
}

/** A record that is to be written, and the partition that its line names. */
export type AddressedRecord = NewRecord & { readonly partition?: number | undefined }

export function recordOf(line: NewRecordLine, partitions?: number): AddressedRecord {
  const { key = null, value = null, headers = [], partition, offset, timestamp } = line
  return {
    key: bytesOf(key),
    value: bytesOf(value),
    headers: headers.map(({ name, value }) => ({ name, value: bytesOf(value) })),
    // A line with an offset was read from a topic. With another number of partitions, later records of its key would go elsewhere.
    partition: offset === undefined || (line.partitions ?? 0) === partitions ? partition : undefined,
    timestamp,
  }
}
