import { parseDelay, parseDueTime } from 'dmq-wire/base/due-time'
import { idRuleOf } from 'dmq-wire/rest/id-rule'
import type { ChangeError, ChangeOf, ChangeResult } from 'dmq-wire/rest/job-change-schemas'
import type { UniqueJob, UniqueResult } from 'dmq-wire/rest/schedule-schemas'
import { STATUS_LIMITS } from 'dmq-wire/rest/status-limits'
import { produce } from '../../../shared/protocol/kafka/apis/produce.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { idHash } from '../../jobs/log/id-hash.ts'
import { served } from '../../jobs/views/faults.ts'
import { storageEndpoint } from '../context.ts'
import { queueOfLog } from '../queues/own-job.ts'
import { requireLog } from '../queues/queue-log.ts'
import { refuseIfForQueue, schemaFaultsOf } from '../queues/sends.ts'
import { nameLeader } from './leader-hint.ts'
import { awaitQuota } from './quota.ts'
import { scheduleOf } from './schedules.ts'

export const handleSendUniqueJobs = storageEndpoint(routes.sendUniqueJobs, async (context, call) => {
  const { node, jobs } = context
  const schedule = scheduleOf(context, call.params.topic)
  refuseIfForQueue(context, call, schedule.name)
  const queue = queueOfLog(schedule, call.body.queue)
  const log = requireLog(context, queue)
  const client = context.client.as(call.caller)
  await awaitQuota(client, produce, call, brokerId => brokerId === node.brokerId)
  client.countProduced(call.rawBody?.length ?? 0)

  const checked = call.body.jobs.map(changeOf)
  const changes = checked.filter(one => 'add' in one)
  const faults = (await schemaFaultsOf(context, queue, changes)) ?? {}
  const all: ChangeResult[] = []
  // One commit may take only some of them.
  while (all.length < changes.length) {
    const from = all.length
    const sendIds = call.body.jobs.map(({ sendId }) => sendId ?? jobs.leaders.newCall())
    const body = {
      changes: changes.slice(from),
      client: { id: idHash(Buffer.from(`${from} ${sendIds}`)).join(), request: 1 },
    }
    const own = Object.fromEntries(Object.entries(faults).map(([i, fault]) => [Number(i) - from, fault]))
    all.push(
      ...(await served(log, jobs.leaders.change(log, { body, faults: own }), 'COMMIT_TIMEOUT')).results,
    )
  }
  const next = all.values()
  const results = checked.map((one): UniqueResult => {
    const { error, duplicateOf } = 'add' in one ? next.next().value! : { error: one, duplicateOf: undefined }
    return error === undefined ? { isDuplicate: duplicateOf !== undefined } : { error }
  })
  nameLeader(context, call, log)
  return { results }
})

function changeOf({
  id,
  key,
  value,
  headers,
  unique,
  delayMs,
  deliverAt,
}: UniqueJob): { readonly add: ChangeOf<'add'> } | ChangeError {
  const rule = idRuleOf({ id, unique: `${unique}` })
  if (!rule.ok) return { code: 'INVALID_REQUEST', message: rule.error }
  if (id.length > STATUS_LIMITS.idLength)
    return {
      code: 'INVALID_REQUEST',
      message: `the id has ${id.length} characters, and may have ${STATUS_LIMITS.idLength}`,
    }
  if (delayMs !== undefined && deliverAt !== undefined)
    return { code: 'INVALID_REQUEST', message: 'give either deliverAt or delayMs' }
  const time = deliverAt === undefined ? parseDelay(`${delayMs ?? 0}`) : parseDueTime(deliverAt)
  if (!time.ok) return { code: 'INVALID_REQUEST', message: time.error }
  const due = deliverAt === undefined ? { delayMs: time.value } : { deliverAt: time.value }
  return { add: { id, key, value, headers, ...due, ...rule.value } as ChangeOf<'add'> }
}
