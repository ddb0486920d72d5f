import { readMarker } from '../protocol/kafka/end-marker.ts'
import { headerOf, isControl, isTransactional, lastOffsetOf } from '../protocol/kafka/record-batch.ts'
import type { PartitionLog } from './partition-log.ts'
import { DamagedRecords, SCAN_BYTES } from './segment-file.ts'
import { Transactions } from './transactions.ts'

/**
 * Reads a whole log to learn its transactions anew. That is needed when a repair has filled a gap: nothing was known of the records and markers in it,
 * and aborted records would be shown as committed. Resolves with false if the log is damaged, or its segments change meanwhile.
 */
export async function readTransactions(log: PartitionLog): Promise<boolean> {
  const haveChanged = log.segments.watch()
  const found = new Transactions()

  for (let offset = log.start; offset < log.end; ) {
    const batches = await soundBatches(log, offset)
    if (batches.length === 0 || haveChanged()) return false

    for (const batch of batches) learn(found, batch)
    offset = lastOffsetOf(batches.at(-1)!) + 1
  }

  log.transactions.replaceBy(found)
  log.transactions.committed(log.committed)
  return true
}

async function soundBatches(log: PartitionLog, offset: number): Promise<Buffer[]> {
  try {
    return await log.read(offset, SCAN_BYTES)
  } catch (error) {
    if (error instanceof DamagedRecords) return []
    throw error
  }
}

function learn(transactions: Transactions, batch: Buffer): void {
  if (!isTransactional(batch)) return
  const { producerId, producerEpoch, baseOffset } = headerOf(batch)
  if (!isControl(batch)) return transactions.wrote(producerId, baseOffset, producerEpoch)

  const marker = readMarker(batch)
  if (marker !== null) transactions.ended(producerId, baseOffset, marker.isCommitted)
}
