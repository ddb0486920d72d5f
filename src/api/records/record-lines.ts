import type { NewRecord } from '../../protocol/kafka/records.ts'
import { bytesOf, contentOf } from '../../protocol/rest/record-line.ts'
import type { NewRecordLine, RecordLine } from '../../protocol/rest/record-schemas.ts'
import type { TopicRecord } from './partition-cursor.ts'

export function recordLine(record: TopicRecord): RecordLine {
  const { partition, offset, timestamp, key, value, headers, unreadable } = record
  return {
    ...(unreadable === undefined ? {} : { unreadable }),
    partition,
    offset,
    timestamp,
    key: contentOf(key),
    value: contentOf(value),
    headers: headers.map(({ name, value }) => ({ name, value: contentOf(value) })),
  }
}

/** A record that is to be written, and the partition that its line names. */
export type AddressedRecord = NewRecord & { readonly partition?: number }

export function recordOf(line: NewRecordLine): AddressedRecord {
  const { key = null, value = null, headers = [], partition, offset, timestamp } = line
  return {
    key: bytesOf(key),
    value: bytesOf(value),
    headers: headers.map(({ name, value }) => ({ name, value: bytesOf(value) })),
    // A line with an offset was read from a topic. Its partition is where the record lay there, and does not count here.
    ...(partition === undefined || offset !== undefined ? {} : { partition }),
    ...(timestamp === undefined ? {} : { timestamp }),
  }
}
