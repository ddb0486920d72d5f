// The statuses of the jobs that dead letters name. A job that has one is retried or dropped there, and its dead letter only follows.

import { scheduleNameOf } from '../../../shared/base/schedule-name.ts'
import type { JobStatus } from '../../../shared/protocol/rest/status-schemas.ts'
import { RUN_HEADER, TRACKED_LIMITS } from '../../../shared/protocol/rest/tracked-limits.ts'
import type { Change } from '../../../shared/protocol/rest/tracked-schemas.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { idAside } from '../../delivery/job-store/changes/set-aside.ts'
import { headerText, jobIdOf } from '../../delivery/job-store/job-id.ts'
import { runHeaderIn } from '../../delivery/job-store/job-record.ts'
import { areStatusesCopied, statusesOf } from '../../delivery/job-store/statuses-of.ts'
import { isAt } from '../../queues/tracked/attempt.ts'
import { idBeside } from '../../queues/tracked/status.ts'
import { served, statusesNotServed } from '../faults.ts'
import type { JobAccess } from '../record-access.ts'
import { statusesOfRuns } from '../tracked-attempts.ts'
import type { DeadJob } from './dead-ids.ts'
import { isOfFlow } from './letter.ts'

/** `failed`: with the ids of their statuses. `outdated`: their jobs have been retried since. The others have no status. */
export type JudgedLetters<Job> = {
  readonly failed: Map<Job, string>
  readonly outdated: Set<Job>
  /** The earliest time at which one of `failed` has failed. */
  firstFailedAt?: number
}

export class LetterStatuses {
  readonly #records: JobAccess
  readonly #queue: string

  constructor(records: JobAccess, queue: string) {
    this.#records = records
    this.#queue = queue
  }

  async judge<Job extends DeadJob>(all: readonly Job[]): Promise<JudgedLetters<Job>> {
    const judged: JudgedLetters<Job> = { failed: new Map(), outdated: new Set() }
    const own = all.filter(({ letter }) => letter.topic === this.#queue)
    const { image } = this.#records.broker.clusterView
    // This node may not have heard of the schedule yet, and must not take tracked jobs for plain ones.
    const hasRuns = !areStatusesCopied(image, this.#queue) && own.some(job => runHeaderOf(job) !== undefined)
    const schedule = hasRuns
      ? await statusesOfRuns(this.#records, this.#queue)
      : statusesOf(image, this.#queue)
    if (schedule === UNKNOWN) throw statusesNotServed({ name: scheduleNameOf(this.#queue) })
    let open = own.flatMap(job => idsOf(job).map(id => ({ job, id })))
    // A response ends early when its statuses are large.
    while (schedule !== null && open.length > 0) {
      const ids = open.slice(0, TRACKED_LIMITS.page).map(({ id }) => id)
      const answer = await served(
        schedule,
        this.#records.jobs.tracked.ask('read', schedule, { body: { ids } }),
      )
      for (const [i, status] of answer.jobs.entries()) {
        const { job, id } = open[i]!
        if (status?.state === 'failed' && isAt(job.letter, status.position ?? undefined)) {
          judged.failed.set(job, id)
          judged.firstFailedAt = Math.min(judged.firstFailedAt ?? status.finishedAt!, status.finishedAt!)
        } else if (status != null && hasGoneOn(job, status)) judged.outdated.add(job)
      }
      open = open.slice(answer.jobs.length)
    }
    return judged
  }

  /** Resolves with the ids that were refused, or have no status any more. A job that somebody else has retried counts as changed. */
  async change(ids: readonly string[], action: 'retry' | 'remove'): Promise<Set<string>> {
    const unchanged = new Set(ids)
    const schedule = statusesOf(this.#records.broker.clusterView.image, this.#queue)
    let changes = ids.map(
      (id): Change =>
        action === 'retry' ? { move: { id, from: ['failed'], resets: ['attempts'] } } : { remove: { id } },
    )
    while (schedule !== null && changes.length > 0) {
      const changed = await this.#records.jobs.tracked.change(schedule, this.#queue, { changes }, true, {
        by: 'redrive',
      })
      if (changed === UNKNOWN) throw statusesNotServed(schedule, 'COMMIT_TIMEOUT')
      for (const [i, { error, count }] of changed.results.entries())
        if (error === undefined ? count !== 0 : error.code === 'WRONG_JOB_STATE')
          unchanged.delete(ids[ids.length - changes.length + i]!)
      changes = changes.slice(changed.results.length)
    }
    return unchanged
  }
}

/** True if the status with this id is a dead flow whose own id another job has taken. */
export function isSetAside(job: DeadJob, id: string): boolean {
  return isOfFlow(job) && id !== jobIdOf(job.headers, job.letter)
}

function runHeaderOf(job: DeadJob): string | undefined {
  return headerText(job.headers, RUN_HEADER)
}

function idsOf(job: DeadJob): string[] {
  const id = jobIdOf(job.headers, job.letter)
  const ids = runHeaderOf(job) === undefined ? [id, idBeside(id, job.letter)] : [id]
  if (isOfFlow(job)) ids.push(idAside(id, job.letter))
  return ids.filter(one => one !== '' && one.length <= TRACKED_LIMITS.idLength)
}

/** A status at the position of the letter may not have heard of the death yet. */
function hasGoneOn(job: DeadJob, status: JobStatus): boolean {
  const header = runHeaderOf(job)
  const isSameJob = header !== undefined && runHeaderIn(header).addedAt === status.addedAt
  return isSameJob && (status.state === 'completed' || !isAt(job.letter, status.position ?? undefined))
}
