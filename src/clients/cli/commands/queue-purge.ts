import { type Command, Option } from 'commander'
import { counted } from '../../../shared/base/counted.ts'
import { type Phase, phasesToChange } from '../../../shared/protocol/rest/job-phases.ts'
import type { DeadFilter } from '../../../shared/protocol/rest/letter-schemas.ts'
import { purgeAll, purgeBodyOf, totalOf } from '../../../shared/protocol/rest/purge-all.ts'
import { purgedPhasesOf } from '../../../shared/protocol/rest/queue-counts.ts'
import { PURGED_STATES, type Purged, type PurgedState } from '../../../shared/protocol/rest/queue-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { changeMatches, countMatches } from '../queues/change-matches.ts'
import { filterIn, filterOptions, STATE_WORDS, stateOption } from '../queues/job-filter.ts'
import { countDead } from '../queues/many-jobs.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import { UNCHANGED } from '../queues/queue-texts.ts'
import type { Session } from '../session.ts'

type PurgeFlags = DeadFilter & {
  readonly state?: PurgedState
  readonly dead?: boolean
  readonly yes?: boolean
}

export function purge(group: Command): void {
  const examples = [
    'emails --yes',
    'emails --state available --yes',
    'webhooks --key acme --yes',
    'emails --state dead --yes',
    `emails --state dead --where 'customer = "c-7"' --yes`,
  ]
  filterOptions(
    queueCommand(
      group,
      'purge',
      'delete all unfinished jobs, or those in one state, with --yes. Repeating jobs stay',
      ...examples,
    ),
    'dead jobs',
  )
    .addOption(
      stateOption(
        `only the jobs in this state. available has the blocked ones too; ${STATE_WORDS}`,
        PURGED_STATES.filter(word => word !== 'waiting'),
        'waiting',
      ),
    )
    .addOption(new Option('--dead', 'the same as --state dead').conflicts('state'))
    .option('--yes', 'do it')
    .action(
      onQueue<PurgeFlags>(async (session, groupId, flags, command) => {
        const { dead, yes = false } = flags
        const state = dead || flags.state === 'failed' ? 'dead' : flags.state
        const filter = filterIn(flags)
        const isOfKey = Object.keys(filter ?? {}).join() === 'key'
        if (filter !== undefined && state !== 'dead' && !isOfKey)
          command.error(
            'error: --name, --search, --reason and --where need --dead. For jobs in other states, dmq job remove takes them',
          )
        const answer =
          filter === undefined
            ? await purgeWhole(session, groupId, state, yes)
            : await purgeSome(session, groupId, purgedPhasesOf(state), filter, yes)
        const what = purgedText(answer, state)
        session.print({ ...answer, isDone: yes }, () =>
          yes ? `${what} dropped` : `${what} would be dropped\n\n${UNCHANGED}`,
        )
      }),
    )
}

function purgedText(purged: Purged, state: PurgedState | undefined): string {
  if (state !== undefined) return counted(totalOf(purged), `${purgedPhasesOf(state).join(' or ')} job`)
  return `${counted(purged.jobs, 'unfinished job')} and ${counted(purged.scheduled, 'scheduled job')}`
}

function purgeWhole(
  { client, note }: Session,
  groupId: string,
  state: PurgedState | undefined,
  isMeant: boolean,
): Promise<Purged> {
  const ask = (dryRun: boolean): Promise<Purged> =>
    client.call(routes.purgeQueue, { params: { groupId }, body: { ...purgeBodyOf(state), dryRun } })
  if (!isMeant) return ask(true)
  return purgeAll(ask, (left, total) => note('PURGING', `${counted(left, 'job')} of ${total} left`))
}

async function purgeSome(
  session: Session,
  groupId: string,
  phases: readonly Phase[],
  filter: DeadFilter,
  isMeant: boolean,
): Promise<Purged> {
  const purged: Purged = { jobs: 0, scheduled: 0, dead: 0 }
  for (const phase of phasesToChange('remove', phases)) {
    const matches = { groupId, action: 'remove', phases: [phase], filter } as const
    const name = phase === 'scheduled' || phase === 'completed' || phase === 'dead' ? phase : 'jobs'
    const count =
      phase === 'dead' && !isMeant
        ? (await countDead(session, groupId, filter)).count
        : (await (isMeant ? changeMatches : countMatches)(session, matches)).changed
    purged[name] = (purged[name] ?? 0) + count
  }
  return purged
}
