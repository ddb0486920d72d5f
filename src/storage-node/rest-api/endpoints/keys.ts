import { commandLine } from 'dmq-wire/base/command-line'
import { DmqError } from 'dmq-wire/base/errors'
import type { KeyView } from 'dmq-wire/rest/key-schemas'
import { groupIn } from 'dmq-wire/rest/named-path'
import { onTopic } from 'dmq-wire/security/acl'
import { checkOwnConfig } from '../../../shared/metadata/own-config.ts'
import { LIMIT_CONFIGS } from '../../../shared/metadata/queue-limits.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { statusesNotServed } from '../../jobs/views/faults.ts'
import { storageEndpoint } from '../context.ts'
import { requirePermissions } from '../queues/acknowledge.ts'
import { requireLog } from '../queues/queue-log.ts'

const SEARCH_MS = 5_000

/** For an operator who may not read the schedule: the reason of a failure may quote its job. */
function withoutReason({ lastFailure: _, heldBy: __, ...view }: KeyView): KeyView {
  return view
}

export const handleListKeys = storageEndpoint(routes.listKeysAtStorage, async (context, call) => {
  const { caller } = call
  const schedule = requireLog(context, groupIn(call))
  const { name: _, ...asked } = call.query
  const access = context.security.accessOf(caller)
  const reading = onTopic('READ', schedule.name)
  if (asked.search !== undefined) requirePermissions(context, caller, [reading])
  const end = context.clock.monotonic() + SEARCH_MS
  let list = await context.jobs.leaders.ask('listKeys', schedule, { asked })
  for (
    let left = Number.POSITIVE_INFINITY;
    list !== UNKNOWN && (list.unsearched ?? left) < left && context.clock.monotonic() < end;
  ) {
    left = list.unsearched!
    list = await context.jobs.leaders.ask('listKeys', schedule, { asked })
  }
  if (list === UNKNOWN) throw statusesNotServed(schedule)
  if (access.sees(reading)) return list
  const hidden = asked.key === undefined && { key: null, isShown: false }
  return { ...list, keys: list.keys.map(one => ({ ...withoutReason(one), ...hidden })) }
})

export const handleSetKey = storageEndpoint(routes.setKeyAtStorage, async (context, call) => {
  const { body } = call
  const queue = groupIn(call)
  const schedule = requireLog(context, queue)
  const rate = checkOwnConfig('group', LIMIT_CONFIGS.ratePerKey, body.rate ?? '', undefined, undefined)
  if ('fault' in rate)
    throw new DmqError('INVALID_REQUEST', rate.fault.replace(LIMIT_CONFIGS.ratePerKey, 'rate'))
  if ((body.maxRunning ?? 1) !== 1 && shareRulesOf(context.node.image.cluster, queue).isOrdered)
    throw new DmqError(
      'INVALID_REQUEST',
      `maxRunning is ${body.maxRunning}, and order by key runs one job of a key at a time. Leave it out`,
    )
  const checked = body.rate === undefined ? body : { ...body, rate: rate.value ?? '' }
  const view = await context.jobs.leaders.ask('setKey', schedule, { body: checked })
  if (view === UNKNOWN) throw statusesNotServed(schedule, 'COMMIT_TIMEOUT')
  const isIgnored = (body.weight ?? 1) !== 1 && !shareRulesOf(context.node.image.cluster, queue).isFair
  const warning = `the weight is stored, and has no effect until the queue is fair: ${commandLine('queue create', [queue], { '--fair': true })}`
  const mayRead = context.security.accessOf(call.caller).sees(onTopic('READ', schedule.name))
  if (view !== 'noRoom') return { ...(mayRead ? view : withoutReason(view)), ...(isIgnored && { warning }) }
  throw new DmqError(
    'SCHEDULE_FULL',
    `the leader of ${schedule.name} has no room for another key. Let workers catch up, or raise its --memory`,
  )
})
