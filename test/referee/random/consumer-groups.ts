import * as fc from 'fast-check'
import { KAFKA_ERRORS } from '../../../src/shared/protocol/kafka/error-codes.ts'
import { consumerGroupDescribe, consumerGroupHeartbeat, offsetCommit } from '../../harness/kafka/apis.ts'
import { beat, commitTopics, joining } from '../../harness/kafka/requests.ts'
import { kindOf, move, often, slip } from './sequence.ts'

type Owned = readonly { topicId: string; partitions: readonly number[] }[]

const [member, epochOffBy] = [fc.constantFrom('a', 'b', 'c'), slip(-1, 1)]
const topics = fc.constantFrom([0], [0, 1], [1])

export const CONSUMER_GROUP_SEQUENCES = kindOf(
  'groups by KIP-848',
  fc.oneof(
    often(move('join', { member, topics })),
    often(move('heartbeat', { member, epochOffBy, hasObeyed: fc.constantFrom(true, true, false) }), 8),
    move('subscribe', { member, topics }),
    move('leave', { member }),
    often(move('commit', { member, epochOffBy }), 2),
  ),
  async (stage, moves) => {
    const both = [await stage.topic('a', {}, 3), await stage.topic('b', {}, 2)]
    const groupId = stage.name('g')
    const members = new Map<string, { epoch: number; assigned: Owned }>()
    for (const one of moves) {
      const { epoch, assigned } = members.get(one.member) ?? { epoch: 2, assigned: [] }
      const told = Math.max(1, epoch + ('epochOffBy' in one ? one.epochOffBy : 0))
      if (one.do === 'commit') {
        const who = { groupId, memberId: one.member, generationId: told }
        await stage.ask('asked', offsetCommit, 9, { ...who, topics: commitTopics(both[0]!, 1) })
        continue
      }
      const wanted = 'topics' in one ? one.topics.map(index => both[index]!) : []
      const request = {
        join: joining(groupId, one.member, wanted),
        heartbeat: beat(
          groupId,
          one.member,
          told,
          'hasObeyed' in one && one.hasObeyed ? { topicPartitions: assigned } : {},
        ),
        subscribe: beat(groupId, one.member, told, { subscribedTopicNames: wanted.map(({ name }) => name) }),
        leave: beat(groupId, one.member, -1),
      }[one.do]
      const { errorCode, memberEpoch, assignment } = await stage.ask(
        one.do,
        consumerGroupHeartbeat,
        1,
        request,
      )
      if (one.do === 'leave') members.delete(one.member)
      else if (errorCode === KAFKA_ERRORS.NONE)
        members.set(one.member, { epoch: memberEpoch, assigned: assignment?.topicPartitions ?? assigned })
    }
    // Kafka assigns only at a heartbeat.
    for (const [id, { epoch }] of members)
      await stage.ask('last', consumerGroupHeartbeat, 1, beat(groupId, id, epoch))
    if (members.size > 0) await stage.ask('at the end', consumerGroupDescribe, 1, { groupIds: [groupId] })
  },
)
