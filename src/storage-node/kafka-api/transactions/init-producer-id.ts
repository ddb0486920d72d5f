import { onCluster, onTransaction } from 'dmq-wire/security/acl'
import { clusterNumber } from '../../../shared/metadata/cluster-config.ts'
import { initProducerId } from '../../../shared/protocol/kafka/apis/init-producer-id.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { NO_PRODUCER } from '../../../shared/protocol/kafka/record-batch.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { type Guard, guardWhole } from '../rights.ts'
import { transactionCodeOf } from './transaction-refusal.ts'

const KNOWS_FENCING_FROM = 4

type Request = {
  readonly transactionalId: string
  readonly transactionTimeoutMs: number
  readonly producerId: number
  readonly producerEpoch: number
}

const guard: Guard<typeof initProducerId> = (request, guarding) => {
  const { transactionalId } = request
  if (transactionalId !== null)
    return guardWhole(request, guarding, [onTransaction('WRITE', transactionalId)])
  return guardWhole(request, guarding, guarding.access.writesSomeTopic ? [] : [onCluster('IDEMPOTENT_WRITE')])
}

export const handleInitProducerId = handler(initProducerId, guard, async (context, request, { version }) => {
  const { transactionalId, producerId, producerEpoch } = request
  if ((producerId === NO_PRODUCER) !== (producerEpoch === -1)) return refused(KAFKA_ERRORS.INVALID_REQUEST)
  const given =
    transactionalId === null
      ? await fresh(context)
      : await owner(context, { ...request, transactionalId }, version >= KNOWS_FENCING_FROM)
  return typeof given === 'number'
    ? refused(given)
    : { ...given, throttleTimeMs: 0, errorCode: KAFKA_ERRORS.NONE }
})

function refused(errorCode: number) {
  return { throttleTimeMs: 0, errorCode, producerId: -1, producerEpoch: -1 }
}

/** Gives a new id every time: a producer without transactions has nothing to go on with. */
async function fresh({ producerIds }: KafkaContext) {
  const producerId = await producerIds.next()
  // Clients ask again, and at the same node.
  return producerId === null ? KAFKA_ERRORS.COORDINATOR_LOAD_IN_PROGRESS : { producerId, producerEpoch: 0 }
}

async function owner(
  { transactions, broker }: KafkaContext,
  { transactionalId, transactionTimeoutMs: timeoutMs, producerId, producerEpoch }: Request,
  knowsFencing: boolean,
) {
  if (transactionalId === '') return KAFKA_ERRORS.INVALID_REQUEST
  const timeoutMsMax = clusterNumber(broker.clusterView.image.cluster.config, 'transaction.max.timeout.ms')
  if (timeoutMs <= 0 || timeoutMs > timeoutMsMax) return KAFKA_ERRORS.INVALID_TRANSACTION_TIMEOUT
  const claim = producerId === NO_PRODUCER ? null : { producerId, producerEpoch }
  const shard = await transactions.shardFor(transactionalId)
  const given = typeof shard === 'string' ? shard : await shard.own(transactionalId, { claim, timeoutMs })
  if (typeof given === 'string') return transactionCodeOf(given, knowsFencing)
  return { producerId: given.producerId, producerEpoch: given.producerEpoch }
}
