import { isUtf8 } from 'node:buffer'
import Value from 'typebox/value'
import type { NewRecord } from '../../protocol/kafka/records.ts'
import { type Content, NewRecordLine, type RecordLine } from '../../protocol/rest/record-schemas.ts'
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

function contentOf(bytes: Buffer | null): Content {
  if (bytes === null) return null
  return isUtf8(bytes) ? bytes.toString() : { base64: bytes.toString('base64') }
}

/** Returns the record of a line, or a text that says what is wrong with the line. */
export function recordOf(line: string): (NewRecord & { readonly partition?: number }) | string {
  const parsed = parsedLine(line)
  if (!Value.Check(NewRecordLine, parsed))
    return 'a record is expected, as {"key":"o-1","value":"text","headers":[{"name":"n","value":"text"}]}; a text may also be {"base64":"..."} or null'

  const { key = null, value = null, headers = [], partition, offset, timestamp } = parsed
  return {
    key: bytesOf(key),
    value: bytesOf(value),
    headers: headers.map(({ name, value }) => ({ name, value: bytesOf(value) })),
    // A line with an offset was read from a topic. Its partition is where the record lay there, and does not count here.
    ...(partition === undefined || offset !== undefined ? {} : { partition }),
    ...(timestamp === undefined ? {} : { timestamp }),
  }
}

function parsedLine(line: string): unknown {
  try {
    return JSON.parse(line)
  } catch {
    return undefined
  }
}

function bytesOf(content: Content): Buffer | null {
  if (content === null) return null
  return typeof content === 'string' ? Buffer.from(content) : Buffer.from(content.base64, 'base64')
}
