import { onCluster, onGroup } from 'dmq-wire/security/acl'
import { subscribedTopicOf } from '../../../shared/metadata/subscriptions.ts'
import { listGroups } from '../../../shared/protocol/kafka/apis/list-groups.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'
import type { Guard } from '../rights.ts'

/** Without DESCRIBE on the cluster, the list has only the groups that the caller may describe. */
const guard: Guard<typeof listGroups> = async (request, { access, handle }) => {
  const answer = await handle(request)
  if (access.sees(onCluster('DESCRIBE'))) return answer
  return {
    ...answer,
    groups: answer.groups.filter(({ groupId }) => access.sees(onGroup('DESCRIBE', groupId))),
  }
}

export const handleListGroups = handler(
  listGroups,
  guard,
  async ({ groups, broker }, { statesFilter, typesFilter }) => {
    const shards = await groups.shards()
    if (shards === null)
      return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.COORDINATOR_LOAD_IN_PROGRESS, groups: [] }

    const isWanted = (filter: readonly string[], value: string): boolean =>
      filter.length === 0 || filter.some(each => each.trim().toLowerCase() === value.toLowerCase())
    // Whoever asks only for consumer groups gets the queues with a cursor among them. A backup asks for all, and needs them as what they are.
    const isAsConsumer = (groupId: string): boolean =>
      !isWanted(typesFilter, 'share') && subscribedTopicOf(broker.clusterView.image, groupId) !== undefined
    const all = shards.flatMap(shard => [
      ...Array.from(shard.groups, kept => {
        const { type: groupType, state: groupState, protocolType } = groups.view(kept)
        return { groupId: kept.id, protocolType, groupState, groupType }
      }),
      ...Array.from(shard.shares.groups, ({ id: groupId, state: groupState }) => ({
        groupId,
        groupState,
        ...(isAsConsumer(groupId)
          ? { protocolType: 'consumer', groupType: 'classic' }
          : { protocolType: 'share', groupType: 'share' }),
      })),
    ])

    const wanted = all.filter(
      ({ groupState, groupType }) => isWanted(statesFilter, groupState) && isWanted(typesFilter, groupType),
    )
    return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.NONE, groups: wanted }
  },
)
