import { type Command, Option } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import { keyInRequest } from 'dmq-wire/rest/key-in-request'
import { KEY_ORDERS, type KeysAsked, type KeyView, type SetKeyBody } from 'dmq-wire/rest/key-schemas'
import {
  KEY_SETTING_FLAGS,
  KEY_SETTINGS,
  keySettingsText,
  keyStopText,
  NO_KEYS,
} from 'dmq-wire/rest/texts/key-text'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { wholeNumber } from '../arguments.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import { age, cell, ID_LENGTH } from '../queues/queue-texts.ts'
import { table } from '../table.ts'

const REASON_LENGTH = 120

type SetFlags = Omit<SetKeyBody, 'isPaused' | 'resets'> & {
  readonly pause?: true
  readonly resume?: true
  readonly reset?: boolean
  unset?: string[]
}

export function keyCommands(group: Command): void {
  queueCommand(
    group,
    'keys',
    'list the keys of a queue, with their jobs by state and their last failures',
    'webhooks',
    'webhooks --by failures',
    'webhooks --search bakery',
    'webhooks --key acme',
  )
    .addOption(
      new Option(
        '--by <order>',
        'failures: by their retrying and dead jobs; full: the keys whose sends are refused; settings: those that are paused or held, or have their own settings (default: largest)',
      ).choices(KEY_ORDERS),
    )
    .addOption(new Option('--key <key>', 'only this key').conflicts(['by', 'search']))
    .option('--search <text>', 'only the keys with this text')
    .option('-n, --limit <n>', 'the most keys to list (default: 20)', wholeNumber)
    .action(
      onQueue<KeysAsked>(async ({ client, print }, groupId, { key, by, search, limit }) => {
        const list = await client.call(routes.listKeys, {
          params: { groupId },
          query: { ...keyInRequest(key), by, search, limit },
        })
        const more = list.total - list.keys.length
        const none = search === undefined ? NO_KEYS[by ?? 'largest'] : 'no key matches'
        print(list, () =>
          [
            list.total === 0 ? none : keysText(list.keys),
            more > 0 && `and ${counted(more, 'more key')}`,
            list.unsearched &&
              `not searched: ${counted(list.unsearched, 'key')}. Run it again, or give the whole key with --key`,
          ]
            .filter(Boolean)
            .join('\n\n'),
        )
      }),
    )

  queueCommand(
    group,
    'set-key',
    'pause or resume one key of a queue, or give it its own weight or limits',
    'webhooks --key acme --pause',
    'webhooks --key acme --weight 3 --rate 50/s',
    'webhooks --key acme --resume --reset',
  )
    .requiredOption('--key <key>', 'as its jobs have it')
    .option('--pause', 'none of its jobs begins; running ones finish, and sends are still accepted')
    .addOption(new Option('--resume', 'end its pause, or the hold of a handler').conflicts('pause'))
    .option(
      '--weight <n>',
      'in a fair queue, keys share the slots in proportion to their weights (default: 1)',
      wholeNumber,
    )
    .option(
      '--max-running <n>',
      "in the place of the queue's --max-running-per-key; 0: no limit",
      wholeNumber,
    )
    .option('--rate <jobs/time>', "in the place of the queue's --rate-per-key; '': no limit")
    .option('--max-jobs <n>', "in the place of the queue's --max-jobs-per-key; 0: no limit", wholeNumber)
    .option('--reset', 'drop its earlier weight and limits')
    .addOption(
      new Option('--unset <settings...>', 'drop only these')
        .choices(Object.values(KEY_SETTING_FLAGS))
        .conflicts('reset'),
    )
    .action(
      onQueue<SetFlags>(async ({ client, print }, groupId, flags, command) => {
        const { key, weight, maxRunning, rate, maxJobs, reset, unset } = flags
        const resets =
          unset === undefined ? reset : KEY_SETTINGS.filter(name => unset.includes(KEY_SETTING_FLAGS[name]))
        const changes = {
          isPaused: flags.resume ? false : flags.pause,
          weight,
          maxRunning,
          rate,
          maxJobs,
          resets,
        }
        if (Object.values(changes).every(value => value === undefined))
          command.error(
            'error: give --pause, --resume, --reset, a weight or a limit. dmq queue keys shows the present ones',
          )
        const view = await client.call(routes.setKey, { params: { groupId }, body: { key, ...changes } })
        if (view.warning !== undefined) process.stderr.write(`warning: ${view.warning}\n`)
        print(view, () => keysText([view]))
      }),
    )
}

function keysText(keys: readonly KeyView[]): string {
  const hasUnread = keys.some(({ unread }) => unread !== undefined)
  return table(
    [
      'KEY',
      'SCHEDULED',
      'AVAILABLE',
      'RUNNING',
      'RETRYING',
      'BLOCKED',
      ...(hasUnread ? ['UNREAD'] : []),
      'DEAD',
      'OLDEST',
      'STATE',
      'SETTINGS',
      'LAST FAILURE',
    ],
    keys.map(one => [
      cell(one.key, ID_LENGTH) ?? (one.isShown ? '(no key)' : '(not shown)'),
      one.scheduled,
      one.available,
      one.running,
      one.retrying,
      one.blocked,
      ...(hasUnread ? [one.unread ?? 0] : []),
      one.dead ?? null,
      age(one.oldestMs),
      keyStopText(one),
      keySettingsText(one.settings) || null,
      cell(one.lastFailure?.reason, REASON_LENGTH),
    ]),
  )
}
