import { onCluster, onTopic } from 'dmq-wire/security/acl'
import type { RequestOf } from '../../../shared/protocol/kafka/apis/api.ts'
import { fetch } from '../../../shared/protocol/kafka/apis/fetch.ts'
import { KAFKA_ERRORS } from '../../../shared/protocol/kafka/error-codes.ts'
import { NO_UUID } from '../../../shared/protocol/kafka/fields.ts'
import type { Broker } from '../../broker/broker.ts'
import { LargeBatch } from '../../records/segments/segment-file.ts'
import type { KafkaCall, KafkaContext } from '../handler.ts'
import { handler } from '../handler.ts'
import type { NamedTopic } from '../named-topic.ts'
import { isById, topicIn, unknownTopicCode } from '../named-topic.ts'
import { refuseRepeatedPartitions } from '../repeats.ts'
import { IN_HANDLER } from '../rights.ts'
import type { Allowance, Fetched } from './fetch-partition.ts'
import { failed, fetchOne } from './fetch-partition.ts'
import type { Followed, Looked } from './fetch-session.ts'
import type { Joined } from './fetch-sessions.ts'
import { LeaderHints } from './leader-hints.ts'

/** Limits for the bytes of an answer, whatever a client wants: a number, and a share of the memory for all requests. */
const BYTES_MAX = 16 * 1024 * 1024
const MEMORY_SHARE = 1 / 6
/** Limit for the wait of a request: the client may have left. */
export const WAIT_MS_MAX = 60_000
/** A request waits at least this long if all that it could get is still being loaded from the bucket. */
const LOADING_MS = 500
const HINTS_FROM = 16
/** Errors after which a client looks for the leader. */
const MISLED: readonly number[] = [KAFKA_ERRORS.NOT_LEADER_OR_FOLLOWER, KAFKA_ERRORS.FENCED_LEADER_EPOCH]

type Request = RequestOf<typeof fetch>

export const handleFetch = handler(
  fetch,
  // READ on each topic. A session holds partitions that the request does not name, and a right may go while it waits.
  IN_HANDLER,
  async (context, request, call) => {
    refuseRepeatedPartitions(request.topics, ({ partitions }) => partitions.map(each => each.partition))
    const joined = context.fetchSessions.join(request, call, context.broker.clock.monotonic())
    if (typeof joined === 'number') return { throttleTimeMs: 0, errorCode: joined, sessionId: 0, topics: [] }
    try {
      return await answer(context, request, call, joined)
    } finally {
      if (joined.id === 0) joined.session.close()
    }
  },
)

export function answerBytesMax({ memory }: KafkaContext, wanted: number): number {
  return Math.max(0, Math.min(wanted, BYTES_MAX, Math.ceil(MEMORY_SHARE * memory.memoryBytesMax)))
}

async function answer(
  context: KafkaContext,
  request: Request,
  call: KafkaCall,
  { session, id, isCurrent }: Joined,
) {
  const { broker } = context
  const { clock, clusterView } = broker
  const bytesMax = answerBytesMax(context, request.maxBytes)
  const began = clock.monotonic()
  const waitMs = Math.min(request.maxWaitMs, WAIT_MS_MAX)
  for (;;) {
    const hints = new LeaderHints(clusterView.image, call.client.listener)
    const due = session.due(clusterView.image.layoutVersion, clock.monotonic())
    const looked = await withMemory(context, call, bytesMax, terms =>
      readAll(broker, due, { request, call, hints }, terms),
    )
    const bytes = looked.reduce((sum, { found }) => sum + found.bytes, 0)
    // A client that does not want to wait takes an empty response for the end of the log.
    const isLoading = bytes === 0 && looked.some(({ found }) => found.loaded !== undefined)
    const leftMs = began + (isLoading ? Math.max(waitMs, LOADING_MS) : waitMs) - clock.monotonic()
    const isEnough =
      (bytes >= Math.min(request.minBytes, bytesMax) && !isLoading) ||
      looked.some(({ found }) => found.isUrgent)
    const isDone = isEnough || leftMs <= 0 || session.size === 0 || !isCurrent()
    if (!isDone || id !== 0) session.watch(looked, clusterView.brokerId)
    if (isDone) {
      for (const { found } of looked)
        if (found.bytes > 0) context.figures?.countFetched(found.led!.topic.id, found.bytes)
      const topics = id === 0 ? byTopic(looked, true) : byTopic(session.tell(looked), false)
      return { throttleTimeMs: 0, errorCode: KAFKA_ERRORS.NONE, sessionId: id, topics, ...hints.endpoints }
    }
    // A request that waits holds no memory.
    call.loan.end()
    await session.news(broker, leftMs)
  }
}

type Terms = Omit<Allowance, 'isFirst'>

/** Reads with memory for `bytesMax`. If the first batch is larger, it waits for as much, and reads again. */
async function withMemory<T>(
  { memory }: KafkaContext,
  { loan, client }: KafkaCall,
  bytesMax: number,
  read: (terms: Terms) => Promise<T>,
): Promise<T> {
  for (let reserved = bytesMax; ;) {
    const giveBack = await memory.reserve(reserved)
    try {
      return await read({
        bytesMax,
        lending: { loan, batchBytesMax: reserved },
        takesFiles: client.sendsFiles === true,
      })
    } catch (error) {
      if (!(error instanceof LargeBatch)) throw error
      loan.end()
      reserved = error.bytes
    } finally {
      giveBack()
    }
  }
}

type Asked = { readonly request: Request; readonly call: KafkaCall; readonly hints: LeaderHints }

/** Reads partitions in their order, until the answer is full. */
async function readAll(
  broker: Broker,
  due: readonly Followed[],
  { request, call, hints }: Asked,
  terms: Terms,
): Promise<Looked[]> {
  const { version, client } = call
  const { isolationLevel, rackId } = request
  const asker = { isolationLevel, rackId, version, listener: client.listener }
  const { lending, takesFiles } = terms
  let left = terms.bytesMax
  const looked: Looked[] = []
  for (const followed of due) {
    const { wanted } = followed
    const topic = topicIn(broker.clusterView.image, followed.topic)
    const allowance = { bytesMax: left, isFirst: left === terms.bytesMax, lending, takesFiles }
    const one = !mayRead(topic?.name ?? (isById(followed.topic) ? null : followed.topic.name), request, call)
      ? failed(wanted, KAFKA_ERRORS.TOPIC_AUTHORIZATION_FAILED)
      : topic === undefined
        ? failed(wanted, unknownTopicCode(followed.topic))
        : await fetchOne(broker, topic, wanted, asker, allowance)
    const isMisled = MISLED.includes(one.answer.errorCode) && version >= HINTS_FROM
    looked.push({
      followed,
      found: isMisled ? { ...one, answer: { ...one.answer, ...hints.of(topic, wanted.partition) } } : one,
    })
    left -= one.bytes
  }
  return looked
}

/** `name` null: no topic has the id. A client that calls itself a replica is served as any other, and needs one more right. */
function mayRead(name: string | null, { replicaId, replicaState }: Request, { access }: KafkaCall): boolean {
  if (!access.isJudged) return true
  if (Math.max(replicaId, replicaState.replicaId) >= 0 && !access.may(onCluster('CLUSTER_ACTION')))
    return false
  return name === null || access.may(onTopic('READ', name))
}

/** Puts neighbours of the same topic together. `asAsked`: only those that the request had together. */
function byTopic(looked: readonly Looked[], asAsked: boolean) {
  const topics: { name: string; topicId: string; partitions: Fetched[] }[] = []
  let before: NamedTopic | undefined
  for (const { followed, found } of looked) {
    const { name, topicId = NO_UUID } = followed.topic
    const last = topics.at(-1)
    const isSame = asAsked ? followed.topic === before : last?.name === name && last.topicId === topicId
    if (isSame) last!.partitions.push(found.answer)
    else topics.push({ name, topicId, partitions: [found.answer] })
    before = followed.topic
  }
  return topics
}
