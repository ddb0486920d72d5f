import { randomUUID } from 'node:crypto'
import { type Command, InvalidArgumentError } from 'commander'
import { counted } from 'dmq-wire/base/counted'
import type { ReplayBody } from 'dmq-wire/rest/queue-schemas'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { onQueue, queueCommand } from '../queues/queue-access.ts'
import { UNCHANGED } from '../queues/queue-texts.ts'

type ReplayFlags = Pick<ReplayBody, 'from' | 'to'> & { readonly yes?: boolean }

const PLACES =
  'a time ago such as 2h, a time in ISO 8601, a date (its midnight in UTC), or offsets by partition such as 0:17,1:5'

export function replay(group: Command): void {
  queueCommand(
    group,
    'replay',
    'make new jobs of events that a queue has read before, with --yes. No other queue runs them',
    'search --from 2h --yes',
    'search --from 2026-12-24 --to 2026-12-25 --yes',
    'search --from 2026-12-24T18:00:00Z --to 2026-12-24T19:00:00Z --yes',
    'search --from 0:17 --to 0:18 --yes',
  )
    .requiredOption('--from <place>', `the first event: earliest, ${PLACES}`, placeIn)
    .option('--to <place>', 'the first event that is left out (default: the first that is unread)', placeIn)
    .option('--yes', 'do it')
    .action(
      onQueue<ReplayFlags>(async ({ client, print }, groupId, { from, to, yes = false }) => {
        const body = { from, to, dryRun: !yes, requestId: randomUUID() }
        const request = requestOf(routes.replayQueue, { params: { groupId }, body })
        const { events, beforeTo } = (await client.exchange({ ...request, isIdempotent: true })).body
        const late = `. ${events - beforeTo} of them lie at or behind the first event of a later time, and run only if their timestamps are in the range`
        const what = `up to ${counted(events, 'event')} ${yes ? 'will' : 'would'} run again${beforeTo < events ? late : ''}`
        print({ events, beforeTo, isDone: yes }, () => (yes ? what : `${what}\n\n${UNCHANGED}`))
      }),
    )
}

function placeIn(text: string): ReplayBody['from'] {
  if (!/^\s*\d+\s*[:=]/.test(text)) return text
  const pairs = text.split(',').map(pair => /^\s*(\d{1,7})\s*[:=]\s*(\d{1,15})\s*$/.exec(pair))
  if (pairs.includes(null)) throw new InvalidArgumentError(`Expected ${PLACES}.`)
  return Object.fromEntries(pairs.map(pair => [Number(pair![1]), Number(pair![2])]))
}
