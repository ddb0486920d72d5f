import { foundByTest, type Mutation } from './mutation.ts'

function mutation(id: string, file: string, find: string, replace: string): Mutation {
  return {
    id,
    bugClass: 'JOBS',
    edits: [{ file: `src/${file}`, find, replace }],
    brokers: 4,
    scenario: 'queues',
  }
}

/** Bugs of queues and schedules, at least one for each of their invariants. */
export const QUEUES_BUGS: readonly Mutation[] = [
  mutation(
    'the result of a late worker overwrites that of its successor',
    'storage-node/queues/tracked/status.ts',
    "return isAttempt(name, status.claim) && !isFinished(status) ? 'end' : 'lockLost'",
    "return status.claim !== undefined && !isFinished(status) ? 'end' : 'lockLost'",
  ),
  mutation(
    'an attempt is known by the number of its lock alone',
    'storage-node/queues/tracked/attempt.ts',
    'isAt(name, claim) && name.lock === claim.lock',
    // A real node loads its partitions in one millisecond, with which their lock numbers begin. A simulated one does not.
    '(name.partition === claim.partition ? name.lock === claim.lock : name.lock % 1000 === claim.lock % 1000)',
  ),
  mutation(
    'a job whose record is gone passes for completed',
    'storage-node/queues/tracked/finding.ts',
    "case 'finished':",
    "case 'finished':\n      return 'accepted'",
  ),
  mutation(
    'a worker hears of a direct lock before it is committed',
    'storage-node/delivery/direct/direct-queue.ts',
    '(taken.jobs.length > 0 || clusterView.lacksController)',
    'clusterView.lacksController',
  ),
  mutation(
    'a queue that takes over from its share group passes over the records that the group has not finished',
    'storage-node/delivery/migration/share-side.ts',
    'listedEnd: offsets[request.max] ?? Math.max(next, from),\n    records',
    'listedEnd: Math.max(next, from),\n    records',
  ),
  foundByTest(
    'test/queues/take-over.cluster.test.ts',
    mutation(
      'a queue that takes over from its share group forgets a record whose job is gone',
      'storage-node/delivery/direct/assigner.ts',
      'noteSpent(transaction, status)',
      'void status',
    ),
  ),
  mutation(
    'a direct queue gives up a dead letter that was refused',
    'storage-node/delivery/direct/direct-letters.ts',
    'if (this.error !== null) return RETRY_MS',
    'this.error = null',
  ),
  mutation(
    'a retry gets another run id',
    'storage-node/delivery/job-store/job-record.ts',
    'value: runIdOfJob(status)',
    'value: runIdOfJob({ ...status, runId: undefined })',
  ),
  mutation(
    'a repeating job waits only for the first record of its last run',
    'storage-node/delivery/schedule/finished-jobs.ts',
    "goesOn ? 'unfinished' : ofRecord",
    'ofRecord',
  ),
  mutation(
    'a new leader of a schedule counts its events from the beginning',
    'storage-node/delivery/job-store/counters.ts',
    'return { ...stored, eras:',
    'return { ...stored, lastEvents: 0, eras:',
  ),
  mutation(
    'an acknowledgement is answered before it is committed',
    'storage-node/delivery/shares/in-shares.ts',
    'if (await share.commit()) return',
    'if (share.commit() !== null) return',
  ),
  mutation(
    'a new leader ends the locks of all workers',
    'storage-node/queues/share-partition.ts',
    'this.giveBack(owner => owner.isSession, now)',
    'this.giveBack(() => true, now)',
  ),
  mutation(
    'a clean election that cuts a locked record voids all receipts',
    'storage-node/queues/share-partition.ts',
    'isClean ? stateEpoch : stateEpoch + 1',
    'stateEpoch + 1',
  ),
  mutation(
    'a worker hears of a job before its record is committed',
    'storage-node/delivery/workers/leader-side.ts',
    'log.whenCommitted(end,',
    'log.whenCommitted(0,',
  ),
  mutation(
    'a job does not wait for its key',
    'storage-node/queues/share-partition.ts',
    'key !== 0 && this.#table.isKeyBusy(key)',
    'false',
  ),
  mutation(
    'aborted records are delivered',
    'storage-node/delivery/shares/record-reader.ts',
    'isVisible(batch, found.aborted)',
    'isVisible(batch, [])',
  ),
  mutation(
    'the due time of a backoff is not stored',
    'storage-node/coordinators/groups/share/stored-shares.ts',
    'time: timeOf(job),',
    "time: job.state === 'available' ? 0 : timeOf(job),",
  ),
  mutation(
    'a new leader of a schedule passes over tombstones',
    'storage-node/delivery/schedule/schedule-leader.ts',
    'if (!record?.key) return',
    'if (!record?.key || !record.value) return',
  ),
  mutation(
    'a round delivers jobs that are nearly due',
    'storage-node/delivery/schedule/due-jobs.ts',
    'job.due > now ||',
    'job.due > now + 500 ||',
  ),
  mutation(
    'a job gets one attempt too many',
    'storage-node/queues/share-partition.ts',
    'if (job.deliveryCount >= this.rules.deliveriesMax) this.#kill',
    'if (job.deliveryCount > this.rules.deliveriesMax) this.#kill',
  ),
  mutation(
    'a dead job is done though its letter was refused',
    'storage-node/delivery/shares/dead-letters.ts',
    'return refusal === null ? null :',
    'return true ? null :',
  ),
  mutation(
    'retention waits only for jobs that nobody has fetched',
    'storage-node/delivery/shares/delivery.ts',
    'Math.min(start, state.start)',
    'state.progress.nextOffset',
  ),
  mutation(
    'the tombstone of a delivered job cancels its successor',
    'storage-node/delivery/schedule/rounds.ts',
    'job === undefined || !this.#schedule.isCurrent(job)) continue',
    'job === undefined) continue',
  ),
  mutation(
    'a new leader of a schedule forgets the batches that were on their way',
    'storage-node/delivery/schedule/schedule-leader.ts',
    'loadBatch(this.pending, offset, record)',
    'void offset',
  ),
  mutation(
    'a batch whose response is lost is sent again',
    'storage-node/delivery/schedule/batch-rules.ts',
    "? 'failed' : 'inDoubt'",
    "? 'failed' : 'failed'",
  ),
  mutation(
    'a worker of 0.4 takes undecided receipts for confirmed',
    'storage-node/rest-api/queues/acknowledge.ts',
    'if (isPartial) return { lost, undecided',
    'return { lost, undecided',
  ),
  mutation(
    'a suspect shares its last attempt with others',
    'storage-node/queues/suspects.ts',
    'failed >= rules.deliveriesMax - 1) return 1',
    'failed >= rules.deliveriesMax - 1) return 8',
  ),
  mutation(
    'the acceptance of a dead job is confirmed',
    'storage-node/queues/recent-deaths.ts',
    'const last = this.#locks.get(offset)',
    'const last = undefined',
  ),
  mutation(
    'a repeating job gets its next time though its run was not written',
    'storage-node/delivery/schedule/rounds.ts',
    "if (outcome.kind !== 'inDoubt' || state === null) schedule.endBatch(batch, [])",
    "if (outcome.kind === 'failed') this.#endDelivered(batch, own.filter(job => job.table === 'repeats'), 0)",
  ),
  mutation(
    'a run begins while the last one is unfinished',
    'storage-node/delivery/schedule/repeat-rules.ts',
    "state.overlap === 'allow' ||",
    'true ||',
  ),
  mutation(
    'a unique job frees its id when it is delivered',
    'storage-node/delivery/schedule/rounds.ts',
    "if (state?.kind !== 'unique') return",
    "if (state?.kind !== 'unique' || position !== null) return",
  ),
  mutation(
    'a job that is removed before it is met still runs',
    'storage-node/delivery/shares/acquisition.ts',
    'if (offset === share.partition.state.progress.removed[0])',
    'if (false)',
  ),
  mutation(
    'a delivery does not count towards the rate',
    'storage-node/queues/rate-limit.ts',
    '1_000 * now) + intervalUs)',
    '1_000 * now) + intervalUs / 4)',
  ),
  mutation(
    'one job too many of a key runs',
    'storage-node/queues/key-lines.ts',
    'line.head >= this.#admittedMax',
    'line.head > this.#admittedMax',
  ),
]
