import { type Command, Option } from 'commander'
import { printable } from '../../../shared/base/printable.ts'
import { keyed } from '../../../shared/protocol/rest/client/keyed-request.ts'
import type { LimitsBody } from '../../../shared/protocol/rest/queue-limit-schemas.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { typedName, wholeNumber } from '../arguments.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'

type LimitFlags = Omit<LimitsBody, 'isPinned'> & { readonly pin?: true; readonly unpin?: true }

export function limitOptions(command: Command): Command {
  return command
    .option('--rate <jobs/time>', "rate limit for all workers together, such as 100/1m or 5/s; '' removes it")
    .option(
      '--burst <n>',
      'how many jobs of the rate may begin at once (default: as many as the rate allows in 100 ms)',
      wholeNumber,
    )
    .option(
      '--max-running <n>',
      'global concurrency: the most jobs that run at a time; 0 removes the limit',
      wholeNumber,
    )
    .option('--max-running-per-key <n>', 'the same for the jobs with one key', wholeNumber)
    .option('--rate-per-key <jobs/time>', "in a direct queue: rate limit for each key; '' removes it")
    .option(
      '--max-jobs-per-key <n>',
      'in a direct queue: the maximum number of unfinished jobs with one key; 0 removes the limit',
      wholeNumber,
    )
}

export function limitsIn(flags: LimitsBody): LimitsBody {
  const { rate, burst, maxRunning, maxRunningPerKey, ratePerKey, maxJobsPerKey } = flags
  return { rate, burst, maxRunning, maxRunningPerKey, ratePerKey, maxJobsPerKey } as LimitsBody
}

export function limitCommand(group: Command): void {
  const command = queueCommand(
    group,
    'limit',
    'change the rate limit and the concurrency limits of a queue',
    'crm --rate 10/1m',
    'crm --unpin',
  )
  limitOptions(command)
    .option(
      '--pin',
      'keep all its limits when an application calls createQueue with others (default when a limit is set)',
    )
    .addOption(new Option('--unpin', 'let the next createQueue set them again').conflicts('pin'))
    .action(
      onQueue<LimitFlags>(async ({ client, print }, groupId, flags) => {
        const limits = limitsIn(flags)
        const isChanged = Object.values(limits).some(limit => limit !== undefined)
        // Otherwise the next start of an application would undo them.
        const body = { ...limits, isPinned: flags.unpin ? false : flags.pin || isChanged || undefined }
        if (Object.values(body).every(value => value === undefined))
          command.error(
            'error: give a limit, such as --rate 10/1m, or --pin or --unpin. dmq queue describe shows the present ones',
          )
        const { body: answer } = await client.exchange(
          keyed(requestOf(routes.limitQueue, { params: { groupId }, body })),
        )
        const lasting = answer.isPinned
          ? 'They are pinned, so createQueue leaves them alone until --unpin'
          : 'An application that calls createQueue with other limits sets those; --pin prevents that'
        print(
          answer,
          () =>
            `the limits of ${printable(typedName(command))} are ${isChanged ? 'set' : 'unchanged'}. ${lasting}`,
        )
      }),
    )
}
