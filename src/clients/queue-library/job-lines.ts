import { randomUUID } from 'node:crypto'
import { SCHEDULE_HEADERS } from '../../shared/protocol/kafka/scheduled-record.ts'
import { WRITE_BYTES_MAX } from '../../shared/protocol/rest/record-writes.ts'
import { checked } from './checks.ts'
import { invalid, QueueError } from './errors.ts'
import { jsonOf } from './job-value.ts'
import type { SendOptions } from './types.ts'
import { type Due, dueOf } from './when.ts'

const OWN_HEADERS: readonly string[] = Object.values(SCHEDULE_HEADERS)

/** A job as a line for the topic of its queue, or for its schedule. */
export type JobLine = {
  readonly id: string
  readonly line: string
  readonly isScheduled: boolean
  readonly signal?: AbortSignal | undefined
}

export function jobLine(given: unknown, options: SendOptions, isLossy: boolean): JobLine {
  const { key, id = randomUUID(), headers: named = {}, signal } = checked('send', options)
  const value = jsonOf(given, isLossy)
  const headers = Object.entries(named).map(([name, value]) => ({ name, value }))
  const own = headers.find(({ name }) => OWN_HEADERS.includes(name))
  if (own !== undefined)
    throw invalid(`the header ${own.name} is set by the library; use the options id, key, delay and at`)

  // Only the schedule knows ids. So a job with an id of the caller's passes through it, and replaces one that waits there.
  const due = dueOf(options) ?? (options.id === undefined ? null : { delayMs: 0 })
  if (due === null) {
    headers.push({ name: SCHEDULE_HEADERS.id, value: id })
    return { id, line: lineOf({ key, value, headers }), isScheduled: false, signal }
  }
  headers.push(headerOf(due))
  if (key !== undefined) headers.push({ name: SCHEDULE_HEADERS.key, value: key })
  return { id, line: lineOf({ key: id, value, headers }), isScheduled: true, signal }
}

export function cancelLine(id: string): string {
  return lineOf({ key: id, value: null })
}

function headerOf(due: Due): { name: string; value: string } {
  return 'delayMs' in due
    ? { name: SCHEDULE_HEADERS.delay, value: `${due.delayMs}` }
    : { name: SCHEDULE_HEADERS.deliverAt, value: `${due.deliverAt}` }
}

function lineOf(record: object): string {
  const line = JSON.stringify(record)
  if (3 * line.length <= WRITE_BYTES_MAX || Buffer.byteLength(line) <= WRITE_BYTES_MAX) return line
  const message = `the job takes ${Buffer.byteLength(line)} bytes, and a request at most ${WRITE_BYTES_MAX}. Store large data elsewhere, and send its address`
  throw new QueueError('MESSAGE_TOO_LARGE', message)
}
