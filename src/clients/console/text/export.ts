import type { Content, RecordLine } from 'dmq-wire/rest/record-schemas'
import { contentToShow } from './content.ts'
import { dateText } from './times.ts'

/**
 * Lines as `dmq consume --json` prints them, each partition in its order. They have every byte, and `dmq produce --json` writes them again.
 * `partitions`: of their topic.
 */
export function jsonLines(records: readonly RecordLine[], partitions: number): string {
  // A key changes its partition when its topic gets more, so partitions are merged by time. Within one, no record is older than those before it.
  const times = new Map<number, number>()
  return records
    .toSorted((a, b) => a.partition - b.partition || a.offset - b.offset)
    .map(record => {
      const time = Math.max(times.get(record.partition) ?? 0, record.timestamp)
      times.set(record.partition, time)
      return { record, time }
    })
    .sort((a, b) => a.time - b.time)
    .map(({ record }) => `${JSON.stringify({ ...record, partitions })}\n`)
    .join('')
}

export function csv(records: readonly RecordLine[]): string {
  const rows = records.map(({ partition, offset, timestamp, key, value, headers, decoded }) => [
    partition,
    offset,
    dateText(timestamp, 'UTC'),
    cell(contentToShow(key, decoded?.key, 'auto')),
    cell(contentToShow(value, decoded?.value, 'auto')),
    cell(headers.length === 0 ? null : JSON.stringify(headers)),
  ])
  // Spreadsheets take a file for UTF-8 by its first character.
  return `\ufeff${[['partition', 'offset', 'time (UTC)', 'key', 'value', 'headers'], ...rows].map(row => `${row.join(',')}\r\n`).join('')}`
}

/**
 * A spreadsheet runs a cell that begins with `=`, `+`, `-` or `@`; an apostrophe before that makes it text. In some languages it splits at
 * semicolons or tabs whatever the quotes say, so a cell may begin there too.
 */
function cell(content: Content): string {
  if (content === null) return ''
  const text = typeof content === 'string' ? content : `base64:${content.base64}`
  const safe = text
    .split(/(?<=[;\t\r\n])/)
    .map(part => (/^[\s"]*[=+\-@＝＋－＠]/.test(part) ? `'${part}` : part))
    .join('')
  return `"${safe.replaceAll('"', '""')}"`
}
