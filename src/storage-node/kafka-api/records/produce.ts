import { onTransaction } from 'dmq-wire/security/acl'
import type { Image } from '../../../shared/metadata/image.ts'
import type { RequestOf, ResponseOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { produce } from '../../../shared/protocol/kafka/apis/produce.ts'
import { Turn } from '../../../shared/protocol/kafka/batch-content.ts'
import { errorNameOf, KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { isTransactional } from '../../../shared/protocol/kafka/record-batch.ts'
import { CLOSE, handler, type KafkaCall, type KafkaContext, NO_RESPONSE } from '../handler.ts'
import type { NamedTopic } from '../named-topic.ts'
import { topicIn } from '../named-topic.ts'
import { type Guard, onNamedTopic, refusalOf, split } from '../rights.ts'
import { LeaderHints } from './leader-hints.ts'
import { Outcomes } from './outcomes.ts'
import { answerOf, append, judge, type Produced, type Request, refused, type Taken } from './take-batch.ts'

/** A shorter batch has no attributes yet. The handler refuses it. */
const ATTRIBUTES_END = 23

type Topics = RequestOf<typeof produce>['topics']

/** Each topic needs WRITE, and so does the transactional id if any batch is transactional. */
const guard: Guard<typeof produce> = async (request, { access, client, image, version, handle }) => {
  const { transactionalId, topics } = request
  const isInTransaction = topics.some(({ partitions }) =>
    partitions.some(
      ({ records }) => records !== null && records.length >= ATTRIBUTES_END && isTransactional(records),
    ),
  )
  const transaction = onTransaction('WRITE', transactionalId ?? '')
  const { allowed, denied } =
    isInTransaction && (transactionalId === null || !access.may(transaction))
      ? { allowed: [], denied: topics.map(item => ({ item, refusal: refusalOf(transaction) })) }
      : split(access, topics, topic => onNamedTopic('WRITE', image, topic))
  if (denied.length === 0) return handle(request)

  const answer = await handle({ ...request, topics: allowed })
  if (request.acks === 0) return closeFor(client, errorNameOf(denied[0]!.refusal.errorCode))
  const forbidden = denied.flatMap(
    ({ item, refusal }) => produce.refuse({ ...request, topics: [item] }, refusal, version).topics,
  )
  return { ...answer, topics: [...answer.topics, ...forbidden] }
}

export const handleProduce = handler(
  produce,
  guard,
  async (context, { acks, topics, transactionalId, timeoutMs }, { version, client, access, tookEffect }) => {
    const { broker } = context
    const capacity = broker.capacity()
    if (capacity !== null) await capacity

    const outcomes = new Outcomes(acks)
    const taken = await take(context, topics, {
      acks,
      transactionalId,
      version,
      isOwn: access.caller.mechanism === 'node',
      turn: new Turn(),
      outcomes,
    })
    if (acks === 0) return withoutAcks(taken, client)
    noteRefused(context, topics, taken)
    tookEffect()
    await outcomes.known(broker.timeouts, timeoutMs)
    return responseOf(topics, taken, broker.clusterView.image, client.listener)
  },
)

/** Judges and appends all batches. It is no part of the handler, whose variables stay in memory until the answer. */
async function take(context: KafkaContext, topics: Topics, request: Request): Promise<Taken[][]> {
  const takings = topics.map(({ partitions }) => new Array<Taken | Promise<Taken>>(partitions.length))
  for (let i = 0; i < topics.length; i++) {
    const named = topics[i]!
    for (let j = 0; j < named.partitions.length; j++) {
      const wanted = named.partitions[j]!
      // One batch after the other: each may take 32 MiB while it is open.
      const judging = judge(context, named, wanted, request)
      const judged = judging instanceof Promise ? await judging : judging
      takings[i]![j] =
        'errorCode' in judged
          ? refused(wanted, judged)
          : append(context, named, wanted.index, judged, request)
    }
  }
  if (request.transactionalId === null) return takings as Taken[][]
  return Promise.all(takings.map(some => Promise.all(some)))
}

function withoutAcks(taken: readonly (readonly Taken[])[], client: KafkaCall['client']) {
  const failed = taken.flat().find(({ outcome }) => outcome === null)?.answer
  if (failed === undefined) return NO_RESPONSE
  return closeFor(client, failed.errorMessage ?? errorNameOf(failed.errorCode))
}

function noteRefused(
  { refusedBatches }: KafkaContext,
  topics: Topics,
  taken: readonly (readonly Taken[])[],
): void {
  topics.forEach((named, i) => {
    named.partitions.forEach(({ index, records }, j) => {
      const { answer, outcome } = taken[i]![j]!
      if (outcome === null) refusedBatches.note(named, index, records, answer.errorCode)
    })
  })
}

function responseOf(
  topics: Topics,
  taken: readonly (readonly Taken[])[],
  image: Image,
  listener: string,
): ResponseOf<typeof produce> {
  const hints = new LeaderHints(image, listener)
  const withHint = (named: NamedTopic, answer: Produced): Produced =>
    answer.errorCode === KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER
      ? { ...answer, ...hints.of(topicIn(image, named), answer.index) }
      : answer
  const answers = topics.map((named, i) => ({
    name: named.name,
    topicId: named.topicId,
    partitions: taken[i]!.map(one => withHint(named, answerOf(one))),
  }))
  return Object.assign({ topics: answers, throttleTimeMs: 0 }, hints.endpoints)
}

function closeFor(client: KafkaCall['client'], error: string): typeof CLOSE {
  const text = `it writes with acks=0, and can be told of an error in no other way: ${error}`
  client.explain?.({ reason: 'failed_without_acks', text })
  return CLOSE
}
