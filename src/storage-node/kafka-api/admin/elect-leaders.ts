import { requestOf } from 'dmq-wire/rest/request'
import { onCluster } from 'dmq-wire/security/acl'
import { electLeaders, PREFERRED, UNCLEAN } from '../../../shared/protocol/kafka/apis/elect-leaders.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import * as routes from '../../../shared/protocol/rest/routes.ts'
import { handler } from '../handler.ts'
import { changeAnswered, DONE, outcomeOf } from './controller-change.ts'

const NOT_NEEDED = 'ELECTION_NOT_NEEDED'
const TYPES: Readonly<Record<number, 'PREFERRED' | 'UNCLEAN'>> = {
  [PREFERRED]: 'PREFERRED',
  [UNCLEAN]: 'UNCLEAN',
}

/** Elects leaders. The answer to a request for all partitions leaves out those that have the right leader already. */
export const handleElectLeaders = handler(electLeaders, onCluster('ALTER'), async (context, request) => {
  const { electionType, topicPartitions } = request
  const partitions = topicPartitions?.flatMap(({ topic, partitions }) =>
    partitions.map(partition => ({ topic, partition })),
  )

  const type = TYPES[electionType]
  if (type === undefined)
    return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.INVALID_REQUEST, replicaElectionResults: [] }

  const body = partitions === undefined ? { type } : { type, partitions }
  const isNobody = partitions?.length === 0
  const answer = isNobody
    ? { outcome: DONE, body: null }
    : await changeAnswered(context, requestOf(routes.electLeaders, { body }), request.timeoutMs)

  const results = (answer.body?.results ?? []).filter(
    ({ error }) => partitions !== undefined || error?.code !== NOT_NEEDED,
  )
  const { errorCode } = answer.outcome
  return {
    throttleTimeMs: 0,
    errorCode,
    replicaElectionResults: Array.from(
      Map.groupBy(results, ({ topic }) => topic),
      ([topic, some]) => ({
        topic,
        partitionResult: some.map(({ partition: partitionId, error }) => ({
          partitionId,
          ...(error === undefined ? { errorCode: KAFKA_ERRORS.NONE, errorMessage: null } : outcomeOf(error)),
        })),
      }),
    ),
  }
})
