import { onGroup, onTopic } from 'dmq-wire/security/acl'
import { inEachPartition } from '../../../shared/protocol/kafka/apis/api.ts'
import { offsetDelete } from '../../../shared/protocol/kafka/apis/offset-delete.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler } from '../handler.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'
import { type Guard, lacking, refused, split } from '../rights.ts'
import { groupCodeOf } from './group-refusal.ts'

type WantedTopic = {
  readonly name: string
  readonly partitions: readonly { readonly partitionIndex: number }[]
}

const guard: Guard<typeof offsetDelete> = async (request, guarding) => {
  const { access, handle } = guarding
  const refusal = lacking(access, [onGroup('DELETE', request.groupId)])
  if (refusal !== null) return refused(request, guarding, refusal)
  const { allowed, denied } = split(access, request.topics, ({ name }) => onTopic('READ', name))
  const answer = await handle({ ...request, topics: allowed })
  if (answer.errorCode !== KAFKA_ERRORS.NONE) return answer
  const forbidden = denied.flatMap(({ item, refusal: { errorCode } }) =>
    inEachPartition([item], { errorCode }),
  )
  return { ...answer, topics: [...forbidden, ...answer.topics] }
}

export const handleOffsetDelete = handler(
  offsetDelete,
  guard,
  async ({ broker, groups }, { groupId, topics }) => {
    refuseRepeatedPartitions(topics, ({ partitions }) => partitions.map(each => each.partitionIndex))

    const shard = await groups.shardOf(groupId)
    const kept = typeof shard === 'string' ? undefined : shard.group(groupId)
    const failed = (errorCode: number) => ({ errorCode, throttleTimeMs: 0, topics: [] })
    if (groupId === '' && kept === undefined) return failed(KAFKA_ERRORS.INVALID_GROUP_ID)
    if (typeof shard === 'string') return failed(groupCodeOf(shard))
    if (kept === undefined) return failed(KAFKA_ERRORS.GROUP_ID_NOT_FOUND)

    const { members, protocolType } = groups.view(kept)
    // Nobody knows which topics such members read.
    if (members.length > 0 && protocolType !== 'consumer') return failed(KAFKA_ERRORS.NON_EMPTY_GROUP)

    const read = new Set(members.flatMap(member => member.topics))
    const codeOf = (name: string, partition: number, outcome: number): number => {
      if (broker.clusterView.image.topic(name)?.rows[partition] === undefined)
        return KAFKA_ERRORS.UNKNOWN_TOPIC_OR_PARTITION
      return read.has(name) ? KAFKA_ERRORS.GROUP_SUBSCRIBED_TO_TOPIC : outcome
    }
    const free = topics.filter(({ name }) => !read.has(name))
    const outcome = groupCodeOf(await shard.forget(groupId, free.flatMap(partitionsOf)))

    return {
      errorCode: KAFKA_ERRORS.NONE,
      throttleTimeMs: 0,
      topics: topics.map(({ name, partitions }) => ({
        name,
        partitions: partitions.map(({ partitionIndex }) => ({
          partitionIndex,
          errorCode: codeOf(name, partitionIndex, outcome),
        })),
      })),
    }
  },
)

function partitionsOf({ name: topic, partitions }: WantedTopic) {
  return partitions.map(({ partitionIndex: partition }) => ({ topic, partition }))
}
