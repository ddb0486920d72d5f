import { type Command, Option } from 'commander'
import type { DeadFilter } from 'dmq-wire/rest/letter-schemas'
import { filterIn, filterOptions } from '../queues/job-filter.ts'
import { countByReason, takeDead } from '../queues/many-jobs.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import { reasonsText, redrivenText } from '../queues/queue-texts.ts'

type RedriveFlags = DeadFilter & { readonly dryRun?: boolean }

export function redrive(group: Command): void {
  const examples = ['emails', "emails --reason 'timed out' --dry-run"]
  filterOptions(
    queueCommand(group, 'redrive', 'retry the dead jobs, each with all its attempts', ...examples),
    'dead jobs',
  )
    .addOption(new Option('--append').hideHelp())
    .option('--dry-run', 'count the jobs by their reasons, and change nothing')
    .action(
      onQueue<RedriveFlags>(async (session, groupId, flags) => {
        const filter = filterIn(flags)
        if (flags.dryRun) {
          const counts = await countByReason(session, groupId, filter)
          return session.print(
            counts,
            () =>
              `${reasonsText(counts)}\n\nnothing was changed; without --dry-run they are redriven, unless their ids are taken`,
          )
        }
        const sums = await takeDead(session, groupId, { filter })
        const { stalled: _, next: __, ...counts } = sums
        session.print(counts, () => redrivenText(groupId, sums))
      }),
    )
}
