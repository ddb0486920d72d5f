import { onGroup } from 'dmq-wire/security/acl'
import { offsetCommit } from '../../../shared/protocol/kafka/apis/offset-commit.ts'
import { handler } from '../handler.ts'
import { checkOffsets, commitGuard } from './committed-topics.ts'
import { commitCodeOf } from './group-refusal.ts'

const KNOWS_MISSING_GROUPS_FROM = 9

const guard = commitGuard<typeof offsetCommit>(({ groupId }) => [onGroup('READ', groupId)])

export const handleOffsetCommit = handler(
  offsetCommit,
  guard,
  async ({ broker, groups }, request, { version }) => {
    const { groupId, memberId, groupInstanceId: instanceId, generationId: generation } = request
    const { offsets, answer } = checkOffsets(broker, request.topics, request.retentionTimeMs)
    const shard = await groups.shardOf(groupId)
    const error =
      typeof shard === 'string'
        ? shard
        : await shard.commit(groupId, { memberId, instanceId, generation }, offsets)
    // ILLEGAL_GENERATION would make the client join a share group.
    const isShareGroup = typeof shard !== 'string' && shard.shares.group(groupId) !== undefined
    return {
      throttleTimeMs: 0,
      topics: answer(commitCodeOf(error, isShareGroup || version >= KNOWS_MISSING_GROUPS_FROM)),
    }
  },
)
