// The commands that list, redrive and purge the jobs of a queue.

import { type Command, Option } from 'commander'
import { counted } from '../../../shared/base/counted.ts'
import { purgeAll } from '../../../shared/protocol/rest/purge-all.ts'
import { countAllReasons, redriveAll } from '../../../shared/protocol/rest/queue-counts.ts'
import type { Purged } from '../../../shared/protocol/rest/queue-schemas.ts'
import {
  type DeadFilter,
  type JobState,
  type LetterView,
  PURGED_STATES,
  type Redriven,
} from '../../../shared/protocol/rest/queue-schemas.ts'
import { RequestFailed } from '../../../shared/protocol/rest/request-failed.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import { jobsText, lettersText, reasonsText, redrivenText, UNCHANGED } from '../queues/queue-texts.ts'
import type { Session } from '../session.ts'

const STATES = ['available', 'running', 'waiting', 'blocked', 'dying', 'dead']

type JobsFlags = DeadFilter & {
  readonly state?: JobState | 'dead'
  readonly partition?: number
  readonly from?: number
  readonly before?: string
  readonly limit: number
  readonly byReason?: boolean
}

function filterOptions(command: Command): Command {
  return command
    .option('--reason <text>', 'only dead jobs with this text in their reason')
    .option('--search <text>', 'only dead jobs with this text in their id, key, value, headers or reason')
    .option('--where <condition>', `only dead jobs whose value matches, such as 'customer = "c-7"'`)
}

/** Undefined: it takes all. */
function filterIn({ reason, search, where }: DeadFilter): DeadFilter | undefined {
  const given = Object.entries({ reason, search, where }).filter(([, text]) => text !== undefined)
  return given.length === 0 ? undefined : Object.fromEntries(given)
}

export function listJobs(group: Command): void {
  const examples = [
    'emails',
    'emails --state dead',
    'emails --state dead --by-reason',
    'emails --search ada@example.com',
  ]
  filterOptions(
    queueCommand(group, 'jobs', 'list unfinished or dead jobs, without locking them', ...examples),
  )
    .addOption(
      new Option(
        '--state <state>',
        'only jobs in this state; waiting: in a retry delay; dead: failed its last attempt, and is in the dead-letter queue',
      ).choices(STATES),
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
    .action(
      onQueue<JobsFlags>(async (session, groupId, flags, command) => {
        const isOfDead = (filterIn(flags) ?? flags.byReason ?? flags.before) !== undefined
        if (isOfDead && (flags.state ?? 'dead') !== 'dead')
          command.error('error: --reason, --search, --where, --by-reason and --before are for --state dead')
        if (flags.byReason) {
          const counts = await countDead(session, groupId, filterIn(flags))
          session.print(counts, () => reasonsText(counts))
        } else if (isOfDead || flags.state === 'dead') await listDead(session, groupId, flags)
        else await listUnfinished(session, groupId, flags)
      }),
    )
}

async function listUnfinished(
  { client, print, note }: Session,
  groupId: string,
  { state, partition, from, limit }: JobsFlags,
): Promise<void> {
  const query = { partition, from, limit, state: state as JobState | undefined }
  const { jobs, hasMore } = await client.call(routes.listJobs, { params: { groupId }, query })
  print(jobs, () => jobsText(jobs))
  if (state === undefined && jobs.length === 0)
    note('NO_JOBS', 'no job is unfinished. --state dead lists those that have failed their last attempt')
  if (hasMore) note('MORE_JOBS', 'there are more; see them with --limit, or --partition and --from')
}

async function listDead({ client, print, note }: Session, groupId: string, flags: JobsFlags): Promise<void> {
  const { partition, from, limit } = flags
  // Programs that read `--json` go on from the offset of the last one, so they get the oldest first unless they filter or page.
  const newestFirst =
    (partition ?? from) === undefined && !(flags as { json?: boolean }).json ? true : undefined
  const letters: LetterView[] = []
  let { before } = flags
  let hasMore = false
  do {
    const query = { ...filterIn(flags), partition, from, newestFirst, before, limit: limit - letters.length }
    const page = await client.call(routes.listLetters, { params: { groupId }, query })
    letters.push(...page.letters)
    before = page.next ?? undefined
    hasMore = page.hasMore
  } while (before !== undefined && letters.length < limit)
  print(letters, () => lettersText(letters))
  if (before !== undefined) note('MORE_JOBS', `there may be older ones; see them with --before ${before}`)
  else if (hasMore) note('MORE_JOBS', 'there are more; see them with --limit, or --partition and --from')
}

function countDead(
  { client }: Session,
  groupId: string,
  filter: DeadFilter | undefined,
): ReturnType<typeof countAllReasons> {
  return countAllReasons(before =>
    client.call(routes.countReasons, { params: { groupId }, query: { ...filter, before } }),
  )
}

async function takeDead(
  { client }: Session,
  groupId: string,
  body: {
    readonly filter: DeadFilter | undefined
    readonly append?: boolean | undefined
    readonly drop?: true
  },
): Promise<Redriven> {
  const sums = await redriveAll(next =>
    client.call(routes.redriveQueue, { params: { groupId }, body: { ...body, next: next ?? undefined } }),
  )
  const { stalled, next: _, ...counts } = sums
  if (stalled === null) return sums
  const done = body.drop
    ? `${counted(sums.dropped ?? 0, 'job')} dropped`
    : `${counted(sums.reopened + sums.appended, 'job')} redriven`
  throw new RequestFailed('OVERLOADED', `${done}, but ${stalled}. Run it again later`, counts)
}

type RedriveFlags = DeadFilter & { readonly append?: boolean; readonly dryRun?: boolean }

export function redrive(group: Command): void {
  const examples = ['emails', "emails --reason 'timed out' --dry-run", 'emails --append']
  filterOptions(
    queueCommand(
      group,
      'redrive',
      'retry the jobs in the dead-letter queue, each with all its attempts',
      ...examples,
    ),
  )
    .option(
      '--append',
      'if retention has deleted the original record of a job, send its dead letter as a new job',
    )
    .option('--dry-run', 'count the jobs by their reasons, and change nothing')
    .action(
      onQueue<RedriveFlags>(async (session, groupId, flags) => {
        const filter = filterIn(flags)
        if (flags.dryRun) {
          const counts = await countDead(session, groupId, filter)
          return session.print(
            counts,
            () =>
              `${reasonsText(counts)}\n\nnothing was changed; without --dry-run they are redriven, unless their records are deleted or their ids are taken`,
          )
        }
        const sums = await takeDead(session, groupId, { filter, append: flags.append })
        const { stalled: _, next: __, ...counts } = sums
        session.print(counts, () => redrivenText(groupId, sums))
      }),
    )
}

type PurgeFlags = DeadFilter & {
  readonly state?: (typeof PURGED_STATES)[number]
  readonly dead?: boolean
  readonly yes?: boolean
}

export function purge(group: Command): void {
  const examples = [
    'emails --yes',
    'emails --state available --yes',
    'emails --dead --yes',
    `emails --dead --where 'customer = "c-7"' --yes`,
  ]
  filterOptions(
    queueCommand(
      group,
      'purge',
      'delete all unfinished and delayed jobs, with --yes. Repeating jobs stay',
      ...examples,
    ),
  )
    .option('--dead', 'delete the dead jobs instead')
    .addOption(
      new Option('--state <state>', 'only the jobs in this state; running ones go on')
        .choices(PURGED_STATES)
        .conflicts('dead'),
    )
    .option('--yes', 'do it')
    .action(
      onQueue<PurgeFlags>(async (session, groupId, flags, command) => {
        const { state, dead = false, yes = false } = flags
        const filter = filterIn(flags)
        if (filter !== undefined && !dead) command.error('error: --reason, --search and --where need --dead')
        const answer =
          filter === undefined
            ? await purgeWhole(session, groupId, { state, dead }, yes)
            : { jobs: 0, scheduled: 0, dead: await purgeSome(session, groupId, filter, yes) }
        const what = dead
          ? counted(answer.dead, 'dead job')
          : `${counted(answer.jobs, 'unfinished job')} and ${counted(answer.scheduled, 'scheduled job')}`
        session.print({ ...answer, isDone: yes }, () =>
          yes ? `${what} dropped` : `${what} would be dropped\n\n${UNCHANGED}`,
        )
      }),
    )
}

function purgeWhole(
  { client, note }: Session,
  groupId: string,
  which: { readonly state: PurgeFlags['state']; readonly dead: boolean },
  isMeant: boolean,
): Promise<Purged> {
  const ask = (dryRun: boolean): Promise<Purged> =>
    client.call(routes.purgeQueue, { params: { groupId }, body: { ...which, dryRun } })
  if (!isMeant) return ask(true)
  return purgeAll(ask, (left, total) => note('PURGING', `${counted(left, 'job')} of ${total} left`))
}

async function purgeSome(
  session: Session,
  groupId: string,
  filter: DeadFilter,
  isMeant: boolean,
): Promise<number> {
  if (!isMeant) return (await countDead(session, groupId, filter)).count
  return (await takeDead(session, groupId, { filter, drop: true })).dropped ?? 0
}
