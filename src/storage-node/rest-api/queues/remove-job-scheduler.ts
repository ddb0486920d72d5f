import { DmqError } from 'dmq-wire/base/errors'
import { removalOf, schedulerIn, schedulerJobId, schedulerNoteName } from 'dmq-wire/rest/bullmq-schedulers'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { UNKNOWN, type Unknown } from '../../broker/peer-client.ts'
import type { StorageContext } from '../context.ts'

/**
 * Removes a job scheduler of BullMQ with its next job, and resolves with whether there was one. It begins again if a worker has moved
 * the scheduler on between the read and the change.
 */
export function removeJobScheduler(
  { peers, jobs: { leaders } }: StorageContext,
  schedule: Topic,
  id: string,
): Promise<boolean | Unknown> {
  const name = schedulerNoteName(id)
  let wasFound = false
  return peers.retry(async () => {
    const ofNote = await leaders.ask('read', schedule, { body: { notes: [name] } })
    if (ofNote === UNKNOWN) return UNKNOWN
    const note = ofNote.notes?.[0] ?? null
    const scheduler = note && schedulerIn(note)
    if (scheduler === null) return wasFound
    wasFound = true

    const jobId = schedulerJobId(id, scheduler.next)
    const ofJob = await leaders.ask('read', schedule, { body: { ids: [jobId] } })
    if (ofJob === UNKNOWN) return UNKNOWN
    const job = ofJob.jobs[0] ?? null
    const changed = await leaders.change(schedule, {
      body: {
        ifNotes: [{ name, value: note!.value }],
        ifJobs: [{ id: jobId, state: job?.state ?? null }],
        changes: removalOf(id, job),
      },
    })
    if (changed === UNKNOWN || changed.results.length === 0) return UNKNOWN
    const { error } = changed.results[0]!
    if (error === undefined) return true
    throw new DmqError(
      'INVALID_REQUEST',
      `the job scheduler ${JSON.stringify(id)} is not removed: ${error.message}`,
    )
  })
}
