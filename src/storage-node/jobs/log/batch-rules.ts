/** Which jobs share a batch to the target, and what the response to it means. */

import { assert } from '../../../shared/base/assert.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { BATCH_HEADER_BYTES } from '../../../shared/protocol/kafka/record-batch.ts'
import { contentBytes, type KeyAndValue } from '../../../shared/protocol/kafka/records.ts'

/** The lengths, the time and the offset of a record take at most this. */
export const RECORD_OVERHEAD = 32
/** Errors that are about a record. Any other one says nothing of it, and may pass. */
const REFUSALS: readonly number[] = [KAFKA_ERRORS.MESSAGE_TOO_LARGE, KAFKA_ERRORS.INVALID_RECORD]
/** A leader gives these errors only before it has appended anything. */
const NOT_APPENDED: readonly number[] = [
  KAFKA_ERRORS.NOT_ENOUGH_REPLICAS,
  KAFKA_ERRORS.KAFKA_STORAGE_ERROR,
  KAFKA_ERRORS.POLICY_VIOLATION,
  KAFKA_ERRORS.INVALID_TIMESTAMP,
  KAFKA_ERRORS.INVALID_TOPIC_EXCEPTION,
  KAFKA_ERRORS.INVALID_PRODUCER_EPOCH,
  KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION,
]

export type Response =
  | { readonly baseOffset: number }
  | {
      readonly errorCode: number
      readonly message: string
      readonly recordErrors?: readonly {
        readonly batchIndex: number
        readonly batchIndexErrorMessage: string
      }[]
    }

export type Outcome =
  | { readonly kind: 'delivered'; readonly baseOffset: number }
  /** `reasons`: by the index of a record. Empty: the leader has not said which records it means. */
  | { readonly kind: 'refused'; readonly reasons: ReadonlyMap<number, string> }
  /** It is not in the target, and never will be. */
  | { readonly kind: 'failed'; readonly message: string }
  /** It may be in the target, or may still get there. */
  | { readonly kind: 'inDoubt'; readonly message: string }

/** `count`: of the records in the batch. */
export function outcomeOf(response: Response, count: number): Outcome {
  assert(count > 0, 'no empty batch is sent')
  if ('baseOffset' in response) return { kind: 'delivered', baseOffset: response.baseOffset }
  const { errorCode, message, recordErrors = [] } = response
  if (!REFUSALS.includes(errorCode))
    return { kind: NOT_APPENDED.includes(errorCode) ? 'failed' : 'inDoubt', message }
  if (count === 1) return { kind: 'refused', reasons: new Map([[0, message]]) }
  const named = recordErrors.map(one => [one.batchIndex, one.batchIndexErrorMessage] as const)
  return { kind: 'refused', reasons: new Map(named) }
}

/** Returns what is left to send of a batch that was refused. Its halves are tried until the record that is meant stands alone. */
export function afterRefusal<Job>(batch: readonly Job[], reasons: ReadonlyMap<number, string>): Job[][] {
  assert(reasons.size > 0 || batch.length > 1, 'the refusal of one record means that record')
  if (reasons.size > 0) return [batch.filter((_, i) => !reasons.has(i))]
  return [batch.slice(0, batch.length >> 1), batch.slice(batch.length >> 1)]
}

/** Shares items out among batches of so many bytes. A longer record gets its own. */
export function batchesOf<Item>(
  items: readonly Item[],
  bytesMax: number,
  recordOf: (item: Item) => KeyAndValue,
): Item[][] {
  const batches: Item[][] = []
  let bytes = Number.POSITIVE_INFINITY
  for (const item of items) {
    const size = contentBytes(recordOf(item)) + RECORD_OVERHEAD
    if (bytes + size > bytesMax) {
      batches.push([])
      bytes = BATCH_HEADER_BYTES
    }
    batches.at(-1)!.push(item)
    bytes += size
  }
  return batches
}
