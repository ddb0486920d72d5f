import { messageOf } from 'dmq-wire/base/errors'
import type { RecordLine } from 'dmq-wire/rest/record-schemas'
import { nodeClock } from '../../shared/io/node-clock.ts'
import { batchContentFault, type ContentFault } from '../../shared/protocol/kafka/batch-content.ts'
import { decompressedUpTo, OPEN_BYTES_MAX } from '../../shared/protocol/kafka/compression.ts'
import { headerOf } from '../../shared/protocol/kafka/record-batch.ts'
import { type ReadRecord, recordsOneByOne } from '../../shared/protocol/kafka/records.ts'
import type { Quantity } from '../../shared/schemas/quantities.ts'

export type TopicRecord = ReadRecord & {
  readonly partition: number
  /** Reason why the batch cannot be read from here on. */
  readonly unreadable?: string
  readonly decoded?: NonNullable<RecordLine['decoded']>
  /** What the decoded value has at the paths that a search compares. */
  readonly quantities?: readonly (Quantity | undefined)[]
}

/**
 * Returns the records of a stored batch. Earlier releases, and topics that trust their producers, may hold any bytes in one. What
 * cannot be read shows as one record that says so.
 */
export async function recordsToShow(
  batch: Buffer,
  partition: number,
  bytesMax = OPEN_BYTES_MAX,
): Promise<Iterable<TopicRecord>> {
  try {
    const opened = await decompressedUpTo(batch, bytesMax)
    const fault = await batchContentFault(
      opened,
      () => new Promise(resolve => nodeClock.afterPending(resolve)),
    )
    const records = recordsOneByOne(opened).map(record => ({ ...record, partition }))
    return fault === null ? records : upToFault(records, batch, partition, fault)
  } catch (error) {
    return upToFault(Iterator.from([]), batch, partition, { message: messageOf(error), wellFormed: 0 })
  }
}

function* upToFault(
  records: IteratorObject<TopicRecord>,
  batch: Buffer,
  partition: number,
  { message, wellFormed }: ContentFault,
): Generator<TopicRecord> {
  const { baseOffset, lastOffset, maxTimestamp: timestamp } = headerOf(batch)
  let offset = baseOffset
  for (const record of records.take(wellFormed)) {
    offset = Math.min(record.offset + 1, lastOffset)
    yield record
  }
  const unreadable = `${message}. The batch has the offsets ${baseOffset} to ${lastOffset}`
  yield { key: null, value: null, headers: [], partition, offset, timestamp, unreadable }
}

/** Returns the JSON of a key or a value that was decoded. */
export function jsonOf({ decoded }: Pick<TopicRecord, 'decoded'>, part: 'key' | 'value'): string | null {
  const found = decoded?.[part]
  return found !== undefined && 'json' in found ? found.json : null
}
