import { scheduleNameOf } from '../../../shared/metadata/schedule-topic.ts'
import { nameIn } from '../../../shared/protocol/rest/named-path.ts'
import { NOTHING_REDRIVEN } from '../../../shared/protocol/rest/queue-counts.ts'
import type { CoordinatedPurgeBody } from '../../../shared/protocol/rest/queue-schemas.ts'
import { requestOf } from '../../../shared/protocol/rest/request.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { onTopic } from '../../../shared/security/acl.ts'
import { askAll } from '../../node/storage-requests.ts'
import { metadataEndpoint } from '../context.ts'
import { writeOf } from '../write.ts'
import { onJobs, requireAll } from './rights.ts'
import { askAbout, queueOf } from './views.ts'

function pausing(route: typeof routes.pauseQueue, isPaused: boolean) {
  return metadataEndpoint(route, async (context, call) => {
    const { proposer } = context.controller.duties
    const name = nameIn(call.params.groupId, call.query)
    await queueOf(context, name)
    const config = { 'dmq.share.paused': isPaused ? 'true' : null }
    await proposer.submit(writeOf(context, { ...call, query: {} }), () => ({
      type: 'ChangeOwnConfigCommand',
      kind: 'group',
      name,
      config,
    }))
    // Whoever has paused a queue counts on it that no job begins after the answer.
    const body = { version: context.metadata.image.version }
    await askAll(context, requestOf(routes.openQueue, { params: { groupId: name }, body }))
    return { isPaused }
  })
}

export const handlePauseQueue = pausing(routes.pauseQueue, true)
export const handleResumeQueue = pausing(routes.resumeQueue, false)

export const handleRedriveQueue = metadataEndpoint(routes.redriveQueue, async (context, call) => {
  const groupId = nameIn(call.params.groupId, call.query)
  const { topics, letterTopic } = await queueOf(context, groupId)
  if (letterTopic === null) return NOTHING_REDRIVEN
  const access = context.security.accessOf(call.caller)
  requireAll(access, [
    ...[...topics, letterTopic].map(topic => onJobs(access, 'READ', topic)),
    // Every reader of the topic sees these records, so here an operator needs the right too.
    ...(call.body.append === true ? topics.map(topic => onTopic('WRITE', topic)) : []),
  ])
  const body = { ...call.body, topics, letterTopic }
  return askAbout(context, groupId, requestOf(routes.redriveCoordinatedQueue, { params: { groupId }, body }))
})

export const handlePurgeQueue = metadataEndpoint(routes.purgeQueue, async (context, call) => {
  const groupId = nameIn(call.params.groupId, call.query)
  const { topics, lag, letterTopic, dead, schedule } = await queueOf(context, groupId)
  const access = context.security.accessOf(call.caller)
  async function purge(body: CoordinatedPurgeBody): Promise<void> {
    if (call.body.dryRun === true) return
    await askAbout(context, groupId, requestOf(routes.purgeCoordinatedQueue, { params: { groupId }, body }))
  }

  if (call.body.dead === true) {
    if (letterTopic !== null) {
      requireAll(access, [onJobs(access, 'READ', letterTopic)])
      await purge({ letterTopic })
    }
    return { jobs: 0, scheduled: 0, dead: dead ?? 0 }
  }
  // The schedule of a topic with another name is for all who read that topic.
  const own = schedule?.topic === scheduleNameOf(groupId) ? schedule : null
  requireAll(access, [
    ...topics.map(topic => onJobs(access, 'READ', topic)),
    ...(own === null ? [] : [onJobs(access, 'WRITE', own.topic)]),
  ])
  await purge(own === null ? {} : { scheduleTopic: own.topic })
  return { jobs: lag, scheduled: own?.count ?? 0, dead: 0 }
})
