// The lists of release 0.6, with their options and their JSON.

import { type Command, Option } from 'commander'
import { NO_PARTITION } from '../../../shared/protocol/rest/job-limits.ts'
import {
  PHASES_OF,
  type Phase,
  STATE_FILTERS,
  type StateFilter,
} from '../../../shared/protocol/rest/job-phases.ts'
import type { DeadFilter } from '../../../shared/protocol/rest/letter-schemas.ts'
import type { FoundJob } from '../../../shared/protocol/rest/one-job-schemas.ts'
import { JOB_STATES, type JobState } from '../../../shared/protocol/rest/queue-view-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { TRACKED_STATES, type TrackedState } from '../../../shared/protocol/rest/tracked-limits.ts'
import { wholeNumber } from '../arguments.ts'
import { nullIfNoRoute, searchNeedsUpgrade } from '../older-nodes.ts'
import { filterIn, filterOptions, stateOption } from '../queues/job-filter.ts'
import { foundJobsText } from '../queues/job-texts.ts'
import { type Search, searchPage } from '../queues/many-jobs.ts'
import {
  jobsText,
  type ListedJob,
  type ListedLetter,
  lettersText,
  statusesText,
} from '../queues/older-texts.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import type { Session } from '../session.ts'
import { listReasons } from './job-list.ts'

type JobsFlags = DeadFilter & {
  readonly state?: JobState | StateFilter
  readonly partition?: number
  readonly from?: number
  readonly before?: string
  readonly limit: number
  readonly byReason?: boolean
  readonly json?: boolean
}

export function olderJobsCommand(group: Command): void {
  const examples = ['emails', 'emails --state dead']
  filterOptions(
    queueCommand(group, 'jobs', 'list unfinished or dead jobs, without locking them', ...examples),
    'dead jobs',
  )
    .addOption(
      stateOption(
        'only jobs in this state; also waiting, for retrying, and dying',
        STATE_FILTERS,
        'waiting',
        'dying',
      ),
    )
    .option('--by-reason', 'count the dead jobs by their reasons')
    .option('-p, --partition <n>', 'only in this partition', wholeNumber)
    .option(
      '--from <offset>',
      'the first offset; for dead jobs, an offset in the dead-letter queue, and the oldest come first',
      wholeNumber,
    )
    .option('--before <offsets>', 'the next page of dead jobs, as the last one has named it')
    .option('-n, --limit <n>', 'maximum number of jobs, up to 1000', wholeNumber, 100)
    .action(onQueue<JobsFlags>(listByState))
}

async function listByState(
  session: Session,
  groupId: string,
  flags: JobsFlags,
  command: Command,
): Promise<void> {
  const { state, limit } = flags
  const isOfDead = (filterIn(flags) ?? flags.byReason ?? flags.before) !== undefined
  const isDead = state === 'dead' || state === 'failed' || (isOfDead && state === undefined)
  if (isOfDead && !isDead)
    command.error(
      'error: --reason, --search, --where, --by-reason and --before are for --state dead. dmq job list searches all states',
    )
  if (flags.byReason) return listReasons(session, groupId, flags)
  if (isDead) return listDead(session, groupId, flags)
  if (state === undefined || (JOB_STATES as readonly string[]).includes(state))
    return listUnfinished(session, groupId, flags)
  if (isByPosition(flags))
    command.error(`error: --partition and --from are not for --state ${state}. dmq job list has pages`)
  const { jobs, next } = await searchPage(session, groupId, { state: state as StateFilter, limit }).catch(
    searchNeedsUpgrade,
  )
  session.print(jobs, () => foundJobsText(jobs))
  if (next !== null) session.note('MORE_JOBS', 'there may be more; dmq job list has pages')
}

function isByPosition({ partition, from }: JobsFlags): boolean {
  return (partition ?? from) !== undefined
}

async function listUnfinished(session: Session, groupId: string, flags: JobsFlags): Promise<void> {
  const { client, print, note } = session
  const { partition, from, limit } = flags
  const state = flags.state as JobState | undefined
  const page = await client.call(routes.listJobs, {
    params: { groupId },
    query: { partition, from, limit, state },
  })
  const jobs: ListedJob[] = page.jobs
  let { hasMore } = page
  if (
    !hasMore &&
    !isByPosition(flags) &&
    // The list of a direct queue has all its jobs already.
    !jobs.some(job => job.partition === NO_PARTITION) &&
    (state === undefined || state === 'available' || state === 'waiting')
  ) {
    const phases =
      state === undefined
        ? (['available', 'retrying'] as const)
        : PHASES_OF[state === 'waiting' ? 'retrying' : state]
    for (const phase of phases)
      jobs.push(...(await trackedBeside(jobs, session, groupId, { state: phase, limit })).map(listedJobOf))
    hasMore = jobs.splice(limit).length > 0
  }
  print(jobs, () => jobsText(jobs))
  if (state === undefined && jobs.length === 0)
    note('NO_JOBS', 'no job is unfinished. --state dead lists those that have failed their last attempt')
  if (hasMore) note('MORE_JOBS', 'there are more; see them with --limit, or --partition and --from')
}

async function listDead(session: Session, groupId: string, flags: JobsFlags): Promise<void> {
  const { client, print, note } = session
  const { partition, from, limit } = flags
  // Programs that read `--json` go on from the offset of the last one, so they get the oldest first unless they filter or page.
  const newestFirst = isByPosition(flags) || flags.json ? undefined : true
  const letters: ListedLetter[] = []
  let { before } = flags
  let hasMore = false
  do {
    const query = { ...filterIn(flags), partition, from, newestFirst, before, limit: limit - letters.length }
    const page = await client.call(routes.listLetters, { params: { groupId }, query })
    letters.push(...page.letters)
    before = page.next ?? undefined
    hasMore = page.hasMore
  } while (before !== undefined && letters.length < limit)
  if (!hasMore && (before ?? flags.before) === undefined && !isByPosition(flags)) {
    const listed = letters.map(({ id = null, job }) => ({ ...job, id }))
    const others = await trackedBeside(listed, session, groupId, { ...filterIn(flags), state: 'dead', limit })
    // They come first, so the last one has an offset if any has.
    letters.unshift(...others.splice(0, limit - letters.length).map(listedLetterOf))
    hasMore = others.length > 0
  }
  print(letters, () => lettersText(letters))
  if (before !== undefined) note('MORE_JOBS', `there may be older ones; see them with --before ${before}`)
  else if (hasMore) note('MORE_JOBS', 'there are more; see them with --limit, or --partition and --from')
}

/** Finds the tracked jobs that a list of records lacks, since they have only a status. A node of 0.6 tells of none. */
async function trackedBeside(
  listed: readonly Pick<ListedJob, 'id' | 'partition' | 'offset'>[],
  session: Session,
  groupId: string,
  search: Search,
): Promise<FoundJob[]> {
  const found = await searchPage(session, groupId, search).catch(nullIfNoRoute)
  const isListed = ({ id, partition, offset }: FoundJob): boolean =>
    listed.some(
      one =>
        (id !== null && one.id === id) ||
        (offset !== null && one.partition === partition && one.offset === offset),
    )
  return (found?.jobs ?? []).filter(
    job => job.status !== undefined && job.state !== 'dying' && !isListed(job),
  )
}

function listedJobOf({
  id,
  name = null,
  phase,
  state,
  sentAt,
  attempts,
  dueAt,
  reason,
  record,
}: FoundJob): ListedJob {
  return {
    id,
    name,
    phase: phase as Phase,
    topic: null,
    partition: null,
    offset: null,
    state: state as JobState,
    sentAt: sentAt ?? null,
    deliveryCount: attempts!,
    worker: null,
    runningSince: null,
    until: dueAt,
    failure: reason,
    record,
  }
}

function listedLetterOf({ id, partition, offset, diedAt, attempts, reason, record }: FoundJob): ListedLetter {
  return {
    id,
    partition: null,
    offset: null,
    diedAt: diedAt!,
    job: { topic: null, partition, offset },
    deliveryCount: attempts!,
    reason: reason ?? '',
    omitted: null,
    record,
  }
}

type ListFlags = { readonly state: TrackedState; readonly skip: number; readonly limit: number }

export function olderTrackedCommand(group: Command): void {
  queueCommand(
    group,
    'tracked',
    'list the tracked jobs in a state, with their progress or result',
    'reports',
    'reports --state completed',
  )
    .addOption(
      new Option('--state <state>', 'finished jobs are listed from the newest on')
        .choices(TRACKED_STATES)
        .default('active'),
    )
    .option('--skip <n>', 'number of jobs to skip', wholeNumber, 0)
    .option('-n, --limit <n>', 'maximum number of jobs, up to 1000', wholeNumber, 100)
    .action(
      onQueue<ListFlags>(async ({ client, print }, groupId, { state, skip: from, limit }) => {
        const page = { state, from, limit, isReversed: state === 'completed' || state === 'failed' }
        const { counts, jobs } = await client.call(routes.readTrackedJobs, {
          params: { groupId },
          body: { page, withData: true },
        })
        print({ counts, jobs }, () =>
          statusesText(
            counts,
            state,
            jobs.filter(job => job !== null),
          ),
        )
      }),
    )
}
