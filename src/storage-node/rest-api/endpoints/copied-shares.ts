import { DmqError } from 'dmq-wire/base/errors'
import { queueLogNameOf } from 'dmq-wire/base/queue-log-name'
import { onGroup, onTopic } from 'dmq-wire/security/acl'
import type { Image } from '../../../shared/metadata/image.ts'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import { COPY_OF } from '../../../shared/metadata/topic-config.ts'
import type { CopiedShare, CopiedSharesAnswer } from '../../../shared/protocol/rest/copy-schemas.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { refusal } from '../../../shared/rest/rights/judge.ts'
import type { ShareReset } from '../../coordinators/groups/share/share-groups.ts'
import { rangeOf } from '../../shares/copied-jobs.ts'
import { UNFINISHED_MAX } from '../../shares/share-partition.ts'
import { storageEndpoint } from '../context.ts'

/** A topic that is being copied delivers nothing. So the state that is replaced here can never be ahead of the source's. */
export const handleCopyShares = storageEndpoint(
  routes.copyShares,
  async (context, { body: { groupId, partitions, creates }, caller }): Promise<CopiedSharesAnswer> => {
    const access = context.security.accessOf(caller)
    const topics = Array.from(new Set(partitions.map(({ topic }) => topic)), topic => onTopic('READ', topic))
    const lacking = [onGroup('READ', groupId), ...topics].find(need => !access.may(need))
    if (lacking !== undefined) throw refusal(caller, lacking)

    const groups = context.coordinators.groups
    if (groups.partitionOf('') === undefined) await groups.createTopic()
    const shard = await groups.shardOf(groupId)
    if (typeof shard === 'string') return { outcome: 'notHere' }
    const fault = shard.shares.creationFault(groupId)
    if (fault === 'UNSUPPORTED_VERSION') return { outcome: 'unsupported' }
    if (fault !== null) throw notCreated(groupId, fault)
    const group = shard.shares.group(groupId)
    if (group?.state === 'Stable') return { outcome: 'withMembers' }
    if (groups.shareStore.isFull && partitions.some(({ jobs }) => jobs.length > 0))
      throw new DmqError(
        'COORDINATOR_NOT_AVAILABLE',
        `the coordinator of ${groupId} has no memory for more unfinished jobs; raise its --memory`,
      )

    const { image } = context.node
    const log = hasSubscription(image, groupId) ? image.topic(queueLogNameOf(groupId)) : undefined
    if (log !== undefined && !log.config[COPY_OF])
      return { outcome: 'set', readsOthers: true, isLiveQueue: true }
    const resets = partitions.map(share => resetOf(image, share))
    // A range of a few bytes becomes megabytes.
    const jobs = partitions.flatMap(share => share.jobs).reduce((sum, { count }) => sum + count, 0)
    if (jobs > UNFINISHED_MAX)
      throw new DmqError('INVALID_REQUEST', `the request has ${jobs} jobs; the limit is ${UNFINISHED_MAX}`)
    const isLive = (topicId: string): boolean => !image.topicById(topicId)?.config[COPY_OF]
    const readsOthers = group?.shares.values().some(({ key }) => isLive(key.topicId)) === true
    const error = await (resets.length === 0 && !creates
      ? shard.shares.committed()
      : shard.shares.reset(groupId, resets))
    return error === null ? { outcome: 'set', readsOthers } : { outcome: 'notHere' }
  },
)

function notCreated(groupId: string, fault: 'GROUP_ID_NOT_FOUND' | 'POLICY_VIOLATION'): DmqError {
  const why =
    fault === 'GROUP_ID_NOT_FOUND'
      ? 'a consumer group has its id. Delete that one, or leave this one out with --group'
      : 'its coordinator has no memory for more groups'
  return new DmqError('INVALID_REQUEST', `the share group ${groupId} cannot be created: ${why}`)
}

function resetOf(
  image: Image,
  { topic: name, partition, next, jobs, removed = [], heldUntil = 0 }: CopiedShare,
): ShareReset {
  const topic = image.topic(name)
  const row = topic?.rows[partition]
  // This node may not know it yet.
  if (topic === undefined || row === undefined)
    throw new DmqError('COORDINATOR_NOT_AVAILABLE', `the coordinator does not know ${name}-${partition}`)
  if (!topic.config[COPY_OF]) throw new DmqError('NO_COPY', `${name} is not a copy, or has been promoted`)

  const refused = (why: string): DmqError =>
    new DmqError('INVALID_REQUEST', `the jobs of ${name}-${partition} are refused: ${why}`)
  let end = 0
  for (const { first, count } of jobs) {
    if (first < end) throw refused(`offset ${first} comes after ${end - 1}; ranges must ascend`)
    end = first + count
  }
  if (end > next)
    throw refused(`they reach offset ${end - 1}, and the group has met only those before ${next}`)
  if (removed.some((offset, i) => offset < next || offset <= (removed[i - 1] ?? -1)))
    throw refused(`the removed offsets must ascend from ${next} on`)
  return {
    removed,
    heldUntil,
    topicId: topic.id,
    partition,
    next,
    leaderEpoch: image.partition(row).leaderEpoch,
    ranges: jobs.map(rangeOf),
  }
}
