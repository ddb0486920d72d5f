import type { Topic } from '../../../shared/metadata/topic.ts'
import type { MOVE_RESULTS } from '../../../shared/protocol/peers/job-codes.ts'
import * as messages from '../../../shared/protocol/peers/messages.ts'
import type { FindJobQuery, FoundJob } from '../../../shared/protocol/rest/one-job-schemas.ts'
import { NOTHING_KNOWN } from '../../../shared/protocol/rest/tracked-as-found.ts'
import { THE_CLUSTER } from '../../../shared/security/caller.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { shownRecord } from '../../delivery/shares/shown-record.ts'
import type { JobAction } from '../../delivery/workers/leaders.ts'
import { scheduleNotServed, unknownOutcome } from '../faults.ts'
import type { RecordAccess } from '../record-access.ts'
import type { Acted, Found, JobSource, Lookup, PageRequest, QueueTopics, SourcePage } from '../source.ts'
import { NO_JOBS, VALUE_BYTES, valueBytesFor } from '../source.ts'

/** Time enough to write a cancel. */
const CANCEL_MS = 60_000

/** The delayed jobs without a status, which wait in the schedule. Its leader counts them together with the statuses. */
export class ScheduleSource implements JobSource {
  readonly #records: RecordAccess
  readonly #topics: QueueTopics

  constructor(records: RecordAccess, topics: QueueTopics) {
    this.#records = records
    this.#topics = topics
  }

  async list(request: PageRequest): Promise<SourcePage> {
    const { schedule: source } = this.#topics
    if (source === null || request.phase !== 'scheduled') return NO_JOBS
    const { after, limit } = request
    const listed = await this.#records.peers.askSchedule(
      messages.listScheduled,
      { topicId: source.id, after, limit, valueBytes: valueBytesFor(request) },
      page => page,
    )
    if (listed === UNKNOWN) throw scheduleNotServed(source, 'COORDINATOR_NOT_AVAILABLE')
    return {
      jobs: listed.jobs.map(({ cursor, ...job }) => ({ ...this.#foundOf(source, job), cursor })),
      next: listed.next,
    }
  }

  /** True if the job with this cursor was stored before the schedule's log had this end. -1: that is not known. */
  wasThereAt(cursor: string, end: number): boolean {
    return end < 0 || Number(cursor.split(' ')[1]) < end
  }

  #foundOf(source: Topic, facts: Pick<FoundJob, 'id' | 'dueAt' | 'record'>): Found {
    return { job: { ...NOTHING_KNOWN, ...facts, phase: 'scheduled' }, source, owner: this, letters: [] }
  }

  async find({ id }: FindJobQuery, lookup: Lookup): Promise<Found[]> {
    const { schedule: source } = this.#topics
    if (source === null || id === undefined) return []
    const shown = await this.#records.peers.askSchedule(
      messages.showSchedule,
      { topicId: source.id, id: Buffer.from(id), limit: 0 },
      ({ schedule }) => schedule,
    )
    if (shown === UNKNOWN) throw scheduleNotServed(source, 'COORDINATOR_NOT_AVAILABLE')
    lookup.isIdTaken = shown.jobs.length > 0 || shown.takenUntil >= 0
    lookup.takenUntil = shown.takenUntil > 0 ? shown.takenUntil : null
    return shown.jobs.map(({ dueAt, scheduledAt: timestamp, key, value, headers: all }) => {
      const headers = all.map(({ name, value }) => ({ name: name.toString(), value }))
      const record = shownRecord({ timestamp, key, value, headers }, VALUE_BYTES.found)
      return this.#foundOf(source, { id, dueAt, record })
    })
  }

  act(found: Found, action: JobAction): Promise<Acted> {
    return action === 'retry' ? this.#moveToNow(found) : this.#cancel(found)
  }

  async #moveToNow(found: Found): Promise<Acted> {
    return (await this.#move(found, Math.floor(this.#records.broker.expiryClock.epoch()))) === 'moved'
      ? 'changed'
      : 'moved'
  }

  /** A cancel holds only if it comes before the job is due, and does not tell whether it has. A move does. */
  async #cancel(found: Found): Promise<Acted> {
    const later = Math.floor(this.#records.broker.expiryClock.epoch()) + CANCEL_MS
    if (found.job.dueAt! < later && (await this.#move(found, later)) !== 'moved') return 'moved'
    const line = Buffer.from(JSON.stringify({ key: found.job.id, value: null }))
    const [result] = await this.#records.writer.write(found.source.name, line, THE_CLUSTER)
    if (result === undefined || 'error' in result) throw unknownOutcome(this.#topics.queue)
    return 'changed'
  }

  async #move({ source, job }: Found, dueAt: number): Promise<(typeof MOVE_RESULTS)[number]> {
    const result = await this.#records.peers.askSchedule(
      messages.moveScheduledJob,
      { topicId: source.id, id: Buffer.from(job.id!), dueAt },
      ({ result }) => result,
    )
    if (result === UNKNOWN) throw unknownOutcome(this.#topics.queue)
    return result
  }
}
