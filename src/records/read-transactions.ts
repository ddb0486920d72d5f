import { readMarker } from '../protocol/kafka/end-marker.ts'
import {
  baseOffsetOf,
  headerOf,
  isControl,
  isTransactional,
  lastOffsetOf,
} from '../protocol/kafka/record-batch.ts'
import type { Gap } from './gaps.ts'
import type { PartitionLog } from './partition-log.ts'
import { DamagedRecords, SCAN_BYTES } from './segments/segment-file.ts'
import { Transactions } from './transactions.ts'

/**
 * Reads the transactions of a log again, after a repair has filled the gaps of a range. Without this, aborted records in the gaps would look
 * committed. Resolves with false if the log is damaged, or its segments change meanwhile.
 */
export async function readTransactions(log: PartitionLog, range: Gap): Promise<boolean> {
  const haveChanged = log.segments.watch()
  if (!(await mayHaveTransactions(log, log.gaps.inside(range)))) return true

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

async function mayHaveTransactions(log: PartitionLog, gaps: readonly Gap[]): Promise<boolean> {
  for (const { from, to } of gaps)
    for (let offset = from; offset < to; ) {
      const batches = (await soundBatches(log, offset)).filter(batch => baseOffsetOf(batch) < to)
      if (batches.length === 0 || batches.some(batch => isTransactional(batch))) return true
      offset = lastOffsetOf(batches.at(-1)!) + 1
    }
  return false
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
