import { readMarker } from '../../../shared/protocol/kafka/end-marker.ts'
import type { BatchHeader } from '../../../shared/protocol/kafka/record-batch.ts'
import { isControl, isTransactional, NO_PRODUCER } from '../../../shared/protocol/kafka/record-batch.ts'
import { mayHideMarker } from '../../../shared/protocol/kafka/rewritten-batch.ts'
import type { Producers } from './producers.ts'
import type { Transactions } from './transactions.ts'

/** The state that a replica derives from its batches. */
export type ProducerState = { readonly producers: Producers; readonly transactions: Transactions }

/** Notes what a batch tells of producers and transactions. `now`: epoch milliseconds. */
export function learnBatch(
  { producers, transactions }: ProducerState,
  batch: Buffer,
  header: BatchHeader,
  now: number,
): void {
  const { producerId, producerEpoch, baseOffset, baseSequence } = header
  if (mayHideMarker(header)) transactions.passHole(baseOffset)
  if (producerId === NO_PRODUCER) return

  if (!isControl(batch)) {
    // Coordinators write in the name of a producer, and do not number their records.
    if (isTransactional(batch))
      transactions.wrote(producerId, baseOffset, producerEpoch, {
        end: header.lastOffset + 1,
        records: header.count,
      })
    if (baseSequence >= 0) producers.add(header, now)
    return
  }

  const marker = readMarker(batch)
  if (marker === null) return
  producers.ended(marker, now)
  transactions.ended(producerId, baseOffset, marker.isCommitted)
}
