import { onGroup, onTopic } from 'dmq-wire/security/acl'
import { groupTimingOf } from '../../../shared/metadata/own-config.ts'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { consumerGroupHeartbeat } from '../../../shared/protocol/kafka/apis/consumer-group-heartbeat.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { readList, wireListOf } from '../../coordinators/groups/stored-consumer-groups.ts'
import { compiledPattern } from '../../coordinators/groups/topic-pattern.ts'
import type { ConsumerHeartbeat } from '../../groups/consumer/messages.ts'
import { handler, type KafkaCall } from '../handler.ts'
import { groupCodeOf } from './group-refusal.ts'

/** Limit for the topics that a member names: they are kept for each member. */
export const TOPICS_MAX = 10_000

type Request = RequestOf<typeof consumerGroupHeartbeat>

export const handleConsumerGroupHeartbeat = handler(
  consumerGroupHeartbeat,
  {
    needs: ({ groupId, subscribedTopicNames }) => [
      onGroup('READ', groupId),
      ...(subscribedTopicNames ?? []).map(name => onTopic('DESCRIBE', name)),
    ],
  },
  async ({ broker, groups }, request, call) => {
    const fault = faultOf(request)
    if (fault !== null) return refused(...fault)
    if (request.subscribedTopicRegex) await groups.topics.resolvePattern(request.subscribedTopicRegex)
    const shard = await groups.shardOf(request.groupId)
    if (typeof shard === 'string') return refused(groupCodeOf(shard))

    const memberId = request.memberId || groups.newMemberId(call.clientId ?? '')
    const { cluster } = broker.clusterView.image
    const { sessionMs, heartbeatMs } = groupTimingOf(cluster, 'consumer', request.groupId, groups.heartbeatMs)
    const answer = await shard.consumerHeartbeat(request.groupId, {
      ...heartbeatOf({ ...request, memberId }, call),
      sessionMs,
    })
    if (typeof answer === 'string') return refused(groupCodeOf(answer))
    const { epoch: memberEpoch, assigned } = answer
    return {
      throttleTimeMs: 0,
      errorCode: KAFKA_ERRORS.NONE,
      errorMessage: null,
      memberId,
      memberEpoch,
      heartbeatIntervalMs: memberEpoch < 0 ? 0 : heartbeatMs,
      assignment: assigned && { topicPartitions: wireListOf(assigned) },
    }
  },
)

/** Null: the request is valid. */
function faultOf(request: Request): readonly [code: number, message: string] | null {
  const { groupId, memberId, memberEpoch, instanceId, subscribedTopicRegex: pattern } = request
  const topics = request.subscribedTopicNames
  const invalid = (message: string) => [KAFKA_ERRORS.INVALID_REQUEST, message] as const
  const blank = Object.entries({ groupId, instanceId, rackId: request.rackId || null }).find(
    ([, text]) => text?.trim() === '',
  )
  if (blank !== undefined) return invalid(`${blank[0]} is empty`)
  if (memberEpoch !== 0 && memberId === '') return invalid('a member that has joined has an id')
  if (memberEpoch < -2) return invalid(`no member can be in epoch ${memberEpoch}`)
  if (memberEpoch === -2 && instanceId === null) return invalid('who leaves for a while has an instance id')
  if (topics !== null && topics.length > TOPICS_MAX) return invalid(`more than ${TOPICS_MAX} topics`)
  if (pattern !== null && pattern !== '' && compiledPattern(pattern) === null)
    return [
      KAFKA_ERRORS.INVALID_REGULAR_EXPRESSION,
      `${pattern} is not a regular expression of RE2, or too large`,
    ]
  if (memberEpoch !== 0) return null

  if (request.rebalanceTimeoutMs <= 0)
    return invalid('who joins says how long it takes to give up partitions')
  if (request.topicPartitions === null || request.topicPartitions.length > 0)
    return invalid('who joins has no partitions')
  return topics === null && pattern === null ? invalid('who joins says which topics it wants') : null
}

/** Makes a heartbeat of the request. Fields that are null in the request have not changed since the last one. */
function heartbeatOf(request: Request, { clientId, client, access }: KafkaCall): ConsumerHeartbeat {
  const { memberId, memberEpoch: epoch, instanceId, topicPartitions, rebalanceTimeoutMs } = request
  const said = {
    instanceId,
    rackId: request.rackId,
    topicNames: request.subscribedTopicNames,
    assignor: request.serverAssignor,
    pattern: request.subscribedTopicRegex,
    rebalanceTimeoutMs: rebalanceTimeoutMs < 0 ? null : rebalanceTimeoutMs,
  }
  const details = Object.fromEntries(Object.entries(said).filter(([, value]) => value !== null))
  if (details.pattern === '') details.pattern = null

  const { principal, address } = access.caller
  const viewer = access.isJudged ? { viewer: JSON.stringify({ principal, address }) } : {}
  const saysTopics = said.topicNames !== null || said.pattern !== null
  return {
    memberId,
    epoch,
    instanceId,
    details: { ...details, clientId: clientId ?? '', clientHost: client.host, classic: null, ...viewer },
    owned: topicPartitions && readList(topicPartitions),
    asksForAll: topicPartitions !== null && saysTopics && said.rebalanceTimeoutMs !== null,
  }
}

function refused(errorCode: number, errorMessage: string | null = null) {
  const nothing = { memberId: null, memberEpoch: 0, heartbeatIntervalMs: 0, assignment: null }
  return { throttleTimeMs: 0, errorCode, errorMessage, ...nothing }
}
