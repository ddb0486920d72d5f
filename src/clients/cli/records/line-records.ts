import { HAS_ZERO_BYTES, withoutBom } from 'dmq-wire/base/decode-text'
import { isJson } from 'dmq-wire/base/json-text'
import { timeLike } from 'dmq-wire/base/time-text'
import { contentOf, parseRecordLine } from 'dmq-wire/rest/record-line'
import type { NewRecordLine } from 'dmq-wire/rest/record-schemas'

const CR = 0x0d

export type Header = { readonly name: string; readonly value: string }

/** The flags of `dmq produce` that say what a line means. */
export type LineForm = {
  readonly key?: string
  readonly keySeparator?: string
  readonly header: readonly Header[]
  readonly partition?: number
  readonly keepBytes?: boolean
}

/** Returns the record of a line, null if it has none, or a text that says what is wrong with it. */
export type LineReader = (line: Buffer, isFirst: boolean) => NewRecordLine | null | string

/** Tells of a line that is taken as it is, and may not be meant so. */
export type Doubt = (text: string) => void

/** Reads lines whose bytes are the value, or key and value. */
export function plainLines(
  { key, keySeparator, header, partition, keepBytes = false }: LineForm,
  doubt: Doubt,
): LineReader {
  const separator = keySeparator === undefined ? null : Buffer.from(keySeparator)
  const shared = {
    ...(header.length === 0 ? {} : { headers: [...header] }),
    ...(partition === undefined ? {} : { partition }),
  }
  return (given, isFirst) => {
    if (!keepBytes && given.includes(0)) return `${HAS_ZERO_BYTES}. --keep-bytes writes the bytes as they are`
    const line = keepBytes ? given : withoutCr(isFirst ? withoutBom(given) : given)
    const at = separator === null ? -1 : line.indexOf(separator)
    if (at < 0 && separator !== null && key === undefined)
      doubt(`a line has no ${JSON.stringify(keySeparator)}: such lines are written whole, without a key`)
    if (!keepBytes && withoutBom(line) !== line)
      doubt('a later line begins with a byte order mark, and is written with it')
    if (!keepBytes && line.includes(CR))
      doubt('a line has \\r inside, which ends no line here, and is written with it')
    if (at < 0) return { key: key ?? null, value: contentOf(line), ...shared }
    return {
      key: contentOf(line.subarray(0, at)),
      value: contentOf(line.subarray(at + separator!.length)),
      ...shared,
    }
  }
}

function withoutCr(line: Buffer): Buffer {
  return line.at(-1) === CR ? line.subarray(0, -1) : line
}

/** Reads lines of JSON. A key or a partition of the flags replaces that of the line, and their headers are added. */
export function jsonLines({ key, header, partition }: LineForm, doubt: Doubt): LineReader {
  return line => {
    const parsed = parseRecordLine(line)
    if (!parsed.ok) return parsed.error
    const record = parsed.value
    if (record === null) return null
    if (
      record.offset === undefined &&
      (timeLike(record.timestamp ?? 0)?.time ?? record.timestamp) !== record.timestamp
    )
      doubt('a timestamp looks like no milliseconds since 1970. It is written as it is')
    // Beside an offset, a partition would not count.
    const { offset: _, ...unplaced } = record
    return {
      ...(partition === undefined ? record : { ...unplaced, partition }),
      ...(key === undefined ? {} : { key }),
      ...(header.length === 0 ? {} : { headers: [...(record.headers ?? []), ...header] }),
    }
  }
}

/** Reads plain lines as jobs. A blank line, or a piece of a JSON document, would become a job that can only die. */
export function jobLines(read: LineReader): LineReader {
  return (line, isFirst) => {
    const record = read(line, isFirst)
    if (record === null || typeof record === 'string') return record
    const { value } = record
    if (typeof value === 'string' && value.trim() === '') return null
    if (typeof value !== 'string' || !isJson(value))
      return 'it is not valid JSON. Each line is one job, and jq -c writes JSON so. With --text, any line is a job'
    return value.trimStart().startsWith('[')
      ? `it is a JSON array. jq -c '.[]' makes a job of each element, and --text sends the array as one job`
      : record
  }
}
