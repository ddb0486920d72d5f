import { DmqError } from '../../shared/base/errors.ts'
import type { Topic } from '../../shared/metadata/topic.ts'
import type { ListedStatus } from '../../shared/protocol/peers/tracked-messages.ts'
import type { Phase } from '../../shared/protocol/rest/job-phases.ts'
import type { FoundJob, FoundJobs } from '../../shared/protocol/rest/one-job-schemas.ts'
import type { PhaseCounts } from '../../shared/protocol/rest/queue-view-schemas.ts'
import type { AnyJob } from '../../shared/protocol/rest/tracked-as-found.ts'
import type { JobTest } from '../delivery/job-store/job-filter.ts'
import { jobIdOf } from '../delivery/job-store/job-id.ts'
import { shownRecord } from '../delivery/shares/shown-record.ts'
import type { JobAction } from '../delivery/workers/leaders.ts'
import type { TopicRecord } from '../topics/topic-record.ts'
import type { Letter } from './dead/letter.ts'
import type { NewestRecords, SearchBudget } from './newest-records.ts'
import type { JobAccess } from './record-access.ts'
import type { LetterSource } from './sources/letter-source.ts'
import type { ScheduleSource } from './sources/schedule-source.ts'
import type { StatusSource } from './sources/status-source.ts'
import type { TopicSource } from './sources/topic-source.ts'
// What the one view of a queue's jobs asks of each place that stores jobs.

/** The topics of a queue. Null: it has none of that kind, or the caller may not know it. */
export type QueueTopics = {
  readonly queue: string
  /** True: its dead letters are only copies, and tell nothing of its jobs. */
  readonly isDirect: boolean
  /** A share group of Kafka may read several. */
  readonly topics: readonly Topic[]
  readonly letters: Topic | null
  readonly schedule: Topic | null
}

export function onlyTopicOf({ queue, topics }: QueueTopics): Topic {
  if (topics.length === 1) return topics[0]!
  if (topics.length === 0)
    throw new DmqError(
      'UNKNOWN_TOPIC',
      `the topic of the queue ${queue} is deleted. Create it again, or restore it`,
    )
  throw new DmqError(
    'INVALID_REQUEST',
    `the share group ${queue} reads ${topics.length} topics, and single jobs are found only in a queue with one`,
  )
}

export type DeadLetter = TopicRecord & { readonly letter: Letter }

/** A job, with what it takes to act on it. */
export type Found = {
  readonly job: AnyJob
  /** The topic from which its record is. Who may read that may see the job. */
  readonly source: Topic
  /** The source that decides on the job. */
  readonly owner: JobSource
  /** Of a dead job, the newest first. */
  readonly letters: readonly DeadLetter[]
  /** What the leader tells of a status that it has listed. */
  readonly listed?: Pick<ListedStatus, 'sequence' | 'origin'>
  /** Its job has a status that has left this record since it was read. That status stands for the job. */
  readonly isSuperseded?: boolean
}

/** What the sources note while one job is looked for. */
export type Lookup = Pick<FoundJobs, 'searchedBackTo' | 'isIdTaken' | 'takenUntil'> & {
  mayHaveMissed: boolean
}

export type FoundWithLookup = Lookup & { readonly all: readonly Found[] }

export type PageRequest = {
  readonly phase: Phase
  /** Null: from the first job on. */
  readonly after: string | null
  readonly limit: number
  /** Null: all jobs are wanted. A source either applies it, or returns whole values. */
  readonly filter: JobTest | null
}

export type SourcePage = {
  /** A page that is asked for after a job's cursor begins behind that job. */
  readonly jobs: readonly (Found & { readonly cursor: string })[]
  /** Null: there are no more. */
  readonly next: string | null
  readonly isComplete?: boolean
  /** True: the source has applied the filter itself. */
  readonly isFiltered?: boolean
}

export const NO_JOBS: SourcePage = { jobs: [], next: null }

/** `moved`: the job has left the state in which it was found, and has to be looked for again. */
export type Acted = 'changed' | 'unchanged' | 'moved'

/** The queues in which a caller may remove the descendants of a job. */
export type Reach = string[] | 'all'

/** The jobs of one source by their phases, and what else it has to tell of the queue. */
export type Counted<Facts> = Facts & { readonly phases: PhaseCounts }

/** No job is counted or listed by two sources, unless it is on its way from one to the other. */
export type JobSource = {
  list(request: PageRequest): Promise<SourcePage>
  /** `reach` left out: the children of a job that is removed go on without it. */
  act(found: Found, action: JobAction, reach?: Reach): Promise<Acted>
}

/** The places that store the jobs of a queue. */
export type Sources = {
  readonly schedule: ScheduleSource
  readonly topic: TopicSource
  readonly statuses: StatusSource
  readonly letters: LetterSource
}

/** One queue, as one request reaches it. */
export type OpenQueue = {
  readonly access: JobAccess
  readonly topics: QueueTopics
  readonly sources: Sources
}

/** A list shows so much of each value, and a single job so much. */
export const VALUE_BYTES = { listed: 1_024, found: 1024 * 1024, searched: Number.MAX_SAFE_INTEGER }
export const LOOKUP_BUDGET: SearchBudget = { bytes: 256 * 1024 * 1024, ms: 8_000 }
/** A repeating job that allows overlaps may have any number of runs with one id. */
export const FOUND_MAX = 20

export function valueBytesFor({ filter }: Pick<PageRequest, 'filter'>): number {
  return filter === null ? VALUE_BYTES.listed : VALUE_BYTES.searched
}

export function contentIn(
  record: TopicRecord,
  position: Pick<TopicRecord, 'partition' | 'offset'>,
  valueBytes = VALUE_BYTES.found,
): Pick<FoundJob, 'id' | 'record'> {
  return { id: jobIdOf(record.headers, position), record: shownRecord(record, valueBytes) }
}

export function noteEnd(lookup: Lookup, { backTo }: NewestRecords): void {
  if (backTo !== null) lookup.searchedBackTo = Math.max(backTo, lookup.searchedBackTo ?? 0)
}

export function newLookup(): Lookup {
  return { searchedBackTo: null, mayHaveMissed: false, isIdTaken: false, takenUntil: null }
}
