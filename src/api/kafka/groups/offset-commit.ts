import type { CommittedOffset, TopicPartition } from '../../../groups/offsets.ts'
import { offsetCommit } from '../../../protocol/kafka/apis/offset-commit.ts'
import { handler } from '../handler.ts'
import { commitTopics } from './committed-topics.ts'
import { groupCodeOf } from './group-refusal.ts'

export const handleOffsetCommit = handler(offsetCommit, async ({ broker, groups }, request) => {
  const { groupId, memberId, groupInstanceId: instanceId, generationId: generation } = request
  const commit = async (offsets: readonly (TopicPartition & CommittedOffset)[]): Promise<number> => {
    const shard = await groups.shardOf(groupId)
    if (typeof shard === 'string') return groupCodeOf(shard)
    return groupCodeOf(await shard.commit(groupId, { memberId, instanceId, generation }, offsets))
  }
  const topics = await commitTopics(broker, request.topics, commit, request.retentionTimeMs)
  return { throttleTimeMs: 0, topics }
})
