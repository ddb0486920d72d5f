import type { Command } from 'commander'
import { PHASES_OF, STATE_FILTERS, type StateFilter } from 'dmq-wire/rest/job-phases'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import { hiddenJobsText } from '../../../shared/protocol/rest/texts/hidden-jobs.ts'
import { wholeNumber } from '../arguments.ts'
import { filterIn, filterOptions, STATE_WORDS, stateOption } from '../queues/job-filter.ts'
import { foundJobsText } from '../queues/job-texts.ts'
import { countByReason, searchPage } from '../queues/many-jobs.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import { reasonsText } from '../queues/queue-texts.ts'
import type { Session } from '../session.ts'

type ListFlags = DeadFilter & {
  readonly state?: StateFilter
  readonly byReason?: boolean
  readonly after?: string
  readonly limit: number
}

export function listCommand(group: Command): void {
  const command = queueCommand(
    group,
    'list',
    'list or search the jobs of a queue, without locking them',
    'emails',
    'emails --state dead',
    'emails --state dead --by-reason',
    'emails --search ada@example.com',
  )
    .alias('ls')
    .addOption(stateOption(`only jobs in this state; ${STATE_WORDS}. Default: all`, STATE_FILTERS))
  filterOptions(command, 'jobs')
    .option('--by-reason', 'count the dead or the retrying jobs by their reasons')
    .option('-n, --limit <n>', 'maximum number of jobs, up to 1000', wholeNumber, 100)
    .option('--after <cursor>', 'the next page, as the last one has named it')
    .action(
      onQueue<ListFlags>(async (session, groupId, flags) => {
        if (!flags.byReason) return listJobs(session, groupId, flags)
        const state = PHASES_OF[flags.state ?? 'dead'].join()
        if (state !== 'dead' && state !== 'retrying')
          command.error('error: --by-reason is for --state dead or retrying')
        await listReasons(session, groupId, flags, state === 'retrying' ? state : undefined)
      }),
    )
}

async function listJobs(session: Session, groupId: string, flags: ListFlags): Promise<void> {
  const { state = 'all', after, limit } = flags
  const page = await searchPage(session, groupId, { ...filterIn(flags), state, after, limit })
  session.print(page, () => foundJobsText(page.jobs))
  if (!page.isComplete)
    session.note('JOBS_MISSING', 'the queue is being migrated, so some of its jobs are missing')
  if (page.hiddenStates) session.note('JOBS_HIDDEN', hiddenJobsText(groupId))
  if (page.next !== null) session.note('MORE_JOBS', `there may be more; see them with --after ${page.next}`)
}

export async function listReasons(
  session: Session,
  groupId: string,
  flags: DeadFilter,
  state?: 'retrying',
): Promise<void> {
  const counts = await countByReason(session, groupId, filterIn(flags), state)
  session.print(counts, () => reasonsText(counts, state))
}
