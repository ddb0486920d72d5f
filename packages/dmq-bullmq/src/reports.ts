// What is told of a job while it runs: its progress, lines of its log, and new data.

import type { IQueueBackend } from 'bullmq'
import type { Change, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import type { Patience } from '../../dmq-queue/src/internal.ts'
import { QueueError, textOf } from '../../dmq-queue/src/internal.ts'
import type { Claims } from './claims.ts'
import { within } from './job-json.ts'
import { isPossibleId, type Link } from './link.ts'
import { isMissingJob, isTooLarge, missingJob } from './refusals.ts'

/** A line that does not fit into one write of its queue is cut to this. */
const SHORT_LINE_LENGTH = 1_024
/** Lost reports come by the thousand. */
const QUIET_MS = 10_000
const LATE_MS = 1_000

type ChangeOfJob = (job: { id: string; lock?: number }) => Change

/**
 * `report`: only a worker has it. Handlers seldom await their progress and log, so a failure of those that Redis would not have must
 * neither end their process nor fail their job. It becomes an event of the worker.
 */
export function reports(link: Link, claims: Claims, report: ((error: unknown) => void) | null) {
  const reportedAt = new Map<string, number>()

  /** With its lock a worker needs no further permission. But BullMQ also lets it tell of a job whose attempt has ended. */
  async function tell(
    id: string,
    command: string,
    changeOf: ChangeOfJob,
    patience: Patience,
  ): Promise<ChangeResult> {
    if (!isPossibleId(id)) throw missingJob(id, command)
    const began = performance.now()
    const lock = claims.own(id)?.lock
    const locked = lock === undefined ? null : await link.tryChange('work', changeOf({ id, lock }), patience)
    const result =
      locked === null || locked.error?.code === 'LOCK_LOST'
        ? await link.tryChange('manage', changeOf({ id }), patience)
        : locked
    if (result.error === undefined) return result
    // While a report has waited through an outage, another worker may have finished its job, which need not be kept.
    if (patience === 'yields' && performance.now() - began > LATE_MS)
      throw new QueueError(result.error.code, result.error.message)
    throw missingJob(id, command)
  }

  function lost(what: string, error: QueueError): undefined {
    if (report === null || isMissingJob(error)) throw error
    const now = performance.now()
    if (now - (reportedAt.get(error.code) ?? -QUIET_MS) < QUIET_MS) return
    reportedAt.set(error.code, now)
    report(
      new QueueError(error.code, `${what} is not stored, and the job goes on: ${textOf(error)}`, {
        cause: error,
      }),
    )
  }

  async function log(id: string, line: string, keepLogs = 0): Promise<number> {
    const keep = keepLogs > 0 && keepLogs <= STATUS_LIMITS.logLines ? { keep: Math.floor(keepLogs) } : {}
    return (await tell(id, 'addLog', job => ({ log: { ...job, line, ...keep } }), 'yields')).count!
  }

  return {
    async updateData({ id }, data) {
      const value = JSON.stringify(data) ?? '{}'
      await tell(id!, 'updateData', job => ({ update: { ...job, value } }), 'waits')
    },

    async updateProgress(id, given) {
      const json = JSON.stringify(given) ?? 'null'
      try {
        const progress = within('progress', json, STATUS_LIMITS.progressLength)
        await tell(id, 'updateProgress', job => ({ update: { ...job, progress } }), 'yields')
      } catch (error) {
        lost(`the progress of the job ${id}`, error as QueueError)
      }
    },

    addLog: (id, row, keepLogs) =>
      log(id, cut(`${row}`, STATUS_LIMITS.logLength), keepLogs)
        .catch(error =>
          isTooLarge(error) ? log(id, cut(`${row}`, SHORT_LINE_LENGTH), keepLogs) : Promise.reject(error),
        )
        .catch(error => lost(`a line in the log of the job ${id}`, error) ?? 0),

    async clearLogs(id, keepLogs = 0) {
      if (keepLogs > STATUS_LIMITS.logLines) return
      const keep = Math.max(0, Math.floor(keepLogs) || 0)
      await tell(id, 'clearLogs', job => ({ log: { ...job, keep } }), 'waits').catch(
        error => isMissingJob(error) || Promise.reject(error),
      )
    },
  } satisfies Partial<IQueueBackend>
}

function cut(line: string, lengthMax: number): string {
  if (line.length <= lengthMax) return line
  const notice = ` [DMQ has cut this line, which had ${line.length} characters]`
  return `${line.slice(0, lengthMax - notice.length)}${notice}`
}
