import { onGroup, onTransaction, type Permission } from 'dmq-wire/security/acl'
import { GROUPS_TOPIC, TRANSACTIONS_TOPIC } from '../../../shared/metadata/internal-topics.ts'
import { findCoordinator, GROUP, TRANSACTION } from '../../../shared/protocol/kafka/apis/find-coordinator.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import type { Broker } from '../../broker/broker.ts'
import { kafkaAddressOf } from '../../broker/listener.ts'
import { refusal } from '../admin/controller-change.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { type Guard, guardItems, guardWhole, skippingEmpty } from '../rights.ts'

const KEYS_IN_LISTS_FROM = 4
const NOWHERE = { nodeId: -1, host: '', port: -1 }

type Coordinators = {
  readonly topic: string
  readonly shards: Pick<KafkaContext['groups'], 'partitionOf' | 'createTopic'>
}

const guard: Guard<typeof findCoordinator> = (request, guarding) => {
  const { keyType } = request
  if (keyType !== GROUP && keyType !== TRANSACTION) return guarding.handle(request)
  const need = (key: string): Permission => (keyType === GROUP ? onGroup : onTransaction)('DESCRIBE', key)
  if (guarding.version < KEYS_IN_LISTS_FROM) return guardWhole(request, guarding, [need(request.key)])
  return guardItems(request, skippingEmpty(guarding, 'coordinatorKeys'), {
    each: 'coordinatorKeys',
    need,
    answeredIn: 'coordinators',
  })
}

export const handleFindCoordinator = handler(
  findCoordinator,
  guard,
  async (context, request, { version, client }) => {
    const { broker, groups, transactions } = context
    const keys = version < KEYS_IN_LISTS_FROM ? [request.key] : request.coordinatorKeys
    if (request.keyType !== GROUP && request.keyType !== TRANSACTION) {
      const fault = refusal(
        'INVALID_REQUEST',
        `the key type is ${request.keyType}; groups (0) and transactions (1) have coordinators`,
      )
      return {
        throttleTimeMs: 0,
        ...fault,
        ...NOWHERE,
        coordinators: keys.map(key => ({ key, ...fault, ...NOWHERE })),
      }
    }

    const asked: Coordinators =
      request.keyType === TRANSACTION
        ? { topic: TRANSACTIONS_TOPIC, shards: transactions }
        : { topic: GROUPS_TOPIC, shards: groups }
    if (asked.shards.partitionOf('') === undefined) await asked.shards.createTopic()
    const coordinators = keys.map(key => coordinatorOf(key, broker, client.listener, asked))
    return { throttleTimeMs: 0, ...coordinators[0]!, coordinators }
  },
)

function coordinatorOf(key: string, broker: Broker, listener: string, { topic, shards }: Coordinators) {
  const failed = (errorCode: number, errorMessage: string) => ({ key, errorCode, errorMessage, ...NOWHERE })

  const { image } = broker.clusterView
  const partition = shards.partitionOf(key)
  const row = partition === undefined ? undefined : image.topic(topic)?.rows[partition]
  const leader = row === undefined ? null : image.partition(row).leader
  const address = leader === null ? null : kafkaAddressOf(image, leader, listener)

  if (leader === null || address === null)
    return failed(
      KAFKA_ERRORS.COORDINATOR_NOT_AVAILABLE,
      leader === null
        ? `the partition of ${topic} with it has no leader now`
        : `broker ${leader} coordinates it, and has no listener ${listener}`,
    )
  return { key, nodeId: leader, ...address, errorCode: KAFKA_ERRORS.NONE, errorMessage: null }
}
