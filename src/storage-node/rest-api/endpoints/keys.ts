import { DmqError } from '../../../shared/base/errors.ts'
import { checkOwnConfig } from '../../../shared/metadata/own-config.ts'
import { LIMIT_CONFIGS } from '../../../shared/metadata/queue-limits.ts'
import { shareRulesOf } from '../../../shared/metadata/share-config.ts'
import type { Topic } from '../../../shared/metadata/topic.ts'
import { needsDirect } from '../../../shared/protocol/rest/flow-limits.ts'
import { nameIn } from '../../../shared/protocol/rest/named-path.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import { UNKNOWN } from '../../broker/peer-client.ts'
import { directScheduleOf } from '../../delivery/tracked/statuses-of.ts'
import { statusesNotServed } from '../../jobs/faults.ts'
import { type StorageContext, storageEndpoint } from '../context.ts'
import { requireStatuses } from '../queues/tracked-queue.ts'

/** `what` ends with its verb. */
function requireDirect(context: StorageContext, queue: string, what: string): Topic {
  requireStatuses(context, queue)
  const schedule = directScheduleOf(context.node.image, queue)
  if (schedule === null) throw new DmqError('INVALID_REQUEST', needsDirect(queue, what))
  return schedule
}

export const handleListKeys = storageEndpoint(
  routes.listKeysAtStorage,
  async (context, { params, query, caller }) => {
    const schedule = requireDirect(context, nameIn(params.groupId, query), 'counts by key need')
    const { name: _, ...asked } = query
    const list = await context.jobs.tracked.listKeys(schedule, asked)
    if (list === UNKNOWN) throw statusesNotServed(schedule, 'COORDINATOR_NOT_AVAILABLE')
    if (asked.key !== undefined || context.security.accessOf(caller).sees(onTopic('READ', schedule.name)))
      return list
    return { ...list, keys: list.keys.map(one => ({ ...one, key: null, isShown: false })) }
  },
)

export const handleSetKey = storageEndpoint(
  routes.setKeyAtStorage,
  async (context, { params, query, body }) => {
    const queue = nameIn(params.groupId, query)
    const schedule = requireDirect(context, queue, 'the settings of one key need')
    const rate = checkOwnConfig('group', LIMIT_CONFIGS.ratePerKey, body.rate ?? '', undefined, undefined)
    if ('fault' in rate)
      throw new DmqError('INVALID_REQUEST', rate.fault.replace(LIMIT_CONFIGS.ratePerKey, 'rate'))
    if ((body.maxRunning ?? 1) !== 1 && shareRulesOf(context.node.image.cluster, queue).isOrdered)
      throw new DmqError(
        'INVALID_REQUEST',
        `maxRunning is ${body.maxRunning}, and order by key runs one job of a key at a time. Leave it out`,
      )
    const checked = body.rate === undefined ? body : { ...body, rate: rate.value ?? '' }
    const view = await context.jobs.tracked.setKey(schedule, checked)
    if (view === UNKNOWN) throw statusesNotServed(schedule, 'COMMIT_TIMEOUT')
    if (view !== 'noRoom') return view
    throw new DmqError(
      'SCHEDULE_FULL',
      `the leader of ${schedule.name} has no room for another key. Let workers catch up, or raise its --memory`,
    )
  },
)
