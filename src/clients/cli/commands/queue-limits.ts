import { type Command, Option } from 'commander'
import { printable } from 'dmq-wire/base/printable'
import { keyed } from 'dmq-wire/rest/client/keyed-request'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { typedName } from '../arguments.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import { addSettingFlags } from '../queues/setting-flags.ts'

type LimitFlags = { readonly pin?: true; readonly unpin?: true }

export function limitCommand(group: Command): void {
  const command = queueCommand(
    group,
    'limit',
    'change the rate limit and the concurrency limits of a queue',
    'crm --rate 10/1m',
    'crm --unpin',
  )
  const givenLimits = addSettingFlags(command, 'isLimit')
  command
    .option(
      '--pin',
      'keep all its limits when an application calls createQueue with others (default when a limit is set)',
    )
    .addOption(new Option('--unpin', 'let the next createQueue set them again').conflicts('pin'))
    .action(
      onQueue<LimitFlags>(async ({ client, print }, groupId, flags) => {
        const limits = givenLimits()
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
