import { type Command, Option } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { printable } from 'dmq-wire/base/printable'
import { phasesToChange, stateOfPurge, totalOf } from 'dmq-wire/rest/bulk-counts'
import type { Purged } from 'dmq-wire/rest/bulk-schemas'
import { flowSentences } from 'dmq-wire/rest/client/change-all'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import { PURGED_STATES, type PurgedState } from 'dmq-wire/rest/purge-schemas'
import { changeMatches } from '../queues/change-matches.ts'
import { filterIn, filterOptions, STATE_WORDS, stateOption } from '../queues/job-filter.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import { UNCHANGED } from '../queues/queue-texts.ts'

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
        PURGED_STATES,
      ),
    )
    .addOption(new Option('--dead', 'the same as --state dead').conflicts('state'))
    .option('--yes', 'do it')
    .action(
      onQueue<PurgeFlags>(async (session, groupId, flags, command) => {
        const { dead, yes = false } = flags
        const state = dead || flags.state === 'failed' ? 'dead' : flags.state
        const filter = filterIn(flags)
        const isOfKey = /^key(Sha256)?$/.test(Object.keys(filter ?? {}).join())
        if (filter !== undefined && state !== 'dead' && !isOfKey)
          command.error(
            'error: --name, --search, --reason and --where need --dead. For jobs in other states, dmq job remove takes them',
          )
        const change = {
          action: 'purge',
          state: stateOfPurge(state),
          ...(filter && { filter }),
          ...(!yes && { dryRun: true }),
        } as const
        const { counts, flows } = await changeMatches(session, groupId, change)
        const lines = [
          `${purgedText(counts, state)} ${yes ? '' : 'would be '}dropped`,
          ...flowSentences(flows, printable),
          ...(yes ? [] : ['', UNCHANGED]),
        ]
        session.print({ ...counts, ...(flows && { flows }), isDone: yes }, () => lines.join('\n'))
      }),
    )
}

function purgedText(purged: Purged, state: PurgedState | undefined): string {
  if (state !== undefined)
    return counted(totalOf(purged), `${phasesToChange('purge', stateOfPurge(state)).join(' or ')} job`)
  return `${counted(purged.jobs, 'unfinished job')} and ${counted(purged.scheduled, 'scheduled job')}`
}
