// The jobs of a direct queue, in the form of a list of records.

import { NO_PARTITION } from '../../shared/protocol/rest/job-limits.ts'
import type { JobView } from '../../shared/protocol/rest/letter-schemas.ts'
import { recordStateOf } from '../../shared/protocol/rest/older-words.ts'
import type { JobState } from '../../shared/protocol/rest/queue-view-schemas.ts'
import { hashOf } from '../delivery/schedule/tracked-keys.ts'
import type { StatusSource } from './sources/status-source.ts'

const PHASES = ['running', 'available', 'retrying', 'blocked'] as const

type Asked = {
  readonly state?: JobState | undefined
  readonly limit: number
  readonly readable: readonly string[]
}

/** Resolves with more than `limit` if there are more. Who may read the topic may work the queue, and so sees these jobs. */
export async function directViewsOf(statuses: StatusSource, topic: string, asked: Asked): Promise<JobView[]> {
  const views: JobView[] = []
  const isReadable = asked.readable.includes(topic)
  for (const phase of PHASES) {
    const state = recordStateOf(phase)!
    if ((asked.state ?? state) !== state) continue
    let after: string | null = null
    do {
      const page = await statuses.list({ phase, after, limit: asked.limit + 1 - views.length, filter: null })
      for (const { job } of page.jobs)
        views.push({
          id: isReadable ? job.id : null,
          name: isReadable ? job.status!.name : null,
          phase,
          topic,
          partition: NO_PARTITION,
          // It gets the same one when it is handed out.
          offset: hashOf('status', job.status!.id)[0],
          state,
          sentAt: job.status!.addedAt,
          deliveryCount: job.attempts!,
          worker: job.worker,
          runningSince: job.runningSince,
          until: job.dueAt,
          failure: isReadable ? job.reason : null,
          record: isReadable ? job.record : null,
        })
      if (views.length > asked.limit) return views
      after = page.next
    } while (after !== null)
  }
  return views
}
