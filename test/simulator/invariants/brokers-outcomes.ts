import type { EndMarker } from '../../../src/shared/protocol/kafka/end-marker.ts'
import type { HostedPartition } from '../../../src/storage-node/broker/hosted-partition.ts'
import { DELETED, LOST, type StoredLog, type StoredRecord } from '../brokers/stored-log.ts'
import { excused } from '../excuses.ts'
import { keyOf } from './brokers-names.ts'
import { violated } from './violation.ts'

/** The committed records of a partition, as their leaders took them. */
export type CommittedRecords = readonly { readonly record: StoredRecord }[]

export type Outcome = 'committed' | 'aborted' | 'open'

/** Returns how the transaction of a record has ended before the offset `end`. A record outside any is committed. */
export function outcomeOf(committed: CommittedRecords, offset: number, end = committed.length): Outcome {
  const producerId = committed[offset]?.record.transactionOf
  if (producerId === undefined) return 'committed'
  for (let at = offset + 1; at < end; at++) {
    const { ends } = committed[at]!.record
    if (ends?.producerId === producerId) return ends.isCommitted ? 'committed' : 'aborted'
  }
  return 'open'
}

/**
 * Checks that a replica shows consumers what the markers say, however it came by its records and however far it has
 * compacted. All replicas are held against the same committed records, so they agree.
 */
export function checkOutcomes(
  hosted: HostedPartition,
  { records }: StoredLog,
  committed: CommittedRecords,
): void {
  const { transactions } = hosted.log
  for (
    let offset = hosted.localStart;
    offset < Math.min(hosted.lastStableOffset, committed.length);
    offset++
  ) {
    const record = records[offset]!
    // What lies in files is checked when it is read.
    const mayBePaged =
      record.transactionOf !== undefined && offset <= (transactions.pages.at(-1)?.lastMarker ?? -1)
    if (record === DELETED || record === LOST || mayBePaged) continue
    const isHidden = transactions
      .abortedLately(offset, offset + 1)
      .some(one => one.producerId === record.transactionOf)
    const [shown, outcome] = [isHidden ? 'aborted' : 'committed', outcomeOf(committed, offset)]
    if (shown !== outcome) wrong(hosted, `takes record ${offset} for ${shown}, and it is ${outcome}`)
  }

  const end = Math.min(hosted.highWatermark, committed.length)
  for (const { first } of transactions.open.values())
    if (first < end && outcomeOf(committed, first, end) !== 'open')
      wrongUnlessDamaged(
        hosted,
        `takes the transaction of record ${first} for open, and has passed its marker`,
      )
}

/** Checks a replica that has had time to be repaired: it has no doubts, and knows where each producer goes on. */
export function checkAtRest(hosted: HostedPartition, committed: CommittedRecords): void {
  if (hosted.end > committed.length) return
  const [doubt] = hosted.transactionsInDoubt
  if (doubt !== undefined)
    wrongUnlessDamaged(hosted, `does not know how the transaction of record ${doubt.first} has ended`)

  const lastOf = new Map<number, StoredRecord>()
  for (const { record } of committed.slice(hosted.start, hosted.end)) {
    if (record.numbered !== undefined) lastOf.set(Number.parseInt(record.numbered.producer, 10), record)
    if (record.ends !== undefined) checkMarker(hosted, record.ends)
  }

  for (const [id, { numbered }] of lastOf) {
    const known = hosted.log.producers.of(id)
    const epoch = Number(numbered!.producer.split('/')[1])
    const isRight =
      known?.epoch === epoch
        ? known.batches.at(-1)?.lastSequence === numbered!.sequence
        : (known?.epoch ?? -1) > epoch
    if (!isRight)
      wrongUnlessDamaged(
        hosted,
        `knows ${JSON.stringify(known)} of a producer that is at ${JSON.stringify(numbered)}`,
      )
  }
}

function checkMarker(hosted: HostedPartition, { producerId, producerEpoch }: EndMarker): void {
  const epoch = hosted.log.producers.of(producerId)?.epoch ?? -1
  if (epoch < producerEpoch)
    wrongUnlessDamaged(
      hosted,
      `has epoch ${epoch} for producer ${producerId}, and a marker has ${producerEpoch}`,
    )
}

function wrongUnlessDamaged(hosted: HostedPartition, text: string): void {
  if (
    !excused('damaged-replica-in-doubt', hosted.isDamaged, `${keyOf(hosted)} on ${hosted.replica.brokerId}`)
  )
    wrong(hosted, text)
}

function wrong(hosted: HostedPartition, text: string): never {
  return violated('P22', `the replica of ${keyOf(hosted)} on broker ${hosted.replica.brokerId} ${text}`)
}
