import { onGroup } from 'dmq-wire/security/acl'
import { type ClusterConfig, clusterNumber } from '../../../shared/metadata/cluster-config.ts'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { JOINS_WITH_ID_FROM, joinGroup } from '../../../shared/protocol/kafka/apis/join-group.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { JoinAnswer } from '../../groups/classic/messages.ts'
import type { KafkaContext } from '../handler.ts'
import { handler, type KafkaCall } from '../handler.ts'
import { groupCodeOf } from './group-refusal.ts'

/** Limits for the protocols of a member: they are sent to other members, and kept. */
const PROTOCOLS_MAX = 100
const METADATA_BYTES_MAX = 1024 * 1024
const NULL_NAMES_FROM = 7

export const handleJoinGroup = handler(
  joinGroup,
  { needs: ({ groupId }) => [onGroup('READ', groupId)] },
  async (context, request, call) => {
    const answer = await join(context, request, call)
    return answer.protocolName === '' && call.version >= NULL_NAMES_FROM
      ? { ...answer, protocolName: null }
      : answer
  },
)

async function join({ broker, groups }: KafkaContext, request: RequestOf<typeof joinGroup>, call: KafkaCall) {
  const { groupId, sessionTimeoutMs, memberId } = request
  if (groupId === '') return refused(memberId, KAFKA_ERRORS.INVALID_GROUP_ID)
  const { config } = broker.clusterView.image.cluster
  if (!isSession(config, sessionTimeoutMs)) return refused(memberId, KAFKA_ERRORS.INVALID_SESSION_TIMEOUT)
  if (isTooMuch(request.protocols)) return refused(memberId, KAFKA_ERRORS.INVALID_REQUEST)

  const shard = await groups.shardOf(groupId)
  if (typeof shard === 'string') return refused(memberId, groupCodeOf(shard))

  const { clientId, client, version } = call
  const answer = await shard.join(groupId, {
    memberId,
    newMemberId: groups.newMemberId(request.groupInstanceId ?? clientId ?? ''),
    asksForId: version >= JOINS_WITH_ID_FROM,
    groupMaxSize: clusterNumber(config, 'group.max.size'),
    instanceId: request.groupInstanceId,
    clientId: clientId ?? '',
    clientHost: client.host,
    sessionTimeoutMs,
    rebalanceTimeoutMs: request.rebalanceTimeoutMs < 0 ? sessionTimeoutMs : request.rebalanceTimeoutMs,
    protocolType: request.protocolType,
    reason: request.reason,
    // Copied, because the metadata outlives the request.
    protocols: request.protocols.map(({ name, metadata }) => ({ name, metadata: Buffer.from(metadata) })),
  })
  return answer === null ? refused(memberId, KAFKA_ERRORS.NOT_COORDINATOR) : answerOf(answer, call)
}

function isSession(config: ClusterConfig | undefined, ms: number): boolean {
  const isLong = ms >= clusterNumber(config, 'group.min.session.timeout.ms')
  return isLong && ms <= clusterNumber(config, 'group.max.session.timeout.ms')
}

function isTooMuch(protocols: readonly { readonly metadata: Buffer }[]): boolean {
  const bytes = protocols.reduce((sum, { metadata }) => sum + metadata.length, 0)
  return protocols.length > PROTOCOLS_MAX || bytes > METADATA_BYTES_MAX
}

function refused(memberId: string, errorCode: number) {
  const nothing = { generationId: -1, protocolType: null, protocolName: '', leader: '', members: [] }
  return { throttleTimeMs: 0, errorCode, memberId, ...nothing, skipAssignment: false }
}

function answerOf(
  { error, generation, protocol, leader, members, skipsAssignment, ...same }: JoinAnswer,
  call: KafkaCall,
) {
  // Older clients cannot be told that they lead and have nothing to assign. They are told that they do not lead.
  const isFollower = skipsAssignment && call.version < 9
  return {
    ...same,
    leader: isFollower ? '' : leader,
    throttleTimeMs: 0,
    errorCode: groupCodeOf(error),
    generationId: generation,
    protocolName: protocol ?? '',
    skipAssignment: skipsAssignment,
    members: (isFollower ? [] : members).map(({ memberId, instanceId, metadata }) => ({
      memberId,
      groupInstanceId: instanceId,
      metadata: Buffer.from(metadata),
    })),
  }
}
