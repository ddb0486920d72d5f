import type { Mutation } from './mutation.ts'

function mutation(id: string, file: string, find: string, replace: string): Mutation {
  const edits = [{ file: `src/storage-node/${file}`, find, replace }]
  return { id: `shares: ${id}`, bugClass: 'JOBS', edits, brokers: 4, scenario: 'shares' }
}

/** Bugs of share groups and of delayed records. */
export const SHARES_BUGS: readonly Mutation[] = [
  mutation(
    'an acknowledgement is answered before it is committed',
    'kafka-api/share/acknowledging.ts',
    '(await (committing ?? share.commit()))',
    '(committing ?? share.commit()) !== null',
  ),
  mutation(
    'an acquisition does not count towards the rate',
    'shares/share-partition.ts',
    'allowedAtUs: afterDelivery(rate, this.state.progress.allowedAtUs, now) })',
    'allowedAtUs: this.state.progress.allowedAtUs })',
  ),
  mutation(
    'a record does not wait for its key',
    'shares/share-partition.ts',
    'key !== 0 && this.#table.isKeyBusy(key)',
    'false',
  ),
  mutation(
    'aborted records are delivered',
    'delivery/record-reader.ts',
    'isVisible(batch, found.aborted)',
    'isVisible(batch, [])',
  ),
  mutation(
    'the due time of a backoff is not stored',
    'coordinators/groups/share/stored-shares.ts',
    'time: timeOf(job),',
    "time: job.state === 'available' ? 0 : timeOf(job),",
  ),
  mutation(
    'a record gets one attempt too many',
    'shares/share-partition.ts',
    'if (job.deliveryCount >= this.rules.deliveriesMax) this.#kill',
    'if (job.deliveryCount > this.rules.deliveriesMax) this.#kill',
  ),
  mutation(
    'a dead record is done though its letter was refused',
    'delivery/letter-writer.ts',
    'return refusal === null ? null :',
    'return true ? null :',
  ),
  mutation(
    'retention waits only for records that nobody has fetched',
    'share-groups/share-leaders.ts',
    'Math.min(start, state.start)',
    'state.progress.nextOffset',
  ),
  mutation(
    'one record too many of a key is acquired',
    'shares/key-lines.ts',
    'line.head >= this.#admittedMax',
    'line.head > this.#admittedMax',
  ),
  mutation(
    'a new leader of a schedule passes over tombstones',
    'jobs/log/queue-log-leader.ts',
    'if (!record?.key) return',
    'if (!record?.key || !record.value) return',
  ),
  mutation(
    'a round delivers records that are nearly due',
    'delayed-records/due-records.ts',
    'job.due > now ||',
    'job.due > now + 500 ||',
  ),
  mutation(
    'the tombstone of a delivered record cancels its successor',
    'delayed-records/rounds.ts',
    'job === undefined || !this.#queueLog.isCurrent(job)) continue',
    'job === undefined) continue',
  ),
  mutation(
    'a new leader of a schedule forgets the batches that were on their way',
    'jobs/log/queue-log-leader.ts',
    'loadBatch(this.pending, offset, record)',
    'void offset',
  ),
  mutation(
    'a batch whose response is lost is sent again',
    'jobs/log/batch-rules.ts',
    "? 'failed' : 'inDoubt'",
    "? 'failed' : 'failed'",
  ),
]
