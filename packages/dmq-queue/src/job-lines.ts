import { randomUUID } from 'node:crypto'
import { SCHEDULE_HEADERS } from 'dmq-wire/kafka/schedule-headers'
import { addLine } from 'dmq-wire/rest/client/change-writer'
import { contentOfText } from 'dmq-wire/rest/exact-text'
import type { Change, ChangeOf } from 'dmq-wire/rest/job-change-schemas'
import type { Descendant } from 'dmq-wire/rest/new-job-schemas'
import type { Content } from 'dmq-wire/rest/record-schemas'
import { WRITE_BYTES_MAX } from 'dmq-wire/rest/record-writes'
import { CHANGES_BYTES_MAX, NAME_HEADER, RUN_HEADER, STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { checked } from './checks.ts'
import { invalid, QueueError } from './errors.ts'
import { type Codec, contentOfValue } from './job-value.ts'
import type { JobRules } from './jobs/new-job.ts'
import { rulesOf } from './jobs/new-job.ts'
import type { SendOptions } from './types.ts'
import { type Due, dueOf } from './when.ts'

const OWN_HEADERS: readonly string[] = [...Object.values(SCHEDULE_HEADERS), RUN_HEADER, NAME_HEADER]

/** A job whose options are checked. */
export type CheckedJob = Pick<SendOptions, 'signal' | 'onDuplicate'> & {
  readonly id: string
  readonly key: Content | undefined
  readonly value: Content
  readonly headers: Record<string, string>
  readonly due: Due | null
  readonly rules: JobRules
  readonly descendants?: readonly Descendant[]
}

export function checkedJob(value: unknown, options: SendOptions, codec: Codec): CheckedJob {
  const { key, id = randomUUID(), headers = {}, unique, signal, onDuplicate } = checked('send', options)
  const content = contentOfValue(value, codec)
  checkHeaders(headers)
  if (unique !== undefined && options.id === undefined)
    throw invalid("unique needs an id, by which jobs are told apart: { id: 'receipt-17', unique: '24h' }")
  if (id.length > STATUS_LIMITS.idLength)
    throw invalid(`the id has ${id.length} characters, and may have ${STATUS_LIMITS.idLength}`)
  return {
    id,
    value: content,
    key: key && contentOfText(key),
    headers,
    due: dueOf(options),
    signal,
    onDuplicate,
    rules: rulesOf(options),
  }
}

export function checkHeaders(headers: Readonly<Record<string, string>>): void {
  const own = Object.keys(headers).find(name => OWN_HEADERS.includes(name))
  if (own !== undefined)
    throw invalid(`the header ${own} is set by the library; use the options id, name, key, delay and at`)
}

export function listed(headers: Readonly<Record<string, string>>): { name: string; value: Content }[] {
  return Object.entries(headers).map(([name, value]) => ({ name, value: contentOfText(value) }))
}

export function addOf({
  id,
  value,
  key,
  headers,
  due,
  rules,
  descendants,
}: CheckedJob): ChangeOf<'add'> & { id: string } {
  return { id, key, value, headers: listed(headers), ...rules, ...due, descendants } as ChangeOf<'add'> & {
    id: string
  }
}

export function jobLine(job: CheckedJob): string {
  return changeLine({ add: addOf(job) })
}

export function changeLine(change: Change): string {
  return (
    (change.add && change.add.descendants === undefined && addLine(change.add)) ||
    lineOf(change, CHANGES_BYTES_MAX - 1_024)
  )
}

export function lineOf(record: object, bytesMax = WRITE_BYTES_MAX): string {
  const line = JSON.stringify(record)
  if (3 * line.length <= bytesMax || Buffer.byteLength(line) <= bytesMax) return line
  const message = `the job takes ${Buffer.byteLength(line)} bytes, and a request at most ${bytesMax}. Store large data elsewhere, and send its address`
  throw new QueueError('MESSAGE_TOO_LARGE', message)
}
