import { timeOf } from '../../../shared/protocol/kafka/record-batch.ts'
import type { LogsAnswer } from '../../../shared/protocol/rest/log-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { lastWriteOf } from '../../broker/leader-figures.ts'
import type { LocalPartition } from '../../broker/local-partition.ts'
import { ledHere, storageEndpoint } from '../context.ts'

/** Looks at one partition after the other: each may read a piece of a log. */
export const handleLedLogs = storageEndpoint(routes.ledLogs, async (context, { body }) => {
  const found: LogsAnswer['logs'] = []
  for (const place of body.partitions) {
    const hosted = ledHere(context, place)
    if (hosted === null) continue
    const lost = context.coordinators.lostTransactions.in(hosted)
    const lostTransactions = lost.map(({ producerId, first }) => ({ producerId, firstOffset: first }))
    const compactionDelay = context.broker.compactor.delayOf(hosted)
    const troubles = {
      lostTransactions,
      isDamaged: hosted.isDamaged,
      ...(compactionDelay === null ? {} : { compactionDelay }),
    }
    found.push({ ...place, ...(await sizeOf(hosted)), behind: behind(hosted), ...troubles })
  }
  return { logs: found }
})

async function sizeOf(hosted: LocalPartition) {
  const { start: startOffset, highWatermark: endOffset } = hosted
  const size = { startOffset, endOffset, bytes: hosted.bytes, records: await hosted.countRecords() }
  // A batch that cannot be read has no known time; all else is known.
  const last = hosted.end === startOffset ? null : await lastBatch(hosted)
  const isEvicted = hosted.end > startOffset && hosted.end === hosted.localStart
  const time = isEvicted ? hosted.newestTime : last && lastWriteOf(hosted, timeOf(last))
  const { tierRow: row, uploadLagBytes } = hosted
  const tiered = uploadLagBytes !== null && {
    localStartOffset: hosted.localStart,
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

async function lastBatch(hosted: LocalPartition): Promise<Buffer | null> {
  const found = await hosted.readLocal({
    offset: hosted.end - 1,
    bytesMax: 1,
    upTo: 'logEnd',
    passesGaps: true,
  })
  return (found.kind === 'records' && found.batches[0]) || null
}

function behind(hosted: LocalPartition): LogsAnswer['logs'][number]['behind'] {
  return hosted.newcomers.map(({ brokerId, end }) => ({
    brokerId,
    bytesLeft: hosted.bytesFrom(end),
  }))
}
