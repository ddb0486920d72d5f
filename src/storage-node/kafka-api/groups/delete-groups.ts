import { onGroup } from 'dmq-wire/security/acl'
import { hasSubscription } from '../../../shared/metadata/subscriptions.ts'
import { deleteGroups } from '../../../shared/protocol/kafka/apis/delete-groups.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { GroupCoordinator } from '../../coordinators/groups/group-coordinator.ts'
import { handler } from '../handler.ts'
import { groupCodeOf } from './group-refusal.ts'

export const handleDeleteGroups = handler(
  deleteGroups,
  { each: 'groupsNames', need: groupId => onGroup('DELETE', groupId), answeredIn: 'results' },
  async ({ groups, broker }, { groupsNames }) => ({
    throttleTimeMs: 0,
    results: await Promise.all(
      groupsNames.map(async groupId => ({
        groupId,
        // Its cursor would stay, unseen, and keep the retention of its topic waiting. `dmq queue delete` ends both.
        errorCode: hasSubscription(broker.clusterView.image, groupId)
          ? KAFKA_ERRORS.NON_EMPTY_GROUP
          : await deleted(groups, groupId),
      })),
    ),
  }),
)

async function deleted(groups: GroupCoordinator, groupId: string): Promise<number> {
  const shard = await groups.shardOf(groupId)
  if (typeof shard === 'string') return groupCodeOf(shard)
  const shared = shard.shares.group(groupId)
  if (shared !== undefined)
    return shared.state === 'Empty'
      ? groupCodeOf(await shard.shares.delete(groupId))
      : KAFKA_ERRORS.NON_EMPTY_GROUP
  const kept = shard.group(groupId)
  if (kept === undefined) return KAFKA_ERRORS.GROUP_ID_NOT_FOUND
  if (kept.group.state !== 'Empty') return KAFKA_ERRORS.NON_EMPTY_GROUP
  return groupCodeOf(await shard.delete(groupId))
}
