import { DmqError, ERRORS, type ErrorCode } from 'dmq-wire/base/errors'
import { httpUrl } from 'dmq-wire/base/node-address'
import { exchange } from 'dmq-wire/rest/client/call'
import { asFailure } from 'dmq-wire/rest/client/request-failed'
import type { RestRequest } from 'dmq-wire/rest/request'
import type { AnswerOf, Route } from 'dmq-wire/rest/route'
import type { TopicPartition } from '../../shared/base/topic-partition.ts'
import type { Clock } from '../../shared/io/clock.ts'
import type { ClusterKey } from '../../shared/io/cluster-key.ts'
import { proverOf } from '../../shared/io/cluster-key.ts'
import type { HttpClient } from '../../shared/io/http-client.ts'
import { partitionOfId } from '../../shared/metadata/internal-topics.ts'
import { LOGS_MAX } from '../../shared/protocol/rest/log-schemas.ts'
import type { MetadataState } from './metadata-state.ts'

const TIMEOUT_MS = 5_000

/** The parts of a metadata node with which it asks storage nodes. */
export type StorageAsker = {
  readonly metadata: MetadataState
  readonly http: HttpClient
  readonly key: ClusterKey
  readonly clock: Clock
}

/** A group or a transactional id. Its coordinator is the leader of its partition of an internal topic. */
export type Coordinated = {
  readonly topic: string
  readonly id: string
  /** Error while there is no such topic yet. */
  readonly unknown: { readonly code: ErrorCode; readonly what: string }
}

/** Asks every storage node that runs, but for `except`. `silent`: ids of those that gave no answer, or could not tell. */
export async function askAll<R extends Route>(
  context: StorageAsker,
  request: RestRequest<R>,
  except?: number,
): Promise<{ readonly answers: readonly AnswerOf<R>[]; readonly silent: number[] }> {
  const { image } = context.metadata
  const live = image.brokers().filter(({ brokerId }) => brokerId !== except && image.isActive(brokerId))
  const answers: AnswerOf<R>[] = []
  const silent: number[] = []
  const ask = async (brokerId: number): Promise<void> => {
    const answer = await askStorage(context, brokerId, request).catch(() => null)
    if (answer === null) silent.push(brokerId)
    else answers.push(answer)
  }
  await Promise.all(live.map(({ brokerId }) => ask(brokerId)))
  return { answers, silent }
}

/** Asks each leader once, for all of these partitions that it leads. Partitions without a leader are left out. */
export function askLeaders<P extends TopicPartition, T>(
  { metadata: { image } }: StorageAsker,
  partitions: readonly P[],
  ask: (leader: number, led: readonly P[]) => Promise<T>,
): Promise<T[]> {
  const byLeader = Map.groupBy(partitions, ({ topic, partition }) => {
    const row = image.topic(topic)?.rows[partition]
    return row === undefined ? null : image.partition(row).leader
  })
  byLeader.delete(null)
  return Promise.all(Array.from(byLeader, ([leader, led]) => ask(leader!, led)))
}

export function askCoordinator<R extends Route>(
  context: StorageAsker,
  { topic: topicName, id, unknown }: Coordinated,
  request: RestRequest<R>,
  timeoutMs?: number,
  onBehalfOf?: object,
): Promise<AnswerOf<R>> {
  const { image } = context.metadata
  const topic = image.topic(topicName)
  if (topic === undefined) throw new DmqError(unknown.code, `there is no ${unknown.what}`)
  const { leader } = image.partition(topic.rows[partitionOfId(id, topic.rows.length)]!)
  if (leader === null)
    throw new DmqError('COORDINATOR_NOT_AVAILABLE', `nobody coordinates ${unknown.what} now`)
  return askStorage(context, leader, request, timeoutMs, onBehalfOf)
}

/**
 * Asks a storage node about its logs of these partitions, as many at a time as a request may name. Returns what it told
 * until it first gave no answer.
 */
export async function askAboutLogs<Log>(
  partitions: readonly TopicPartition[],
  ask: (body: {
    readonly partitions: readonly TopicPartition[]
  }) => Promise<{ readonly logs: readonly Log[] }>,
): Promise<Log[]> {
  const found: Log[] = []
  for (let i = 0; i < partitions.length; i += LOGS_MAX) {
    const answer = await ask({ partitions: partitions.slice(i, i + LOGS_MAX) }).catch(() => null)
    // A broker of another make may answer anything.
    if (!Array.isArray(answer?.logs)) break
    found.push(...answer.logs)
  }
  return found
}

/** Throws the node's error as one of this node. `onBehalfOf`: the caller whose rights count. */
export async function askStorage<R extends Route>(
  { key, clock, http, metadata }: StorageAsker,
  brokerId: number,
  request: RestRequest<R>,
  timeoutMs = TIMEOUT_MS,
  onBehalfOf?: object,
): Promise<AnswerOf<R>> {
  const { host, port } = metadata.image.broker(brokerId)!
  const asker = onBehalfOf === undefined ? { prove: proverOf(key, clock) } : { onBehalfOf }
  const node = { http, url: httpUrl(host, port), timeoutMs, ...asker }
  try {
    return (await exchange(node, request)).body
  } catch (error) {
    const { answer, code, message, details, isOutcomeUnknown, mayRetry } = asFailure(error)
    if (answer !== null && Object.hasOwn(ERRORS, code))
      throw new DmqError(code as ErrorCode, message, details)
    // Clients repeat a request that is answered with 503.
    throw isOutcomeUnknown && !mayRetry
      ? new DmqError('COMMIT_TIMEOUT', `broker ${brokerId} does not answer; the outcome is unknown`)
      : new DmqError('COORDINATOR_NOT_AVAILABLE', `broker ${brokerId} does not answer`)
  }
}
