// Follows one job. It shares the requests of those who wait for results.

import { foundJobOf } from 'dmq-wire/rest/found-job'
import type { JobEvent } from 'dmq-wire/rest/job-read-schemas'
import type { JobStatus } from 'dmq-wire/rest/status-schemas'
import type { QueueError } from '../errors.ts'
import { waitOf } from '../job-info.ts'
import { parsed } from '../job-value.ts'
import type { WatchedJob } from '../types.ts'
import type { Results, WatchedName } from './results.ts'

/** With these the wait for a result fails, although the job has only ended, or the watcher has. */
const ENDINGS: readonly string[] = ['JOB_FAILED', 'RESULT_NOT_STORED', 'ABORTED', 'CLOSED']

/** A caller that is slow gets only the latest state. */
export async function* watch(
  results: Results,
  job: WatchedName,
  signal: AbortSignal | undefined,
): AsyncGenerator<WatchedJob<unknown>> {
  const left = new AbortController()
  const news: { latest?: WatchedJob<unknown>; isNew: boolean; json: string; end?: QueueError | null } = {
    isNew: false,
    json: '',
  }
  let wake = (): void => {}
  const onSeen = (seen: JobStatus | JobEvent): void => {
    const latest = 'event' in seen ? afterEnd(job.id, news.latest, seen) : stateOf(seen)
    const json = JSON.stringify([latest.phase, latest.runId, latest.reason, latest.waitsFor, seen.progress])
    if (json === news.json) return
    Object.assign(news, { latest, json, isNew: true })
    wake()
  }
  void results
    .wait({ ...job, onSeen }, signal === undefined ? left.signal : AbortSignal.any([signal, left.signal]))
    .then(
      () => null,
      (error: QueueError) => error,
    )
    .then(end => {
      news.end = end
      wake()
    })
  try {
    while (news.isNew || news.end === undefined)
      if (news.isNew) {
        news.isNew = false
        yield news.latest!
      } else await new Promise<void>(resolve => (wake = resolve))
    if (news.end !== null && !ENDINGS.includes(news.end.code)) throw news.end
  } finally {
    left.abort()
  }
}

function stateOf(status: JobStatus): WatchedJob<unknown> {
  const { id, phase, reason } = foundJobOf(status)
  const { runId, progress, result } = status
  return {
    id: id!,
    runId: runId!,
    phase,
    reason,
    progress: parsed(progress) ?? null,
    result: parsed(result),
    waitsFor: waitOf(status),
  }
}

/** For a job that is not kept. */
function afterEnd(id: string, last: WatchedJob<unknown> | undefined, end: JobEvent): WatchedJob<unknown> {
  const { event, runId = id, reason = null, result = null } = end
  const phase = event === 'completed' ? event : 'dead'
  return {
    id,
    runId,
    phase,
    reason,
    progress: last?.progress ?? null,
    result: parsed(result),
    waitsFor: null,
  }
}
