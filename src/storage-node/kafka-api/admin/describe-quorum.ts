import { onCluster } from 'dmq-wire/security/acl'
import { describeQuorum } from '../../../shared/protocol/kafka/apis/describe-quorum.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import type { QuorumView } from '../../../shared/protocol/rest/raft-schemas.ts'
import { handler } from '../handler.ts'
import { DONE, refusal } from './controller-change.ts'

/** Kafka's name for the log that the controllers share. */
export const QUORUM_TOPIC = '__cluster_metadata'

const UNKNOWN = {
  ...refusal('UNKNOWN_TOPIC_OR_PARTITION', `only partition 0 of ${QUORUM_TOPIC} has a quorum`),
  leaderId: -1,
  leaderEpoch: -1,
  highWatermark: -1,
  currentVoters: [],
  observers: [],
}

export const handleDescribeQuorum = handler(
  describeQuorum,
  onCluster('DESCRIBE'),
  async ({ quorum, broker }, { topics }) => {
    if (
      topics.some(
        ({ topicName, partitions }) =>
          topicName !== QUORUM_TOPIC || partitions.some(one => one.partitionIndex !== 0),
      )
    )
      return {
        ...DONE,
        nodes: [],
        topics: topics.map(({ topicName, partitions }) => ({
          topicName,
          partitions: partitions.map(one => ({ ...one, ...UNKNOWN })),
        })),
      }

    const view = await quorum()
    if (view === null)
      return {
        errorCode: KAFKA_ERRORS.LEADER_NOT_AVAILABLE,
        errorMessage: 'no controller answers now',
        topics: [],
        nodes: [],
      }

    const now = broker.clock.epoch()
    const partition = {
      partitionIndex: 0,
      errorCode: KAFKA_ERRORS.NONE,
      errorMessage: null,
      leaderId: view.leaderId ?? -1,
      leaderEpoch: view.term,
      highWatermark: view.commitIndex,
      currentVoters: view.voters.map(member => replicaOf(member, view, now)),
      observers: view.learners.map(member => replicaOf(member, view, now)),
    }
    const nodes = view.voters.map(({ id: nodeId, host = '', port = 0 }) => ({
      nodeId,
      listeners: [{ name: 'CONTROLLER', host, port }],
    }))

    return {
      errorCode: KAFKA_ERRORS.NONE,
      errorMessage: null,
      nodes,
      topics: [{ topicName: QUORUM_TOPIC, partitions: [partition] }],
    }
  },
)

type Member = QuorumView['voters'][number]

function replicaOf({ id, uuid, matchIndex, lastContactMs }: Member, view: QuorumView, now: number) {
  const isLeader = id === view.nodeId
  const heardAt = isLeader ? now : lastContactMs === null ? -1 : now - lastContactMs
  return {
    replicaId: id,
    replicaDirectoryId: uuid === '' ? NO_UUID : uuid,
    logEndOffset: isLeader ? view.lastLogIndex : (matchIndex ?? -1),
    lastFetchTimestamp: heardAt,
    lastCaughtUpTimestamp: isLeader || matchIndex === view.lastLogIndex ? heardAt : -1,
  }
}
