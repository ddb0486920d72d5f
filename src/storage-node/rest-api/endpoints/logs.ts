import { timeOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { LogsAnswer } from '../../../shared/protocol/rest/log-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { lastWriteOf } from '../../broker/led-figures.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { ledHere, storageEndpoint } from '../context.ts'

/** Looks at one partition after the other: each may read a piece of a log. */
export const handleLedLogs = storageEndpoint(routes.ledLogs, async (context, { body }) => {
  const found: LogsAnswer['logs'] = []
  for (const place of body.partitions) {
    const held = ledHere(context, place)
    if (held === null) continue
    const lost = context.coordinators.lostTransactions.in(held)
    const lostTransactions = lost.map(({ producerId, first }) => ({ producerId, firstOffset: first }))
    const compactionDelay = context.broker.compactor.delayOf(held)
    const troubles = {
      lostTransactions,
      isDamaged: held.isDamaged,
      ...(compactionDelay === null ? {} : { compactionDelay }),
    }
    found.push({ ...place, ...(await sizeOf(held)), behind: behind(held), ...troubles })
  }
  return { logs: found }
})

async function sizeOf(held: LocalPartition) {
  const { start: startOffset, highWatermark: endOffset } = held
  const size = { startOffset, endOffset, bytes: held.bytes, records: await held.countRecords() }
  // A batch that cannot be read has no known time; all else is known.
  const last = held.end === startOffset ? null : await lastBatch(held)
  const isEvicted = held.end > startOffset && held.end === held.localStart
  const time = isEvicted ? held.newestTime : last && lastWriteOf(held, timeOf(last))
  const { tierRow: row, uploadLagBytes } = held
  const tiered = uploadLagBytes !== null && {
    localStartOffset: held.localStart,
    remoteEndOffset: row?.end ?? startOffset,
    remoteBytes: row?.bytes ?? 0,
    uploadLagBytes,
  }
  return { ...size, ...tiered, lastRecordAt: time !== null && isTime(time) ? time : null }
}

/** Clients may write any timestamp: -1 stands for none, and dates end at some point. */
function isTime(timestamp: number): boolean {
  return timestamp >= 0 && !Number.isNaN(new Date(timestamp).getTime())
}

async function lastBatch(held: LocalPartition): Promise<Buffer | null> {
  const found = await held.readLocal({ offset: held.end - 1, bytesMax: 1, upTo: 'logEnd', passesGaps: true })
  return (found.kind === 'records' && found.batches[0]) || null
}

function behind(held: LocalPartition): LogsAnswer['logs'][number]['behind'] {
  return held.newcomers.map(({ brokerId, end }) => ({
    brokerId,
    bytesLeft: held.bytesFrom(end),
  }))
}
