import { DmqError } from 'dmq-wire/base/errors'
import type { Claim } from '../rules/attempt.ts'
import type { IdHash } from '../rules/due-table.ts'

export type Receipt = Pick<Claim, 'partition' | 'offset' | 'stateEpoch' | 'lock'> & {
  readonly topicId: string
}

const FORM =
  /^([0-9a-f-]{36})\.(\d{1,9}|-1)\.(\d{1,16})\.([0-9a-z]{1,11})\.([0-9a-z]{1,11})\.([0-9a-z]{1,7})$/

/**
 * Returns a receipt as workers get it. It ends with a checksum, so that one that was altered, or is of another queue, accepts
 * no other job. It is no secret: who may read the queue may acknowledge its jobs.
 */
export function receiptText(
  group: string,
  { topicId, partition, offset, stateEpoch, lock }: Receipt,
): string {
  const text = `${topicId}.${partition}.${offset}.${stateEpoch.toString(36)}.${base36(lock)}`
  return `${text}.${checksumOf(group, text)}`
}

export function parseReceipt(group: string, text: string): Receipt {
  const fields = FORM.exec(text)
  if (fields === null || fields[6] !== checksumOf(group, text.slice(0, text.lastIndexOf('.'))))
    throw new DmqError(
      'INVALID_REQUEST',
      `${JSON.stringify(text)} is not a receipt of the queue ${JSON.stringify(group)}. Send receipts as receive has returned them. Nothing of this request was done`,
    )
  return {
    topicId: fields[1]!,
    partition: Number(fields[2]),
    offset: Number(fields[3]),
    stateEpoch: Number.parseInt(fields[4]!, 36),
    lock: Number.parseInt(fields[5]!, 36),
  }
}

/** FNV-1a, which needs no bytes of the texts. */
function checksumOf(group: string, text: string): string {
  return base36(hashed(hashed(0x811c9dc5, text), group) >>> 0)
}

function hashed(before: number, text: string): number {
  let hash = before
  for (let i = 0; i < text.length; i++) hash = Math.imul(hash ^ text.charCodeAt(i), 0x01000193)
  return hash
}

const FIVE_DIGITS = 36 ** 5

/** For a safe integer that is not negative. V8 is quick only with small numbers. */
function base36(number: number): string {
  const low = (number % FIVE_DIGITS) | 0
  const high = ((number - low) / FIVE_DIGITS) | 0
  return high === 0 ? low.toString(36) : `${high.toString(36)}${low.toString(36).padStart(5, '0')}`
}

const TRACKED = /^([^~]*)~([0-9a-z]{1,11})\.([0-9a-z]{1,11})$/

/** The receipt of a job also leads to its status. That counts only if it names the same record and lock. */
export function withIdHash(receipt: string, [high, low]: IdHash): string {
  return [receipt, '~', base36(high), '.', base36(low)].join('')
}

/** Null: an older release has given it for a record, or it is cut short. */
export function splitIdHash(text: string): { readonly plain: string; readonly hash: number[] } | null {
  const fields = text.includes('~') ? TRACKED.exec(text) : null
  return (
    fields && { plain: fields[1]!, hash: [Number.parseInt(fields[2]!, 36), Number.parseInt(fields[3]!, 36)] }
  )
}
