import { onTopic, onTransaction } from 'dmq-wire/security/acl'
import { describeTransactions, listTransactions } from '../../../shared/protocol/kafka/apis/transactions.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { handler, type KafkaContext } from '../handler.ts'
import { refuseRepeats } from '../repeats.ts'
import { type Guard, guardItems } from '../rights.ts'

/** Topics that the caller may not describe are left out. */
const guardDescribe: Guard<typeof describeTransactions> = async (request, guarding) => {
  const answer = await guardItems(request, guarding, {
    each: 'transactionalIds',
    need: id => onTransaction('DESCRIBE', id),
    answeredIn: 'transactionStates',
  })
  const shown = answer.transactionStates.map(state => ({
    ...state,
    topics: state.topics.filter(({ topic }) => guarding.access.sees(onTopic('DESCRIBE', topic))),
  }))
  return { ...answer, transactionStates: shown }
}

export const handleDescribeTransactions = handler(
  describeTransactions,
  guardDescribe,
  async (context, { transactionalIds }) => {
    refuseRepeats(transactionalIds)

    return {
      throttleTimeMs: 0,
      transactionStates: await Promise.all(transactionalIds.map(id => described(context, id))),
    }
  },
)

async function described({ transactions }: KafkaContext, transactionalId: string) {
  const shard = await transactions.shardFor(transactionalId)
  const found = typeof shard === 'string' ? null : shard.transaction(transactionalId)
  const missing = typeof shard === 'string' ? KAFKA_ERRORS[shard] : KAFKA_ERRORS.TRANSACTIONAL_ID_NOT_FOUND
  return {
    transactionalId,
    errorCode: found === null ? missing : KAFKA_ERRORS.NONE,
    transactionState: found?.state ?? '',
    transactionTimeoutMs: found?.timeoutMs ?? 0,
    transactionStartTimeMs: found === null || found.state === 'Empty' ? -1 : found.startedAt,
    producerId: found?.producerId ?? -1,
    producerEpoch: found?.producerEpoch ?? -1,
    topics: Array.from(found?.partitions ?? [], ([topic, some]) => ({ topic, partitions: [...some] })),
  }
}

const guardList: Guard<typeof listTransactions> = async (request, { access, handle }) => {
  const answer = await handle(request)
  const isShown = ({ transactionalId }: { transactionalId: string }): boolean =>
    access.sees(onTransaction('DESCRIBE', transactionalId))
  return { ...answer, transactionStates: answer.transactionStates.filter(isShown) }
}

export const handleListTransactions = handler(listTransactions, guardList, ({ transactions }, request) =>
  transactions.list(request),
)
