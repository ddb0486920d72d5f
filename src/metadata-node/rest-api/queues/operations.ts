import { DmqError } from '../../../shared/base/errors.ts'
import { scheduleNameOf } from '../../../shared/metadata/schedule-topic.ts'
import {
  phasesToChange,
  previewOf,
  purgedOf,
  stateOfPurge,
  sumOfPurged,
} from '../../../shared/protocol/rest/bulk-counts.ts'
import type { Purged } from '../../../shared/protocol/rest/bulk-schemas.ts'
import type { Phase } from '../../../shared/protocol/rest/job-phases.ts'
import { PHASES_OF } from '../../../shared/protocol/rest/job-phases.ts'
import { groupIn } from '../../../shared/protocol/rest/named-path.ts'
import type { CoordinatedPurgeBody } from '../../../shared/protocol/rest/purge-schemas.ts'
import { NOTHING_REDRIVEN } from '../../../shared/protocol/rest/queue-counts.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { needsOfPurge, onJobs, requireAll } from '../../../shared/rest/rights/queue-needs.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { changeQueueConfig } from './group-config.ts'
import { askAbout, queueOf } from './views.ts'

function pausing(route: typeof routes.pauseQueue, isPaused: boolean) {
  return metadataEndpoint(route, async (context, call) => {
    const name = groupIn(call)
    const { topics, heldUntil } = await queueOf(context, name)
    const config = { 'dmq.share.paused': isPaused ? 'true' : null }
    await changeQueueConfig(context, name, config, writeOf(context, { ...call, query: {} }))
    if (!isPaused && heldUntil != null)
      await askAbout(
        context,
        name,
        requestOf(routes.resumeCoordinatedQueue, { params: { groupId: name }, body: { topics } }),
      )
    return { isPaused }
  })
}

export const handlePauseQueue = pausing(routes.pauseQueue, true)
export const handleResumeQueue = pausing(routes.resumeQueue, false)

export const handleRedriveQueue = metadataEndpoint(routes.redriveQueue, async (context, call) => {
  const groupId = groupIn(call)
  const { topics, letterTopic, dead } = await queueOf(context, groupId)
  if (letterTopic === null && dead === 0) return NOTHING_REDRIVEN
  const deadTopics = letterTopic === null ? topics : [letterTopic]
  const access = context.security.accessOf(call.caller)
  const { filter } = call.body
  requireAll(access, [
    ...[...topics, ...deadTopics].map(topic => onJobs(access, 'READ', topic)),
    // What a filter finds tells what the dead jobs have.
    ...(filter === undefined ? [] : deadTopics.map(topic => onTopic('READ', topic))),
    // Every reader of the topic sees these records, so here an operator needs the right too.
    ...(call.body.append === true ? topics.map(topic => onTopic('WRITE', topic)) : []),
  ])
  const body = { ...call.body, topics, letterTopic: letterTopic ?? '' }
  return askAbout(context, groupId, requestOf(routes.redriveCoordinatedQueue, { params: { groupId }, body }))
})

export const handlePurgeQueue = metadataEndpoint(routes.purgeQueue, async (context, call) => {
  const groupId = groupIn(call)
  const { state } = call.body
  if (state !== undefined && call.body.dead === true)
    throw new DmqError('INVALID_REQUEST', 'give either state or dead')
  const queue = await queueOf(context, groupId)
  const { topics, letterTopic, schedule } = queue
  const access = context.security.accessOf(call.caller)
  const phases = phasesToChange('purge', stateOfPurge(call.body.dead === true ? 'dead' : state))
  const scheduleTopic = schedule?.topic === scheduleNameOf(groupId) ? schedule.topic : null
  requireAll(access, needsOfPurge(access, { topics, letterTopic, scheduleTopic }, phases))
  if (call.body.dryRun === true) return purgedOf(previewOf(queue, 'purge', phases).tally, phases)
  const steps: (Purged | undefined)[] = []
  for (const asked of purgesOf(phases, letterTopic, scheduleTopic)) {
    const body = { ...asked, counts: true }
    steps.push(
      await askAbout(
        context,
        groupId,
        requestOf(routes.purgeCoordinatedQueue, { params: { groupId }, body }),
      ),
    )
  }
  return (steps as Purged[]).reduce(sumOfPurged)
})

/** Returns what the coordinator is asked. */
function purgesOf(
  phases: readonly Phase[],
  letterTopic: string | null,
  scheduleTopic: string | null,
): CoordinatedPurgeBody[] {
  const schedule = scheduleTopic === null ? {} : { scheduleTopic }
  if (phases === PHASES_OF.unfinished) return [schedule]
  return phases.flatMap((phase): CoordinatedPurgeBody[] => {
    if (phase === 'dead' && letterTopic !== null) return [{ letterTopic }]
    if (phase === 'blocked' && phases.includes('available')) return []
    return [{ state: phase === 'retrying' ? 'waiting' : phase, ...(phase === 'scheduled' && schedule) }]
  })
}
