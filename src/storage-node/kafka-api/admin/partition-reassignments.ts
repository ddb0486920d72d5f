import { requestOf } from 'dmq-wire/rest/request'
import { onCluster } from 'dmq-wire/security/acl'
import { originalReplicas } from '../../../shared/metadata/reassignment.ts'
import type { Partition } from '../../../shared/metadata/table/partition-table.ts'
import { topicNameFault } from '../../../shared/metadata/topic.ts'
import {
  alterPartitionReassignments,
  listPartitionReassignments,
} from '../../../shared/protocol/kafka/apis/partition-reassignments.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { handler, type KafkaContext } from '../handler.ts'
import {
  change,
  changeAnswered,
  DONE,
  type Outcome,
  outcomeOf,
  refusal,
  replicasFault,
} from './controller-change.ts'

type Move = {
  readonly topic: string
  readonly partition: number
  readonly replicas: readonly number[] | null
}

const OTHER_FACTOR: Outcome = {
  errorCode: KAFKA_ERRORS.INVALID_REPLICATION_FACTOR,
  errorMessage: 'the partition has another number of replicas, and the request does not allow to change that',
}

export const handleAlterPartitionReassignments = handler(
  alterPartitionReassignments,
  onCluster('ALTER'),
  async (context, request) => {
    const { topics, allowReplicationFactorChange, timeoutMs } = request
    // One move that is malformed would fail all in the controller's request.
    const faultOf = (move: Move): Outcome | null => {
      if (move.partition < 0 || topicNameFault(move.topic) !== null)
        return refusal('UNKNOWN_TOPIC_OR_PARTITION', 'there is no such partition')
      if (move.replicas === null) return null
      return (
        replicasFault([move.replicas]) ??
        (allowReplicationFactorChange || keepsFactor(context, move) ? null : OTHER_FACTOR)
      )
    }
    const moves = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition, replicas }) => ({ topic, partition, replicas })),
    )
    const begun = await begin(
      context,
      moves.filter(move => faultOf(move) === null),
      timeoutMs,
    )

    const outcomeOf = (move: Move): Outcome | Promise<Outcome> =>
      faultOf(move) ?? (move.replicas === null ? cancel(context, move, timeoutMs) : begun(move))
    const responses = topics.map(async ({ name, partitions }) => ({
      name,
      partitions: await Promise.all(
        partitions.map(async ({ partitionIndex, replicas }) => ({
          partitionIndex,
          ...(await outcomeOf({ topic: name, partition: partitionIndex, replicas })),
        })),
      ),
    }))
    return {
      throttleTimeMs: 0,
      ...DONE,
      allowReplicationFactorChange,
      responses: await Promise.all(responses),
    }
  },
)

/** True if the partition has as many replicas after the move as before. If there is no such partition, the controller says so. */
function keepsFactor({ broker }: KafkaContext, { topic, partition, replicas }: Move): boolean {
  const { image } = broker.clusterView
  const row = image.topic(topic)?.rows[partition]
  return row === undefined || replicas?.length === originalReplicas(image.partition(row)).length
}

/** Begins moves. Resolves with a function that returns the outcome of each. */
async function begin(
  context: KafkaContext,
  moves: readonly Move[],
  timeoutMs: number,
): Promise<(move: Move) => Outcome> {
  const body = moves.flatMap(({ replicas, ...place }) => (replicas === null ? [] : { ...place, replicas }))
  if (body.length === 0) return () => DONE
  const request = requestOf(routes.alterReassignments, { body })
  const answer = await changeAnswered(context, request, timeoutMs)
  return ({ topic, partition }) => {
    const results = answer.body?.results
    const error = results?.find(each => each.topic === topic && each.partition === partition)?.error
    return error === undefined ? answer.outcome : outcomeOf(error)
  }
}

function cancel(context: KafkaContext, { topic, partition }: Move, timeoutMs: number): Promise<Outcome> {
  return change(context, requestOf(routes.cancelReassignment, { params: { topic, partition } }), timeoutMs)
}

export const handleListPartitionReassignments = handler(
  listPartitionReassignments,
  onCluster('DESCRIBE'),
  ({ broker }, { topics }) => {
    const wanted = topics && new Map(topics.map(each => [each.name, each.partitionIndexes]))
    const moves = broker.clusterView.image
      .reassignments()
      .filter(({ topic, partition }) => wanted === null || wanted.get(topic.name)?.includes(partition.id))

    return {
      throttleTimeMs: 0,
      errorCode: KAFKA_ERRORS.NONE,
      errorMessage: null,
      topics: Array.from(
        Map.groupBy(moves, ({ topic }) => topic.name),
        ([name, some]) => ({
          name,
          partitions: some.map(({ partition }) => moveOf(partition)),
        }),
      ),
    }
  },
)

/** Describes a move. A move that still waits for other moves is described as if it had begun. */
function moveOf(partition: Partition) {
  const before = originalReplicas(partition)
  const target = partition.reassignment!.target
  const addingReplicas = target.filter(id => !before.includes(id))
  return {
    partitionIndex: partition.id,
    replicas: [...before, ...addingReplicas],
    addingReplicas,
    removingReplicas: before.filter(id => !target.includes(id)),
  }
}
