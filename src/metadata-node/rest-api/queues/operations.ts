import { DmqError } from 'dmq-wire/base/errors'
import { stateOfPurge, sumOfPurged } from 'dmq-wire/rest/bulk-counts'
import type { ChangedJobs, Purged } from 'dmq-wire/rest/bulk-schemas'
import { awaitFlow } from 'dmq-wire/rest/client/await-flow'
import { groupIn } from 'dmq-wire/rest/named-path'
import type { AwaitedChange } from 'dmq-wire/rest/pending-schemas'
import { NOTHING_REDRIVEN } from 'dmq-wire/rest/queue-counts'
import { requestOf } from 'dmq-wire/rest/request'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { changeQueueConfig } from './group-config.ts'
import { askAbout, queueOf } from './views.ts'

function pausing(route: typeof routes.pauseQueue, isPaused: boolean) {
  return metadataEndpoint(route, async (context, call) => {
    const name = groupIn(call)
    const { heldUntil } = await queueOf(context, name)
    const config = { 'dmq.share.paused': isPaused ? 'true' : null }
    await changeQueueConfig(context, name, config, writeOf(context, { ...call, query: {} }))
    if (!isPaused && heldUntil != null)
      await askAbout(context, name, requestOf(routes.resumeCoordinatedQueue, { params: { groupId: name } }))
    return { isPaused }
  })
}

export const handlePauseQueue = pausing(routes.pauseQueue, true)
export const handleResumeQueue = pausing(routes.resumeQueue, false)

/** One step of `change-jobs`, in the words of dead letters. */
export const handleRedriveQueue = metadataEndpoint(routes.redriveQueue, async (context, call) => {
  const groupId = groupIn(call)
  const { filter, drop = false, next } = call.body
  const body = {
    action: drop ? 'remove' : 'retry',
    state: 'dead',
    ...(filter && { filter }),
    ...(next?.statuses && { after: next.statuses }),
  } as const
  const done = await askAbout(
    context,
    groupId,
    requestOf(routes.changeJobsAtStorage, { params: { groupId }, body }),
    call.caller,
  )
  return {
    ...NOTHING_REDRIVEN,
    [drop ? 'dropped' : 'reopened']: done.changed,
    ...(done.cancelled && { cancelled: done.cancelled }),
    ...(done.staysDead && { idTaken: done.staysDead.idTaken }),
    ...(done.pending && { pending: done.pending }),
    next:
      done.next === null
        ? null
        : { node: groupId.slice(0, 100), letterTopicId: '-', ends: [], statuses: done.next },
  }
})

/** All steps of `change-jobs` in one request. */
export const handlePurgeQueue = metadataEndpoint(routes.purgeQueue, async (context, call) => {
  const groupId = groupIn(call)
  const { state, dead, dryRun = false } = call.body
  if (state !== undefined && dead === true) throw new DmqError('INVALID_REQUEST', 'give either state or dead')
  const asked = { action: 'purge', state: stateOfPurge(dead === true ? 'dead' : state), dryRun } as const
  const steps: Purged[] = []
  for (let after: string | null | undefined; after !== null;) {
    const body = { ...asked, ...(after !== undefined && { after }) }
    const done: ChangedJobs = await askAbout(
      context,
      groupId,
      requestOf(routes.changeJobsAtStorage, { params: { groupId }, body }),
      call.caller,
    )
    steps.push(done.counts!)
    after = done.next
    const ask = (awaited: { readonly awaited: AwaitedChange }) =>
      askAbout(context, groupId, requestOf(routes.awaitFlowAtStorage, { params: { groupId }, body: awaited }))
    await awaitFlow(done.pending, ask, 0, { now: () => context.clock.monotonic() }).catch(({ message }) =>
      Promise.reject(new DmqError('COMMIT_TIMEOUT', message)),
    )
  }
  return steps.reduce(sumOfPurged)
})
