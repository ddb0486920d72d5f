/** Reads jobs of a schedule, and gives them the form that they have in its target. */

import { unwrap } from 'dmq-wire/base/result'
import { BATCH_HEADER_BYTES } from '../../shared/protocol/kafka/record-batch.ts'
import {
  contentBytes,
  detached,
  type KeyAndValue,
  type ReadRecord,
} from '../../shared/protocol/kafka/records.ts'
import { deliveredForm, dueOf } from '../../shared/protocol/kafka/scheduled-record.ts'
import { RECORD_OVERHEAD } from '../jobs/log/batch-rules.ts'
import { idHash } from '../jobs/log/id-hash.ts'
import {
  isStoredSinceLevel19,
  type OwnState,
  parseRepeatName,
  type RepeatState,
  stateIn,
} from '../jobs/log/own-records.ts'
import type { QueueLogLeader, TableEntry } from '../jobs/log/queue-log-leader.ts'
import { runIdOf, runIdOfRun } from '../jobs/log/run-id.ts'

const ROUND_JOBS = 4_000
const ROUND_BYTES = 4 * 1024 * 1024

export type DueTableName = 'jobs' | 'repeats'

export type StoredJob = TableEntry & { readonly stored: ReadRecord; readonly state: OwnState | null }
/** `record`: as the target gets it. */
export type ReadyJob = StoredJob & { readonly record: KeyAndValue }

export type DueJobs = {
  /** In the order in which they are due. */
  readonly jobs: readonly ReadyJob[]
  readonly hasMore: boolean
  readonly isDamaged: boolean
}

/** Reads as many as a round takes, of those that are due, committed and not on their way. `bytesMax`: of a batch in the target. */
export async function readDueJobs(
  queueLog: QueueLogLeader,
  tables: readonly DueTableName[],
  now: number,
  bytesMax: number,
): Promise<DueJobs> {
  const due = tables.flatMap(table => dueIn(queueLog, table, now))
  const jobs: ReadyJob[] = []
  let bytes = 0
  let isDamaged = false
  for (const job of due.toSorted((a, b) => a.offset - b.offset)) {
    const found = await queueLog.recordAt(job.offset)
    if (found === null) isDamaged = true
    else if (found !== 'gone') {
      const stored = detached(found)
      const state = stateIn(stored)
      const isRun = job.table === 'repeats' && state?.kind === 'repeat'
      const record = isRun ? runOf(stored, state) : jobOf({ ...job, stored, state }, bytesMax)
      jobs.push({ ...job, stored, state, record })
      bytes += contentBytes(record)
    } else if (queueLog.isCurrent(job)) queueLog[job.table].delete(job.id)
    if (bytes >= ROUND_BYTES || !queueLog.isOurs) break
  }
  jobs.sort((a, b) => a.due - b.due || a.offset - b.offset)
  return { jobs, hasMore: due.length >= ROUND_JOBS || jobs.length < due.length, isDamaged }
}

function dueIn(queueLog: QueueLogLeader, table: DueTableName, now: number): TableEntry[] {
  const { highWatermark } = queueLog.hosted
  const due: TableEntry[] = []
  for (const job of queueLog[table].inOrder()) {
    if (job.due > now || due.length === ROUND_JOBS) break
    if (job.offset < highWatermark && !queueLog.pending.hasJob(job.offset)) due.push({ ...job, table })
  }
  return due
}

/** Reads the jobs at these offsets. One that was cancelled or replaced since is undefined. Null: some cannot be read now. */
export async function readJobsAt(
  queueLog: QueueLogLeader,
  offsets: readonly number[],
): Promise<(StoredJob | undefined)[] | null> {
  const jobs = new Map<number, StoredJob>()
  for (const offset of Float64Array.from(offsets).sort()) {
    const found = await queueLog.recordAt(offset)
    if (found === null) return null
    if (found === 'gone') continue
    const entry = queueLog.find(idHash(found.key!))
    if (entry?.offset === offset)
      jobs.set(offset, { ...entry, stored: detached(found), state: stateIn(found) })
  }
  return offsets.map(offset => jobs.get(offset))
}

/** A job that was taken without the headers of its run in mind goes without them, if they would make it too large. */
function jobOf({ id, stored, state }: StoredJob, bytesMax: number): KeyAndValue {
  // Not by the cluster's level now: a job that was sent before the upgrade may be sent again after it, and must keep its run id.
  const isUntilDone = state?.kind === 'unique' && state.forMs === null && isStoredSinceLevel19(stored)
  const runId = runIdOf(stored, id[0], isUntilDone ? state : null)
  const stamped = deliveredForm(stored, {
    runId,
    dueAt: Math.ceil(unwrap(dueOf(stored, stored.timestamp))),
  })
  const fits = BATCH_HEADER_BYTES + RECORD_OVERHEAD + contentBytes(stamped) <= bytesMax
  return fits ? stamped : deliveredForm(stored)
}

/** The run of a repeating job has its name as its id. Two jobs with one name may be due at once, and their runs must differ. */
function runOf(stored: ReadRecord, { nextAt: dueAt }: RepeatState): KeyAndValue {
  const name = parseRepeatName(stored.key!)
  const runId = runIdOfRun(name, dueAt)
  return deliveredForm({ ...stored, key: name }, { runId, dueAt })
}
